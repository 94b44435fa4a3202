import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { inlinedFolders } from './support/inlined.ts';

/** What esbuild says of what it made, as far as these tests want it. */
interface Meta {
  readonly outputs: Readonly<Record<string, Output>>;
}
interface Output {
  readonly inputs: Readonly<Record<string, unknown>>;
  readonly imports: readonly { readonly path: string; readonly kind: string; readonly external?: boolean }[];
  readonly entryPoint?: string;
}

/** What only some commands and settings need, each large or slow to start. */
const LATE = ['@grpc/grpc-js', '@grpc/proto-loader', '@jellybrick/dbus-next'];
const LATE_TOO = ['prom-client', 'systeminformation'];

/** A node reads and compiles all of a chunk, however little of it is used. */
const LARGEST_CHUNK_BYTES = 2_000_000;

/** What `run` imports once it has parsed its command line. */
const AGENT = 'agent/assembly/agent/run-agent.ts';

describe('the bundle', () => {
  let folder = '';
  let meta: Meta = { outputs: {} };
  const build = (to: string): void => {
    const options = ['--out', join(folder, to, 'nodeqos.mjs'), '--meta', join(folder, `${to}.json`)];
    execFileSync(process.execPath, ['build.js', ...options]);
  };
  const filesOf = (to: string): ReadonlyMap<string, string> =>
    new Map(
      readdirSync(join(folder, to), { recursive: true, encoding: 'utf8' })
        .filter((name) => /\.[cm]js$/.test(name))
        .map((name) => [name, readFileSync(join(folder, to, name), 'utf8')]),
    );

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'nodeqos-bundle-'));
    build('one');
    meta = JSON.parse(readFileSync(join(folder, 'one.json'), 'utf8')) as Meta;
  });
  afterAll(() => {
    rmSync(folder, { recursive: true, force: true });
  });

  /** The sources in the chunks that these modules load at once. */
  const loadedWith = (...sources: readonly string[]): readonly string[] => {
    const read = new Set(
      Object.keys(meta.outputs).filter((path) => sources.includes(meta.outputs[path]?.entryPoint ?? '')),
    );
    expect(read.size).toBe(sources.length);
    for (const path of read)
      for (const one of meta.outputs[path]?.imports ?? [])
        if (one.kind === 'import-statement' && one.external !== true) read.add(one.path);
    return [...read].flatMap((path) => Object.keys(meta.outputs[path]?.inputs ?? {}));
  };

  it('loads no library for --version', () => {
    expect(loadedWith('agent/main.ts').filter((path) => path.includes('node_modules/'))).toEqual([]);
  });

  it('does not load, at the start of any command, a library that only some settings need', () => {
    const entries = Object.values(meta.outputs).map(({ entryPoint = '' }) => entryPoint);
    const inputs = loadedWith(AGENT, ...entries.filter((source) => source.startsWith('agent/cli/')));
    expect(inputs.length).toBeGreaterThan(300);
    for (const library of [...LATE, ...LATE_TOO])
      expect(inputs.filter((path) => path.includes(`node_modules/${library}/`))).toEqual([]);
  });

  it.each([
    ['agent/tools/limits/plan-command.ts', /^node_modules\/winston\/|^agent\/(?:run|whatif)\//],
    [AGENT, /^node_modules\/cli-table3\/|^agent\/whatif\//],
    [AGENT, /\/page\//],
    // The kubeconfig is read at every start, since its certificate has the Node's name. The summary asks for credential files.
    [
      AGENT,
      /^agent\/(?:peers\/(?!api\/(?:account|kubeconfig)\.ts|kubelet\/credential-files)\w+|act\/systemd|report\/(?:cluster|trace)|observe\/summary)\//,
    ],
    [AGENT, /\/(?:manifest-check|archive-tree)\.ts$|\/winston\/transports\/(?:file|http)/],
    ['agent/assembly/page/endpoint.ts', /\/page\/(?:assets|routes)|\/overview\//],
  ])('when it loads %s, loads nothing that matches %s', (command, unused) => {
    expect(loadedWith(command).filter((path) => unused.test(path))).toEqual([]);
  });

  it('contains no library that is only a development dependency', () => {
    const allowed = inlinedFolders();
    const inputs = Object.values(meta.outputs).flatMap(({ inputs: its }) => Object.keys(its));
    const folders = inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
    const libraries = [...new Set(folders)];
    expect(libraries.length).toBeGreaterThan(50);
    expect(libraries.filter((folder) => !allowed.has(folder))).toEqual([]);
  });

  it('has no chunk that contains the whole of a large library', () => {
    for (const [name, text] of filesOf('one'))
      expect([name, text.length < LARGEST_CHUNK_BYTES]).toEqual([name, true]);
  });

  it('names chunks after their contents, and makes only nodeqos.mjs executable', () => {
    const names = [...filesOf('one').keys()].map((name) => basename(name).replace(/-[0-9A-Z]{8}\.cjs$/, ''));
    expect(names).toEqual(expect.arrayContaining(['nodeqos.mjs', 'metric-set', 'systeminformation']));
    for (const name of filesOf('one').keys())
      expect([name, statSync(join(folder, 'one', name)).mode & 0o777]).toEqual([
        name,
        name === 'nodeqos.mjs' ? 0o755 : 0o644,
      ]);
  });

  it('is identical, byte for byte, when built into another directory', () => {
    build('two/deeper');
    expect(filesOf('two/deeper')).toEqual(filesOf('one'));
  });

  it('runs when copied alone to an empty directory, and imports its chunks from there', () => {
    const alone = mkdtempSync(join(tmpdir(), 'nodeqos-alone-'));
    try {
      cpSync(join(folder, 'one'), alone, { recursive: true });
      const run = spawnSync(join(alone, 'nodeqos.mjs'), ['--version'], { cwd: '/', encoding: 'utf8' });
      expect([run.status, run.stderr]).toEqual([0, '']);
      const names = readdirSync(join(alone, 'nodeqos-chunks')).filter((name) => name.endsWith('.cjs'));
      const script = `for (const name of ${JSON.stringify(names)}) await import('./nodeqos-chunks/' + name)`;
      const options = ['--pending-deprecation', '--input-type=module', '-e', script];
      const late = spawnSync(process.execPath, options, { cwd: alone, encoding: 'utf8' });
      expect([late.status, late.stderr]).toEqual([0, '']);
    } finally {
      rmSync(alone, { recursive: true, force: true });
    }
  });

  it("keeps the previous build's chunks for processes that still run it, and deletes older ones", () => {
    const chunks = join(folder, 'one', 'nodeqos-chunks');
    const before = readdirSync(chunks).sort();
    writeFileSync(join(chunks, 'recent-AAAAAAAA.cjs'), '');
    writeFileSync(join(chunks, 'older-AAAAAAAA.cjs'), '');
    execFileSync('touch', ['-d', '2 hours ago', join(chunks, 'older-AAAAAAAA.cjs')]);
    build('one');
    expect(readdirSync(chunks).sort()).toEqual([...before, 'recent-AAAAAAAA.cjs'].sort());
  });
});
