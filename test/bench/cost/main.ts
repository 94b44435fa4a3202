// What the agent takes from a node, beside an earlier build.
import { existsSync, rmSync } from 'node:fs';
import { loadavg } from 'node:os';
import { dirname } from 'node:path';
import yargs from 'yargs';
import { EXIT } from '#agent/exit.ts';
import { benchNode } from '../fake-node.ts';
import { servePods, shippedAgent } from '../shipped-agent.ts';
import { markdownTable } from '../support/figures.ts';
import { type Cost, compare } from './compare.ts';
import { fillWithCache, linkedNode, setAvailableShare, usageMover } from './moving-node.ts';

interface FakeNode {
  readonly pods: number;
  readonly moves: boolean;
  readonly availableShare?: number;
  /** The node has 4Gi and the multi-generational LRU, and page cache fills all but what the agent keeps free. */
  readonly isFullOfCache?: boolean;
}

const NODES = {
  moving: (entries, seconds) => onFakeNode({ pods: 110, moves: true }, entries, seconds),
  resting: (entries, seconds) => onFakeNode({ pods: 110, moves: false }, entries, seconds),
  full: (entries, seconds) => onFakeNode({ pods: 110, moves: true, availableShare: 0.06 }, entries, seconds),
  cached: (entries, seconds) => onFakeNode({ pods: 20, moves: false, isFullOfCache: true }, entries, seconds),
  large: (entries, seconds) => onFakeNode({ pods: 1100, moves: true }, entries, seconds),
} satisfies Record<string, (entries: readonly string[], seconds: number) => Promise<readonly Cost[]>>;
type NodeName = keyof typeof NODES;

const HEAD = [
  'Node',
  'Build',
  'CPU, % of a core',
  'Anonymous, MB',
  'Resident, MB',
  'Peak, MB',
  'Ticks a second',
];
const FIGURES = ['cpuPercent', 'anonymousMb', 'residentMb', 'peakMb', 'ticksPerSecond'] as const;

/** `npm run bench:cost -- [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  const { nodes, beside, seconds } = yargs([...args])
    .scriptName('npm run bench:cost --')
    .version(false)
    .options({
      nodes: {
        array: true,
        choices: Object.keys(NODES) as NodeName[],
        default: ['moving', 'resting', 'full'] as NodeName[],
      },
      beside: { type: 'string', describe: 'The dist/nodeqos.mjs of a build to compare with' },
      seconds: { type: 'number', default: 180, describe: 'How long to measure, after the warm-up' },
    })
    .check((given) => existsSync(given.beside ?? '.') || '--beside: no such file; build that checkout first')
    .check((given) => given.seconds >= 1 || '--seconds takes a number of at least 1')
    .strict()
    .parseSync();
  const entries = [...(beside === undefined ? [] : [beside]), 'dist/nodeqos.mjs'];
  const rows = nodes.map(async (name) => {
    const costs = await NODES[name](entries, seconds);
    return costs.map((cost, at) => [name, entries[at] ?? '', ...cellsOf(cost, costs[at - 1])]);
  });
  console.log(markdownTable(HEAD, (await Promise.all(rows)).flat()));
  console.log(`\nThe host had a load of ${loadavg()[1]?.toFixed(1)}.`);
  return EXIT.ok;
}

function cellsOf(cost: Cost, earlier: Cost | undefined): readonly string[] {
  return FIGURES.map((key) => {
    const ratio = earlier === undefined ? '' : ` (${(cost[key] / earlier[key]).toFixed(2)})`;
    return `${Number(cost[key].toPrecision(3))}${ratio}`;
  });
}

async function onFakeNode(
  { pods, moves, availableShare, isFullOfCache = false }: FakeNode,
  entries: readonly string[],
  seconds: number,
): Promise<readonly Cost[]> {
  // The pods, of two containers each, fill about half of it.
  const node = benchNode(pods, 2, `${isFullOfCache ? 4 : Math.ceil(2 + pods * 0.16)}Gi`);
  if (isFullOfCache) fillWithCache(node);
  if (availableShare !== undefined) setAvailableShare(node, availableShare);
  const move = moves ? usageMover(node) : undefined;
  const builds = entries.map((entry) => ({ entry, own: linkedNode(node) }));
  const server = await servePods(node);
  const agents = builds.map(({ entry, own }) => shippedAgent(own, server, entry));
  try {
    await Promise.all(agents.map((agent) => agent.reconciled(pods, 1000)));
    return await compare(agents, seconds, move);
  } finally {
    await Promise.all(agents.map((agent) => agent.terminate()));
    await server.stop();
    rmSync(dirname(node.root), { recursive: true });
  }
}
