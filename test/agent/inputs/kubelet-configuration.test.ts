import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { configurationPaths, loadConfiguration } from '#agent/inputs/configuration.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import { runProgram } from '#agent/program.ts';
import type { ConfigReport } from '#agent/tools/check/check.ts';
import { CommandInputs } from '#test/fakes/program/command-inputs.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const NODEQOS = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
const STATUS = 'State:\tS\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\nNSpid:\t7\n';

let inputs: CommandInputs;
let root: string;
beforeEach(async () => {
  inputs = new CommandInputs();
  root = join(inputs.folder, 'node');
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'a', uid: 'a' },
    spec: { containers: [{ name: 'a' }] },
  };
  expect(
    await inputs.run(['fake-tree', '--dir', root, '--pods', inputs.write('pod.json', pod)]),
  ).toMatchObject({ ended: 0 });
  inputs.kubelet('cgroupDriver: systemd\nstaticPodPath: /usual', 'node/var/lib/kubelet/config.yaml');
});
afterEach(() => {
  inputs.remove();
});

function runKubelet(args: string): void {
  inputs.write('node/proc/7/comm', 'kubelet\n');
  inputs.write('node/proc/7/status', STATUS);
  inputs.write('node/proc/7/cmdline', `/bin/kubelet ${args} `.replaceAll(' ', '\0'));
  // A dependency's version comes first, and the kubelet's spans two reads.
  inputs.write('node/bin/kubelet', `${'v1.20.0\0'.padEnd(256 * 1024 - 2)}v1.35.1-eks\0v1.35.1-eks\0`);
}

async function check(...args: readonly string[]): Promise<ConfigReport> {
  const { stdout } = await inputs.run([
    'check',
    ...(args.includes('--root') ? [] : ['--root', root]),
    ...args,
    '-o',
    'json',
  ]);
  return JSON.parse(stdout) as ConfigReport;
}

describe('a running kubelet', () => {
  beforeEach(() => {
    inputs.kubelet('staticPodPath: /own\nkubeReserved: {cpu: "1"}', 'node/etc/k.yaml');
    inputs.kubelet('evictionMaxPodGracePeriod: 9', 'node/etc/k.d/1.conf');
    runKubelet(
      '--config /etc/k.yaml --config-dir=/etc/k.d --kube-reserved=memory=1Gi --provider-id=hunter2 --manifest-url-header=a:hunter2',
    );
  });

  it('supplies the configuration files, and flags that override them', async () => {
    const { effective, notes } = await check();
    expect(effective).toMatchObject({ staticPodPath: '/own', evictionMaxPodGracePeriodSeconds: 9 });
    expect(effective?.kubeReserved).toEqual({ memory: '1Gi' });
    expect(notes?.at(-1)).toContain('proc/7/cmdline: using kubeReserved, providerID');
  });

  it('supplies the kubelet version, unless a Node or --kubelet-version does', async () => {
    const node = [
      '--node',
      inputs.write(
        'n.yaml',
        'kind: Node\nmetadata: {name: n1}\nstatus: {nodeInfo: {kubeletVersion: v1.37.0}}',
      ),
    ];
    expect((await check()).kubeletVersion).toEqual({
      rules: '1.35',
      source: 'process',
      memoryQosGate: false,
    });
    expect((await check(...node)).kubeletVersion).toEqual({
      rules: '1.37',
      source: 'node',
      memoryQosGate: true,
    });
    expect((await check(...node, '--kubelet-version', '1.33')).kubeletVersion?.rules).toBe('1.33');
    expect((await inputs.run(['check', '--kubelet-version', '1.3'])).ended).toBe(64);
  });

  it('does not override a named file', async () => {
    expect((await check('--kubelet-config', inputs.kubelet(''))).effective?.kubeReserved).toEqual({});
  });

  it('causes a warning that its flags and drop-ins are left out if its own file is named explicitly', async () => {
    const [own, link] = [join(root, 'etc/k.yaml'), join(inputs.folder, 'link.yaml')];
    symlinkSync(own, link);
    const warned = async (...args: string[]) =>
      (await check(...args)).warnings.map(({ message }) => message).join();
    const both = /flags for kubeReserved, providerID and its drop-ins in \/etc\/k.d, which are left out/;
    expect(await warned(own)).toMatch(both);
    expect(await warned('--kubelet-config', link)).toMatch(both);
    const io = new RecordingIo();
    await runProgram(['plan', '--root', root, '--kubelet-config', own], io);
    expect(io.warnings.join()).toMatch(both);
    expect(await warned(own, '--kubelet-config-dir', join(root, 'etc/k.d'))).toContain('providerID, which');
    expect(await warned(inputs.kubelet(''))).toBe('');
    runKubelet('--config /etc/k.yaml --config-dir=/etc/k.d');
    rmSync(join(root, 'etc/k.d/1.conf'));
    expect(await warned(own)).toBe('');
  });

  it('has a fractional reservation printed in a readable unit', async () => {
    runKubelet('--kube-reserved=cpu=1500m,memory=0.3Gi');
    expect((await inputs.run(['check', '--all', '--root', root])).stdout).toContain(
      'cpu 1500m, memory 307.2Mi',
    );
  });

  it.each([
    ['status', STATUS.replace('NSpid:\t7', 'NSpid:\t7\t1')],
    ['status', STATUS.replace('Uid:\t0', 'Uid:\t1000')],
    ['status', STATUS.replace('Gid:\t0', 'Gid:\t1000')],
    ['cgroup', '0::/kubepods.slice/a.scope'],
    ['cgroup', '0::/user.slice/user-1000.slice/session-1.scope'],
    ['cmdline', 'kubelet\0--version\0'],
  ])("is not taken for the node's kubelet if its %s is %j", async (file, text) => {
    inputs.write(`node/proc/7/${file}`, text);
    expect((await check()).effective?.staticPodPath).toBe('/usual');
  });

  it('without --config has no configuration file and no default thresholds', async () => {
    runKubelet('--max-pods=5');
    expect((await check()).effective).toMatchObject({ staticPodPath: null, evictionThresholds: [] });
  });

  it('may have its file in another mount namespace', async () => {
    runKubelet('--config=/hidden.yaml');
    expect(await check()).toMatchObject({
      notes: [expect.stringContaining('is not visible')],
      effective: { staticPodPath: '/usual' },
    });
    inputs.kubelet('staticPodPath: /hidden', 'node/proc/7/root/hidden.yaml');
    expect((await check()).effective?.staticPodPath).toBe('/hidden');
  });

  it('with an unknown vendor feature gate makes check fail, but not plan', async () => {
    runKubelet('--config=/etc/k.yaml --feature-gates=Vendor=true');
    expect((await check()).errors).toMatchObject([
      { file: `${root}/proc/7/cmdline`, path: 'featureGates.Vendor' },
    ]);
    expect((await inputs.run(['plan', '--root', root])).ended).toBe(0);
  });

  it('has its files watched, and keeps its configuration while it restarts', async () => {
    const opened = await loadRoot({ root });
    const before = loadConfiguration({}, opened, new RecordingIo());
    expect(configurationPaths(onNodeParams({ root }), before.texts.kubelet.paths).slice(2)).toEqual([
      `${root}/etc/k.yaml`,
      `${root}/etc/k.d`,
    ]);
    rmSync(`${root}/proc/7`, { recursive: true });
    expect(loadConfiguration({}, opened, new RecordingIo())).toEqual(before);
  });

  it.each(['flags', 'a wrapper'])('is captured without the secrets in %s', async (form) => {
    const talos = inputs.write(
      't.yaml',
      'machine: {token: hunter2, kubelet: {extraConfig: {staticPodPath: /t, tlsMinVersion: VersionTLS13}}}',
    );
    const args = form === 'flags' ? [] : ['--kubelet-config', talos, '--kubelet-version', '1.33'];
    const archive = join(inputs.folder, 'node.tar.gz');
    expect(await inputs.run(['capture', archive, '--root', root, ...args])).toMatchObject({ ended: 0 });
    expect(gunzipSync(readFileSync(archive)).toString()).not.toContain('hunter2');
    const { effective, kubeletVersion } = await check(...args);
    expect(await check('--root', archive)).toMatchObject({ valid: true, effective, kubeletVersion });
  });
});

