/** With a script for kubectl; test/cluster has the real one. */
import { chmodSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { kubectlGet } from '#agent/tools/shared/kubectl.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { SECRETIVE_KUBELET, SECRETIVE_PODS } from '#test/fakes/program/secret-inputs.ts';

const place = new TempFolder();
const env = { PATH: place.folder };
afterAll(() => {
  place.remove();
});

function kubectl(script: string): void {
  chmodSync(place.write('kubectl', `#!/bin/sh\n${script}\n`), 0o755);
}

async function run(...argv: readonly string[]): Promise<RecordingIo & { readonly status: number }> {
  const io = Object.assign(new RecordingIo(), { env });
  return Object.assign(io, { status: await runProgram(argv, io) });
}

describe('--from-cluster', () => {
  it('leaves out finished pods if the list is too large with them', async () => {
    kubectl(`case "$*" in
      */n1) echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}}}';;
      *nodeName=n1) exec /bin/cat /dev/zero;;
      *phase!=Failed) /bin/cat ${place.write('pods', SECRETIVE_PODS)};;
    esac`);
    const { stdout, warnings } = await run('qos', '--from-cluster', 'n1');
    expect(stdout).toContain('shop/web');
    expect(warnings).toContainEqual(expect.stringContaining('its finished pods are left out'));
  });

  it('fetches only what no option names, and warns of a Windows node', async () => {
    kubectl(
      `[ "$1" = '--context=a b' ] && echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}, nodeInfo: {operatingSystem: windows}}}'`,
    );
    const files = [
      '--pods',
      place.write('pods', SECRETIVE_PODS),
      '--kubelet-config',
      place.write('kubelet', SECRETIVE_KUBELET),
    ];
    const { stdout, stderr, warnings } = await run(
      'plan',
      '--from-cluster',
      'node/n1',
      '--context',
      'a b',
      ...files,
    );
    expect(stderr).toBe(
      ['', '/proxy/stats/summary']
        .map((path) => `+ kubectl '--context=a b' get --raw /api/v1/nodes/n1${path}\n`)
        .join(''),
    );
    expect(stdout).toContain('memory capacity 7.5Gi,');
    expect(warnings).toContainEqual(expect.stringContaining('n1 runs windows'));
  });

  it.each([
    [['qos'], /shop\/web +BestEffort/],
    [['taints', 'repair:NoExecute'], /1 of 1 pod would be evicted/],
  ])('answers %j from the Node and its pods alone', async (argv, answer) => {
    kubectl(`case "$*" in
      */n1) echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}}}';;
      *nodeName=n1) echo '{apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: web}, spec: {nodeName: n1, containers: [{name: app}]}}';;
      *) exit 1;;
    esac`);
    const { status, stdout, stderr, warnings } = await run(...argv, '--from-cluster', 'n1');
    expect([status, stdout]).toEqual([0, expect.stringMatching(answer)]);
    expect([stderr, ...warnings].join()).not.toContain('proxy');
  });

  it("explains an OOM kill without the kubelet's statistics, and fails without them for other pods", async () => {
    const pod = (name: string, status: string): string =>
      `{apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: ${name}}, spec: {nodeName: n1, containers: [{name: app, resources: {limits: {memory: 1Gi}}}]}, status: {${status}}}`;
    const killed =
      'containerStatuses: [{name: app, restartCount: 1, lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]';
    kubectl(`case "$*" in
      */n1) echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}}}';;
      *nodeName=n1) echo '{kind: List, items: [${pod('killed', killed)}, ${pod('calm', '')}]}';;
      *) exit 1;;
    esac`);
    for (const argv of [['explain', 'shop/killed'], ['advise']]) {
      const { status, stdout, warnings } = await run(...argv, '--from-cluster', 'n1');
      expect([status, stdout]).toEqual([0, expect.stringContaining('OOM-killed')]);
      expect(warnings).toContainEqual(expect.stringContaining('usage is not known'));
    }
    expect((await run('explain', 'shop/calm', '--from-cluster', 'n1')).status).toBe(69);
  });

  it.each([
    ['v1.33.4', 'https://rancher.example/k8s/clusters/c-1/', '/k8s/clusters/c-1'],
    ['unknown', 'https://rancher.example/k8s/clusters/c-1', '/k8s/clusters/c-1'],
    ['v1.34.3', 'https://rancher.example/k8s/clusters/c-1', ''],
    ['v1.33.4', 'https://cluster.example:6443', ''],
  ])(
    'with kubectl %s reaches the cluster at %s, and includes the context in suggested commands',
    async (version, server, path) => {
      const context = `--context=${version}${path}-${server.length}`;
      const owner = '{apiVersion: apps/v1, kind: StatefulSet, name: db, controller: true}';
      const status =
        '{containerStatuses: [{name: app, lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]}';
      kubectl(`[ "$1" = '${context}' ] && shift && case "$*" in
      'config view'*) printf ${server};;
      version*) echo '{"clientVersion": {"gitVersion": "${version}"}}';;
      'get --raw ${path}/api/v1/nodes/n1') echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}}}';;
      'get --raw ${path}/api/v1/pods'*) echo '{apiVersion: v1, kind: Pod, metadata: {name: db-0, ownerReferences: [${owner}]}, spec: {nodeName: n1, containers: [{name: app, resources: {limits: {memory: 1Gi}}}]}, status: ${status}}';;
      *) exit 1;;
    esac`);
      const { stdout, stderr } = await run('advise', '--from-cluster', 'n1', context);
      expect(stdout, stderr).toContain(`kubectl ${context} -n default set resources statefulset/db`);
    },
  );

  it("prefers the profile to the defaults in an older kubelet's /configz, and writes no memory.high into the script", async () => {
    kubectl(`case "$*" in
      */configz) echo '{"kubeletconfig": {"memoryThrottlingFactor": 0.9, "memoryReservationPolicy": "None"}}';;
      */n1) echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}, nodeInfo: {kubeletVersion: v1.36.1}}}';;
      *) exit 1;;
    esac`);
    const plan = [
      'plan',
      '--from-cluster',
      'n1',
      '--profile',
      'protect',
      '--pods',
      place.write('pods', SECRETIVE_PODS),
    ];
    expect((await run(...plan)).stdout).toContain('factor none, reservation policy Soft, protection safe');
    const { stdout } = await run(...plan, '-o', 'sh');
    expect(stdout).toMatch(/memory\.low [1-9]/);
    expect(stdout).not.toMatch(/memory\.high \d/);
  });

  it('lets preempt work without kinds that are forbidden or not served, and warns only of the forbidden ones', async () => {
    const pod = `{apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: app, image: app}]}}`;
    const member = `{apiVersion: v1, kind: Pod, metadata: {name: job}, spec: {nodeName: n1, schedulingGroup: {podGroupName: g}, containers: [{name: app, image: app}]}}`;
    kubectl(`case "$2" in
      nodes,*) echo '{kind: Node, metadata: {name: n1}, status: {allocatable: {memory: 8G, pods: 9}}}';;
      pods) echo '{kind: List, items: [${pod}, ${member}]}';;
      *podgroups) echo "error: the server doesn't have a resource type" >&2; exit 1;;
      *) echo 'Error from server (Forbidden)' >&2; exit 1;;
    esac`);
    const { status, stderr, warnings } = await run('preempt', '--cluster', '--pod', 'default/web');
    expect([status, stderr]).toEqual([0, expect.stringContaining('+ kubectl get podgroups -A -o json')]);
    expect(warnings.filter((one) => one.includes('kubectl could not'))).toEqual([
      expect.stringContaining('the services, deployments, replicasets, statefulsets: permission denied'),
    ]);
  });

  it('fetches the workloads of each namespace of a file, and the RuntimeClass that one of them names', async () => {
    kubectl(`case "$2" in
      nodes,*) echo '{kind: Node, metadata: {name: n1}, status: {allocatable: {memory: 1G, pods: 9}}}';;
      runtimeclasses) echo '{kind: RuntimeClass, metadata: {name: vm}, overhead: {podFixed: {memory: 2G}}}';;
      *) echo '{kind: List, items: []}';;
    esac`);
    const pods = `{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {runtimeClassName: vm, containers: [{name: app, image: app}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: b, namespace: lab}, spec: {containers: [{name: app, image: app}]}}`;
    const { stdout, stderr } = await run(
      'preempt',
      '--cluster',
      '--pod',
      place.write('pods.yaml', pods),
      '-n',
      'shop',
    );
    expect(stdout).toContain('Pod shop/a cannot be scheduled');
    expect(stderr.match(/statefulsets \S*\s?(?:shop|lab)/g)).toHaveLength(2);
  });

  it('takes quotas and similar limits into account, and still answers if the role may not read them all', async () => {
    kubectl(`case "$2" in
      nodes,*) echo '{kind: Node, metadata: {name: n1}, status: {allocatable: {memory: 1G, pods: 9}}}';;
      resourcequotas) echo '{kind: ResourceQuota, metadata: {name: team}, spec: {hard: {pods: 0}}}';;
      horizontalpodautoscalers|limitranges|jobs) echo 'Error from server (Forbidden)' >&2; exit 1;;
      *) echo '{kind: List, items: []}';;
    esac`);
    const pod =
      '{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: app, image: app}]}}';
    const { stdout, warnings } = await run('preempt', '--cluster', '--pod', place.write('pod.yaml', pod));
    expect(stdout).toContain('a quota admits no such pod');
    expect(warnings.filter((one) => one.includes('permission denied'))).toHaveLength(3);
  });

  it('fails if kubectl cannot discover pods, instead of assuming an empty cluster', async () => {
    kubectl(`case "$2" in
      nodes,*) echo '{kind: Node, metadata: {name: n1}}';;
      *) echo "error: the server doesn't have a resource type" >&2; exit 1;;
    esac`);
    const { status, stderr } = await run('preempt', '--cluster', '--pod', 'default/web');
    expect([status, stderr]).toEqual([69, expect.stringContaining('kubectl could not read the pods')]);
  });

  it.each([
    [
      'two.yaml',
      ['Pod', 'Pod'],
      'the file contains default/a0, default/a1, and a kubelet admits pods one by one',
    ],
    ['none.yaml', ['ConfigMap'], 'the file contains no pod or workload'],
  ])(
    'rejects %s, which does not hold exactly one pod, without calling kubectl',
    async (name, kinds, message) => {
      const documents = kinds.map(
        (kind, at) =>
          `{apiVersion: v1, kind: ${kind}, metadata: {name: a${at}}, spec: {containers: [{name: app, image: app}]}}`,
      );
      const { status, stderr } = await run(
        'preempt',
        '--cluster',
        '--pod',
        place.write(name, documents.join('\n---\n')),
        '--kubelet',
        'n1',
      );
      expect([status, stderr]).toEqual([65, expect.stringContaining(message)]);
      expect(stderr).not.toContain('+ kubectl');
    },
  );

  it.each([
    [['--from-cluster', 'n1/status'], "give a node's name"],
    [['--from-cluster', 'n1', '--offline'], 'cannot be combined with --offline'],
    [['--from-cluster', 'n1', '--root', 'x'], 'cannot be combined with --root'],
    [['--from-cluster', 'n1', '--stats', 'cgroup'], 'cannot be combined with --stats cgroup'],
    [['--from-cluster', 'n1', '--node-name', 'n2'], 'cannot be combined with another --node-name'],
    [['--offline', '--context', 'prod'], 'need --from-cluster NODE'],
  ])('rejects %j before any request', async (args, message) => {
    const { status, stderr } = await run('rank', ...args);
    expect([status, stderr]).toEqual([64, expect.stringMatching(`^nodeqos: .*${message}`)]);
  });

  it("shows kubectl's own error, without control characters", async () => {
    kubectl(String.raw`printf 'no \033[2J route\n' >&2; exit 1`);
    const { status, stderr } = await run('plan', '--from-cluster', 'n1');
    expect([status, stderr]).toEqual([69, expect.stringContaining('no \\u001b[2J route\nnodeqos: ')]);
  });
});

describe('kubectl', () => {
  it.each([
    ['is missing', '', { env: { PATH: place.path('none') } }, 'is not on the PATH'],
    ['hangs', 'exec /bin/sleep 600', { timeoutMs: 20 }, 'no answer for /p within 20 ms'],
    ['never stops printing', 'exec /bin/cat /dev/zero', {}, 'larger than 64 MB'],
  ])('gives a clear error if it %s', async (_what, script, options, message) => {
    kubectl(script);
    await expect(
      kubectlGet(['--raw', '/p'], { flags: [], env, timeoutMs: 600_000, log: () => undefined, ...options }),
    ).rejects.toThrow(message);
  });
});

it('explains a pod that is gone by its Events, and says so if they cannot be read', async () => {
  const items = [
    { reason: 'Pulled', message: 'an image', lastTimestamp: '2026-03-01T03:00:00Z' },
    { reason: 'Evicted', message: 'It was using 2097152Ki. ', lastTimestamp: '2026-03-01T03:10:00Z' },
  ];
  const answers = (events: string): string => `case "$*" in
    *'/namespaces/a/events?fieldSelector=involvedObject.kind=Pod,involvedObject.name=b') ${events};;
    */n1) echo '{kind: Node, metadata: {name: n1}, status: {capacity: {memory: 8G}}}';;
    */summary) echo '{"node": {}, "pods": []}';;
    *) exit 1;;
  esac`;
  const explain = [
    'explain',
    'b',
    '-n',
    'a',
    '--from-cluster',
    'n1',
    '--pods',
    place.write('pods', SECRETIVE_PODS),
  ];
  kubectl(answers(`echo '${JSON.stringify({ items })}'`));
  expect((await run(...explain)).stdout).toMatch(
    /happened\n {2}Event Evicted at 2026-03-01 03:10:00 UTC: It was using 2Gi.\n {2}If nodeqos evicted it, .*\n$/,
  );
  kubectl(answers('exit 1'));
  expect(await run(...explain)).toMatchObject({
    status: 65,
    warnings: [expect.anything(), expect.stringContaining('the Events of a/b')],
  });
});
