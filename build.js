// Bundles the program with all its libraries, since a node has no node_modules. The output is an entry file, and chunks beside it
// in FILE-chunks/. systemd/README.md explains this layout.
//   --out FILE     the entry file
//   --meta FILE    esbuild's metafile, for the list of licences
//   --version V    overrides the version in package.json
//   --prune        removes the chunks of all earlier builds
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { build, transform } from 'esbuild';

/** How long the chunks of an earlier build are kept, since a process that was started from that build may still load them. */
const KEPT_MS = 3_600_000;
const MAIN = 'agent/main.ts';
const TARGET = { platform: 'node', target: 'node20.19', legalComments: 'none', logLevel: 'warning' };
/** Modules that are slow to initialise and often unused. Each is loaded when the program first uses a named import from it. */
const DEFERRED = /^(?:node:(?:child_process|crypto|https?|tls|zlib)|yaml|tar-stream|chokidar)$/;

const { values } = parseArgs({
  options: {
    out: { type: 'string', default: 'dist/nodeqos.mjs' },
    meta: { type: 'string' },
    version: { type: 'string' },
    prune: { type: 'boolean', default: false },
  },
});
const { version } = JSON.parse(readFileSync(new URL('package.json', import.meta.url), 'utf8'));
const entry = resolve(values.out);
const chunkFolder = join(dirname(entry), `${basename(entry, '.mjs')}-chunks`);

const page = await bundlePage();
const { metafile, outputFiles } = await build({
  ...TARGET,
  entryPoints: [MAIN],
  outdir: chunkFolder,
  outExtension: { '.js': '.cjs' },
  // File names include a content hash, so that a chunk of another build is never mistaken for one of this build.
  entryNames: '[name]-[hash]',
  chunkNames: '[name]-[hash]',
  // esbuild splits ES modules only, so the chunks become CommonJS in a second step.
  format: 'esm',
  splitting: true,
  write: false,
  metafile: true,
  bundle: true,
  minifySyntax: true,
  // koffi is native code, which cannot be bundled. Without it, the agent reports which features are missing and keeps running.
  // One library loads supports-color if it is installed. Only our development tools install it, so it must stay out of the bundle.
  external: ['koffi', 'supports-color'],
  define: {
    NODEQOS_VERSION: JSON.stringify(values.version ?? version),
    // Leaves out winston's debugging aids.
    'process.env.NODE_ENV': '"production"',
    ...page.constants,
  },
  plugins: [{ name: 'deferred', setup: deferImports }],
});

const readable = readableNames();
const chunks = new Map(
  await Promise.all(
    outputFiles.map(async ({ path, text }) => [readable(path), await commonJs(readable(text))]),
  ),
);
mkdirSync(chunkFolder, { recursive: true });
for (const [path, content] of chunks) writeAtomically(path, content, 0o644);
// The entry file is written last, so that it never exists without its chunks.
writeAtomically(entry, entryText(), 0o755);
removeOlder();
if (values.meta !== undefined)
  writeFileSync(values.meta, JSON.stringify({ ...metafile, inputs: { ...metafile.inputs, ...page.inputs } }));

/** Bundles the web page. Returns its files as the constants that agent/report/page/routes.ts uses, and esbuild's list of inputs. */
async function bundlePage() {
  const built = await build({
    entryPoints: ['agent/tools/page/browser/page.ts', 'agent/tools/page/browser/page.css'],
    outdir: chunkFolder,
    format: 'esm',
    target: 'es2023',
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    logLevel: 'warning',
    banner: { js: `/* Contains uPlot.\n${readFileSync('node_modules/uplot/LICENSE', 'utf8')} */` },
  });
  const text = (name) => JSON.stringify(built.outputFiles.find(({ path }) => basename(path) === name).text);
  const constants = {
    NODEQOS_PAGE_HTML: JSON.stringify(readFileSync('agent/tools/page/browser/index.html', 'utf8')),
    NODEQOS_PAGE_JS: text('page.js'),
    NODEQOS_PAGE_CSS: text('page.css'),
  };
  return { constants, inputs: built.metafile.inputs };
}

