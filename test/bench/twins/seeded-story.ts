// The seeded stories of the simulated twins, for a real node.
import {
  CRITICAL_PRIORITY,
  type Life,
  type LifePod,
  type LifeStep,
  lifeOf,
  REPLICA_SETS,
  REREAD_SECONDS,
} from '#test/simulation/twins/short-stories.ts';
import { NOTES, type Workload } from '../race/workloads.ts';
import { RESERVED_MIB, type Step, type Story } from './story.ts';

/** The stories leave room for the request of the chart's pod, so that both twins admit the same pods. */
const AGENT_REQUEST_MIB = 256;
const NODE = {
  capacityMi: 3000,
  reservedMi: RESERVED_MIB + AGENT_REQUEST_MIB,
  thresholdMi: 100,
  systemMi: 450,
};
const FILE_MIB_PER_SECOND = 200;

/** What a pod can be told. Each order is a process of its container. */
const ORDERS = `
grow() { echo | /loads container leak 0 $1 $2; }
burst() { echo | timeout $3 /loads container leak 0 $1 $2; }
write() { dd if=/dev/zero of=/data/$1 bs=1M count=$2; }
stream() { truncate -s $2M /data/$1; dd if=/data/$1 of=/dev/null bs=1M; }
reread() { echo | timeout ${REREAD_SECONDS} /loads container read 0 ${FILE_MIB_PER_SECOND} 0 /data/$1 $2; }`;

export function lifeStory(seed: number): Story {
  const life = lifeOf(seed, NODE);
  return {
    pods: life.pods.map((pod) => workloadOf(pod, life, `/loads container hold ${pod.usedMi} 0 0`)),
    leftMib: life.leftMi,
    steps: life.steps.flatMap((step, index) => stepOf(step, `file-${index}`, life)),
    leaker: life.steps.flatMap((step) => (step.kind === 'leak' ? step.name : []))[0],
    causes: causesOf(life),
  };
}

function workloadOf(pod: LifePod, { budgets }: Life, start: string): Workload {
  const { name, requestMi, limitMi, priority, exitSeconds } = pod;
  const orders = `${NOTES}/.orders-${name}`;
  const script = `set +e; ${ORDERS}
trap 'sleep ${exitSeconds}; exit 143' TERM
rm -f ${orders}; mkfifo ${orders}; exec 3<>${orders}
${start} >>${NOTES}/${name} &
while :; do read -r order <&3 && { $order & }; done`;
  return {
    name,
    kind: 'hold',
    script,
    class: requestMi === 0 ? 'BestEffort' : requestMi === limitMi ? 'Guaranteed' : 'Burstable',
    requestMib: requestMi === 0 ? undefined : requestMi,
    limitMib: limitMi,
    ...(priority !== 0 && { priority: priorityClassOf(priority) }),
    ...(budgets.includes(pod.owner) && { hasBudget: true }),
  };
}

function priorityClassOf(priority: number): NonNullable<Workload['priority']> {
  if (priority === CRITICAL_PRIORITY) return 'system-cluster-critical';
  return priority < 0 ? 'low' : 'high';
}

function stepOf(step: LifeStep, file: string, life: Life): Step | readonly [] {
  const { atSeconds } = step;
  const onNode = (seconds: number, ...words: readonly (string | number)[]): Step => ({
    atSeconds,
    kind: 'node',
    words,
    seconds,
  });
  switch (step.kind) {
    case 'start': {
      const workload = workloadOf(step.pod, life, `grow ${step.pod.startMiPerSecond} ${step.pod.usedMi}`);
      return { atSeconds, kind: 'start', workload, after: replacedBefore(step.pod, atSeconds, life) };
    }
    case 'delete':
      return step;
    case 'burst': {
      const { name, mi, miPerSecond, holdSeconds } = step;
      // To `loads`, a goal of 0 is a leak.
      if (mi <= 0) return [];
      const seconds = Math.ceil(mi / miPerSecond) + (holdSeconds ?? 0);
      return onNode(
        seconds,
        'tell',
        name,
        holdSeconds === undefined ? 'grow' : 'burst',
        miPerSecond,
        mi,
        seconds,
      );
    }
    case 'leak':
      return onNode(0, 'tell', step.name, 'grow', step.miPerSecond, 0);
    case 'file': {
      const seconds = step.use === 'reread' ? REREAD_SECONDS : step.mi / FILE_MIB_PER_SECOND;
      return onNode(seconds, 'tell', step.name, step.use, file, step.mi);
    }
    case 'service':
      return onNode(step.mi / step.miPerSecond, 'service', step.miPerSecond, step.mi);
  }
}

/** A rolling update has requests for a surge of one, so the kubelet may refuse a replica while a deleted one is still there. */
function replacedBefore({ owner }: LifePod, atSeconds: number, { pods, steps }: Life): readonly string[] {
  if (owner !== REPLICA_SETS.new) return [];
  return steps
    .flatMap((step) => (step.kind === 'delete' && step.atSeconds < atSeconds ? step.name : []))
    .filter((name) => pods.some((pod) => pod.name === name && pod.owner === REPLICA_SETS.old));
}

function causesOf({ pods, steps }: Life): readonly string[] {
  const arrivals = steps.flatMap((step) => (step.kind === 'start' ? step.pod : []));
  const growthMi = (name: string): number =>
    steps.reduce((mi, step) => {
      if (step.kind === 'leak' && step.name === name) return Infinity;
      return step.kind === 'burst' && step.name === name ? mi + step.mi : mi;
    }, 0);
  return [...pods.filter(({ name }) => growthMi(name) > 0), ...arrivals]
    .filter(({ name, usedMi, requestMi }) => usedMi + growthMi(name) > requestMi)
    .map(({ name }) => name);
}
