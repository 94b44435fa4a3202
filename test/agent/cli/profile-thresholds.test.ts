import { describe, expect, it } from 'vitest';
import type { ConfigReport } from '#agent/tools/check/check.ts';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';

const PROTECT = ['--profile', 'protect'];

/** 16Gi, of which the kernel holds 500Mi; the kubelet evicts at 200Mi. */
async function bigKernel(): Promise<BuiltNode> {
  const node = await BuiltNode.of({
    pods: [runningPod('web', '100Mi')],
    usage: { 'web/app': '200Mi' },
    kubelet: { evictionHard: { 'memory.available': '200Mi' }, mergeDefaultEvictionSettings: true },
  });
  node.edit('proc/meminfo', (text) => `${text}SUnreclaim: ${500 * 1024} kB\n`);
  return node;
}

function configured(node: BuiltNode, settings: object): readonly string[] {
  const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
  return ['--config', node.json('nodeqos.json', { ...head, ...settings })];
}

async function checked(node: BuiltNode, ...argv: readonly string[]): Promise<ConfigReport> {
  return JSON.parse((await node.run('check', '-o', 'json', ...argv)).stdout) as ConfigReport;
}

describe('the derived threshold', () => {
  const DERIVED = expect.objectContaining({
    signal: 'memory.available',
    value: { quantity: 840 * MI },
    basis: {
      capacityBytes: 16_384 * MI,
      kubeletBytes: 200 * MI,
      kernelBytes: 512 * MI,
      marginBytes: 328 * MI,
      restingBytes: 200 * MI,
    },
  }) as unknown;

  it('is shown with its reasons by check and status, also on a capture', async () => {
    const node = await bigKernel();
    expect((await checked(node, ...PROTECT)).effective?.evictionThresholds).toContainEqual(DERIVED);
    for (const answer of [await node.ask('status', ...PROTECT), await node.askCapture('status', ...PROTECT)])
      expect(answer).toMatchObject({ thresholds: expect.arrayContaining([DERIVED]) as unknown });
    for (const command of ['check', 'status']) {
      expect((await node.run(command, '--all', ...PROTECT)).stdout.replaceAll(/\s+/g, ' ')).toContain(
        "The threshold of memory.available is 840Mi: the kubelet's is 200Mi, the kernel holds up to 512Mi",
      );
    }
  });

  it.each([
    ['no kubelet', {}, true],
    ['a kubelet', { pods: { source: 'api' } }, false],
  ])(
    'is shown with every rule that can evict a pod above its floor, with %s',
    async (_, settings, isSoftEnforced) => {
      const node = await BuiltNode.of({
        pods: [runningPod('web', '100Mi')],
        usage: { 'web/app': '200Mi' },
        kubelet: {
          evictionHard: { 'memory.available': '400Mi' },
          evictionSoft: { 'memory.available': '1Gi' },
          evictionSoftGracePeriod: { 'memory.available': '90s' },
        },
      });
      for (const command of isSoftEnforced ? ['check', 'status'] : ['check']) {
        const { stdout } = await node.run(command, '--all', ...configured(node, settings), ...PROTECT);
        const text = stdout.replaceAll(/\s+/g, ' ');
        expect(text).toContain('Below it, a pod over its request that has grown by 100Mi is evicted once');
        expect(text).toContain('or pods within their requests, does not count as available');
        expect(text.includes('nodeqos also enforces the soft threshold of 1Gi')).toBe(isSoftEnforced);
      }
    },
  );

  it('has its headroom reported for its floor, not for the whole threshold', async () => {
    const { memoryRoom } = await checked(await bigKernel(), ...PROTECT);
    expect(memoryRoom).toMatchObject({ thresholdBytes: 840 * MI, floorBytes: 200 * MI, roomBytes: 200 * MI });
  });

  it('is the same in run and in the replay of a trace', async () => {
    const node = await bigKernel();
    node.edit('proc/meminfo', (text) => text.replace(/MemAvailable:.*/, 'MemAvailable: 51200 kB'));
    expect(JSON.stringify(await node.eviction(...PROTECT))).toContain(`"quantity":${840 * MI}`);
    const trace = node.scratch.path('trace.jsonl');
    await node.run('record', '--out', trace, '--duration', '0s');
    expect(JSON.parse((await node.replay(trace, ...PROTECT)).stdout)).toMatchObject({
      thresholdsMet: [{ signal: 'memory.available', value: { quantity: 840 * MI } }],
    });
  });

  it.each([
    [8192, 100],
    [512, 32],
  ])('has a floor even if the kubelet has no threshold: a node of %iMi gets %iMi', (capacityMi, floorMi) => {
    const bytes = BigInt(capacityMi * MI);
    const thresholds = derivedThresholds(
      [],
      { hasKubelet: true, capacityBytes: bytes, podsLimitBytes: bytes },
      'honest',
    );
    expect(thresholds.map(({ basis }) => Number(basis?.restingBytes) / MI)).toEqual([floorMi, floorMi]);
  });

  it('is replaced by explicit eviction.thresholds', async () => {
    const node = await bigKernel();
    const config = configured(node, { eviction: { thresholds: { hard: { 'memory.available': '1Gi' } } } });
    const { effective } = await checked(node, ...config, ...PROTECT);
    expect(effective?.evictionThresholds.map(({ value }) => value)).toEqual([
      { quantity: 1024 * MI },
      { quantity: 1024 * MI },
    ]);
  });
});

describe('evicting beside a kubelet', () => {
  const acting = (threshold: string, more = {}) => ({
    eviction: { alongsideKubelet: 'act', thresholds: { hard: { 'memory.available': threshold } }, ...more },
  });

  it.each([
    ['200Mi', true],
    ['1%', true],
    ['201Mi', false],
    ['2%', false],
  ])(
    'with a threshold of %s warns that the threshold has no effect (expected: %s)',
    async (threshold, isUseless) => {
      const node = await bigKernel();
      const config = configured(node, acting(threshold));
      const warning = `memory.available of ${threshold} has no effect alongside the kubelet, whose own 200Mi`;
      for (const argv of [['check'], ['run', '--once', '--listen', 'none']]) {
        const printed = JSON.stringify(await node.run(...argv, ...config));
        expect(printed.includes(warning), printed).toBe(isUseless);
      }
    },
  );

  it('through the runtime is valid, with a warning', async () => {
    const node = await bigKernel();
    expect(await checked(node, ...configured(node, acting('1Gi', { evictor: 'cri' })))).toMatchObject({
      valid: true,
      warnings: [{ path: 'eviction.evictor' }],
    });
  });

  it('with the api evictor gets a warning that the headroom suffices only for a slow leak', async () => {
    const node = await bigKernel();
    const text = async (evictor: string) =>
      (await node.run('check', ...configured(node, acting('300Mi', { evictor })))).stdout;
    expect(await text('api')).toMatch(
      /at most 300Mi.*a leak above 78 MB\/s can get there first.*too little.*400Mi/s,
    );
    expect(await text('auto')).not.toContain('too little');
  });
});
