import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import type { DoctorCheck, DoctorFeature } from '#agent/tools/doctor/rules/check.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const KUBELET = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';
const OWN = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';

interface Report {
  readonly kind: string;
  readonly checks: readonly DoctorCheck[];
  readonly works: readonly DoctorFeature[];
  readonly summary: Readonly<Record<string, number>>;
}

let node: NodeFolder;

beforeEach(() => {
  node = new NodeFolder({
    'kubepods/cgroup.controllers': 'cpu memory\n',
    'kubepods/cgroup.kill': '',
    'kubepods/memory.low': '0\n',
    'kubepods/memory.high': '4096\n',
    'kubepods/burstable/cgroup.controllers': 'memory\n',
  });
});

afterEach(() => {
  node.remove();
});

async function doctor(...args: readonly string[]): Promise<RecordingIo & { status: number }> {
  const io = new RecordingIo();
  const status = await runProgram(['doctor', '--root', node.root, ...args], io);
  return Object.assign(io, { status });
}

async function report(...args: readonly string[]): Promise<Report & { status: number; stderr: string }> {
  const { status, stdout, stderr } = await doctor('-o', 'json', ...args);
  return { ...(JSON.parse(stdout) as Report), status, stderr: stderr.replaceAll(node.root, 'NODE') };
}

function told({ checks, works }: Report, id: string): string {
  const check = checks.find((one) => one.id === id);
  const work = works.find((one) => one.id === id);
  const text = check === undefined ? `${work?.works}: ${work?.because}` : `${check.state}: ${check.found}`;
  return text.replaceAll(node.root, 'NODE');
}

