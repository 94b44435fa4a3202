// The README's nodeqos.yaml is the recommended setup: every other place repeats it, and a healthy node has no warning about it.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { RECOMMENDED, recommendedOptions, recommendedSettings } from '#config/nodeqos/recommended.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { captures } from './markdown.ts';
import { readmeCommand, readmeSettings } from './readme.ts';
import { fileWrittenBy, rolloutScripts } from './rollout.ts';

const textOf = (path: string): string => readFileSync(path, 'utf8');

const HELM_VALUES = { config: { memoryQos: RECOMMENDED }, resources: { requests: { cpu: '200m' } } };

describe('the recommended setup', () => {
  it('is in the README, for systemd and for Helm', () => {
    const [, values = ''] = / -f (\S+)/.exec(readmeCommand('helm install')) ?? [];

    expect(parse(readmeSettings()).memoryQos).toEqual(RECOMMENDED);
    expect(parse(textOf(values))).toEqual(HELM_VALUES);
  });

  it('is what the rollout guide checks and tries in dry-run before enforcing it', () => {
    const [service, chart] = [rolloutScripts('systemd'), rolloutScripts('Helm')];

    expect(parse(fileWrittenBy(service['dry-run']))).toEqual({ ...parse(readmeSettings()), mode: 'dry-run' });
    expect(chart.check).toContain(recommendedOptions());
    expect(chart['dry-run']).toContain(readmeCommand('npm run image'));
    expect(parse(fileWrittenBy(chart['dry-run']))).toEqual({
      image: { repository: 'registry.example/nodeqos' },
      mode: 'dry-run',
      config: HELM_VALUES.config,
    });
    expect(parse(fileWrittenBy(chart['enforce everywhere']))).toMatchObject(HELM_VALUES);
  });

  it.each([
    ['docs/guide/memory-qos.md', /```yaml\n(.*?)```/gs],
    ['systemd/man/nodeqos.yaml.5.in', /\.nf\n(.*?)\.fi/gs],
  ])('is the first example in %s', (path, block) => {
    expect(parse(captures(textOf(path), block)[0] ?? '').memoryQos).toEqual(RECOMMENDED);
  });

  it("is in the chart's notes", () => {
    const notes = textOf('systemd/helm/nodeqos/templates/_notes.tpl');

    expect(notes).toContain(recommendedSettings());
    expect(parse(captures(notes, /helm-values\.yaml:\n(.*?)\{\{/gs).join(''))).toEqual(HELM_VALUES);
  });
});

/** What kubeadm writes, less the fields about the kubelet's own server. */
const KUBEADM = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: systemd
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
containerRuntimeEndpoint: ""
evictionPressureTransitionPeriod: 0s
memorySwap: {}
rotateCertificates: true
staticPodPath: /etc/kubernetes/manifests
`;

/** A node with one pod of each QoS class. Returns a function that runs a command on it. */
async function healthyNode(settings: string) {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const root = place.path('node');
  await run(
    ...['fake-tree', '--dir', root, '--memory-capacity', '8Gi', '--pods', 'examples/pods'],
    ...['--usage', 'examples/usage.yaml', '--kubelet-config', place.write('kubelet.yaml', KUBEADM)],
  );
  mkdirSync(`${root}/etc/nodeqos`, { recursive: true });
  writeFileSync(`${root}/etc/nodeqos/nodeqos.yaml`, settings);
  return (command: string) => run(...command.split(' '), '--root', root);
}

describe('on a healthy node', () => {
  it.each([
    ['enforce', 'Soft'],
    ['dry-run', 'Soft'],
    ['enforce', 'TieredReservation'],
  ])("the README's file in %s, with %s, gives no warning, before or after a run", async (mode, policy) => {
    const nodeqos = await healthyNode(
      readmeSettings().replace('mode: enforce', `mode: ${mode}`).replace('Soft', policy),
    );
    const inspect = async () => {
      const [plan, check, doctor] = [
        await nodeqos('plan -o json'),
        await nodeqos('check -o json'),
        await nodeqos('doctor -o json'),
      ];
      return [
        ...[plan, check, doctor].flatMap(({ warnings }) => warnings),
        ...[plan, check].flatMap(({ stdout }) => JSON.parse(stdout).warnings),
        ...JSON.parse(doctor.stdout).checks.filter(({ state }) => !['ok', 'not-known'].includes(state)),
      ];
    };

    expect(await inspect()).toEqual([]);
    const { status, stdout, stderr, warnings } = await nodeqos('run --once --listen none');
    expect({ status, stderr, warnings }).toEqual({ status: 0, stderr: '', warnings: [] });
    expect(stdout).toMatch(/memory.low of system.slice/);
    expect(stdout).not.toMatch(/warning|error/);
    expect(await inspect()).toEqual([]);
  });

  it('apply warns that only the agent keeps the values up to date', async () => {
    const nodeqos = await healthyNode(readmeSettings());

    expect((await nodeqos('apply')).warnings).toContainEqual(
      expect.stringContaining('only nodeqos run keeps'),
    );
  });
});
