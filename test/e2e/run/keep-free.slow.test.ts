// Keeping memory free in the built agent. A fake node only records the last write; test/kernel/ shows its effect.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type AgentOnNode, beside, onCalmNode } from '../support/agent-on-node.ts';

const RECLAIM = 'sys/fs/cgroup/user.slice/memory.reclaim';
const SAFE = 'reservationPolicy: Soft, protection: safe';

/** The node gets the multi-generational LRU, 64Gi of page cache from an ended login session, and settings that it can never satisfy. */
function prepare(on: AgentOnNode, memoryQos = `${SAFE}, keepFree: 8Gi`): void {
  on.node.write({
    'sys/kernel/mm/lru_gen/enabled': '0x0007\n',
    'proc/sys/kernel/osrelease': '6.12.9\n',
    'sys/fs/cgroup/user.slice/memory.stat': `inactive_file ${2 ** 36}\n`,
    'sys/fs/cgroup/user.slice/memory.current': `${2 ** 36}\n`,
    'sys/fs/cgroup/user.slice/memory.min': '0\n',
    'sys/fs/cgroup/user.slice/memory.low': '0\n',
    [RECLAIM]: '',
  });
  on.configure(`memoryQos: {${memoryQos}}`);
}

async function reclaimedBytes(on: AgentOnNode): Promise<number> {
  return Number(/^nodeqos_keep_free_reclaimed_bytes_total (\d+)/m.exec((await on.ask('/metrics')).text)?.[1]);
}

async function afterTenTicks(on, agent) {
  await agent.until(
    async () => /^nodeqos_tick_duration_seconds_count \d\d/m.test((await on.ask('/metrics')).text),
    'ten ticks',
  );
}

async function lruCheck({ node }: AgentOnNode) {
  const { checks } = JSON.parse((await beside(['doctor', '--root', node.root, '-o', 'json'])).stdout);
  return checks.find(({ id }) => id === 'lru');
}

describe('on the multi-generational LRU', () => {
  it(
    'an enforcing agent reclaims, with one counter and one record for its start and its stop',
    onCalmNode(async (on) => {
      prepare(on);
      const agent = await on.started(['--enforce']);
      await agent.until(async () => (await reclaimedBytes(on)) > 2 ** 28, 'many writes');
      expect(on.node.read(RECLAIM)).toMatch(/^\d+\n/);

      prepare(on, `${SAFE}, keepFree: 0`);
      await agent.says('memory is no longer kept free, because memoryQos.keepFree is 0');
      await agent.says('nothing keeps memory free because memoryQos.keepFree is 0; delete that setting');
      expect(await on.recorded(agent, 'keep-free', 2)).toMatchObject([
        { state: 'started', bytes: 2 ** 33 },
        { state: 'stopped' },
      ]);
      expect(on.records('reclaim')).toEqual([]);
      expect(await reclaimedBytes(on)).toBeGreaterThan(2 ** 28);
    }),
  );

  it(
    'a dry run says once that it would keep memory free, and writes nothing',
    onCalmNode(async (on) => {
      prepare(on);
      const agent = await on.started([]);
      await afterTenTicks(on, agent);
      const log = agent.stdout + agent.stderr;
      expect(log.match(/of memory free/g)).toHaveLength(1);
      expect(log).toContain('would keep up to 8Gi of memory free');
      expect([on.node.read(RECLAIM), await reclaimedBytes(on)]).toEqual(['', 0]);
    }),
  );

  it(
    'an enforcing agent reclaims nothing while it cannot list the pods, and begins once it has a list',
    onCalmNode(async (on) => {
      prepare(on);
      let status = 503;
      const kubelet = createServer((_, response) =>
        response
          .writeHead(status, { 'content-type': 'application/json' })
          .end('{"kind": "PodList", "apiVersion": "v1", "items": []}'),
      ).listen(0, '127.0.0.1');
      onTestFinished(() => void kubelet.close());
      await once(kubelet, 'listening');
      const source = `kubelet:http://127.0.0.1:${kubelet.address().port}`;
      on.configure(`memoryQos: {${SAFE}, keepFree: 8Gi}`, `pods: {source: "${source}"}`);
      const agent = await on.started(['--enforce']);
      await afterTenTicks(on, agent);
      expect(on.node.read(RECLAIM)).toBe('');
      status = 200;
      await agent.until(async () => (await reclaimedBytes(on)) > 0, 'a request');
    }),
  );

  it(
    'check warns of a keepFree above a quarter of the memory, at its line',
    onCalmNode(async (on) => {
      const warnings = async (keepFree) => {
        prepare(on, `${SAFE}, keepFree: ${keepFree}`);
        const { stdout, stderr } = await beside(['check', '--root', on.node.root]);
        return stdout + stderr;
      };
      expect(await warnings('8Ti')).toMatch(/nodeqos\.yaml:\d+.*8Ti\s+cannot\s+be\s+kept\s+free/s);
      expect(await warnings('25%')).not.toMatch(/kept\s+free/);
    }),
  );

  it(
    'on a node with swap, an agent reclaims with swappiness=0 if an older kernel accepts that, and doctor then reports no leak',
    onCalmNode(async (on) => {
      prepare(on);
      on.node.write({
        'proc/sys/kernel/osrelease': '5.14.0-900.el9\n',
        'sys/fs/cgroup/kubepods.slice/memory.reclaim': '',
      });
      on.node.edit('proc/meminfo', (text) => text.replace(/^SwapTotal:.*/m, 'SwapTotal: 1048576 kB'));
      expect((await lruCheck(on)).found).toContain('the node has swap');
      const agent = await on.started(['--enforce']);
      await agent.until(async () => (await reclaimedBytes(on)) > 0, 'a request');
      expect(on.node.read(RECLAIM)).toMatch(/^\d+ swappiness=0\n/);
      expect(await lruCheck(on)).toMatchObject({ state: 'ok' });
    }),
  );

  it(
    'a failed write to memory.reclaim is reported as a trouble with a remedy',
    onCalmNode(async (on) => {
      prepare(on);
      rmSync(on.node.path(RECLAIM));
      const agent = await on.started(['--enforce']);
      const { troubles } = await on.state(
        agent,
        (state) => state.troubles.join().includes('keep-free'),
        'the trouble',
      );
      expect(troubles).toContainEqual(expect.stringMatching(/needs Linux 5\.19 or newer; .*keepFree: 0$/));
    }),
  );

  it(
    'doctor passes the node before and while the agent enforces, but not once no agent maintains the values',
    onCalmNode(async (on) => {
      prepare(on, SAFE);
      on.configure('mode: enforce', `memoryQos: {${SAFE}}`);
      expect(await lruCheck(on)).toMatchObject({ state: 'ok' });
      const agent = await on.started([]);
      await on.written(agent);
      expect(await lruCheck(on)).toMatchObject({ state: 'ok' });
      await agent.kill('SIGTERM');
      expect(await lruCheck(on)).toMatchObject({
        state: 'warning',
        found: expect.stringContaining('no memory is kept free because no agent is running in enforce mode'),
      });
      expect((await beside(['status', '--root', on.node.root])).stderr).toMatch(/because no agent\s+is/);
    }),
  );
});
