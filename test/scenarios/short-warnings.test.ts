// A warning says what is wrong and what to do, and leaves any procedure to the manual. These nodes provoke the longest warnings.
import { describe, expect, it, onTestFinished } from 'vitest';
import { CommandInputs } from '#test/fakes/program/command-inputs.ts';
import { run } from '#test/fakes/program/run-command.ts';

const MAX_CHARACTERS = 270;
const TIERED = 'memoryReservationPolicy: TieredReservation\nmemoryThrottlingFactor: 0.5';
const SOFT_THRESHOLD =
  'evictionSoft: {memory.available: 10%}\nevictionSoftGracePeriod: {memory.available: 90s}';

/** The kubelet's settings, those of nodeqos, further options, and words from the warning that the node is there to provoke. */
const NODES: readonly (readonly [string, string, readonly string[], string])[] = [
  [TIERED, '', [], 'own Memory QoS is on'],
  [TIERED, 'profile: protect', ['--kubelet-version', '1.37'], 'profile protect throttles'],
  [`${TIERED}\nfeatureGates: {MemoryQoS: true}`, '', ['--kubelet-version', '1.36'], 'for the newest rules'],
  [TIERED, '', [], 'would stall'],
  [TIERED, '', [], 'system services would lose their page cache'],
  [`evictionHard: {memory.available: 100Mi}\n${SOFT_THRESHOLD}`, 'profile: protect', [], 'comes first for'],
];

/** The warnings of the commands and of the agent on a node with the example pods. */
async function warningsOn(
  kubelet: string,
  own: string,
  options: readonly string[],
): Promise<readonly string[]> {
  const inputs = new CommandInputs();
  onTestFinished(() => {
    inputs.remove();
  });
  const root = `${inputs.folder}/node`;
  const usage = ['--usage', 'examples/usage.yaml', '--memory-capacity', '4Gi'];
  await run('fake-tree', '--dir', root, '--pods', 'examples/pods', ...usage, '--kubelet-state', 'running');
  inputs.kubelet(`cgroupDriver: systemd\n${kubelet}`, 'node/var/lib/kubelet/config.yaml');
  inputs.write(
    'node/etc/nodeqos/nodeqos.yaml',
    `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n${own}`,
  );
  const warnings: string[] = [];
  for (const command of [
    'plan -o sh',
    'rank',
    'status',
    'explain web',
    'advise',
    'run --once --listen none',
  ]) {
    const { stdout, stderr, warnings: given } = await run(...command.split(' '), '--root', root, ...options);
    const logged = `${stdout}\n${stderr}`.matchAll(/^\S+ +warning:? +(.*)$/gm);
    warnings.push(...given, ...[...logged].map(([, message = '']) => message));
  }
  return warnings;
}

/** Leaves out the place at the start, and the paths on the node, since neither is part of the wording. */
function wordingOf(message: string): string {
  return message.replace(/^\/\S+: \S+: /, '').replace(/(?<= )\/\S+/g, '');
}

describe('a warning', () => {
  it.each(NODES)(
    'is short and has no shell pipeline with %j, %j and %j: %s',
    async (kubelet, own, options, words) => {
      const warnings = await warningsOn(kubelet, own, options);
      expect(warnings).toContainEqual(expect.stringContaining(words));
      expect(warnings.filter((one) => wordingOf(one).length > MAX_CHARACTERS || one.includes(' | '))).toEqual(
        [],
      );
    },
  );
});