describe('drop-ins', () => {
  it.each(['k3s', 'rke2'])('of %s are found where there is no main file', async (name) => {
    inputs.kubelet(
      'evictionHard: {nodefs.available: 5%}',
      `node/var/lib/rancher/${name}/agent/etc/kubelet.conf.d/0.conf`,
    );
    expect((await check()).notes).toBeUndefined();
    rmSync(`${root}/var/lib/kubelet/config.yaml`);
    expect((await check()).effective?.evictionThresholds).toMatchObject([{ signal: 'nodefs.available' }]);
  });

  it.each(['d', 'd/link'])(
    'behind a symlinked directory are skipped, with a warning, when checking %s',
    async (directory) => {
      inputs.kubelet('staticPodPath: /linked', 'real/1.conf');
      mkdirSync(join(inputs.folder, 'd'));
      symlinkSync('../real', join(inputs.folder, 'd/link'));
      expect(await check(join(inputs.folder, directory))).toMatchObject({
        warnings: [{ file: join(inputs.folder, 'd/link') }],
        effective: { staticPodPath: '/usual' },
      });
    },
  );
});

describe('check FILE', () => {
  it("leaves the node's nodeqos.yaml out", async () => {
    inputs.write('node/etc/nodeqos/nodeqos.yaml', `${NODEQOS}memoryQos: {throttlingFactor: 0.5}`);
    expect(
      (await check(inputs.kubelet('memoryThrottlingFactor: 0.7'))).effective?.memoryThrottlingFactor,
    ).toBe(0.7);
  });

  it('recognises a nodeqos.yaml', async () => {
    expect((await check(inputs.write('a.yaml', `${NODEQOS}mode: other`))).errors).toMatchObject([
      { path: 'mode' },
    ]);
  });

  it('rejects two files of the same kind, and a missing file', async () => {
    const file = inputs.kubelet('');
    expect((await inputs.run(['check', file, '--kubelet-config', file])).ended).toBe(64);
    expect((await inputs.run(['check', `${file}.missing`])).ended).toBe(66);
  });

  it('warns if an enforced reserved cgroup does not exist', async () => {
    const file = inputs.kubelet('enforceNodeAllocatable: [kube-reserved]\nkubeReservedCgroup: /kube.slice');
    expect((await check(file)).warnings).toMatchObject([{ path: 'kubeReservedCgroup' }]);
    mkdirSync(`${root}/sys/fs/cgroup/kube.slice`);
    expect((await check(file)).warnings).toEqual([]);
  });
});
