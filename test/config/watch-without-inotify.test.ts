import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FSWatcher } from 'chokidar';
import { expect, it, onTestFinished, vi } from 'vitest';
import { watchFiles } from '#config/watch.ts';

it.each([
  ['EMFILE', 'fs.inotify.max_user_instances'],
  ['ENOSPC', 'fs.inotify.max_user_watches'],
])('a change is still noticed after %s, and %s is named once', async (code, sysctl) => {
  const folder = mkdtempSync(join(tmpdir(), 'nodeqos-watch-'));
  const add = vi.spyOn(FSWatcher.prototype, 'add').mockImplementation(function (this: FSWatcher) {
    const fail = () => this.emit('error', Object.assign(new Error('watch'), { code }));
    setImmediate(fail);
    setImmediate(fail);
    return this;
  });
  const stop = new AbortController();
  onTestFinished(() => {
    stop.abort();
    add.mockRestore();
    rmSync(folder, { recursive: true });
  });
  const [onChange, onDegraded] = [vi.fn(), vi.fn()];
  void watchFiles([join(folder, 'nodeqos.yaml')], onChange, stop.signal, onDegraded);
  await expect.poll(() => onDegraded.mock.calls).not.toEqual([]);
  writeFileSync(join(folder, 'nodeqos.yaml'), 'mode: dry-run\n');
  await expect.poll(() => onChange.mock.calls, { timeout: 10_000 }).not.toEqual([]);
  expect(onDegraded.mock.calls).toEqual([[expect.stringContaining(sysctl)]]);
});
