import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { type KubeletReading, readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readSource } from '#config/source.ts';

const HEAD = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';
const SETTING = 'systemReserved: {memory: 2Gi}';
const PLAIN = `${HEAD}${SETTING}\n`;

function read(text: string): KubeletReading {
  return readKubeletConfiguration({ file: 'f', text }, []);
}

function configMap(text: string): string {
  return `kind: ConfigMap\ndata:\n  kubelet: |\n${text.replace(/^(?=.)/gm, '    ')}`;
}

function machineConfig(source: string): string {
  return `kind: MachineConfig\nspec: {config: {storage: {files: [{path: /a}, {path: /etc/kubernetes/kubelet.conf, contents: {source: "${source}"}}]}}}`;
}

const TAKEN = [
  ["kubeletconfig of a kubelet's /configz", `kubeletconfig: {${SETTING}}`],
  ['data.kubelet of a ConfigMap', configMap(PLAIN)],
  [
    'data.kubelet of a ConfigMap',
    `kind: List\nitems: [{kind: ConfigMap, data: {kubelet: ${JSON.stringify(PLAIN)}}}]`,
  ],
  ['data.kubelet of a ConfigMap', configMap(`kind: KubeletConfig\nspec: {kubeletConfig: {${SETTING}}}`)],
  [
    'spec.kubeletConfig of an OpenShift KubeletConfig; the platform adds',
    `kind: KubeletConfig\nspec: {kubeletConfig: {${SETTING}}}`,
  ],
  ['files[1].contents.source of a MachineConfig', machineConfig(`data:text/plain;base64,${btoa(PLAIN)}`)],
  ['files[1].contents.source of a MachineConfig', machineConfig(`data:,${encodeURIComponent(PLAIN)}`)],
  ['machine.kubelet.extraConfig', `machine: {kubelet: {extraConfig: {${SETTING}}}}`],
  ['config of a Talos KubeletConfig', `kind: KubeletConfig\nconfig: {${SETTING}}`],
] as const;

const REFUSED = [
  [
    'spec.kubernetes.kubelet',
    'kind: Shoot\nspec: {kubernetes: {kubelet: {evictionHard: {memoryAvailable: 1Gi}}}}',
  ],
  [
    'nodeGroups[0].kubeletExtraConfig',
    `kind: ClusterConfig\nnodeGroups: [{kubeletExtraConfig: {${SETTING}}}]`,
  ],
  [
    'nodeGroups[0].overrideBootstrapCommand',
    `kind: ClusterConfig\nnodeGroups: [{overrideBootstrapCommand: "{kind: NodeConfig, spec: {kubelet: {config: {${SETTING}}}}}"}]`,
  ],
  ['machine.kubelet', `version: v1alpha1\nmachine: {kubelet: {${SETTING}}}`],
  ['spec', `spec: {${SETTING}}`],
  ['kubelet-arg', 'kubelet-arg: [max-pods=5]'],
  ['data.kubelet', configMap(`${HEAD}a: [`)],
  ['spec.config.storage.files[1]', machineConfig(`data:;base64,${gzipSync(PLAIN).toString('base64')}`)],
  ['spec.config.storage.files[1]', machineConfig('data:,%zz')],
] as const;

