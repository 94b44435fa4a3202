// Two stories of the benchmark in test/bench/workloads/, on Debian's own User-mode Linux. It has no PSI, so a hang shows as a
// run that is cut.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type WorkloadMachine, workloadMachine } from '../bench/workloads/workload-machine.ts';
import { IS_FULL } from '../tools/sizes.ts';
import { kernelFolder } from './machine/kernels.ts';
import { lackOf } from './machine/run-tool.ts';

const KERNEL = 'uml-6.12';
/** The machine has timeouts of its own. */
const NO_TIMEOUT = 0;

const JVM =
  'a JVM with a heap of 90% of its limit passes the memory.high of a stated factor and keeps serving';
const DUMP = 'pg_dump of a Guaranteed PostgreSQL that is larger than its limit gets nobody killed';

const pattern = process.env['NODEQOS_KERNEL_CASES'];
const isSelected = (name: string): boolean =>
  new RegExp(process.env['NODEQOS_KERNEL'] ?? '').test(KERNEL) &&
  (pattern === undefined ? IS_FULL : new RegExp(pattern).test(name));
const whyUnavailable = lackOf(['mmdebstrap']);
const isSkipped = whyUnavailable !== undefined && process.env['CI'] !== 'true';

describe.skipIf(isSkipped || ![JVM, DUMP].some(isSelected))(`${KERNEL} under the profile protect`, () => {
  let folder: string;
  let machine: WorkloadMachine | undefined;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'nodeqos-workloads-'));
    if (whyUnavailable !== undefined) throw new Error(whyUnavailable);
    machine = await workloadMachine(folder, await kernelFolder(KERNEL), ['java', 'postgres']);
  }, NO_TIMEOUT);

  afterAll(async () => {
    await machine?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it.runIf(isSelected(JVM))(JVM, { timeout: NO_TIMEOUT }, async () => {
    const seen = await machine?.run({ story: 'jvm', variant: 'throttled', lru: 'classic', round: 1 });

    expect(seen).toMatchObject({ isCut: false, failure: null, pods: [{ endedBy: null }] });
    expect(seen?.pods[0]?.highs[0]?.mib).toBe(486);
    expect(seen?.pods[0]?.highEvents).toBeGreaterThan(0);
  });

  it.runIf(isSelected(DUMP))(DUMP, { timeout: NO_TIMEOUT }, async () => {
    const seen = await machine?.run({ story: 'pg-dump', variant: 'protect', lru: 'classic', round: 1 });

    expect(seen).toMatchObject({ isCut: false, failure: null, pods: [{ endedBy: null, peakMib: 128 }] });
    expect(seen?.agent?.kubepodsLowMib).toBeGreaterThan(0);
  });
});
