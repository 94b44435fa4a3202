import { describe, expect, it } from 'vitest';
import { parseArguments } from '#agent/cli/parser.ts';
import { allCommands, runProgram } from '#agent/program.ts';
import { nodeParams } from '#agent/tools/shared/options.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

describe('nodeParams', () => {
  it('parses options into typed values', () => {
    const args = {
      root: '/node',
      config: 'n.yaml',
      memoryCapacity: '1Ki',
      pageSize: '16384',
      cgroupDriver: 'auto',
      throttlingFactor: '0.5',
      pods: 'api',
      stats: 'summary:s.json',
    } as const;
    expect(nodeParams(args)).toEqual({
      location: { root: '/node' },
      files: { nodeqos: 'n.yaml' },
      machine: { memoryCapacityBytes: 1024n, pageSizeBytes: 16_384 },
      policy: { throttlingFactor: 0.5 },
      pods: { source: 'api' },
      stats: { kind: 'summary', path: 's.json' },
    });
  });

  it('has no location with --offline', () => {
    expect(nodeParams({ root: '/node', offline: true }).location).toBeUndefined();
  });

  it.each([
    ['plan', '--throttling-factor'],
    ['top', '--count'],
    ['run', '--interval'],
  ])('%s names all invalid options in one line, before it opens the root', async (command, option) => {
    const io = new RecordingIo();
    expect(await runProgram([command, '--root', '/nowhere', '--page-size', '3', option, 'x'], io)).toBe(64);
    expect(io.stderr).toMatch(/^nodeqos: .*--page-size 3: .*\n$/);
    expect(io.stderr).toContain(`${option} x: `);
  });
});

describe('--help', () => {
  it.each([
    ['apply', '--offline'],
    ['run', '--offline'],
    ['taints', 'ROOT'],
    ['admit', 'ROOT'],
  ])('of %s does not mention %s', async (command, text) => {
    const io = new RecordingIo();
    await runProgram([command, '--help'], io);
    expect(io.stdout).toContain('--kubelet-config');
    expect(io.stdout).not.toContain(text);
  });
});

describe("the environment variables of the agent's pod", () => {
  const env = {
    NODEQOS_CGROUP_ROOT: '/host/cgroup',
    NODEQOS_KUBELET_CONFIG: '/host/k.yaml',
    NODEQOS_STATS: 'cgroup',
  };
  const optionsOf = async (line: string) => {
    const io = Object.assign(new RecordingIo(), { env });
    const invocation = await parseArguments(line.split(' '), await allCommands(), io);
    const args: Record<string, unknown> = { ...invocation?.args };
    return [args['cgroupRoot'], args['kubeletConfig'], args['stats']].filter((value) => value !== undefined);
  };

  it.each([
    ['status', ['/host/cgroup', '/host/k.yaml', 'cgroup']],
    ['reset', ['/host/cgroup', '/host/k.yaml']],
    ['check', ['/host/cgroup', '/host/k.yaml']],
    ['rank --kubelet-config own.yaml', ['/host/cgroup', 'own.yaml', 'cgroup']],
  ])('are the defaults for the options of %s', async (line, values) => {
    expect(await optionsOf(line)).toEqual(values);
  });

  it.each([
    ['status', ['/host/k.yaml', '/host/k.d', true]],
    ['run --kubelet-config /host/k.yaml', ['/host/k.yaml', '/host/k.d', true]],
    ['status --kubelet-config own.yaml', ['own.yaml', undefined, undefined]],
    ['status --kubelet-config-dir own.d', [undefined, 'own.d', undefined]],
  ])("supply both the kubelet's file and its drop-in directory, or neither, for %s", async (line, values) => {
    const io = Object.assign(new RecordingIo(), { env: { ...env, NODEQOS_KUBELET_CONFIG_DIR: '/host/k.d' } });
    const args: Record<string, unknown> = {
      ...(await parseArguments(line.split(' '), await allCommands(), io))?.args,
    };
    expect([args['kubeletConfig'], args['kubeletConfigDir'], args['areMounted']]).toEqual(values);
  });

  it.each([
    'status --root node.tar.gz',
    'rank --offline',
    'rank --from-cluster other',
    'check new.yaml',
    'replay night.jsonl',
  ])('do not apply to %s', async (line) => {
    expect(await optionsOf(line)).toEqual([]);
  });
});
