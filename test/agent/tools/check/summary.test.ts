import { describe, expect, it, onTestFinished } from 'vitest';
import { expectedPodSource } from '#agent/decide/node/configuration-summary.ts';
import { summaryLines } from '#agent/text/configuration-summary.ts';
import { configReport } from '#agent/tools/check/check.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const HEAD = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
const SAFE = 'reservationPolicy: Soft, protection: safe';
const ACT = 'alongsideKubelet: act, thresholds: {hard: {memory.available: 400Mi}}';
const BOTH = 'the requests of Guaranteed and Burstable pods (memory.low)';

function linesFor(settings: string, hasKubelet = true): readonly string[] {
  const nodeqos = readNodeQosConfiguration({ file: 'nodeqos.yaml', text: HEAD + settings }, []);
  const { summary, errors } = configReport(readKubeletConfiguration(undefined, []), nodeqos, undefined, {
    hasKubelet,
  });
  expect(errors).toEqual([]);
  return summary === undefined ? [] : summaryLines(summary);
}

function check(name: string, text: string, ...options: readonly string[]) {
  const folder = new TempFolder();
  onTestFinished(() => {
    folder.remove();
  });
  return run('check', folder.write(name, text), '--root', folder.path(''), ...options);
}

describe('the summary of a configuration', () => {
  it.each([
    [SAFE, `${BOTH}, and system services`, 'yes, if the kernel needs and supports it', 'nothing'],
    ['reservationPolicy: Soft', `${BOTH}, but not system services`, 'no', 'nothing'],
    [`${SAFE}, keepFree: 0, protectServices: false`, `${BOTH}, but not system services`, 'no', 'nothing'],
    [
      `${SAFE}, keepFree: 5%`,
      `${BOTH}, and system services`,
      'up to 5%, if the kernel needs and supports it',
      'nothing',
    ],
    [`${SAFE}, throttlingFactor: 0.7, enabled: false`, 'nothing', 'no', 'nothing'],
    [
      'reservationPolicy: TieredReservation, throttlingFactor: 0.7',
      'the requests of Guaranteed pods (memory.min) and of Burstable pods (memory.low), but not system services',
      'no',
      'Burstable and BestEffort containers (memory.high), with a factor of 0.7',
    ],
  ])('describes the Memory QoS settings {%s}', (settings, protects, keepsFree, throttles) => {
    expect(linesFor(`mode: enforce\nmemoryQos: {${settings}}`).slice(0, 4)).toEqual([
      'Mode: enforce',
      `Protects: ${protects}`,
      `Keeps memory free: ${keepsFree}`,
      `Throttles: ${throttles}`,
    ]);
  });

  it('mentions an override only on the summary line that it can affect', () => {
    const lines = linesFor('overrides: {rules: [{namespaces: [ci], set: {memory-high: 1Gi}}]}');
    expect(lines.filter((line) => line.includes('override'))).toEqual([
      'Would throttle: nothing, unless an override applies',
    ]);
  });

  it.each([
    ['mode: enforce', true, 'left to the kubelet'],
    ['mode: enforce\neviction: {evictor: dry}', true, 'left to the kubelet'],
    ['mode: enforce\neviction: {enabled: false}', true, 'left to the kubelet, and not logged'],
    [`mode: enforce\neviction: {${ACT}}`, true, 'nodeqos evicts pods'],
    ['mode: enforce\nprofile: protect', true, 'nodeqos evicts pods'],
    [`mode: enforce\neviction: {${ACT}, evictor: dry}`, true, 'only logged, because eviction.evictor is dry'],
    [`eviction: {${ACT}, evictor: dry}`, true, 'only logged, because eviction.evictor is dry'],
    [`eviction: {${ACT}}`, true, 'only logged for now; in enforce mode, nodeqos evicts pods'],
    ['mode: enforce', false, 'nodeqos kills pods, since there is no kubelet'],
    ['mode: enforce\neviction: {enabled: false}', false, 'none, and there is no kubelet'],
  ])('describes the evictions of %j (node has a kubelet: %s)', (settings, hasKubelet, text) => {
    expect(linesFor(settings, hasKubelet).at(-1)).toBe(`Evictions: ${text}`);
  });

  it('is the first thing that check prints, as text and as JSON', async () => {
    const settings = `${HEAD}mode: enforce\npods: {source: api}\nmemoryQos: {${SAFE}}\neviction: {${ACT}}`;
    const [text, json] = [await check('own.yaml', settings), await check('own.yaml', settings, '-o', 'json')];
    expect(text.stdout).toMatch(
      /^Mode: enforce\nProtects: .*\nKeeps .*\nThrottles: .*\nEvictions: nodeqos evicts/,
    );
    expect(JSON.parse(json.stdout).summary).toEqual({
      mode: 'enforce',
      protection: { min: 'none', low: 'both', services: true },
      keepFree: 'default',
      throttlingFactor: null,
      overrides: { protection: false, throttling: false },
      evictions: { action: 'evict', hasKubelet: true },
    });
  });
});

