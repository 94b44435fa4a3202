import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { BinaryRun } from '#test/e2e/support/binary.ts';

const POD = `apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop, uid: 0b6a1c52-7f3e-4f60-9d53-2c1f5f1c7a10}
spec:
  containers: [{name: app, resources: {requests: {memory: 256Mi}, limits: {memory: 1Gi}}}]
`;

/** Runs `demo` and `plan` of an installed nodeqos whose working directory is `folder`. */
export function expectDemoAndPlan(folder: string, nodeqos: (...args: readonly string[]) => BinaryRun): void {
  const demo = nodeqos('demo');
  expect(demo.status, demo.stderr).toBe(0);
  expect(demo.stdout).toContain('Restore the old values');
  writeFileSync(join(folder, 'pod.yaml'), POD);
  const plan = nodeqos('plan', '--offline', '--pods', 'pod.yaml', '--throttling-factor', '0.9', '-o', 'json');
  expect(plan.status, plan.stderr).toBe(0);
  // 256Mi + 0.9 × (1Gi − 256Mi), rounded down to a page.
  expect(plan.stdout).toContain('"993210368"');
}
