import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { recommendedOptions, recommendedSettings } from '#config/nodeqos/recommended.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';

const MIB = 2 ** 20;
const SLICE = 'system.slice';

const RECOMMENDED = recommendedSettings();
const TIERED = 'memoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.8, protection: safe}';

/** A node of 4Gi. Its services hold 200Mi of anonymous memory and map 100Mi of their 500Mi of page cache. */
async function nodeWith(setup: string, kubelet = 'cgroupDriver: systemd') {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  const root = place.path('node');
  const mount = `${root}/sys/fs/cgroup`;
  const config = `{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, ${kubelet}}`;
  await run(
    ...['fake-tree', '--dir', root, '--memory-capacity', '4Gi', '--pods', 'test/fixtures/releases/pods.yaml'],
    ...['--kubelet-config', place.write('kubelet.yaml', config)],
  );
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${text}\n`);
  };
  const node = {
    root,
    mount,
    write,
    run: (...args: readonly string[]) => run(...args, '--root', root),
    low: (cgroup = SLICE) => Number(readFileSync(`${mount}/${cgroup}/memory.low`, 'utf8')) / MIB,
    setLow: (mib: number) => {
      write(`${mount}/${SLICE}/memory.low`, String(mib * MIB));
    },
    use: ({ anon = 200, mapped = 100, cache = 500 }, cgroup = SLICE) => {
      write(`${mount}/${cgroup}/memory.current`, String((anon + cache) * MIB));
      write(`${mount}/${cgroup}/memory.stat`, `file_mapped ${mapped * MIB}\ninactive_file ${cache * MIB}`);
    },
    configure: (settings: string) => {
      write(
        `${root}/etc/nodeqos/nodeqos.yaml`,
        `{apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, pods: {source: "file:/pods.json"}, ${settings}}`,
      );
    },
    /** The memory.low of a cgroup after a command, in Mi. */
    after: async (command: string, cgroup = SLICE): Promise<number> => {
      expect(await node.run(...command.split(' '))).toMatchObject({ status: 0 });
      return node.low(cgroup);
    },
    /** The same after `apply`, with so much memory available. */
    applyWith: (availableMib: number): Promise<number> => {
      const path = `${root}/proc/meminfo`;
      const line = `MemAvailable: ${availableMib * 1024} kB`;
      writeFileSync(path, readFileSync(path, 'utf8').replace(/^MemAvailable:.*/m, line));
      return node.after('apply');
    },
  };
  node.configure(setup);
  node.use({});
  for (const unit of readdirSync(`${mount}/${SLICE}`).filter((name) => name.endsWith('.service')))
    node.use({ anon: 1, mapped: 0, cache: 0 }, `${SLICE}/${unit}`);
  return node;
}

/** An enforcing agent on the node, which is killed when the test ends. */
function agentOn(node: Awaited<ReturnType<typeof nodeWith>>) {
  const agent = new RunningNodeqos([
    'run',
    '--enforce',
    '--root',
    node.root,
    '--listen',
    'none',
    '--interval',
    '100ms',
  ]);
  onTestFinished(async () => {
    await agent.kill();
  });
  return { agent, reaches: (mib: number) => agent.until(() => node.low() === mib, `${mib}Mi`) };
}

describe.each(['profile: protect', RECOMMENDED, TIERED])(
  "the memory.low of the system's services, with %s,",
  (setup) => {
    const protectedNode = (kubelet?: string) => nodeWith(setup, kubelet);

    it.each(['systemd', 'cgroupfs'])('is planned, written and reset under the %s driver', async (driver) => {
      const node = await protectedNode(`cgroupDriver: ${driver}`);
      expect((await node.run('apply', '--dry-run')).stdout).toMatch(/^system.slice\n +low +0 -> 332Mi/m);
      expect([node.low(), await node.after('apply'), node.low(`${SLICE}/kubelet.service`)]).toEqual([
        0, 332, 0,
      ]);
      expect(node.low('init.scope')).toBeGreaterThan(32);
      expect([await node.after('plan --check'), await node.after('reset')]).toEqual([332, 0]);
      expect([await node.after('apply'), await node.after('reset --neutral')]).toEqual([332, 0]);
    });

    it.each([
      ['leaves out streamed files', { cache: 3000 }, 332, false],
      ['covers a leak, which would expose every service', { anon: 1100 }, 1232, false],
      [
        'covers mapped files up to a tenth of the node, and warns',
        { mapped: 2000, cache: 2000 },
        641.6,
        true,
      ],
    ])('%s', async (_, usage, mib, isCapped) => {
      const node = await protectedNode();
      node.use(usage);
      const { warnings } = await node.run('apply');
      expect(node.low()).toBeCloseTo(mib, 1);
      expect(warnings.join().includes('map more than')).toBe(isCapped);
    });

    it('is given to each service that maps files, also in the plan of a capture', async () => {
      const node = await protectedNode();
      const capture = `${node.root}.tar.gz`;
      node.use({ anon: 60, mapped: 40 }, `${SLICE}/kubelet.service`);
      await node.run('capture', capture);
      expect((await run('plan', '--root', capture)).stdout).toMatch(/kubelet.service\n +low +0 -> 108Mi/);
      expect(await node.after('apply', `${SLICE}/kubelet.service`)).toBe(108);
      expect(await node.after('reset', `${SLICE}/kubelet.service`)).toBe(0);
    });

    it.each([
      ['podruntime', 'cgroupDriver: cgroupfs', 332],
      ['daemons.slice', 'cgroupDriver: systemd, kubeReservedCgroup: /daemons-kube.slice', 332],
      ['user.slice', 'cgroupDriver: systemd', 0],
    ])('in %s, with %s, is %iMi', async (name, kubelet, mib) => {
      const node = await protectedNode(kubelet);
      rmSync(`${node.mount}/init.scope`, { recursive: true });
      for (const unit of ['kubelet', 'containerd'])
        rmSync(`${node.mount}/${SLICE}/${unit}.service`, { recursive: true });
      renameSync(`${node.mount}/${SLICE}`, `${node.mount}/${name}`);
      const { status, warnings } = await node.run('apply');
      expect([status, node.low(name), warnings.join().includes('no top-level cgroup')]).toEqual([
        0,
        mib,
        mib === 0,
      ]);
    });

    it('is lifted while the node is nearly out of memory', async () => {
      const { applyWith } = await protectedNode();
      expect([await applyWith(1000), await applyWith(100), await applyWith(1000)]).toEqual([332, 0, 332]);
    });

    it('is given to any slice that contains the kubelet, unless the pods are in it too', async () => {
      const node = await protectedNode();
      renameSync(`${node.mount}/${SLICE}`, `${node.mount}/node.slice`);
      expect(await node.after('apply', 'node.slice')).toBe(332);
      expect(await (await protectedNode('cgroupDriver: systemd, cgroupRoot: /system')).after('apply')).toBe(
        0,
      );
    });

    it.each([
      'profile: protect, memoryQos: {protectServices: false}',
      'memoryQos: {reservationPolicy: TieredReservation, protection: safe, protectServices: false}',
      'memoryQos: {reservationPolicy: TieredReservation}',
      'memoryQos: {reservationPolicy: None, protection: safe}',
      'profile: kubelet',
    ])('is restored under %s', async (settings) => {
      const node = await protectedNode();
      await node.after('apply');
      node.configure(settings);
      expect(await node.after('apply')).toBe(0);
    });

    it("never goes below another writer's value, whether that came before or after", async () => {
      const node = await protectedNode();
      node.setLow(250);
      expect(await node.after('apply')).toBe(332);
      node.use({ anon: 10 });
      expect(await node.after('apply')).toBe(250);
      node.setLow(600);
      expect(await node.after('apply')).toBe(600);
      node.use({ anon: 700 });
      expect([await node.after('apply'), await node.after('reset')]).toEqual([832, 600]);
      await node.after('apply');
      node.setLow(900);
      expect((await node.run('reset')).warnings).toEqual([expect.stringContaining('it is left as it is')]);
      expect(node.low()).toBe(900);
    });

    it('does not reduce the memory that counts as available', async () => {
      const node = await protectedNode();
      const signals = async () =>
        (JSON.parse((await node.run('status', '-o', 'json')).stdout) as { signals: unknown[] }).signals.slice(
          0,
          2,
        );
      await node.after('apply');
      const before = await signals();
      expect(JSON.stringify(before)).toContain('honestBytes');
      for (const cgroup of [SLICE, 'init.scope']) node.write(`${node.mount}/${cgroup}/memory.low`, '0');
      expect(await signals()).toEqual(before);
    });

    it('is kept up to date and repaired by the agent', async () => {
      const node = await protectedNode();
      const { reaches } = agentOn(node);
      await reaches(332);
      node.setLow(0);
      await reaches(332);
      node.use({ anon: 500 });
      await reaches(632);
      node.use({ anon: 100 });
      await reaches(232);
    });

    it('is updated at a reload, and outlasts the agent', async () => {
      const node = await nodeWith('profile: kubelet');
      const { agent, reaches } = agentOn(node);
      node.configure(setup);
      await reaches(332);
      node.configure('memoryQos: {reservationPolicy: TieredReservation}');
      await reaches(0);
      node.configure(setup);
      await reaches(332);
      await agent.kill('SIGTERM');
      expect([node.low(), await node.after('reset')]).toEqual([332, 0]);
    });

    it('is restored by an agent that stops with onStop: reset', async () => {
      const node = await protectedNode();
      node.write(
        `${node.root}/etc/nodeqos/nodeqos.yaml.d/stop.yaml`,
        '{apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, memoryQos: {onStop: reset}}',
      );
      const { agent, reaches } = agentOn(node);
      await reaches(332);
      await agent.kill('SIGTERM');
      expect(node.low()).toBe(0);
    });

    it('coexists with the memory.min of a reservation that the kubelet enforces', async () => {
      const node = await protectedNode(
        'cgroupDriver: systemd, systemReserved: {memory: 512Mi}, systemReservedCgroup: /system.slice, enforceNodeAllocatable: [pods, system-reserved]',
      );
      const files = () => [
        Number(readFileSync(`${node.mount}/${SLICE}/memory.min`, 'utf8')) / MIB,
        node.low(),
      ];
      const { agent } = agentOn(node);
      await agent.until(() => files().join() === '512,332', 'both values');
      await agent.kill('SIGTERM');
      await node.after('reset');
      expect(files()).toEqual([0, 0]);
      await node.after('apply');
      await node.after('plan --check');
      expect(files()).toEqual([512, 332]);
    });
  },
);

describe("the system's services are protected", () => {
  const SAFE = 'memoryQos: {protection: safe}';

  it.each([
    [SAFE, 'memoryReservationPolicy: TieredReservation'],
    [SAFE, 'memoryReservationPolicy: Hard, featureGates: {NodeMemoryReservationPolicy: true}', '1.38'],
    [SAFE, 'memoryReservationPolicy: Soft, featureGates: {NodeMemoryReservationPolicy: true}', '1.38'],
    [SAFE, 'featureGates: {MemoryQoS: true}', '1.34'],
    ['profile: protect', 'memoryReservationPolicy: TieredReservation'],
  ])('with %s, where the kubelet has %s', async (setup, kubelet, version = '1.37') => {
    const node = await nodeWith(setup, 'cgroupDriver: systemd');
    node.write(
      `${node.root}/var/lib/kubelet/config.yaml`,
      `{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, cgroupDriver: systemd, ${kubelet}}`,
    );
    expect(await node.after(`apply --kubelet-version ${version}`)).toBe(332);
  });

  it('again after a shortage only once 160Mi are left', async () => {
    const { applyWith } = await nodeWith('profile: protect');
    expect([await applyWith(100), await applyWith(140), await applyWith(200)]).toEqual([0, 0, 332]);
  });

  it('by the options, also in the plan of a capture that was made without them', async () => {
    const node = await nodeWith('profile: kubelet');
    const capture = `${node.root}.tar.gz`;
    await node.run('capture', capture);
    const { stdout, warnings } = await run('plan', '--root', capture, ...recommendedOptions().split(' '));
    expect(stdout).toMatch(/^system.slice\n +low +0 -> 332Mi/m);
    expect(warnings).toEqual([]);
    expect(await node.after(`apply ${recommendedOptions()}`)).toBe(332);
  });
});

describe('the multi-generational LRU', () => {
  async function onKernel(release: string, setup = 'profile: protect') {
    const node = await nodeWith(setup);
    node.write(`${node.root}/sys/kernel/mm/lru_gen/enabled`, '0x0007');
    node.write(`${node.root}/proc/sys/kernel/osrelease`, release);
    return node;
  }

  async function commandsThatWarn(node: Awaited<ReturnType<typeof onKernel>>) {
    const warning: string[] = [];
    for (const command of ['doctor', 'status', 'plan', 'run --once', 'apply']) {
      const { stdout, stderr, warnings } = await node.run(...command.split(' '));
      const text = [stdout, stderr, ...warnings].join().replaceAll(/\s+/g, ' ');
      if (/nothing (does|keeps memory free) because/.test(text)) warning.push(command);
    }
    return warning;
  }

  it.each([
    ['6.12.9', ['doctor', 'status', 'plan', 'run --once', 'apply']],
    ['5.14.0-503.el9', ['doctor', 'status', 'plan', 'run --once', 'apply']],
    ['6.1.0-28-amd64', []],
  ])('on Linux %s with keepFree: 0 is reported as leaking protection by %j', async (release, commands) => {
    const node = await onKernel(release, 'profile: protect, memoryQos: {keepFree: 0}');
    expect(await commandsThatWarn(node)).toEqual(commands);
  });

  it.each(['profile: protect', RECOMMENDED, TIERED])(
    'is otherwise reported as leaking protection only by apply, with %s',
    async (setup) => {
      expect(await commandsThatWarn(await onKernel('6.12.9', setup))).toEqual(['apply']);
    },
  );

  it.each(['profile: protect', RECOMMENDED, TIERED])(
    'gets the advice to switch it off only on a node with swap before Linux 6.11, and only once %s protects the services',
    async (setup) => {
      const node = await onKernel('6.8.0', setup);
      const advice = async () =>
        (await node.run('doctor', '-o', 'json')).stdout.match(/keep this LRU|boot with the classic LRU/g);
      expect(await advice()).toBeNull();
      const meminfo = `${node.root}/proc/meminfo`;
      node.write(meminfo, readFileSync(meminfo, 'utf8').replace(/^SwapTotal:.*/m, 'SwapTotal: 1024 kB'));
      expect(await advice()).toEqual(['keep this LRU']);
      await node.after('apply');
      expect(await advice()).toEqual(['boot with the classic LRU']);
    },
  );
});

it('a service in a slice of its own is protected by the agent and planned in a capture, and reset restores it', async () => {
  const node = await nodeWith(RECOMMENDED);
  const [slice, service] = ['resolver.slice', 'resolver.slice/unbound.service'];
  for (const cgroup of [slice, service]) {
    node.use({ anon: 40, mapped: 30, cache: 90 }, cgroup);
    node.write(`${node.mount}/${cgroup}/memory.low`, '0');
  }
  const archive = `${node.root}.tar.gz`;
  await node.run('capture', archive);
  expect((await run('plan', '--root', archive)).stdout).toContain(slice);
  const { agent } = agentOn(node);
  await agent.until(() => node.low(slice) >= 70 && node.low(service) >= 70, 'a protected service');
  await agent.kill('SIGTERM');
  expect([await node.after('reset', slice), node.low(service)]).toEqual([0, 0]);
});
