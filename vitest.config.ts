import { build } from 'esbuild';
import { configDefaults, defineConfig, type Plugin } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { Progress } from './test/tools/progress.ts';
import { OWN_RUN, OWN_RUNS, PART, REPORT } from './test/tools/reports.js';

/** What `npm test` leaves to `npm run check`, by the script `test:NAME` that runs it. A file belongs to the first part that matches it. */
const NOT_QUICK: Readonly<Record<string, string[]>> = {
  // These need a program beyond Node.js and the base system, or download one.
  installed: [
    'test/{browser,package,terminal}/**/*.test.ts',
    'test/agent/act/systemd/unit-manager.test.ts',
    'test/config/kubelet/real/agreement.test.ts',
    'test/e2e/{no-child-processes,node-versions,prometheus-alerts,prometheus-modes,prometheus-setups,prometheus-week,systemd-unit}.test.ts',
    'test/e2e/run/{dry-run,promtool,slow-reads}.test.ts',
  ],
  simulation: ['test/simulation/many-seeds.test.ts'],
  // These start many processes, wait for real timers, or try many inputs.
  slow: [
    'test/{e2e,properties,simulation}/**/*.test.ts',
    'test/agent/cli/{demo,input-limits,peer-hints}.test.ts',
    'test/agent/observe/{files/list-file,pods/manifest-directory-churn,wake/wake}.test.ts',
    'test/agent/peers/{*/disconnects,api/pod-informer}.test.ts',
    'test/agent/report/audit/audit-file.test.ts',
    'test/agent/report/cluster/{cluster-events,node-marker,node-status,room-taint}.test.ts',
    'test/agent/run/eviction/{awaited-memory,deferring,freezing,making-room,refused-neighbours,successor,turns,victims}.test.ts',
    'test/agent/run/{history-step,memory-qos/beside-kubelet}.test.ts',
    'test/agent/tools/whatif/read/large-snapshot.test.ts',
    'test/config/{text/document,watch}.test.ts',
    'test/docs/rehearsal.test.ts',
    'test/peers/recorded.test.ts',
    'test/scenarios/{incomplete-list,pods-within-requests,room-stays-free,runtimes}.test.ts',
    'test/scenarios/protect-{explanations,priority,rule,rule-over-days}.test.ts',
    'test/tools/steps.test.ts',
  ],
};

const ALL = ['test/**/*.test.ts'];

function filesOf(part: string | undefined): { include: string[]; exclude: string[] } {
  const exclude = [...configDefaults.exclude, ...OWN_RUNS.map((name) => `test/${name}/**`)];
  if (part === undefined) return { include: ALL, exclude };
  for (const [name, include] of Object.entries({ ...NOT_QUICK, quick: ALL })) {
    if (name === part) return { include, exclude };
    exclude.push(...include);
  }
  throw new Error(`NODEQOS_PART is "${part}"; use one of quick, ${Object.keys(NOT_QUICK).join(', ')}`);
}

/** In a fresh clone vitest begins with the largest files. These are small and slow, and would run alone at the end. */
const SLOW = /\/test\/(?:simulation\/|package\/npm\.|docs\/rehearsal\.)/;

class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (SLOW.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b));
  }
}

/** Vitest turns each use of an import into a getter call. The simulations make so many that they run faster as one module. */
const bundleSimulations: Plugin = {
  name: 'bundle-simulations',
  enforce: 'pre',
  async load(id) {
    if (
      !/\/test\/simulation\/(?:simulation|many-seeds|differential\/differential|twins\/twins|grid\/grid)\.test\.ts$/.test(
        id,
      )
    )
      return undefined;
    const { outputFiles } = await build({
      entryPoints: [id],
      outfile: `${id}.js`,
      write: false,
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      sourcemap: 'external',
    });
    const [map, code] = outputFiles.map(({ text }) => text);
    return { code: code ?? '', map };
  },
};

const ordinaryRun = {
  sequence: { sequencer: SlowFirst },
  ...filesOf(PART),
  // No test mocks a module, so a worker imports the program once instead of once per file.
  isolate: false,
  // More than two processors, since tests of the agent often wait. `npm run check` has other suites beside the rest.
  maxWorkers: PART === 'quick' || PART === 'slow' ? 4 : 3,
};

export default defineConfig({
  // Not in a plain `vitest`, whose watch mode and cache would miss a change to a bundled file.
  plugins: PART === undefined ? [] : [bundleSimulations],
  test: {
    ...(OWN_RUN === undefined ? ordinaryRun : { include: [`test/${OWN_RUN}/**/*.test.ts`], maxWorkers: 2 }),
    globalSetup: [
      'test/tools/build-bundle.ts',
      // Machines, servers and packages are too large for a folder in memory.
      ...(OWN_RUN === undefined && PART !== 'installed' ? ['test/tools/temporary-folder.ts'] : []),
    ],
    setupFiles: ['test/tools/seed.ts'],
    // Timeouts end a test that hangs. Shorter ones would be assertions about time, which a busy machine fails.
    testTimeout: OWN_RUN === 'cluster' ? 900_000 : 180_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 30_000 } },
    // `npm test` prints only its progress, what fails, and the counts.
    reporters: [
      ...(PART === 'quick' ? ['minimal', new Progress()] : ['default']),
      ['json', { outputFile: REPORT }],
    ],
  },
});
