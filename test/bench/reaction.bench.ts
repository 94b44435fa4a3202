// How long a new agent on a full node takes from the tick that sees a hard threshold met to its first eviction.
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BenchAgent } from './bench-agent.ts';
import { benchNode } from './fake-node.ts';
import { medianOf, medians } from './measure.ts';

const PODS = 110;
const RUNS = 7;

/** The least that a ranking has to read, in optimised code. */
function bareReadMs(mount: string): number {
  const pods = readdirSync(mount, { recursive: true, encoding: 'utf8' }).filter((path) =>
    /-pod[^/]+\.slice$/.test(basename(path)),
  );
  const read = (): void => {
    for (const pod of pods)
      for (const file of ['memory.current', 'memory.stat']) readFileSync(join(mount, pod, file), 'latin1');
  };
  return medians(15, { read }).read;
}

function useUpMemory(root: string): void {
  const totalKib = Number(/^MemTotal: +(\d+)/.exec(readFileSync(`${root}/proc/meminfo`, 'utf8'))?.[1]);
  const stat = `${root}/sys/fs/cgroup/memory.stat`;
  writeFileSync(`${stat}.new`, readFileSync(stat, 'utf8').replace(/^anon \d+/m, `anon ${totalKib * 1024}`));
  renameSync(`${stat}.new`, stat);
}

/** The record is written when the eviction ends, which on a fake node it does when the agent stops. */
function firstReactionMs(root: string): number {
  const audit = readFileSync(`${root}/var/lib/nodeqos/audit.jsonl`, 'utf8');
  const times = [...audit.matchAll(/"reactionMs":([\d.]+)/g)].map(([, ms]) => Number(ms));
  if (times.length === 0) throw new Error('the agent has evicted no pod');
  return Math.min(...times);
}

const runs: { readonly reactionMs: number; readonly bareMs: number }[] = [];
for (let run = 0; run < RUNS; run++) {
  const node = benchNode(PODS, 2);
  const agent = new BenchAgent(node, ['--pods', node.pods]);
  try {
    await agent.reconciled(PODS, 1000);
    const bareMs = bareReadMs(`${node.root}/sys/fs/cgroup`);
    useUpMemory(node.root);
    await sleep(2000);
    await agent.terminate();
    runs.push({ reactionMs: firstReactionMs(node.root), bareMs });
  } finally {
    await agent.stop();
  }
}
const [reactionMs = NaN, bareMs = NaN] = (['reactionMs', 'bareMs'] as const).map((key) =>
  medianOf(runs.map((one) => one[key])),
);
console.log(
  `  ${PODS} pods, median of ${RUNS} agents: ${reactionMs.toFixed(1)} ms, ${(reactionMs / bareMs).toFixed(1)} times the ${bareMs.toFixed(1)} ms that reading their usage takes`,
);
