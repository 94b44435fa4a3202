// Runs a builder, suite or benchmark: `node run-typescript.js systemd/deb/main.ts [options]`. Node.js 20 cannot run TypeScript,
// so the file is bundled first. Its `main` takes the options and gives the exit status.
import { rmSync } from 'node:fs';
import { resolve } from 'node:path';

// npm's `prepare` starts here, and for `npm install --global git+URL` npm runs it without the dependencies.
const { build } = await import('esbuild').catch((error) => {
  if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error;
  process.stderr.write(
    'nodeqos cannot be built, because esbuild is not installed; run npm install first.\n' +
      'npm install --global git+URL skips that step. Instead, run this in a clone:\n' +
      '  npm install && npm pack && npm install --global ./nodeqos-*.tgz\n',
  );
  process.exit(1);
});

const [entry, ...options] = process.argv.slice(2);
// Of its own, since things can be built beside each other.
const outfile = resolve(`dist/package/builder-${process.pid}.mjs`);
await build({
  entryPoints: [entry],
  outfile,
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node20.19',
  packages: 'external',
  logLevel: 'warning',
});
const { main } = await import(outfile).finally(() => rmSync(outfile));
process.exitCode = await main(options);