describe('doctor', () => {
  it('exits 0 on a node that meets the prerequisites, and changes no cgroup', async () => {
    const before = node.cgroups();
    const all = await report();
    expect([all.status, all.stderr, all.kind]).toEqual([0, '', 'DoctorReport']);
    expect(told(all, 'memory-handed-down')).toBe('ok: kubepods, burstable');
    expect(told(all, 'values-of-others')).toBe('warning: kubepods/memory.high 4096');
    expect(told(all, 'state-folder')).toBe('ok: NODE/var/lib/nodeqos does not exist and can be created');
    expect(told(all, 'runtime-socket')).toBe('not-known: can only be checked on the node');
    const { ok, warning, missing, notKnown } = all.summary;
    expect(Number(ok) + Number(warning) + Number(missing) + Number(notKnown)).toBe(all.checks.length);
    expect(node.cgroups()).toEqual(before);
  });

  it('reports an invalid nodeqos.yaml as a failed check, continues, and exits 69', async () => {
    node.write({ 'etc/nodeqos/nodeqos.yaml': `${OWN}mode: maybe\nlisten: 7\n` });
    const all = await report();
    expect(told(all, 'configuration')).toMatch(
      /^missing: NODE\/etc\/nodeqos\/nodeqos\.yaml:3:\d+: mode: .* \(and 1 more\)$/,
    );
    expect(told(all, 'cgroup-driver')).toBe('ok: cgroupfs, according to the cgroup tree');
    expect(told(all, 'memory-qos-plan')).toMatch(/^no: nodeqos\.yaml: NODE/);
    expect([all.status, all.checks.length, all.works.length]).toEqual([69, 43, 12]);
    expect(all.stderr).toMatch(
      /^nodeqos: nodeqos cannot work on this node: nodeqos\.yaml: NODE.*; fix the file; .*\n$/,
    );
  });

  it('reports an invalid KubeletConfiguration as a failed check, and continues with the defaults', async () => {
    node.write({
      'var/lib/kubelet/config.yaml': `${KUBELET}memoryThrottlingFactor: 2\ncgroupDriver: systemd\n`,
    });
    const all = await report();
    expect(told(all, 'kubelet-configuration')).toMatch(
      /^missing: NODE\/var\/lib\/kubelet\/config\.yaml:3:\d+: /,
    );
    expect(told(all, 'cgroup-driver')).toBe('ok: cgroupfs, according to the cgroup tree');
    expect(all.status).toBe(69);
  });

  it('reports unparsable YAML as a failed check', async () => {
    node.write({ 'var/lib/kubelet/config.yaml': '{' });
    const all = await report();
    expect(told(all, 'kubelet-configuration')).toMatch(/^missing: /);
    expect(all.status).toBe(69);
  });

  it('reports missing configuration files named by options as failed checks', async () => {
    const all = await report('--config', '/nowhere/n.yaml', '--kubelet-config', '/nowhere/k.yaml');
    expect(told(all, 'configuration')).toBe(
      'missing: /nowhere/n.yaml: there is no such file; check the path',
    );
    expect(told(all, 'kubelet-configuration')).toBe(
      'missing: /nowhere/k.yaml: there is no such file; check the path',
    );
    expect(all.status).toBe(69);
  });

  it('reports a hybrid cgroup host, with the boot option that fixes it', async () => {
    node.write({
      'proc/mounts':
        'cgroup /sys/fs/cgroup/memory cgroup rw,memory 0 0\ncgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0\n',
      'sys/fs/cgroup/cgroup.controllers': '\n',
    });
    const all = await report();
    expect(told(all, 'cgroup-mount')).toBe(
      'missing: a hybrid host: the memory controller is on the v1 hierarchy, beside a cgroup2 mount without it',
    );
    expect([all.status, all.checks.length, all.works.length]).toEqual([69, 43, 12]);
    expect(all.stderr).toBe(
      'nodeqos: nodeqos cannot work on this node: cgroup v2: a hybrid host: the memory controller is on the v1 hierarchy, beside a cgroup2 mount without it; boot with systemd.unified_cgroup_hierarchy=1\n',
    );
  });

  it('reflects the settings of both configurations and the Node in its checks', async () => {
    node.write({
      'var/lib/kubelet/config.yaml': `${KUBELET}memoryThrottlingFactor: 0.9\nreadOnlyPort: 10255\nfeatureGates: {MemoryQoS: true}\n`,
      'etc/nodeqos/nodeqos.yaml': `${OWN}mode: enforce\napi: {kubeconfig: /nowhere/config}\nkubelet: {tokenFile: /nowhere/token}\n`,
      'node.yaml': 'kind: Node\nmetadata: {name: n1}\nstatus: {nodeInfo: {kubeletVersion: v1.36.0}}\n',
    });
    const all = await report('--node', node.path('node.yaml'));
    expect(told(await report('--kubelet-version', '1.34'), 'kubelet-version')).toBe('ok: v1.34');
    const ids = [
      'mode',
      'kubelet-read-only-port',
      'kubelet-memory-qos',
      'kubelet-access',
      'kubelet-version',
      'evictor-api',
    ];
    expect(ids.map((id) => told(all, id))).toEqual([
      'ok: enforce: nodeqos run writes, but evicts no pod',
      'warning: port 10255 answers without credentials',
      'not-known: its MemoryQoS feature gate is enabled in the KubeletConfiguration',
      'missing: /nowhere/token is not there',
      'ok: v1.36.0',
      'no: there are no credentials: /nowhere/config',
    ]);
    expect(told(all, 'throttling')).toMatch(/^no: .*kubelet\.tokenFile: there is no file/);
  });

  it('recognises the values that nodeqos wrote from the journal', async () => {
    const pods = node.path('pods.yaml');
    node.write({ 'pods.yaml': 'kind: List\nitems: []\n' });
    node.writeCgroups({ 'kubepods/memory.min': '4096\n' });
    const io = new RecordingIo();
    expect(await runProgram(['apply', '--root', node.root, '--pods', pods], io)).toBe(0);
    node.writeCgroups({ 'kubepods/memory.high': 'max\n' });
    expect(told(await report(), 'values-of-others')).toBe('ok: every limit is the default');
    expect(told(await report(), 'lock')).toBe('ok: free: no writer is running');
  });

  it('on a capture, answers from the captured files and reports the rest as not known', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'nodeqos-captured-'));
    const archive = join(folder, 'node.tar.gz');
    const io = new RecordingIo();
    expect(await runProgram(['capture', archive, '--root', node.root], io)).toBe(0);
    const all = await report('--root', archive);
    rmSync(folder, { recursive: true });
    expect(all.status).toBe(0);
    expect(
      ['page-size', 'memory-handed-down', 'state-folder', 'values-of-others', 'memory-qos-writes'].map((id) =>
        told(all, id),
      ),
    ).toEqual([
      'ok: 4096 bytes',
      'ok: kubepods, burstable',
      'not-known: not part of a capture',
      'not-known: kubepods/memory.high 4096; a capture has no journal',
      'partly: a capture is read-only and does not record permissions',
    ]);
  });

  it('exits 66 for a missing root, and 64 for an invalid option', async () => {
    expect((await doctor('--root', '/nowhere/node')).status).toBe(66);
    expect((await doctor('--memory-capacity', 'much')).status).toBe(64);
  });

  it('diagnoses the host that it runs on, including a listen address in use', async () => {
    const io = new RecordingIo();
    const server = createServer();
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve);
    });
    const address = server.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    node.write({ 'n.yaml': `${OWN}listen: 127.0.0.1:${port}\n` });
    const status = await runProgram(['doctor', '--config', node.path('n.yaml'), '-o', 'json'], io);
    server.close();
    const all = JSON.parse(io.stdout) as Report;
    expect([0, 69]).toContain(status);
    expect(told(all, 'listen')).toBe(`warning: another process listens at 127.0.0.1:${port} already`);
    expect(told(all, 'user')).toMatch(/^(?:ok|warning): (?:root|user \d+)/);
    expect(told(all, 'pidfd')).not.toBe('');
  });
});
