import { configDefaults, defineConfig } from 'vitest/config';

/** Machines with real kernels need the processors for themselves: they are a run of their own, `npm run test:kernel`. */
const isKernelRun = process.env['NODEQOS_KERNEL'] !== undefined;
/** So are the tests against a real API server, `npm run test:cluster`. */
const isClusterRun = process.env['NODEQOS_CLUSTER'] === '1';
const ownRun = isKernelRun ? 'kernel' : isClusterRun ? 'cluster' : undefined;

export default defineConfig({
  test: {
    include: [ownRun === undefined ? 'test/**/*.test.ts' : `test/${ownRun}/**/*.test.ts`],
    exclude: [
      ...configDefaults.exclude,
      ...(ownRun === undefined ? ['test/kernel/**', 'test/cluster/**'] : []),
    ],
    // Tests of the binary, and machines too, wait most of their time for something.
    maxWorkers: 2,
    globalSetup: ['test/tools/build-bundle.ts'],
    testTimeout: isClusterRun ? 900_000 : 60_000,
    hookTimeout: isClusterRun ? 300_000 : 120_000,
    // The default of one second is an assertion about time, which a busy machine fails.
    expect: { poll: { timeout: 30_000 } },
    reporters: [
      'default',
      [
        'json',
        {
          outputFile:
            ownRun === undefined
              ? 'reports/tests.json'
              : `reports/${process.env['NODEQOS_KERNEL'] === 'uml' ? 'uml' : ownRun}-tests.json`,
        },
      ],
    ],
    coverage: { provider: 'v8', include: ['config/**', 'cgroup/**', 'agent/**'] },
  },
});