describe('the summary for pods that come from the container runtime', () => {
  const FROM_RUNTIME = 'mode: enforce\npods: {source: "cri:/run/crio/crio.sock"}\n';
  const NOT_PROTECTED = /^Burstable pods are not protected, because the container runtime/;

  it.each([`memoryQos: {${SAFE}}`, 'profile: protect'])('leaves out Burstable pods with %s', (settings) => {
    const [, protects, burstable] = linesFor(FROM_RUNTIME + settings);
    expect(protects).toBe('Protects: the requests of Guaranteed pods (memory.low), and system services');
    expect(burstable).toMatch(NOT_PROTECTED);
    expect(burstable).toContain('set api.kubeconfig');
  });

  it('keeps memory.min of Guaranteed pods, and the throttling of BestEffort containers', () => {
    const lines = linesFor(
      `${FROM_RUNTIME}memoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.7}`,
    );
    expect(lines).toContain(
      'Protects: the requests of Guaranteed pods (memory.min), but not system services',
    );
    expect(lines).toContain('Throttles: BestEffort containers (memory.high), with a factor of 0.7');
  });

  it('suggests no kubeconfig on a host without a kubelet', () => {
    expect(linesFor(`${FROM_RUNTIME}memoryQos: {${SAFE}}`, false)[2]).toMatch(/; set pods.source to a file/);
  });

  it('does not mention Burstable pods if the settings protect nothing', () => {
    expect(linesFor(FROM_RUNTIME)).not.toContainEqual(expect.stringMatching(NOT_PROTECTED));
  });
});

it.each([
  ['auto', { hasKubelet: true, lacksClusterAccess: true }, 'cri:'],
  ['auto', { hasKubelet: true, lacksClusterAccess: true, current: 'auto' }, 'cri:'],
  ['auto', { hasKubelet: true, lacksClusterAccess: true, current: 'pods-api:/run/a' }, 'pods-api:/run/a'],
  ['auto', { hasKubelet: true, lacksClusterAccess: false, current: 'cri:/run/a' }, 'api'],
  ['auto', { hasKubelet: false, lacksClusterAccess: true, current: 'cri:/run/a' }, 'cri:/run/a'],
  ['auto', { hasKubelet: false, lacksClusterAccess: true }, 'auto'],
  ['file:/pods.yaml', { hasKubelet: true, lacksClusterAccess: true }, 'file:/pods.yaml'],
])('the source %s on the node %j is expected to become %s', (named, node, source) => {
  expect(expectedPodSource(named, node)).toBe(source);
});

describe('the warning that there is nothing to enforce', () => {
  const ENFORCE = `${HEAD}mode: enforce\npods: {source: api}\n`;

  it.each([
    ['no other settings', ENFORCE, true],
    ['protection: safe without a policy', `${ENFORCE}memoryQos: {protection: safe}`, true],
    ['Memory QoS turned off', `${ENFORCE}memoryQos: {${SAFE}, enabled: false}`, true],
    ['only a trial of evictions', `${ENFORCE}eviction: {${ACT}, evictor: dry}`, true],
    ['only evictions', `${ENFORCE}eviction: {${ACT}}`, false],
    ['only throttling', `${ENFORCE}memoryQos: {throttlingFactor: 0.8}`, false],
    ['only Node conditions', `${ENFORCE}api: {conditions: true}`, false],
    ["only relief from other programs' throttling", `${ENFORCE}stuckContainers: {mode: enforce}`, false],
    ['a host without a kubelet, where it evicts', `${HEAD}mode: enforce`, false],
    ['dry-run', `${HEAD}pods: {source: api}`, false],
    ['a drop-in that is checked alone', 'mode: enforce\npods: {source: api}', false],
  ])('is given only if the agent would do nothing: %s', async (_, text, isExpected) => {
    const { status, stdout } = await check('own.yaml', text);
    expect([status, stdout.includes('mode: there is nothing to enforce')]).toEqual([0, isExpected]);
  });
});
