import { configDefaults, defineConfig } from 'vitest/config';
import { OWN_RUN, OWN_RUNS, REPORT } from './test/tools/reports.js';
import { IS_FULL } from './test/tools/sizes.ts';

/** These download other versions of Node.js, build and install packages and images, or drive a browser or a terminal. */
const FULL_RUN_ONLY = [
  'test/package/{arm64,contents,dependencies,image,install,lintian,npm,reproducible}.test.ts',
  'test/e2e/node-versions.test.ts',
  'test/{browser,terminal}/**',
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
    ...(OWN_RUN === undefined ? ordinaryRun : { include: [`test/${OWN_RUN}/**/*.test.ts`], maxWorkers: 2 }),
    globalSetup: ['test/tools/build-bundle.ts'],
    // Timeouts end a test that hangs. Shorter ones would be assertions about time, which a busy machine fails.
    testTimeout: OWN_RUN === 'cluster' ? 900_000 : 180_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 30_000 } },
    reporters: ['default', ['json', { outputFile: REPORT }]],
    coverage: { provider: 'v8', include: ['config/**', 'cgroup/**', 'agent/**'] },
  },
});
