import { statSync } from 'node:fs';

type OnProgress = (done: number) => void;

/** A listener for each file. Together they report the share of all bytes that is done. */
export function progressOfFiles(paths: readonly string[], onProgress: OnProgress): readonly OnProgress[] {
  const sizes = paths.map(sizeOf);
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0);
  let doneBytes = 0;
  return sizes.map((size) => {
    let before = 0;
    return (done) => {
      doneBytes += (done - before) * size;
      before = done;
      onProgress(doneBytes / totalBytes);
    };
  });
}

/** A pipe has no size, and counts only where there is nothing else. */
function sizeOf(path: string): number {
  try {
    return Math.max(1, statSync(path).size);
  } catch {
    return 1;
  }
}
