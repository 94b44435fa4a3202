import { build } from 'esbuild';
import { configDefaults, defineConfig, type Plugin } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { Progress } from './test/tools/progress.ts';
import { OWN_RUN, OWN_RUNS, PART, REPORT } from './test/tools/reports.js';

/**
 * A test file's name says which script runs it. `npm test` runs plain `NAME.test.ts` files, and `npm run test:PART` runs
 * `NAME.PART.test.ts`:
 *
 * - `slow`: it starts many processes, waits for real timers, or tries many inputs.
 * - `installed`: it needs a program beyond Node.js and the base system, or downloads one.
 * - `simulation`: it simulates the agent with many seeds.
 */
const NAMED_PARTS = ['slow', 'installed', 'simulation'];

const ALL = ['test/**/*.test.ts'];

function filesOf(part: string | undefined): { include: string[]; exclude: string[] } {
  const exclude = [...configDefaults.exclude, ...OWN_RUNS.map((name) => `test/${name}/**`)];
  const patternOf = (name: string): string => `test/**/*.${name}.test.ts`;
  if (part === undefined) return { include: ALL, exclude };
  if (part === 'quick') return { include: ALL, exclude: [...exclude, ...NAMED_PARTS.map(patternOf)] };
  if (NAMED_PARTS.includes(part)) return { include: [patternOf(part)], exclude };
  throw new Error(`NODEQOS_PART is "${part}"; use one of quick, ${NAMED_PARTS.join(', ')}`);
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
      !/\/test\/simulation\/(?:simulation|many-seeds|differential\/differential|twins\/twins|grid\/grid)\.\w+\.test\.ts$/.test(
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
