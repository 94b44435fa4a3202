import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type CgroupLayout, cgroupLayout } from '#cgroup/tree/layout.ts';
import type { CgroupDriver } from '#config/kubelet/settings.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '../fakes/cluster/pods.ts';
import { type Answer, BuiltNode, codesOf, MI, runningPod } from '../fakes/node/built-node.ts';

const SETTINGS = {
  apiVersion: 'nodeqos.dev/v1alpha1',
  kind: 'NodeQosConfiguration',
  overrides: { rules: [{ namespaces: ['default'], set: { 'oom-group': false, 'swap-max': '64Mi' } }] },
};
const TIERS = ['--reservation-policy', 'TieredReservation'];
const FILES = ['memory.low', 'memory.high', 'memory.swap.max', 'memory.oom.group'];
const PLANNED = [`${256 * MI}`, `${384 * MI}`, `${64 * MI}`, '0'];
const OF_RUNTIME = ['0', 'max', '0', '1'];
type Runtime = Parameters<CgroupLayout['containerLeafNames']>[0];

/** A node with one Burstable pod, whose cgroups a test rearranges as a runtime has them. */
class RuntimeNode {
  readonly node: BuiltNode;
  readonly pod: string;
  readonly container: string;
  /** Makes nodeqos plan each of FILES. */
  readonly options: readonly string[];

  static async of(driver: CgroupDriver, runtime: Runtime, spec: PlainRecord = {}): Promise<RuntimeNode> {
    const pod = runningPod('web', '', {
      spec: { containers: [container('app', { memory: '256Mi' }, { memory: '512Mi' })], ...spec },
      status: { containerStatuses: [{ name: 'app', containerID: `${runtime}://c1` }] },
    });
    const node = await BuiltNode.of({ driver, pods: [pod], usage: { 'web/app': '200Mi' } });
    return new RuntimeNode(node, cgroupLayout(driver, '/'), runtime);
  }

  private constructor(node: BuiltNode, layout: CgroupLayout, runtime: Runtime) {
    this.node = node;
    this.pod = `${node.root}/sys/fs/cgroup/${layout.podCgroup('Burstable', 'web') ?? ''}`;
    this.container = `${this.pod}/${layout.containerLeafNames(runtime, 'c1')[0] ?? 'c1'}`;
    this.options = [...TIERS, '--throttling-factor', '0.5', '--config', node.json('nodeqos.json', SETTINGS)];
    node.edit('proc/mounts', (text) => text.replace(',memory_recursiveprot', ''));
  }

  /** Moves the container's processes into a child cgroup. Both levels have the runtime's limits, as under a recent crun. */
  nest(name: string): string {
    write(this.container, { 'memory.swap.max': '0', 'memory.oom.group': '1' });
    const inner = `${this.container}/${name}`;
    cpSync(this.container, this.node.scratch.path('inner'), { recursive: true });
    renameSync(this.node.scratch.path('inner'), inner);
    writeFileSync(`${this.container}/cgroup.procs`, '');
    return inner;
  }

  /** Leaves one child of this name with all processes and memory of the pod. */
  keepOnly(name: string): string {
    const kept = this.node.scratch.path('kept');
    renameSync(this.container, kept);
    for (const entry of readdirSync(this.pod, { withFileTypes: true }))
      if (entry.isDirectory()) rmSync(`${this.pod}/${entry.name}`, { recursive: true });
    renameSync(kept, `${this.pod}/${name}`);
    return `${this.pod}/${name}`;
  }

  /** The empty cgroup that gVisor makes for cAdvisor. */
  addStandIn(like: string): void {
    cpSync(like, this.container, { recursive: true });
    vacate(this.container);
  }

  /** What memory.low is worth for a cgroup once the plan is written. */
  async effectiveLowBytes(path: string): Promise<number | undefined> {
    const { stdout } = await this.node.run('plan', ...this.options, '-o', 'json');
    const { effective } = JSON.parse(stdout) as { effective: readonly { cgroup: string; low: number }[] };
    return effective.find(({ cgroup }) => path.endsWith(`/${cgroup}`))?.low;
  }

  async text(...argv: readonly string[]): Promise<string> {
    const { stdout, stderr, warnings } = await this.node.run(...argv);
    return [stdout, stderr, ...warnings].join(' ').replaceAll(/\s+/g, ' ');
  }
}

function write(cgroup: string, files: Readonly<Record<string, string>>): void {
  for (const [file, text] of Object.entries(files)) writeFileSync(`${cgroup}/${file}`, `${text}\n`);
}

function vacate(cgroup: string): void {
  write(cgroup, { 'cgroup.events': 'populated 0\nfrozen 0', 'cgroup.procs': '', 'memory.current': '0' });
}

const valuesIn = (cgroup: string) => FILES.map((file) => readFileSync(`${cgroup}/${file}`, 'utf8').trim());
const ofPods = (answer: Answer) => codesOf(answer).filter((code) => /pod|container|value|runtime/.test(code));

