import { spawnSync } from 'node:child_process';
import { chmodSync, rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { runProgram } from '#agent/program.ts';
import type { ReadNode } from '#agent/tools/inspect/fleet/fleet.rules.ts';
import { container } from '../fakes/cluster/pods.ts';
import { type Answer, answerOf, BuiltNode, codesOf, MI, runningPod } from '../fakes/node/built-node.ts';
import { RecordingIo } from '../fakes/program/recording-io.ts';
import { run } from '../fakes/program/run-command.ts';

/** Gives every container a memory.high of 1000Mi. */
const FACTOR = ['--throttling-factor', '0.5'];
const NAMES = ['over', 'tight', 'mapped', 'cache', 'near', 'idle', 'unread'];
const PODS = NAMES.map((name) =>
  runningPod(name, '', {
    spec: { containers: [container('app', { memory: '500Mi' }, { memory: '1500Mi' })] },
    status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c' }] },
  }),
);
const fileOf = (pod: string, file: string) => `sys/fs/cgroup/kubepods/burstable/pod${pod}/c/${file}`;

async function busyNode() {
  const node = await BuiltNode.of({ pods: PODS });
  const use = (pod: string, anon: number, cache = 0, mapped = 0) => {
    node.edit(fileOf(pod, 'memory.current'), () => `${(anon + cache) * MI}\n`);
    node.edit(
      fileOf(pod, 'memory.stat'),
      () =>
        `anon ${anon * MI}\nactive_file ${cache * MI}\ninactive_file 0\nfile_mapped ${mapped * MI}\npgsteal 0\n`,
    );
  };
  use('over', 1100, 10);
  use('tight', 980);
  use('mapped', 200, 1000, 900);
  use('cache', 200, 1000);
  use('near', 900);
  use('idle', 899);
  rmSync(`${node.root}/${fileOf('unread', 'memory.current')}`);
  return node;
}

function outcomes(document: unknown) {
  return (document as MemoryQosPlan).throttling.cgroups.map(({ pod, outcome }) => `${pod} ${outcome}`);
}

const OF_BUSY_NODE = [
  'mapped stalls',
  'over stalls',
  'tight stalls',
  'cache loses-cache',
  'near near',
  'idle clear',
  'unread unknown',
];

describe('warnings about throttling on a node', () => {
  it('a dry-run logs the relieved value that enforce would write', async () => {
    const { stdout, stderr, warnings } = await (await busyNode()).run(
      'run',
      '--once',
      '--listen',
      'none',
      ...FACTOR,
    );
    expect(stdout + stderr).toMatch(
      /would write memory.high of default\/over, container app: max -> \w+ \(relieved/,
    );
    expect(stdout + stderr).toContain(
      'would write memory.high of default/idle, container app: max -> 1000Mi',
    );
    expect(warnings.join()).not.toContain('dry-run does not raise it');
  });

  it('a dry-run warns of the memory.high values that nodeqos wrote earlier', async () => {
    const node = await busyNode();
    await node.run('apply', ...FACTOR);
    const { warnings } = await node.run('run', '--once', '--listen', 'none');
    expect(warnings.join()).toContain(
      '7 containers have a memory.high that nodeqos wrote earlier, and dry-run does not raise it',
    );
  });

  it("plan warns that a relieved container's memory.high differs from the planned value", async () => {
    const node = await busyNode();
    await node.run('run', '--once', '--enforce', '--listen', 'none', ...FACTOR);
    const { warnings } = (await node.ask('plan', ...FACTOR)) as unknown as MemoryQosPlan;
    const relieved = warnings.filter(({ code }) => code === 'high-relieved').map(({ pod }) => pod);
    expect(relieved.toSorted()).toEqual(['default/mapped', 'default/over', 'default/tight']);
  });

  it('plan shows usage beside memory.high, and ends with the containers that would be throttled', async () => {
    const { stdout } = await (await busyNode()).run('plan', ...FACTOR);
    expect(stdout).toMatch(/high +max -> 1000Mi +1110Mi \(111%\) +\S+ \+ 0\.\d+ ×/);
    expect(stdout).toMatch(/high +max -> 1000Mi +not known +\S+ \+ 0\.\d+ ×/);
    expect(stdout.split('\n\n').at(-1)).toBe(`4 containers would be throttled at once:
  default/mapped (app) would stall: its memory.current is 1200Mi (it needs 1100Mi of that), so reclaim cannot bring it below a memory.high of 1000Mi
  default/over (app) would stall: its memory.current is 1110Mi (it needs 1100Mi of that), so reclaim cannot bring it below a memory.high of 1000Mi
  default/tight (app) would stall: its memory.current is 980Mi (it needs 980Mi of that), which leaves it no room to work under a memory.high of 1000Mi
  default/cache (app) would lose 200Mi of page cache, and may have to reread 200Mi of it: its memory.current is 1200Mi (it needs 200Mi of that) under a memory.high of 1000Mi
1 container would be near memory.high, at 90% or more:
  default/near (app) is close to being throttled: its memory.current is 900Mi (it needs 900Mi of that) under a memory.high of 1000Mi
1 container would stay below memory.high.
The usage of 1 container is not known, so throttling cannot be ruled out: default/unread (app).
While the agent enforces, it gives a container that stalls a higher memory.high, even if the kubelet wrote the value.
`);
  });

  it('plan and explain give the higher memory.high that the agent would write', async () => {
    const node = await busyNode();
    const note = 'the agent would write 1500Mi to prevent a stall';
    const relieved = async () =>
      (await node.ask('plan', ...FACTOR)).throttling.cgroups.filter(
        ({ agentHigh }) => agentHigh !== undefined,
      );
    expect((await relieved()).map(({ pod }) => pod)).toEqual(['mapped', 'over', 'tight']);
    const { stdout } = await node.run('plan', ...FACTOR);
    expect(stdout.split('\n').filter((line) => line.endsWith(note))).toHaveLength(3);
    expect((await node.run('explain', 'over', ...FACTOR)).stdout.replaceAll(/\s+/g, ' ')).toContain(note);
  });

  it('the agent returns to the planned memory.high in its first tick with a factor that is safe', async () => {
    const node = await busyNode();
    const highAfter = async (factor) => {
      await node.run('run', '--once', '--enforce', '--listen', 'none', '--throttling-factor', factor);
      return node.cgroupValue('burstable/podover/c/memory.high') / MI;
    };
    expect([await highAfter('0.5'), await highAfter('0.625'), await highAfter('0.75')]).toEqual([
      1500, 1500, 1250,
    ]);
  });

  it('plan, plan on a capture, fleet and explain predict the same throttling', async () => {
    const node = await busyNode();
    expect(outcomes(await node.ask('plan', ...FACTOR))).toEqual(OF_BUSY_NODE);
    expect(outcomes(await node.askCapture('plan', ...FACTOR))).toEqual(OF_BUSY_NODE);
    const fleet = JSON.parse((await run('fleet', node.root, '-o', 'json', ...FACTOR)).stdout) as {
      nodes: ReadNode[];
    };
    expect(outcomes(fleet.nodes[0]?.memoryQos)).toEqual(OF_BUSY_NODE);
    const { stdout } = await run('fleet', node.root, '--writes', ...FACTOR);
    expect(stdout).toMatch(/ 7 +4\? /);
    expect(stdout).toMatch(/default\/over\/app +memory.high +max +1000Mi +1110Mi \(111%\)/);
    expect(stdout).toContain('\n  default/over (app) on n1 needs relief');
    expect(stdout).not.toContain('would stall');
    expect(outcomes(await node.ask('explain', 'cache', ...FACTOR))).toEqual(['cache loses-cache']);
    expect((await node.run('explain', 'cache', ...FACTOR)).stdout).toMatch(
      /^ {2}Container app would lose 200Mi of page cache/m,
    );
  });

  it.each([
    ['enough inactive page cache', 300, 0, 'would lose 200Mi of page cache, all of it inactive:'],
    [
      'too little inactive page cache',
      30,
      0,
      'would lose 200Mi of page cache, and may have to reread 170Mi of it:',
    ],
    [
      'inactive mapped files',
      800,
      950,
      'may stall: its memory.current is 1200Mi (it needs at least 400Mi of that)',
    ],
  ])(
    'plan predicts the effect of memory.high on a container with %s',
    async (_, inactive, mapped, sentence) => {
      const node = await busyNode();
      const stat = { anon: 200, active_file: 1000 - inactive, inactive_file: inactive, file_mapped: mapped };
      node.edit(fileOf('cache', 'memory.stat'), () =>
        Object.entries(stat)
          .map(([key, mib]) => `${key} ${mib * MI}\n`)
          .join(''),
      );
      expect((await node.run('plan', ...FACTOR)).stdout).toContain(`default/cache (app) ${sentence}`);
    },
  );

  it('fleet says that a container would stall on a node whose relief is turned off', async () => {
    const node = await busyNode();
    const own = {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      stuckContainers: { mode: 'disabled' },
    };
    const { stdout } = await run(
      'fleet',
      node.root,
      '--writes',
      '--config',
      node.json('own.json', own),
      ...FACTOR,
    );
    expect(stdout).toContain('default/over (app) on n1 would stall');
  });

  it('run relieves exactly the containers that plan predicts would stall', async () => {
    const node = await busyNode();
    await node.tick('--enforce', ...FACTOR);
    const isRelieved = (pod: string) => node.cgroupValue(`burstable/pod${pod}/c/memory.high`) !== 1000 * MI;
    expect(NAMES.filter(isRelieved)).toEqual(['over', 'tight', 'mapped']);
  });

  it('no relief is promised if relief is turned off', async () => {
    const node = await busyNode();
    const config = node.scratch.write(
      'nodeqos.yaml',
      'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nstuckContainers: {mode: disabled}\n',
    );
    const { stdout } = await node.run('plan', '--config', config, ...FACTOR);
    expect(stdout).toContain('Nothing would relieve');
  });

  it('does not take a missing memory.stat for an absence of page cache', async () => {
    const node = await busyNode();
    rmSync(`${node.root}/${fileOf('cache', 'memory.stat')}`);
    expect(outcomes(await node.ask('plan', ...FACTOR))).toContain('cache may-stall');
  });

  it('apply warns of a stall before it writes memory.high, and not again once the value is in place', async () => {
    const node = await busyNode();
    const high = () => node.cgroupValue('burstable/podover/c/memory.high');
    const io = new RecordingIo();
    const stalls: unknown[] = [];
    io.warn = (message) => {
      if (message.includes('nothing will raise its memory.high'))
        stalls.push([message.split(' ')[0], high()]);
    };
    expect(await runProgram(['apply', '--root', node.root, '-o', 'json', ...FACTOR], io)).toBe(0);
    expect(stalls).toEqual(['mapped', 'over', 'tight'].map((pod) => [`default/${pod}`, Number('max')]));
    expect(high()).toBe(1000 * MI);
    expect(codesOf(JSON.parse(io.stdout) as Answer)).toContain('high-would-stall');
    expect(codesOf(await node.ask('apply', ...FACTOR))).not.toContain('high-would-stall');
  });

  it('the shell script from plan warns of a stall when it is run, before its first write', async () => {
    const node = await busyNode();
    const { stdout } = await node.run('plan', '-o', 'sh', ...FACTOR);
    expect(stdout.lastIndexOf('warning:')).toBeLessThan(stdout.indexOf('printf 1048576000'));
    expect(spawnSync('sh', { input: stdout, encoding: 'utf8' }).stderr).toMatch(
      /^warning: default\/over \(app\) would stall: .* nothing will raise its memory.high/m,
    );
    expect(node.cgroupValue('burstable/podover/c/memory.high')).toBe(1000 * MI);
  });
});

describe("warnings about throttling from the kubelet's statistics", () => {
  const reported = (uid: string, usage: number, workingSet: number, rss: number) => ({
    podRef: { uid },
    containers: [
      {
        name: 'app',
        memory: { usageBytes: usage * MI, workingSetBytes: workingSet * MI, rssBytes: rss * MI },
      },
    ],
  });
  const SUMMARY = {
    node: { nodeName: 'n1' },
    pods: [
      reported('over', 1110, 1110, 1100),
      reported('mapped', 1200, 1200, 200),
      reported('cache', 1200, 300, 200),
      reported('near', 0, 900, 0),
      reported('idle', 100, 100, 100),
      reported('tight', 0, 0, 0),
    ],
  };
  const EXPECTED = [
    'over stalls',
    'mapped may-stall',
    'cache loses-cache',
    'near near',
    'idle clear',
    'tight unknown',
    'unread unknown',
  ];

  it('plan predicts throttling from a saved summary, and without one says that usage is unknown', async () => {
    const node = await BuiltNode.of({ pods: [] });
    const offline = ['plan', '--offline', '--memory-capacity', '16Gi', '--pods', node.list(PODS), ...FACTOR];
    const stats = (summary: unknown) => ['--stats', `summary:${node.json('summary.json', summary)}`];
    expect(outcomes(await answerOf(...offline, ...stats(SUMMARY)))).toEqual(EXPECTED);
    expect((await run(...offline, ...stats({ ...SUMMARY, node: { nodeName: 'n2' } }))).status).toBe(65);
    const { stdout } = await run(...offline);
    expect(stdout).toMatch(/\n\nThe usage of 7 containers is not known.*\n.*with --stats summary:FILE.\n$/);
  });

  it.each([
    [
      'predicts the outcomes if kubectl returns the statistics',
      `echo '${JSON.stringify(SUMMARY)}'`,
      EXPECTED,
    ],
    [
      'reports unknown outcomes if access to the statistics is forbidden',
      "echo 'Error from server (Forbidden): no' >&2; exit 1",
      undefined,
    ],
    ['reports unknown outcomes if kubectl returns something else', 'echo "<html>"', undefined],
  ])('plan --from-cluster %s', async (_, script, expected) => {
    const node = await BuiltNode.of({ pods: [] });
    chmodSync(node.scratch.write('kubectl', `#!/bin/sh\n${script}\n`), 0o755);
    const document = { kind: 'Node', metadata: { name: 'n1' }, status: { capacity: { memory: '16Gi' } } };
    const files = [
      '--node',
      node.json('node.json', document),
      '--kubelet-config',
      node.scratch.path('kubelet.json'),
    ];
    const io = Object.assign(new RecordingIo(), { env: { PATH: node.scratch.folder } });
    const argv = ['plan', '--from-cluster', 'n1', '--pods', node.list(PODS), ...files, ...FACTOR];
    expect(await runProgram([...argv, '-o', 'json'], io)).toBe(0);
    const plan = JSON.parse(io.stdout) as Answer;
    expect(outcomes(plan)).toEqual(expected ?? NAMES.toSorted().map((name) => `${name} unknown`));
    expect(codesOf(plan).includes('summary-unavailable')).toBe(expected === undefined);
  });
});
