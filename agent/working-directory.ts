// Must be the first import: libraries call process.cwd() while loading, which crashes Node.js if the directory was
// removed. `reset` with absolute or default paths needs no working directory, so continue in / with a warning.
try {
  process.cwd();
} catch {
  process.chdir('/');
  process.stderr.write('nodeqos: the working directory was removed; relative paths now start at /\n');
}
