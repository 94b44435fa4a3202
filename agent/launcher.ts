// Becomes dist/nodeqos.mjs. It loads the bundle's CommonJS chunks with the bytecode that the build left beside them, which
// Node.js 20 cannot do, and later versions only with a cache that they write at run time.
import type * as Main from './main.ts';

declare const NODEQOS_CHUNKS: string;
declare const NODEQOS_MAIN: string;
/** The chunk with yargs. It is used once and has no state, so it is left to the garbage collector. */
declare const NODEQOS_PARSER: string;

interface Chunk {
  readonly exports: unknown;
}

// An import would evaluate every lazy export of these modules.
const { existsSync, readFileSync } = process.getBuiltinModule('node:fs');
const { createRequire, wrap } = process.getBuiltinModule('node:module');
const { Script } = process.getBuiltinModule('node:vm');

const folder = `${import.meta.dirname}/${NODEQOS_CHUNKS}`;
const requireExternal = createRequire(import.meta.url);
const chunks = new Map<string, Chunk>();
/** The cache has bytecode for every function, used or not, and the agent would keep it all in memory. */
const usesCache = process.argv[2] !== 'run';

function load(name: string): unknown {
  if (!name.startsWith('./')) return requireExternal(name);
  // Chunks have no import cycles.
  const chunk = chunks.get(name) ?? evaluate(`${folder}${name.slice(1)}`);
  if (name !== NODEQOS_PARSER) chunks.set(name, chunk);
  return chunk.exports;
}

function evaluate(filename: string): Chunk {
  // V8 compiles the source as usual if it rejects the cache, as it does under other flags.
  const cache = `${filename}.${process.version}-${process.arch}`;
  const cachedData = usesCache && existsSync(cache) ? readFileSync(cache) : undefined;
  const script = new Script(wrap(readFileSync(filename, 'utf8')), { filename, cachedData });
  const chunk = { exports: {} };
  (script.runInThisContext() as (...commonJs: unknown[]) => void)(
    chunk.exports,
    load,
    chunk,
    filename,
    folder,
  );
  return chunk;
}

await (load(NODEQOS_MAIN) as typeof Main).main();
