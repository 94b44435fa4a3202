// `nodeqos check -` on what Helm and kustomize really render.
import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { CHART, helm, lacksHelm, runScript } from './helm.ts';

const OVERLAYS = 'systemd/kustomize/overlays';
/** The others only add monitoring. */
const WITH_AGENTS = readdirSync(OVERLAYS).filter(
  (name) => !['alerts', 'dashboard', 'podmonitor'].includes(name),
);

function home(): TempFolder {
  const folder = new TempFolder();
  onTestFinished(() => {
    folder.remove();
  });
  folder.write('kubeconfig', 'apiVersion: v1\nkind: Config\n');
  return folder;
}

function check(input: string) {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['dist/nodeqos.mjs', 'check', '-', '-o', 'json'],
    { input, encoding: 'utf8' },
  );
  expect(stderr).toBe('');
  return { status, ...JSON.parse(stdout) };
}

async function checkChart(values: string) {
  return check(
    await helm(
      home().path(''),
      'template',
      'nodeqos',
      CHART,
      '-f',
      'examples/helm-values.yaml',
      '--set',
      values,
    ),
  );
}

describe.skipIf(lacksHelm())('check on rendered manifests', () => {
  it('gives each pool of the chart its own mode, and the recommended values no warning', async () => {
    const effective = { memoryReservationPolicy: 'Soft', memoryThrottlingFactor: null };
    expect(await checkChart('enforceOn.label=pool,enforceOn.values={first}')).toMatchObject({
      status: 0,
      warnings: [],
      daemonSets: [
        { name: 'nodeqos', mode: 'dry-run', effective },
        { name: 'nodeqos-enforce', mode: 'enforce', effective },
      ],
    });
  });

  it.each([
    'reset=true',
    'kubeletStats=true',
    'mode=enforce,profile=protect',
    'mode=enforce,evict.enabled=true',
  ])('accepts the chart with %s', async (values) => {
    expect(await checkChart(values)).toMatchObject({ status: 0, daemonSets: [{ valid: true }] });
  });

  it("finds a mistake that the chart's schema lets through", async () => {
    const { status, errors } = await checkChart(
      'config.overrides.rules[0].namespaces={a},config.overrides.rules[0].set.memory-high=2GB',
    );
    expect(status).toBe(1);
    expect(errors).toMatchObject([
      {
        file: expect.stringMatching(/^ConfigMap default\/nodeqos-\w+, key 80-own.yaml$/),
        path: expect.stringContaining('memory-high'),
      },
    ]);
  });

  it.each(WITH_AGENTS)('accepts the overlay %s', async (name) => {
    const report = check(await runScript(home().path(''), `kubectl kustomize ${OVERLAYS}/${name}`));
    expect(report).toMatchObject({ status: 0, daemonSets: [{ name: 'nodeqos', valid: true }] });
  });

  it('finds a mistake in a drop-in of an overlay', async () => {
    const folder = home();
    cpSync('systemd/kustomize', folder.path('kustomize'), { recursive: true });
    folder.write('kustomize/overlays/enforce/50-enforce.yaml', 'mode: enforced\n');
    const report = check(await runScript(folder.path(''), 'kubectl kustomize ~/kustomize/overlays/enforce'));
    expect(report).toMatchObject({
      status: 1,
      errors: [{ file: expect.stringMatching(/key 50-enforce.yaml$/), line: 1, path: 'mode' }],
    });
  });
});