describe('a wrapped configuration', () => {
  it.each([
    ...TAKEN,
    ['the KubeletConfiguration document', `kind: InitConfiguration\n---\n${PLAIN}---\nkind: Other`],
  ] as const)('is extracted from %s', (note, text) => {
    expect(read(text)).toEqual({
      ...read(PLAIN),
      notes: [{ message: expect.stringContaining(note), isAboutWrapper: true }],
    });
  });

  it("of EKS has the platform's thresholds, which leave out imagefs", () => {
    const { settings } = read('kind: NodeConfig\nspec: {kubelet: {config: {maxPods: 50}}}');
    expect(settings?.evictionThresholds.filter(({ derived }) => !derived).map(({ id }) => id)).toEqual([
      'memory.available hard 100Mi',
      'nodefs.available hard 10%',
      'nodefs.inodesFree hard 5%',
    ]);
  });

  it('of OpenShift gets a warning for each field that the platform refuses', () => {
    const patch =
      '{featureGates: {NodeSwap: true}, failSwapOn: false, memorySwap: {swapBehavior: LimitedSwap}, maxPods: 5}';
    const { warnings } = read(`kind: KubeletConfig\nspec: {kubeletConfig: ${patch}}`);
    expect(warnings.filter(({ message }) => message.includes('refuses')).map(({ path }) => path)).toEqual([
      'featureGates',
      'failSwapOn',
      'memorySwap.swapBehavior',
    ]);
  });

  it.each(REFUSED)('is rejected, with an error at the key %s', (path, text) => {
    expect(read(text).errors).toMatchObject([{ path }]);
  });

  it.each([...TAKEN, ...REFUSED])(
    "is invalid under the kubelet's apiVersion and kind, and as a drop-in: %s",
    (_name, text) => {
      expect(read(HEAD + text.replace(/^kind:.*\n/, '')).settings).toBeUndefined();
      expect(readKubeletConfiguration(undefined, [{ file: 'f', text }]).settings).toBeUndefined();
    },
  );

  it.each([
    'apiVersion: v1alpha1\nkind: KubeletConfig\nconfig:',
    'version: v1alpha1\nmachine: {type: worker}',
    'version: v1alpha1\nmachine: {kubelet: {clusterDNS: [10.96.0.10], extraConfig: ~}}',
    'version: v1alpha1\nmachine: {type: worker}\n---\napiVersion: v1alpha1\nkind: KubeletConfig',
  ])('of Talos may have no settings: %j', (text) => {
    expect(read(text)).toEqual({
      ...read(HEAD),
      notes: [{ message: expect.stringContaining('of a Talos'), isAboutWrapper: true }],
    });
  });

  it('in MIME user data is rejected with a message that names the format', () => {
    const { errors } = read(
      'MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=B\n\n--B\n\nkind: NodeConfig\n--B--',
    );
    expect(errors).toMatchObject([{ message: expect.stringContaining('save its NodeConfig') }]);
  });

  it('is rejected if the file contains two', () => {
    expect(read(`${configMap(PLAIN)}---\n${PLAIN}`).errors).toMatchObject([{ line: 4 }, { line: 8 }]);
  });

  it('has its errors reported at their position in the outer file', () => {
    expect(read(configMap(`${HEAD}maxPods: -1`)).errors).toMatchObject([
      { line: 6, column: 5, path: 'maxPods' },
    ]);
    expect(read('kubeletconfig:\n  maxPods: -1').errors).toMatchObject([{ line: 2, column: 3 }]);
    expect(read(configMap(PLAIN.replace('v1beta1', 'v1'))).errors).toMatchObject([
      { line: 4, path: 'apiVersion' },
    ]);
  });

  it('gets a warning for kubelet flags in the same file', () => {
    expect(read(`spec: {kubelet: {config: {${SETTING}}, flags: [--max-pods=5]}}`).warnings).toMatchObject([
      { path: 'spec.kubelet.flags' },
    ]);
  });

  it('from /configz gets no default thresholds if the kubelet reports none', () => {
    expect(read('{"kubeletconfig": {"syncFrequency": "1m0s"}}').settings).toMatchObject({
      evictionThresholds: [],
      enforceNodeAllocatable: [],
    });
  });
});

describe('documents without a --- between them', () => {
  const INIT = 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n';
  const JOIN = 'kind: JoinConfiguration\napiVersion: kubeadm.k8s.io/v1beta4\n';

  it.each([
    ['at the start of the file', `${PLAIN}${INIT}`, 5, 4],
    ['after another document', `${INIT}---\n${PLAIN}${JOIN}`, 7, 7],
    ['between two others', `${INIT}${PLAIN}${JOIN}`, 4, 3],
    ['in a ConfigMap', configMap(`${PLAIN}${INIT}`), 8, 7],
  ])('are reported at the repeated kind, for a configuration %s', (_, text, line, start) => {
    const message = `appears twice; if another document starts at line ${start}, put --- above that line, or else remove one`;
    expect(read(text).errors).toMatchObject([{ path: 'kind', line, message }]);
  });

  it('are reported for a nodeqos.yaml too', () => {
    const wanted = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
    const text = `apiVersion: ${wanted.apiVersion}\nkind: ${wanted.kind}\nmode: enforce\n${INIT}`;
    expect(readSource({ file: 'f', text }, wanted, 'needed')).toMatchObject({
      errors: [{ path: 'kind', line: 5, message: expect.stringContaining('starts at line 4') }],
    });
  });

  it('do not matter if the configuration is a document of its own', () => {
    expect(read(`${INIT}${JOIN}---\n${PLAIN}`).errors).toEqual([]);
  });
});
