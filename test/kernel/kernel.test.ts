import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { IS_FULL } from '../tools/sizes.ts';
import { KERNELS } from './guest/kernels.ts';
import { lackOf } from './machine/run-tool.ts';
import { type Batch, batchesOf } from './runner/batches.ts';
import { Pool } from './runner/pool.ts';
import { prepareApp, withSourcePositions } from './runner/prepare.ts';
import { hasPreviousReleases } from './runner/previous-release.ts';

/** A test waits for its turn in the pool, which has timeouts of its own. */
const NO_TIMEOUT = 0;

const kernels = KERNELS.filter((name) => new RegExp(process.env['NODEQOS_KERNEL'] ?? '').test(name));
const pattern = process.env['NODEQOS_KERNEL_CASES'];
const wanted = batchesOf(
  kernels,
  pattern === undefined && !IS_FULL ? 'each-once' : new RegExp(pattern ?? ''),
);
const isEmulated = wanted.some(({ kernel }) => kernel.startsWith('qemu'));

/**
 * On User-mode Linux, cases spend much of their time waiting for ticks and grace periods. An emulated machine needs a CPU of its
 * own, or a flood outruns its agent.
 */
const machinesPerCpu = isEmulated ? 1 : 3;
const fitting = Math.min(availableParallelism() * machinesPerCpu, totalmem() / 2 ** 30 / 1.5, 12);
const machines = Number(process.env['NODEQOS_KERNEL_MACHINES'] ?? Math.ceil(fitting));

const emulator = isEmulated ? (['qemu-system-x86_64'] as const) : [];
const unavailableReasons = {
  busybox: lackOf([...emulator, 'busybox']),
  systemd: lackOf([...emulator, 'mmdebstrap']),
};
const hasHistory = await hasPreviousReleases();
const lacksHistory = ({ cases }: Batch): boolean =>
  !hasHistory && cases.some(({ name }) => /^(up|down)grade:/.test(name));
const batches = wanted.filter(
  (batch) => unavailableReasons[batch.system] === undefined && !lacksHistory(batch),
);
const maySkip = process.env['CI'] !== 'true';

for (const [system, whyUnavailable] of Object.entries(unavailableReasons))
  if (whyUnavailable !== undefined && maySkip)
    console.log(`skipped: the machines with ${system}; ${whyUnavailable}`);
if (wanted.some(lacksHistory))
  console.log('skipped: the upgrade and the downgrade; git fetch --unshallow to run them');

let folder: string;
let pool: Pool | undefined;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-machines-'));
  if (batches.length === 0) return;
  await prepareApp(folder, batches);
  pool = new Pool(batches, machines, folder);
}, NO_TIMEOUT);

afterAll(async () => {
  await pool?.close();
  rmSync(folder, { recursive: true, force: true });
}, NO_TIMEOUT);

for (const batch of wanted) {
  const whyUnavailable = unavailableReasons[batch.system];
  describe.skipIf((whyUnavailable !== undefined && maySkip) || lacksHistory(batch))(
    `${batch.kernel} with ${batch.system}`,
    () => {
      for (const [position, { name }] of batch.cases.entries())
        it(name, { timeout: NO_TIMEOUT }, async () => {
          if (whyUnavailable !== undefined || pool === undefined) throw new Error(whyUnavailable);
          const { ms, notes, error } = await pool.result(batch, position);
          console.log([`${(ms / 1000).toFixed(1)} s`, ...notes].map((note) => `  ${note}`).join('\n'));
          if (error !== undefined) throw new Error(withSourcePositions(error, folder));
        });
    },
  );
}
