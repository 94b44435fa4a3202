import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { beside, CALM_MIB, FLOUR, onCalmNode } from '../support/agent-on-node.ts';
import { BINARY } from '../support/binary.ts';

describe('the history of an agent in dry-run', () => {
  it(
    'keeps a past peak for advise, even after a restart',
    onCalmNode(async (on) => {
      const heldMib = async (): Promise<number> => {
        const { stdout } = await beside(['advise', '--root', on.node.root, '-o', 'json']);
        const { advice } = JSON.parse(stdout) as {
          advice: { pod?: string; evidence: { heldBytes: number } }[];
        };
        return (advice.find(({ pod }) => pod?.startsWith('flour'))?.evidence.heldBytes ?? 0) / 2 ** 20;
      };
      on.kernel.use(FLOUR.leaf, 150);
      const peakMib = await heldMib();
      await (await on.started([])).kill('SIGTERM');
      on.kernel.use(FLOUR.leaf, CALM_MIB);
      await (await on.started([])).kill('SIGTERM');
      expect(peakMib).toBeGreaterThan(100);
      expect(await heldMib()).toBe(peakMib);
    }),
  );
});

it(
  'is included in a capture that is written to standard output',
  onCalmNode(async (on) => {
    await (await on.started([])).kill('SIGTERM');
    const archive = on.node.path('piped.tar.gz');
    writeFileSync(
      archive,
      execFileSync(process.execPath, [BINARY, 'capture', '-', '--root', on.node.root], { stdio: 'pipe' }),
    );
    expect(gunzipSync(readFileSync(archive)).toString('latin1')).toMatch(/history\/[\d-]+\.v1\.jsonl/);
    expect((await beside(['advise', '--root', archive])).status).toBe(0);
  }),
);
