import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { stateDocument } from '#agent/report/http/state-document.ts';
import { jsonText } from '#agent/text/json-text.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { BuiltNode, GI, runningPod } from '#test/fakes/node/built-node.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { tickRecord } from '#test/fakes/program/tick-records.ts';

const place = new TempFolder();
afterAll(() => {
  place.remove();
});

function nodeOf(
  nodeName: string,
  used: string,
  kubelet: PlainRecord = { evictionHard: { 'memory.available': '4Gi' } },
): Promise<BuiltNode> {
  return BuiltNode.of({
    pods: [runningPod('web', '1Gi', { spec: { nodeName } })],
    usage: { 'web/app': used },
    kubelet,
  });
}

/** The cells of the first table. */
function rowsOf(text: string): readonly (readonly string[])[] {
  return text
    .slice(0, text.indexOf('\n\n'))
    .split('\n')
    .slice(1)
    .map((line) => line.split(/ {2,}/));
}

describe('fleet over captures', () => {
  it('lists the worst node first, and shows an unreadable capture as a row', async () => {
    const soft = {
      evictionSoft: { 'memory.available': '15Gi' },
      evictionSoftGracePeriod: { 'memory.available': '1m' },
    };
    const nodes = [
      await nodeOf('calm', '1Gi'),
      await nodeOf('tight', '9Gi'),
      await nodeOf('soft', '12Gi', soft),
    ];
    const archive = place.path('hard.tar.gz');
    await (await nodeOf('hard', '13Gi')).run('capture', archive);
    const { status, stdout } = await run(
      'fleet',
      ...nodes.map(({ root }) => root),
      'gone\u001b[2J\u202e',
      archive,
    );
    expect(status).toBe(0);
    expect(rowsOf(stdout).map((row) => [row[0], row[3], row.at(-1)])).toEqual([
      ['hard', 'MemoryPressure (hard)', 'default/web'],
      ['soft', 'MemoryPressure (soft)', 'default/web'],
      [String.raw`gone\u001b[2J\u202e`, '-', '-'],
      ['tight', 'none', 'default/web'],
      ['calm', 'none', 'default/web'],
    ]);
    expect(rowsOf(stdout)[2]?.[1]).toBe('not read');
    expect(stdout).not.toContain('\u001b');
  });

  it('gives the same plan whether the policy Soft comes from nodeqos.yaml or from --reservation-policy', async () => {
    const node = await nodeOf('calm', '1Gi');
    const config = node.json('nodeqos.yaml', {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      memoryQos: { reservationPolicy: 'Soft' },
    });
    const rows = async (...args: readonly string[]) =>
      rowsOf((await run('fleet', node.root, ...args)).stdout);
    const soft = await rows('--reservation-policy', 'Soft');
    expect(await rows('--config', config)).toEqual(soft);
    expect(await rows()).not.toEqual(soft);
  });

  it('shows pressure on a node that is below a threshold as the kubelet counts memory', async () => {
    const [cached, tight] = [
      await nodeOf('cached', '13Gi', {
        evictionHard: { 'memory.available': '4Gi' },
        enforceNodeAllocatable: ['none'],
      }),
      await nodeOf('tight', '9Gi'),
    ];
    const meminfo = `${cached.root}/proc/meminfo`;
    writeFileSync(
      meminfo,
      readFileSync(meminfo, 'utf8').replace(/MemAvailable: +\d+/, 'MemAvailable: 14000000'),
    );
    const config = cached.json('nodeqos.yaml', {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      eviction: { availability: 'honest' },
    });
    const { stdout } = await run('fleet', tight.root, cached.root, '--config', config);
    expect(rowsOf(stdout).map((row) => [row[0], row[3]])).toEqual([
      ['cached', 'low for kubelet (hard)'],
      ['tight', 'none'],
    ]);
    expect(stdout).toMatch(
      /^cached: memory.available is \S+ as the kubelet counts, below the hard threshold of 4Gi/m,
    );
  });

  it.each(['none.tgz', 'package.json', '/dev/null', 'docs'])(
    'suggests no option in the error for the unreadable capture %s',
    async (path) => {
      const { stdout } = await run('fleet', path);
      expect(stdout).toContain('not read');
      expect(stdout).not.toMatch(/ --\w/);
    },
  );

  it.each<[PlainRecord, readonly string[]]>([
    [{}, ['--reservation-policy', 'Soft', '--protection', 'safe']],
    [{}, ['--reservation-policy', 'TieredReservation']],
    [{}, ['--reservation-policy', 'None']],
    [{}, ['--throttling-factor', '0.7']],
    [{}, ['--profile', 'protect']],
    [{ memoryReservationPolicy: 'TieredReservation' }, []],
    [{ memoryThrottlingFactor: 0.6 }, []],
  ])(
    'previews the same values as plan for the kubelet settings %j and the options %j',
    async (kubelet, options) => {
      const node = await nodeOf('n1', '1Gi', kubelet);
      const { policy, entries } = JSON.parse((await node.run('plan', ...options, '-o', 'json')).stdout) as {
        policy: object;
        entries: { action: string }[];
      };
      const writes = entries.filter(({ action }) => action === 'write');
      expect(JSON.parse((await run('fleet', node.root, ...options, '-o', 'json')).stdout)).toMatchObject({
        nodes: [{ memoryQos: { policy, writes } }],
      });
    },
  );

  it("gives each node's LRU, or says that it is not known", async () => {
    const nodes = [await nodeOf('a', '1Gi'), await nodeOf('b', '1Gi'), await nodeOf('c', '1Gi')];
    nodes[0]?.write('sys/kernel/mm/lru_gen/enabled', '0x0007\n');
    nodes[1]?.write('sys/kernel/mm/lru_gen/enabled', '0x0000\n');
    const roots = nodes.map(({ root }) => root);
    const { stdout } = await run('fleet', ...roots);
    expect(rowsOf(stdout).map((row) => row.at(-2))).toEqual(['MGLRU', 'classic', '?']);
    expect(stdout).toMatch(/^LRU MGLRU: .*^LRU \?: not known/ms);
    expect(JSON.parse((await run('fleet', ...roots, '-o', 'json')).stdout)).toMatchObject({
      nodes: [{ lru: 'multi-generational' }, { lru: 'classic' }, { lru: null }],
    });
  });

  it('lists the same writes as plan with Memory QoS on, and none once they are applied', async () => {
    const node = await nodeOf('n1', '1Gi');
    const on = ['--throttling-factor', '0.9', '--reservation-policy', 'TieredReservation'];
    const { entries } = JSON.parse((await node.run('plan', ...on, '-o', 'json')).stdout) as {
      entries: { action: string }[];
    };
    const writes = entries.filter(({ action }) => action === 'write');
    const fleet = async (): Promise<unknown> =>
      JSON.parse((await run('fleet', node.root, '-o', 'json')).stdout);
    expect(await fleet()).toMatchObject({
      kind: 'FleetReport',
      nodes: [{ memoryQos: { writes, minBytes: 0, lowBytes: GI, throttled: 1 } }],
    });
    expect((await run('fleet', node.root, '--writes')).stdout).toMatch(
      /^n1 +default\/web\/app +memory.low +0 +1Gi$/m,
    );
    expect((await run('fleet', node.root, '--writes')).stdout).toMatch(
      /POD MIN.*kubepods can get one.*kubepods +memory.min +0 +1Gi/s,
    );
    await node.run('apply', ...on);
    expect(await fleet()).toMatchObject({ nodes: [{ memoryQos: { writes: [], lowBytes: GI } }] });
  });
});

