// `TieredReservation` with `safe` beside a kubelet: the setup that 0.12.0 recommended, before and after an upgrade.

import { basename } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { readmeSettings } from '../docs/readme.ts';
import { previousNpmPackage } from '../kernel/runner/previous-release.ts';
import { allowForSlowMachine, INSTALL, packageFiles, serviceLog, unpack } from './installed-service.ts';
import { KubeletNode } from './kubelet-node.ts';
import {
  expectJobsToComplete,
  finishJob,
  JOBS,
  JOBS_WITH_LEFTOVERS,
  protectionOf,
  startJob,
  untilProtected,
  writeDataFiles,
} from './ordinary-jobs.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { KUBELET_CONF, NODE, writeKubeletConf } from './stock-node.ts';

const RELEASE_0_12 = '1174d9ad';
const EARLIER = '/root/node_modules/earlier';
const TIERED_SETTINGS = readmeSettings().replace(
  /^memoryQos:.*/ms,
  'memoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.8, protection: safe}\n',
);

function configure({ machine }: KubeletNode, settings: string): Promise<string> {
  return machine.succeed(`cat >/etc/nodeqos/nodeqos.yaml <<'EOF'\n${settings}EOF`);
}

/** 0.12.0 gives these containers a memory.min that would get them killed. They go on only after the upgrade. */
async function expectJobsToOutliveUpgrade(node: KubeletNode): Promise<void> {
  for (const job of JOBS_WITH_LEFTOVERS) {
    await startJob(node, job);
    await node.until(`0.12.0 protects ${job.name}`, async () =>
      (await protectionOf(node, job, 'memory.min')).every((bytes) => bytes > 0),
    );
  }
  await node.machine.succeed(INSTALL);
  const phases: string[] = [];
  for (const job of JOBS_WITH_LEFTOVERS) {
    await untilProtected(node, job, 'TieredReservation');
    phases.push(await finishJob(node, job));
  }
  expect(phases).toEqual(JOBS_WITH_LEFTOVERS.map(() => 'Succeeded'));
}

/** systemd would write a unit's MemoryMin again at a daemon-reload. */
async function expectNoMinAfterSoft(node: KubeletNode): Promise<void> {
  const [job] = JOBS.filter(({ name }) => name === 'reads');
  await startJob(node, job);
  await untilProtected(node, job, 'TieredReservation');
  await configure(node, readmeSettings());
  const mins = () =>
    node.machine.succeed('grep -rvx --include=memory.min 0 /sys/fs/cgroup/kubepods.slice || true');
  await node.until('no memory.min is left', async () => (await mins()) === '');
  await untilProtected(node, job, 'Soft');
  await node.machine.succeed('systemctl stop nodeqos; systemctl daemon-reload');
  expect(await mins()).toBe('');
  expect(await finishJob(node, job)).toBe('Succeeded');
}

it.runIf(IS_LONG)(
  'under TieredReservation with safe, ordinary jobs complete, also across an upgrade from 0.12.0, and Soft leaves no memory.min',
  async () => {
    const earlier = await previousNpmPackage(RELEASE_0_12);
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    await KubeletNode.use(plane, { ...NODE, files: [...packageFiles(plane), earlier] }, async (node) => {
      try {
        await unpack(node);
        await writeKubeletConf(plane, node);
        await writeDataFiles(node);
        await allowForSlowMachine(node);
        await configure(node, TIERED_SETTINGS);
        await node.machine.succeed(`
          mkdir ${EARLIER}
          tar -xzf /app/${basename(earlier)} -C ${EARLIER} --strip-components=1
          /opt/guest/node ${EARLIER}/systemd/install.js --kubeconfig ${KUBELET_CONF}
          systemctl enable --now nodeqos`);
        await expectJobsToOutliveUpgrade(node);
        await expectJobsToComplete(node, JOBS, 'TieredReservation');
        await expectNoMinAfterSoft(node);
      } finally {
        console.log(await serviceLog(node));
      }
    });
  },
  NODE_TIMEOUT_MS,
);
