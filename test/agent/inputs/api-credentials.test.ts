import { describe, expect, it } from 'vitest';
import { kubeconfigOf } from '#test/fakes/api-server/agent-client.ts';
import { burstablePod, ClusterNode, MIB, NODE_NAME, runWithWarnings } from '#test/fakes/node/cluster-node.ts';

const POLICY = 'memoryQos: {reservationPolicy: TieredReservation}';
const PEM = '/var/lib/kubelet/pki/kubelet-client-current.pem';

async function requestOf(node: ClusterNode, ...args: readonly string[]) {
  const { stdout, stderr } = await node.inputs.run(['rank', '--root', node.root, '-o', 'json', ...args]);
  return { requestMib: stdout === '' ? undefined : JSON.parse(stdout).order[0].request / MIB, stderr };
}

/** Writes the kubelet's kubeconfig, whose certificate is named by an absolute path, as kubeadm does. */
function writeKubeletCredentials(node: ClusterNode, path: string, pem = PEM) {
  const { certificate, key } = node.server.authority.issue({
    commonName: `system:node:${NODE_NAME}`,
    use: 'client',
  });
  node.write(PEM, certificate + key);
  const users = [{ name: 'agent', user: { 'client-certificate': pem, 'client-key': pem } }];
  node.write(path, { ...kubeconfigOf(node.server), users });
}

describe('pods.source auto with a kubeconfig, in the default profile', () => {
  it('takes the pods from the API server', async () => {
    const node = await ClusterNode.start([burstablePod(64)]);
    node.useApi(POLICY);
    expect((await requestOf(node, '--node-name', NODE_NAME)).requestMib).toBe(512);
    await node.run('run', '--once', '--enforce');
    expect(node.readCgroup('kubepods.slice/memory.low')).toBe(String(512 * MIB));
  });

  it('falls back to the next source, and says why, if the credentials may not list pods', async () => {
    const node = await ClusterNode.start([burstablePod(64)]);
    node.server.forbidden.add('list pods');
    node.useApi(POLICY);
    const { stderr } = await node.run('run', '--once', '--enforce');
    expect(stderr).toMatch(/does not let nodeqos .*list pods/);
    expect(node.readCgroup('kubepods.slice/memory.low')).toBe(String(64 * MIB));
  });

  it('keeps the local pods of a host that the cluster does not know', async () => {
    const node = await ClusterNode.start([
      { ...burstablePod(64), spec: { ...burstablePod(64).spec, nodeName: 'edge' } },
    ]);
    node.useApi();
    expect((await requestOf(node, '--node-name', 'edge')).requestMib).toBe(64);
  });
});

describe("the Node's name", () => {
  it('is suspected of being wrong when the pod list is empty, but only while pods are running', async () => {
    const node = await ClusterNode.start();
    node.useApi('pods: {source: api}');
    const logOf = async () =>
      (await runWithWarnings('run', '--once', '--root', node.root, '--node-name', 'other')).stderr;
    expect(await logOf()).toContain('has a different name');
    const pod = 'kubepods.slice/kubepods-burstable.slice/kubepods-burstable-poda1.slice';
    node.write(`sys/fs/cgroup/${pod}/cgroup.events`, 'populated 0\nfrozen 0\n');
    expect(await logOf()).not.toMatch(/has a different name|pod list is empty/);
  });

  it("comes from the kubelet's certificate, whose path is resolved below the root", async () => {
    const node = await ClusterNode.start([burstablePod(64)]);
    writeKubeletCredentials(node, 'etc/nodeqos/kubeconfig');
    node.useApi('pods: {source: api}');
    expect((await requestOf(node)).requestMib).toBe(512);
  });

  it('is read from the client certificate if the kubeconfig gives its path with the root directory already in front', async () => {
    const node = await ClusterNode.start([burstablePod(64)]);
    writeKubeletCredentials(node, 'etc/nodeqos/kubeconfig', node.root + PEM);
    node.useApi('pods: {source: api}');
    expect((await requestOf(node)).requestMib).toBe(512);
  });

  it("comes from the running kubelet's certificate if the service has a token", async () => {
    const node = await ClusterNode.start([burstablePod(64)]);
    writeKubeletCredentials(node, 'etc/kubernetes/kubelet.conf');
    node.runProcess('kubelet', 'kubelet', '--kubeconfig=/etc/kubernetes/kubelet.conf');
    node.useApi('pods: {source: api}');
    expect((await requestOf(node)).requestMib).toBe(512);
  });

  it("is the configured one if set, and a 403 then names the certificate's node instead of advising a role", async () => {
    const node = await ClusterNode.start();
    writeKubeletCredentials(node, 'etc/nodeqos/kubeconfig');
    node.useApi('pods: {source: api}');
    node.server.forbidden.add('list pods');
    const { stderr } = await requestOf(node, '--node-name', 'other');
    expect(node.server.requests.map(({ path }) => path)).toContain('/api/v1/nodes/other');
    expect(stderr).toContain(`check that --node-name or NODE_NAME, if set, is ${NODE_NAME}`);
    expect(stderr).not.toMatch(/ClusterRole|grant/);
  });
});
