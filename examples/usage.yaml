# The memory usage of each namespace/pod/container. fake-tree makes up a value for any that is not listed.
default/batch/job: { current: 300Mi }
default/db/postgres: { current: 900Mi }
default/web/app: { current: 700Mi }