describe.each(['systemd', 'cgroupfs'] as const)('under %s', (driver) => {
  it.each(['containerd', 'cri-o', 'docker'] as const)(
    '%s with runc gets every planned value',
    async (runtime) => {
      const at = await RuntimeNode.of(driver, runtime);
      expect(ofPods(await at.node.ask('apply', ...at.options))).toEqual([]);
      expect(valuesIn(at.container)).toEqual(PLANNED);
      expect(await at.text('doctor')).not.toContain('Container cgroups');
    },
  );

  it.each([
    ['containerd', ['apply']],
    ['cri-o', ['apply']],
    ['cri-o', ['run', '--once', '--enforce', '--listen', 'none']],
  ] as const)('%s with crun: %j writes the sub-cgroup, and reset undoes it', async (runtime, command) => {
    const at = await RuntimeNode.of(driver, runtime);
    const inner = at.nest('container');
    await at.node.run(...command, ...at.options);
    expect(valuesIn(inner)).toEqual(PLANNED);
    expect(valuesIn(at.container)).toEqual(PLANNED.with(1, 'max'));
    expect(await at.node.askCapture('plan', ...at.options)).toMatchObject({
      summary: { write: 0, missing: 0 },
    });
    await at.node.run('reset');
    expect([valuesIn(inner), valuesIn(at.container)]).toEqual([OF_RUNTIME, OF_RUNTIME]);
  });
});

describe("crun's sub-cgroup", () => {
  it('gets the memory.high that an earlier release wrote to its parent, which is reset to max', async () => {
    const at = await RuntimeNode.of('systemd', 'cri-o');
    const inner = at.nest('container');
    write(at.container, { 'memory.high': `${384 * MI}` });
    await at.node.run('apply', ...at.options);
    expect([valuesIn(at.container)[1], valuesIn(inner)[1]]).toEqual(['max', `${384 * MI}`]);
  });

  it('supplies the memory.max from which memory.high is computed', async () => {
    const at = await RuntimeNode.of('systemd', 'cri-o');
    const inner = at.nest('container');
    write(at.container, { 'memory.max': 'max' });
    write(inner, { 'memory.max': `${1024 * MI}` });
    await at.node.run('apply', ...at.options);
    expect(valuesIn(inner)[1]).toBe(`${640 * MI}`);
  });

  it('shows in plan, explain and doctor', async () => {
    const at = await RuntimeNode.of('systemd', 'cri-o');
    const inner = at.nest('container');
    expect(await at.node.ask('plan', ...at.options)).toMatchObject({
      throttling: { cgroups: [{ container: 'app', usedBytes: 200 * MI }] },
    });
    expect(await at.text('plan', ...at.options)).toContain('app (outer)');
    expect(await at.text('explain', 'default/web', ...at.options)).toContain('container app (outer)');
    expect(await at.effectiveLowBytes(inner)).toBe(200 * MI);
    expect(await at.text('doctor', '--all')).toContain("1 pod runs in crun's sub-cgroups");
  });
});

describe('other cgroups below a container', () => {
  it('are not written, and the values that they overrule are named', async () => {
    const at = await RuntimeNode.of('systemd', 'containerd');
    const inner = at.nest('payload');
    const { warnings } = await at.node.ask('apply', ...at.options);
    expect([valuesIn(at.container), valuesIn(inner)]).toEqual([PLANNED, OF_RUNTIME]);
    expect(warnings.find(({ code }) => code === 'value-overruled')?.message).toContain(
      'such as payload, whose values overrule its memory.low, memory.swap.max or memory.oom.group',
    );
    expect(JSON.stringify(await at.node.tick(...at.options))).toContain('overrule the planned ones');
  });

  it("give no warning if they have the kernel's defaults and memory_recursiveprot is on", async () => {
    const at = await RuntimeNode.of('systemd', 'containerd');
    write(at.nest('init.scope'), { 'memory.swap.max': 'max', 'memory.oom.group': '0' });
    at.node.edit('proc/mounts', (text) => text.replace('nsdelegate', 'nsdelegate,memory_recursiveprot'));
    expect(ofPods(await at.node.ask('plan', ...at.options))).toEqual([]);
  });
});

