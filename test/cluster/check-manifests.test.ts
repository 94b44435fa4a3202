// `nodeqos check -` on what Helm and kustomize really render.

import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { captures } from '../docs/markdown.ts';
import { fileWrittenBy, poolsExample, rolloutScripts, type Step } from '../docs/rollout.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { CHART, helm, lacksHelm, runScript, shellWithHelm } from './helm.ts';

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

  it("gives each of the reference's pools its own summary, and no warning", async () => {
    const values = home().write('values.yaml', poolsExample());
    const summary = (mode: string, action: string) => ({ mode, evictions: { action } });
    expect(check(await helm(home().path(''), 'template', 'nodeqos', CHART, '-f', values))).toMatchObject({
      status: 0,
      warnings: [],
      daemonSets: [
        { name: 'nodeqos', mode: 'dry-run' },
        { name: 'nodeqos-ci', summary: summary('enforce', 'evict') },
        { name: 'nodeqos-postgres', summary: summary('enforce', 'leave-to-kubelet') },
        { name: 'nodeqos-small', mode: 'dry-run' },
      ],
    });
  });

  it('refuses two releases that select the same nodes', async () => {
    const release = (name: string) => helm(home().path(''), 'template', name, CHART, '-n', name);
    expect(check((await release('one')) + (await release('two')))).toMatchObject({
      status: 1,
      errors: [
        { path: 'DaemonSet two/nodeqos', message: expect.stringContaining('as DaemonSet one/nodeqos, but') },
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

/** Runs the guide's check on a values file. Helm's errors are part of the output. */
function checkValues(values: string): { readonly status: number | null; readonly output: string } {
  const folder = home();
  const file = folder.write('values.yaml', values);
  const script = `exec 2>&1; helm template nodeqos ${CHART} -n nodeqos -f ${file} | '${process.execPath}' dist/nodeqos.mjs check -`;
  const env = shellWithHelm(folder.path(''));
  const { status, stdout } = spawnSync('sh', ['-c', script], { env, encoding: 'utf8' });
  return { status, output: stdout };
}

describe.skipIf(lacksHelm())("the rollout's values, piped from helm template into check", () => {
  const valuesAt = (step: Step): string => fileWrittenBy(rolloutScripts('Helm')[step]);
  const ENFORCING = valuesAt('enforce everywhere');
  const TRIAL_IN_CONFIG = 'evict: {enabled: true}\nconfig:\n  eviction: {evictor: dry}\n';
  const TRIAL = 'Evictions: only logged, because eviction.evictor is dry\n';

  it('give the summary that the guide shows', () => {
    const [shown] = captures(readFileSync('docs/guide/install.md', 'utf8'), /```text\n(Nodes: .*?)```/gs);
    expect(checkValues(valuesAt('dry-run')).output).toContain(`(dry-run):\n${shown}`);
  });

  it("give a warning if an enforcing agent keeps the chart's default CPU request", () => {
    const values = ENFORCING.replace(/^resources: .*\n/m, '');
    expect(checkValues(values)).toEqual({
      status: 0,
      output: expect.stringMatching(/warning: .* requests only 50m of CPU/),
    });
  });

  it('are described in the guide by a line that only a trial prints', () => {
    expect(readFileSync('docs/guide/install.md', 'utf8')).toContain(`\`${TRIAL.trim()}\``);
  });

  it.each<[Step, string]>([
    ['enforce on a few', 'Evictions: left to the kubelet\n'],
    ['enforce on a few', '(enforce):\nNodes: those that match rollout in (first)\n'],
    ['enforce on a few', '(dry-run):\nNodes: those that match rollout notin (first)\n'],
    ['enforce everywhere', '(enforce):\nNodes: those that match rollout notin (first)\nMode: enforce\n'],
    ['enforce everywhere', 'Evictions: left to the kubelet\n'],
    ['trial of evictions', TRIAL],
    ['evictions on', 'Evictions: nodeqos evicts pods\n'],
    ['evictions off', 'Evictions: left to the kubelet\n'],
    ['restore a pool', 'rollout in (first)\nReset: each pod restores'],
    ['restore', "Reset: each pod restores its node's original values before the agent starts\nMode: dry-run"],
  ])('give no warning at the step "%s", and say %j', (step, line) => {
    const { status, output } = checkValues(valuesAt(step));
    expect([status, output]).toEqual([0, expect.stringContaining(line)]);
    expect(output).not.toContain('warning:');
  });

  it.each(['dry-run', 'enforce everywhere'] as const)(
    'start a trial whether its block is pasted above or below the values of the step "%s"',
    (step) => {
      const block = valuesAt('trial of evictions').replace(ENFORCING, '');
      for (const values of [block + valuesAt(step), valuesAt(step) + block]) {
        const { output } = checkValues(values);
        expect(output).toContain(TRIAL);
        expect(output).toContain('(memory.low), and system services');
      }
    },
  );

  it.each([
    ['a second config key above the first', TRIAL_IN_CONFIG + ENFORCING, 'Evictions: nodeqos evicts pods'],
    [
      'a second config key above the first, in dry-run',
      TRIAL_IN_CONFIG + valuesAt('dry-run'),
      'in enforce mode, nodeqos evicts pods',
    ],
    ['a second config key below the first', ENFORCING + TRIAL_IN_CONFIG, 'mode: there is nothing to enforce'],
    ['no protection: safe', ENFORCING.replace('    protection: safe\n', ''), 'Keeps memory free: no'],
    [
      'mode: enforce and enforceOn',
      'mode: enforce\nenforceOn: {label: pool, values: [a]}',
      'Helm values: mode: enforce applies to every node',
    ],
    [
      'enforceOn without values',
      `${valuesAt('dry-run')}enforceOn: {label: pool}`,
      'Helm values: enforceOn has a label but no values',
    ],
    [
      'mode: enforce and reset',
      `${ENFORCING}reset: true`,
      'Helm values: reset: true overrides mode: enforce',
    ],
    [
      'enforceOn and reset',
      'enforceOn: {label: pool, values: [a]}\nreset: true',
      'Helm values: reset: true overrides enforceOn',
    ],
    [
      'an enforcing pool and a top-level reset',
      `${valuesAt('enforce on a few')}reset: true`,
      'Helm values: reset: true at the top level also resets pools.first',
    ],
    [
      'mode: enforce and reset in one pool',
      'poolLabel: pool\npools: {a: {mode: enforce, reset: true}}',
      'Helm values: pools.a: reset: true overrides mode: enforce',
    ],
  ])('show the effect of %s', (_, values, text) => {
    expect(checkValues(values)).toEqual({ status: 0, output: expect.stringContaining(text) });
  });

  it.each([
    ['resources: {limits: {memory: 64Mi}}', 'would be OOM-killed'],
    ['resources: {requests: null, limits: {memory: 256m}}', 'would be OOM-killed'],
    ['resources: {requests: {memory: 50M}, limits: {memory: 80000000}}', 'would be OOM-killed'],
    ['resources: {requests: {memory: 0.5Gi}}', 'above the limit of 256Mi'],
    ['evict: {enabled: true, trial: true}\nconfig: {eviction: {evictor: api}}', 'would carry them out'],
  ])("fail with Helm's error for %j", (values, message) => {
    const { status, output } = checkValues(values);
    expect([status, output]).toEqual([1, expect.stringContaining(message)]);
    expect(output).toContain('standard input: is empty; the command that writes it has probably failed');
  });

  it.each([
    'null',
    '{limits: null}',
    '{limits: {memory: 128Mi}}',
    '{limits: {memory: 1e9}}',
    '{limits: {memory: 1G}}',
  ])('pass with the resources %s', (resources) => {
    expect(checkValues(`resources: ${resources}`).status).toBe(0);
  });
});
