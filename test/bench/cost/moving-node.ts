import {
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import type { BenchNode } from '../fake-node.ts';
import { wanderer } from './usage-random-walk.ts';

const WRITTEN_BY_AGENT = /^memory\.(min|low|high)$|^cgroup\.(kill|freeze)$|fake|\.(json|yaml)$/;

/** A node with its own limits, whose other files are hard links. As with a kernel, their changes raise no inotify event there. */
export function linkedNode(node: BenchNode): BenchNode {
  const link = (from: string, to: string): void => {
    mkdirSync(to);
    for (const entry of readdirSync(from, { withFileTypes: true })) {
      const ofFile = WRITTEN_BY_AGENT.test(entry.name) ? copyFileSync : linkSync;
      (entry.isDirectory() ? link : ofFile)(`${from}/${entry.name}`, `${to}/${entry.name}`);
    }
  };
  const root = `${mkdtempSync(`${dirname(node.root)}/agent-`)}/root`;
  link(node.root, root);
  return { ...node, root };
}

export function setAvailableShare({ root }: BenchNode, share: number): void {
  const text = readFileSync(`${root}/proc/meminfo`, 'utf8');
  const kib = Math.round(Number(/MemTotal: +(\d+)/.exec(text)?.[1]) * share);
  writeFileSync(`${root}/proc/meminfo`, text.replace(/^MemAvailable:.*/m, `MemAvailable: ${kib} kB`));
}

/** Gives the node the multi-generational LRU, and a login session whose page cache leaves just what the agent keeps free. */
export function fillWithCache({ root }: BenchNode): void {
  const meminfo = readFileSync(`${root}/proc/meminfo`, 'utf8');
  const kib = (key: string): number => Number(new RegExp(`^${key}: +(\\d+)`, 'm').exec(meminfo)?.[1]);
  // 3%, above watermarks of 0.2%.
  const cacheKib = Math.floor(kib('MemFree') - 0.032 * kib('MemTotal'));
  shifter(`${root}/proc/meminfo`, /(?<=^MemFree: +)(\d+)/m)(-cacheKib);
  shifter(`${root}/proc/meminfo`, /(?<=^Inactive\(file\): +)(\d+)/m)(cacheKib);
  shifter(`${root}/sys/fs/cgroup/memory.stat`, /(?<=^(?:inactive_)?file )(\d+)/m)(cacheKib * 1024);
  const files = {
    'sys/kernel/mm/lru_gen/enabled': '0x0007\n',
    'proc/sys/kernel/osrelease': '6.12.9\n',
    'sys/fs/cgroup/user.slice/memory.stat': `inactive_file ${cacheKib * 1024}\n`,
    'sys/fs/cgroup/user.slice/memory.reclaim': '',
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(`${root}/${name}`), { recursive: true });
    writeFileSync(`${root}/${name}`, text);
  }
}

type Shift = (amount: number) => void;

/** Adds an amount to the original numbers that the pattern captures. It writes in place, so that no reader finds the file empty. */
function shifter(file: string, numbers: RegExp): Shift {
  const parts = readFileSync(file, 'utf8').split(numbers);
  const descriptor = openSync(file, 'r+');
  let length = parts.join('').length;
  return (amount) => {
    const text = parts.map((part, at) => (at % 2 === 0 ? part : Math.max(0, Number(part) + amount))).join('');
    length = writeSync(descriptor, text.padEnd(length, '\n'), 0);
  };
}

const ANON = /(?<=^(?:inactive_)?anon )(\d+)/m;

function cgroupShifter(directory: string): Shift {
  const stat = shifter(`${directory}/memory.stat`, ANON);
  const current = shifter(`${directory}/memory.current`, /(\d+)/);
  const peak = shifter(`${directory}/memory.peak`, /(\d+)/);
  let peakBytes = 0;
  return (bytes) => {
    stat(bytes);
    current(bytes);
    if (bytes > peakBytes) peak(bytes);
    peakBytes = Math.max(peakBytes, bytes);
  };
}

/** Returns a function that moves the usage of every container but the sandboxes, and with it that of their parents and the node. */
export function usageMover({ root }: BenchNode): () => void {
  const wander = wanderer();
  const moverOf = (directory: string): (() => number) => {
    const isContainer = directory.includes('containerd-0000');
    const children = readdirSync(directory)
      .filter((name) => /\.slice$|containerd-0000/.test(name))
      .map((name) => moverOf(`${directory}/${name}`));
    const shift = cgroupShifter(directory);
    let bytes = 0;
    return () => {
      bytes = isContainer ? wander(bytes) : children.reduce((sum, move) => sum + move(), 0);
      shift(bytes);
      return bytes;
    };
  };
  const movePods = moverOf(`${root}/sys/fs/cgroup/kubepods.slice`);
  const rootStat = shifter(`${root}/sys/fs/cgroup/memory.stat`, ANON);
  const meminfo = shifter(`${root}/proc/meminfo`, /(?<=^Mem(?:Free|Available): +)(\d+)/m);
  return () => {
    const bytes = movePods();
    rootStat(bytes);
    meminfo(-bytes / 1024);
  };
}