describe('a sandbox', () => {
  const CLASS = { runtimeClassName: 'sandboxed', overhead: { memory: '120Mi' } };
  const WITH_OVERHEAD = `${376 * MI}`;

  it.each<[string, CgroupDriver, Runtime, string, boolean]>([
    ['gVisor or Kata', 'systemd', 'containerd', 'cri-containerd-5a.scope', false],
    ['gVisor with stand-ins', 'systemd', 'containerd', 'cri-containerd-5a.scope', true],
    ['Kata', 'cgroupfs', 'containerd', 'kata_5a', false],
    ['Kata', 'systemd', 'cri-o', 'crio-5a.scope', false],
    ['Kata', 'cgroupfs', 'cri-o', 'kata_crio-5a', false],
  ])('of %s (%s, %s) is protected as a whole', async (...[, driver, runtime, name, hasStandIn]) => {
    const at = await RuntimeNode.of(driver, runtime, CLASS);
    const sandbox = at.keepOnly(name);
    if (hasStandIn) at.addStandIn(sandbox);
    expect(ofPods(await at.node.askCapture('plan', ...at.options))).toEqual(['sandboxed-pod']);
    expect(await at.text('run', '--once', '--enforce', '--listen', 'none', ...at.options)).toContain(
      'containers in a sandbox (gVisor, Kata Containers) get no memory.high',
    );
    expect(valuesIn(sandbox).slice(0, 2)).toEqual([WITH_OVERHEAD, 'max']);
    expect(await at.node.ask('apply', ...at.options)).toMatchObject({ summary: { written: 0, missing: 0 } });
    const explained = await at.text('explain', 'default/web', ...at.options);
    expect(explained).toContain('get no memory.high, memory.swap.max or memory.oom.group');
    expect(await at.effectiveLowBytes(sandbox)).toBe(200 * MI);
  });

  it("in the pod's own cgroup, as gVisor's is under cgroupfs, has the pod's values", async () => {
    const at = await RuntimeNode.of('cgroupfs', 'containerd', CLASS);
    const pause = at.keepOnly('5a');
    vacate(pause);
    at.addStandIn(pause);
    write(at.pod, { 'cgroup.procs': '4711' });
    expect(ofPods(await at.node.ask('apply', ...at.options))).toEqual(['sandboxed-pod']);
    expect([valuesIn(at.pod)[0], valuesIn(at.container)[1]]).toEqual([WITH_OVERHEAD, 'max']);
    expect(await at.text('doctor', '--all')).toContain('1 pod runs in a sandbox');
  });

  it('gets no memory.high on its pod, and keeps the swap limit of a pod with pod-level resources', async () => {
    const resources = { requests: { memory: '256Mi' }, limits: { memory: '512Mi' } };
    const at = await RuntimeNode.of('systemd', 'containerd', { ...CLASS, resources });
    at.keepOnly('cri-containerd-5a.scope');
    write(at.pod, { 'memory.swap.max': `${32 * MI}` });
    await at.node.run('apply', ...at.options, '--kubelet-version', '1.38');
    expect(valuesIn(at.pod).slice(0, 3)).toEqual([WITH_OVERHEAD, 'max', `${32 * MI}`]);
  });

  it('is recognised under containerd without a RuntimeClass, and gives no warning if no value is lost', async () => {
    const at = await RuntimeNode.of('systemd', 'containerd');
    const sandbox = at.keepOnly('cri-containerd-5a.scope');
    expect(ofPods(await at.node.ask('apply', ...TIERS))).toEqual([]);
    expect(valuesIn(sandbox)[0]).toBe(`${256 * MI}`);
  });

  it.each<[string, Runtime, PlainRecord, (at: RuntimeNode) => unknown]>([
    [
      'has exited',
      'containerd',
      CLASS,
      (at) => {
        rmSync(at.container, { recursive: true });
      },
    ],
    [
      'has restarted',
      'containerd',
      CLASS,
      (at) => {
        renameSync(at.container, at.container.replace(/c1\.scope$/, 'c2.scope'));
      },
    ],
    ['has restarted without a pause container', 'cri-o', {}, (at) => at.keepOnly('crio-c2.scope')],
  ])('is not assumed for a pod whose container %s', async (...[, runtime, spec, change]) => {
    const at = await RuntimeNode.of('systemd', runtime, spec);
    change(at);
    expect(ofPods(await at.node.ask('plan', ...at.options))).toEqual(['container-not-found']);
    expect(await at.text('doctor')).not.toContain('in a sandbox');
  });
});

it('plan, apply and explain warn once of a runtime that uses the other cgroup driver', async () => {
  const at = await RuntimeNode.of('systemd', 'docker');
  const stray = `${at.node.root}/sys/fs/cgroup/kubepods-burstable-podweb.slice`;
  mkdirSync(stray);
  write(stray, { 'cgroup.events': 'populated 1' });
  rmSync(at.keepOnly('gone'), { recursive: true });
  vacate(at.pod);
  for (const command of [['plan'], ['apply'], ['explain', 'default/web']]) {
    const codes = codesOf(await at.node.ask(...command, ...at.options));
    expect(codes.filter((code) => code === 'processes-outside-pods')).toHaveLength(1);
  }
});

it('the agent reports an unknown runtime', async () => {
  const at = await RuntimeNode.of('systemd', 'other');
  expect(JSON.stringify(await at.node.tick(...at.options))).toContain('containers of an unknown runtime');
});
