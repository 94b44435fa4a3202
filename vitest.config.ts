import { configDefaults, defineConfig } from 'vitest/config';
import { IS_FULL } from './test/tools/sizes.ts';

/** Directories of test/ that need real servers or machines. Each is a run of its own, chosen by NODEQOS_<NAME>. */
const OWN_RUNS = ['kernel', 'cluster', 'kubelet'];
const ownRun = OWN_RUNS.find((name) => process.env[`NODEQOS_${name.toUpperCase()}`] !== undefined);
const reportName = process.env['NODEQOS_KERNEL'] === 'uml' ? 'uml' : ownRun;

/** These download other versions of Node.js, and build and install packages and images. */
const FULL_RUN_ONLY = [
  'test/package/{arm64,contents,dependencies,image,install,lintian,npm,reproducible}.test.ts',
  'test/e2e/node-versions.test.ts',
];

const ordinaryRun = {
  include: ['test/**/*.test.ts'],
  exclude: [
    ...configDefaults.exclude,
    ...OWN_RUNS.map((name) => `test/${name}/**`),
    ...(IS_FULL ? [] : FULL_RUN_ONLY),
  ],
  // No test mocks a module, so a worker imports the program once instead of once per file.
  isolate: false,
  // One more than two processors, since tests of the agent often wait.
  maxWorkers: 3,
};

export default defineConfig({
  test: {
    ...(ownRun === undefined ? ordinaryRun : { include: [`test/${ownRun}/**/*.test.ts`], maxWorkers: 2 }),
    globalSetup: ['test/tools/build-bundle.ts'],
    // Timeouts end a test that hangs. Shorter ones would be assertions about time, which a busy machine fails.
    testTimeout: ownRun === 'cluster' ? 900_000 : 180_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 30_000 } },
    reporters: [
      'default',
      [
        'json',
        { outputFile: reportName === undefined ? 'reports/tests.json' : `reports/${reportName}-tests.json` },
      ],
    ],
    coverage: { provider: 'v8', include: ['config/**', 'cgroup/**', 'agent/**'] },
  },
});
