import { chmodSync, lstatSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { beside, onCalmNode } from './support/agent-on-node.ts';

describe('a symbolic link in place of a file that nodeqos writes', () => {
  it(
    'is followed only in a private state directory, and doctor warns of a directory that is not private',
    onCalmNode(async (on) => {
      on.configure('trace: {enabled: true}');
      mkdirSync(on.node.state, { recursive: true });
      const names = ['audit.jsonl', 'trace.jsonl'];
      for (const name of names) symlinkSync(on.node.write(name, ''), join(on.node.state, name));
      const written = (): readonly string[] => names.filter((name) => lstatSync(on.node.path(name)).size > 0);

      chmodSync(on.node.state, 0o777);
      const refused = on.start(['--once']);
      await refused.ended;
      expect(written()).toEqual([]);
      const records = Number(/audit.jsonl lacks (\d+) records/.exec(refused.stderr)?.[1]);
      expect((await beside(['doctor', '--root', on.node.root, '-o', 'json'])).stdout).toContain(
        'is writable by other users',
      );

      chmodSync(on.node.state, 0o700);
      await on.start(['--once']).ended;
      expect(written()).toEqual(names);
      expect(on.records().slice(0, 2)).toMatchObject([{ kind: 'lost', records }, { kind: 'start' }]);
    }),
  );

  it(
    'is replaced with a private file by record --force, and so is a world-readable file',
    onCalmNode(async ({ node }) => {
      const target = node.write('target', 'old');
      chmodSync(target, 0o666);
      symlinkSync(target, node.path('link'));
      for (const out of [node.path('link'), target]) {
        expect(readFileSync(target, 'utf8')).toBe('old');
        await beside(['record', '--root', node.root, '--duration', '0s', '--force', '--out', out]);
        expect(lstatSync(out).mode).toBe(0o100600);
      }
    }),
  );
});