describe('fleet over a cluster', () => {
  /** With a script for kubectl, which answers by the end of the path; test/cluster has the real one. */
  async function fleet(
    answers: Readonly<Record<string, object | string>>,
    ...args: readonly string[]
  ): Promise<RecordingIo & { status: number }> {
    const cases = Object.entries(answers).map(
      ([end, answer]) =>
        `*'${end}') ${typeof answer === 'string' ? answer : `echo '${JSON.stringify(answer)}'`} ;;`,
    );
    chmodSync(
      place.write(
        'kubectl',
        `#!/bin/sh\ncase "$*" in\n${cases.join('\n')}\n*) echo 'Error from server: down' >&2; exit 1\nesac\n`,
      ),
      0o755,
    );
    const io = Object.assign(new RecordingIo(), { env: { PATH: place.folder } });
    return Object.assign(io, { status: await runProgram(['fleet', ...args], io) });
  }
  const listOf = (name: string): object => ({
    items: [{ metadata: { name }, status: { capacity: { memory: '8Gi' } } }],
  });

  it('reads every page of the selected nodes, and counts only values that differ from the defaults', async () => {
    const { status, stdout, warnings } = await fleet(
      {
        'labelSelector=pool%3Da': { ...listOf('n1'), metadata: { continue: 'more' } },
        'labelSelector=pool%3Da&continue=more': listOf('n2'),
        'nodeName=n1': { kind: 'PodList', items: [runningPod('web', '1Gi')] },
        'n1/proxy/stats/summary': {
          node: { nodeName: 'n1', memory: { availableBytes: GI, workingSetBytes: 7 * GI } },
          pods: [],
        },
      },
      ...['-l', 'pool=a'],
    );
    expect(status).toBe(0);
    expect(rowsOf(stdout)[1]).toEqual([
      'n1',
      '?',
      '?',
      'none',
      'memory.available',
      '924Mi (11.3%)',
      '1',
      '6',
      '0',
      '1Gi',
      '1',
      '0?',
      '?',
      'none (all-spared)',
    ]);
    expect(stdout).toMatch(/^n2: kubectl could not read the pods of n2.*\(Error from server: down\)$/m);
    expect(warnings).toContainEqual(
      expect.stringMatching(/^n1: kubectl could not read the kubelet configuration/),
    );
  });

  describe('with agents', () => {
    const agentPod = (name: string, app: string, kind = 'DaemonSet', phase = 'Running') => ({
      metadata: {
        name,
        namespace: 'qos',
        uid: name,
        labels: { 'app.kubernetes.io/name': app },
        ownerReferences: [{ kind, name: app, controller: true }],
      },
      spec: { containers: [{ name: 'nodeqos' }] },
      status: { phase },
    });
    const nodeWith = (...pods: readonly object[]) => ({
      '250': listOf('n1'),
      'nodeName=n1': { kind: 'PodList', items: pods },
      'stats/summary': { node: { memory: { availableBytes: GI, workingSetBytes: 7 * GI } }, pods: [] },
    });
    const state = stateDocument(tickRecord({ wallMs: Date.now() }), { stateDir: '/var/lib/nodeqos' });
    const protection = { state: 'fails', containers: [{ pod: 'a/db', container: 'pg', rereadBytes: GI }] };
    const FAILING = JSON.parse(
      jsonText({ ...state, agent: { ...state.agent, mode: 'enforce' }, protection }, 0),
    );

    it.each(['nodeqos', 'nodeqos-databases'])('asks the pod of the DaemonSet %s', async (app) => {
      const answers = {
        ...nodeWith(agentPod('waiting', app), agentPod('x7k', app)),
        '/api/v1/namespaces/qos/pods/x7k:9477/proxy/state': FAILING,
      };
      const { stdout } = await fleet(answers, '--cluster');
      expect(rowsOf(stdout)[0]?.slice(0, 3)).toEqual(['n1', 'enforce', 'does not hold']);
      expect(JSON.parse((await fleet(answers, '--cluster', '-o', 'json')).stdout).nodes[0].agent).toEqual({
        state: 'answered',
        mode: 'enforce',
        lastTickAt: state.agent.lastTickAt,
        protection,
      });
    });

    it('asks no pod that is not a running agent', async () => {
      const pods = [
        agentPod('hook', 'nodeqos-unmark', 'Job'),
        agentPod('other', 'nodeqosx'),
        agentPod('starting', 'nodeqos', 'DaemonSet', 'Pending'),
      ];
      const { stdout } = await fleet({ ...nodeWith(...pods), 'proxy/state': FAILING }, '--cluster');
      expect(stdout).toContain(
        'No verdict for n1: no agent pod is running; for a systemd service, use a capture',
      );
    });

    it.each([
      ['echo "(Forbidden)" >&2; exit 1', 'can-i get pods --subresource=proxy -n qos'],
      ['exit 1', 'can reach port 9477 of that pod'],
      ['exec /bin/sleep 600', 'within 2 s'],
      ['echo "<html>"', 'the response of qos/x7k is not the state of an agent'],
    ])('still shows the node if the request for the state ends with %s', async (answer, message) => {
      const answers = { ...nodeWith(agentPod('x7k', 'nodeqos')), 'proxy/state': answer };
      const { status, stdout } = await fleet(answers, '--cluster', '--timeout', '2s');
      expect([status, rowsOf(stdout)[0]?.slice(0, 4)]).toEqual([0, ['n1', '?', '?', 'none']]);
      expect(stdout.replace(/\s+/g, ' ')).toMatch(
        new RegExp(`No verdict for n1: the agent gave no answer; .*${message}`),
      );
    });
  });

  it.each([
    [
      { '250': listOf('n1'), n1: 'exec /bin/sleep 600' },
      ['--cluster', '--timeout', '20ms'],
      69,
      'within 20 ms',
    ],
    [{ '250': listOf('../secrets') }, ['--cluster'], 65, 'not a list of Nodes'],
    [{ '': { ...listOf('n1'), metadata: { continue: 'again' } } }, ['--cluster'], 69, 'endless list'],
    [{ '250': { items: [] } }, ['--context', 'a'], 66, 'has no nodes'],
    [{ '250': 'echo "(Forbidden)" >&2; exit 1' }, ['--cluster'], 77, 'can-i list nodes'],
    [{ '250': listOf('n1'), n1: 'echo "(Forbidden)" >&2; exit 1' }, ['--cluster'], 77, 'or give captures'],
    [{}, [], 64, 'give either captures, or --cluster'],
    [{}, ['a', '--cluster'], 64, 'give either captures, or --cluster'],
    [{}, ['--cluster', '--timeout', '0s'], 64, 'above 0'],
    [{}, ['none.tar.gz'], 66, 'no node could be read'],
  ])(
    'fails with the expected error for the kubectl answers %j and the arguments %j',
    async (answers, args, expected, message) => {
      const { status, stdout, stderr } = await fleet(answers, ...args);
      expect([status, stdout + stderr]).toEqual([expected, expect.stringContaining(message)]);
    },
  );
});
