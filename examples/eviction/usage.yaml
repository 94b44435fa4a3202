# What each container uses on the fake node.
default/db/postgres: { current: 900Mi, anon: 900Mi }
default/web/app: { current: 400Mi, anon: 400Mi }
default/batch/job: { current: 1500Mi, anon: 1500Mi }
