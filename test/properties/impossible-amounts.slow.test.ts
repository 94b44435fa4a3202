// The real agent, enforcing, on a calm node whose configuration has one amount in the wrong unit.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { BuiltNode, runningPod } from '../fakes/node/built-node.ts';
import { logOf } from '../fakes/program/ticking-agent.ts';

const PLACES = ['file', 'drop-in', 'flags', 'nodeqos.yaml'] as const;
const AMOUNTS = ['hard', 'soft', 'reclaim', 'pids', 'kubeReserved', 'systemReserved'] as const;
type Amounts = Readonly<Record<(typeof AMOUNTS)[number], string>>;

interface Setting {
  readonly place: (typeof PLACES)[number];
  readonly profile: 'kubelet' | 'protect';
}

const KUBELET = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
const EVICTION = /evicting|would evict/;

function configure(node: BuiltNode, { place, profile }: Setting, amounts: Amounts): void {
  const memory = (amount: string) => ({ 'memory.available': amount });
  const thresholds = {
    hard: { ...memory(amounts.hard), 'pid.available': amounts.pids },
    soft: memory(amounts.soft),
    softGracePeriod: memory('1s'),
    minimumReclaim: memory(amounts.reclaim),
  };
  const reserved = {
    kubeReserved: { memory: amounts.kubeReserved },
    systemReserved: { memory: amounts.systemReserved },
  };
  const fields = {
    ...reserved,
    evictionHard: thresholds.hard,
    evictionSoft: thresholds.soft,
    evictionSoftGracePeriod: thresholds.softGracePeriod,
    evictionMinimumReclaim: thresholds.minimumReclaim,
  };
  const files = {
    'var/lib/kubelet/config.yaml': { ...KUBELET, ...(place === 'file' ? fields : reserved) },
    'etc/kubelet.d/10.conf': { ...KUBELET, ...(place === 'drop-in' && fields) },
    'etc/nodeqos/nodeqos.yaml': {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      profile,
      kubeletConfiguration: { dropInDir: '/etc/kubelet.d' },
      eviction: place === 'nodeqos.yaml' ? { thresholds } : {},
    },
  };
  for (const [path, document] of Object.entries(files)) node.write(path, JSON.stringify(document));
  if (place !== 'flags') return;
  const flags = [
    `--eviction-hard=memory.available<${amounts.hard},pid.available<${amounts.pids}`,
    `--eviction-soft=memory.available<${amounts.soft}`,
    '--eviction-soft-grace-period=memory.available=1s',
    `--eviction-minimum-reclaim=memory.available=${amounts.reclaim}`,
    `--kube-reserved=memory=${amounts.kubeReserved}`,
    `--system-reserved=memory=${amounts.systemReserved}`,
  ];
  node.write('proc/812/status', 'Uid:\t0\t0\t0\t0\n');
  node.write('proc/812/comm', 'kubelet\n');
  node.write('proc/812/cmdline', `${['/usr/bin/kubelet', ...flags].join('\0')}\0`);
}

function calmNode(): Promise<BuiltNode> {
  return BuiltNode.of({
    pods: [runningPod('web', '100Mi'), runningPod('db', '1Gi')],
    usage: { 'web/app': '2Gi', 'db/app': '900Mi' },
  });
}

const reloadWith = (node: BuiltNode, setting: Setting, amounts: Amounts) => (daemon: Daemon) => {
  configure(node, setting, amounts);
  daemon.reload.request();
};

// With any of the wrong units, each of these is above the node's 16Gi and its 127,246 process IDs.
const number = fc.integer({ min: 18, max: 900 });
const mebibytes = number.map((count) => `${count}Mi`);
const mistakes = fc.record({
  profile: fc.constantFrom('kubelet', 'protect'),
  valid: fc.record({
    hard: mebibytes,
    soft: mebibytes,
    reclaim: mebibytes,
    pids: number.map(String),
    kubeReserved: mebibytes,
    systemReserved: mebibytes,
  }),
  unit: fc.constantFrom('G', 'Gi', 'T', 'Ti', 'Pi'),
});

describe.each(PLACES)('an amount above the capacity in the %s', (place) => {
  it.each(AMOUNTS)('evicts no pod, at the start or in a reload: %s', async (key) => {
    const node = await calmNode();
    const property = fc.asyncProperty(mistakes, async ({ profile, valid, unit }) => {
      const setting = { place, profile };
      const wrong = { ...valid, [key]: `${Number.parseInt(valid[key], 10)}${unit}` };
      configure(node, setting, wrong);
      const log = await logOf(node, reloadWith(node, setting, valid), reloadWith(node, setting, wrong));
      expect(log).not.toMatch(EVICTION);
      expect(log).toMatch(
        /error: configuration: [^\n]* is more than .*configuration: recovered.*configuration rejected[^\n]* is more than /s,
      );
      const inOwnFile = key.endsWith('Reserved') ? 'config.yaml' : 'nodeqos.yaml';
      const file = { file: 'config.yaml', 'drop-in': '10.conf', flags: 'cmdline', 'nodeqos.yaml': inOwnFile }[
        place
      ];
      expect(log).toMatch(new RegExp(`error: configuration: \\S*${file}:`));
    });
    await fc.assert(property, { numRuns: 3 });
  });
});

describe('the agent', () => {
  const setting = { place: 'file', profile: 'kubelet' } as const;
  const valid = {
    hard: '1Gi',
    soft: '2Gi',
    reclaim: '0',
    pids: '10',
    kubeReserved: '0',
    systemReserved: '0',
  };

  it('still evicts for its other thresholds, and accepts a reload that keeps an amount that it already ignores', async () => {
    const node = await calmNode();
    configure(node, setting, { ...valid, hard: '500Gi' });
    const log = await logOf(node, reloadWith(node, setting, { ...valid, hard: '500Gi', soft: '15Gi' }));
    expect(log).toMatch(/configuration reloaded.*evicting default\/web/s);
  });

  it('drops a threshold when the node shrinks below it, and restores it when the node grows', async () => {
    const node = await calmNode();
    configure(node, setting, { ...valid, hard: '9Gi' });
    const resize = (gibibytes: number) => () => {
      node.write('proc/meminfo', `MemTotal: ${gibibytes * 2 ** 20} kB\n`);
    };
    const [before, after] = (await logOf(node, resize(8), resize(10))).split('configuration: recovered');
    expect(before).toContain("9Gi is more than the node's capacity of 8Gi");
    expect(before).not.toMatch(EVICTION);
    expect(after).toMatch(EVICTION);
  });
});
