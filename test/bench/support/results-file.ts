import { appendFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** Results are kept as JSON, a line each, so that a benchmark can be resumed and files can be concatenated. */
export function readResults<Result>(file: string): readonly Result[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Result);
}

export function appendResult(file: string, result: object): void {
  mkdirSync(dirname(file), { recursive: true });
  appendFileSync(file, `${JSON.stringify(result)}\n`);
}

/** A folder that ends with this process, as its machines do: a benchmark is often interrupted, and its disks are large. */
export function scratchFolder(name: string): string {
  const folder = mkdtempSync(join(tmpdir(), `nodeqos-${name}-`));
  process.once('exit', () => {
    rmSync(folder, { recursive: true, force: true });
  });
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
  return folder;
}