/** Replaces imports with stand-ins that require the real module when it is used. A library becomes a chunk of its own. */
function deferImports(plugin) {
  const standIn = (namespace, filter, appliesTo, contents) => {
    plugin.onResolve({ filter, namespace: 'file' }, ({ path, importer, kind, resolveDir }) =>
      kind === 'import-statement' && appliesTo(importer.replace(process.cwd(), ''))
        ? { path, namespace, pluginData: resolveDir }
        : undefined,
    );
    plugin.onLoad({ filter, namespace }, ({ path, pluginData }) => ({
      contents: contents(
        path.startsWith('node:') ? `require('${path}')` : `requireNow(import('${path}')).default`,
      ),
      resolveDir: pluginData,
    }));
  };
  // esbuild copies a CommonJS module's own properties and keeps its prototype, so the proxy has to be the prototype.
  standIn(
    'deferred',
    DEFERRED,
    (importer) => !importer.includes('node_modules'),
    (real) => `module.exports = Object.create(new Proxy({}, {
      get: (_, name, imported) => Object.defineProperty(imported, name, { value: ${real}[name] })[name],
    }));`,
  );
  // Load cli-table3 lazily, since commands that import it often print JSON instead, or lay out their tables themselves.
  standIn(
    'deferred-class',
    /^cli-table3$/,
    () => true,
    (real) => `export default function (...args) { return new (${real})(...args); }`,
  );
  // Load these two lazily, since yargs needs them only to print help, and they load Unicode's segmentation tables.
  standIn(
    'deferred-function',
    /^(?:cliui|string-width)$/,
    (importer) => /node_modules[\\/]yargs[\\/]/.test(importer),
    (real) => `export default (...args) => ${real}(...args);`,
  );
}

/** Returns a function that names each library's chunk after the library. esbuild would call most of them `index`, `lib` or `dist`. */
function readableNames() {
  const renamed = Object.entries(metafile.outputs).flatMap(([path, { entryPoint = '' }]) => {
    const [, library] = /(?:^|\/)node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(entryPoint) ?? [];
    const [, hash] = /-([0-9A-Z]{8})\.cjs$/.exec(path) ?? [];
    if (library === undefined || hash === undefined) return [];
    return [[basename(path), `${library.replace('@', '').replace('/', '-')}-${hash}.cjs`]];
  });
  return (text) => renamed.reduce((changed, [from, to]) => changed.replaceAll(from, to), text);
}

/** Converts a chunk to CommonJS. Keeps names for stack traces, but strips whitespace, since a process holds its source in memory. */
async function commonJs(text) {
  const url = text.includes('import.meta')
    ? "const chunkUrl=require('node:url').pathToFileURL(__filename).href;"
    : '';
  const { code } = await transform(withDeferredChunks(text), {
    ...TARGET,
    // Suppress warnings here: the bundling step has already printed those about our own code.
    logLevel: 'error',
    // With the platform `node`, esbuild would append a list of the exports, which strict mode rejects if one is named `interface`.
    platform: 'neutral',
    format: 'cjs',
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'chunkUrl', 'import.meta.resolve': 'require.resolve' },
    banner: `'use strict';${url}`,
    minifyWhitespace: true,
    lineLimit: 200,
  });
  return code;
}

/** Turns the `requireNow(import(…))` of `deferImports` into `require(…)`. The `import()` only makes esbuild split off a chunk. */
function withDeferredChunks(text) {
  return text.replace(/\brequireNow\(import\(("[^"]+")\)\)/g, 'require($1)');
}

function entryText() {
  const [main] = Object.entries(metafile.outputs).find(([, { entryPoint }]) => entryPoint === MAIN);
  return `#!/usr/bin/env node
const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);
await require('./${basename(chunkFolder)}/${basename(main)}').main();
`;
}

/** Writes a file atomically. If its content is unchanged, only its timestamps are updated, which avoids a disk flush. */
function writeAtomically(path, content, mode) {
  if (existsSync(path) && readFileSync(path).equals(Buffer.from(content))) {
    utimesSync(path, new Date(), new Date());
    return;
  }
  const unfinished = `${path}.${process.pid}`;
  writeFileSync(unfinished, content);
  chmodSync(unfinished, mode);
  renameSync(unfinished, path);
}

/** Removes the chunks of earlier builds once they are older than KEPT_MS, or immediately with --prune. */
function removeOlder() {
  for (const path of readdirSync(chunkFolder).map((file) => join(chunkFolder, file))) {
    const { mtimeMs } = statSync(path, { throwIfNoEntry: false }) ?? { mtimeMs: Date.now() };
    if (!chunks.has(path) && (values.prune || Date.now() - mtimeMs > KEPT_MS)) rmSync(path, { force: true });
  }
}
