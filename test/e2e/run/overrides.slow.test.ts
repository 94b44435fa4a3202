import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { FLOUR, ORDERS, onCalmNode } from '../support/agent-on-node.ts';

it(
  'the agent applies and undoes annotations as they come and go, and evicts according to an override rule',
  onCalmNode(async (on) => {
    const list = JSON.parse(readFileSync(on.node.path('pods.json'), 'utf8')) as {
      items: { metadata: object }[];
    };
    const annotate = (annotations: object): string => {
      for (const { metadata } of list.items) Object.assign(metadata, { annotations });
      return on.node.write('pods.json', JSON.stringify(list));
    };
    const file = `${ORDERS.leaf}/memory.oom.group`;
    on.configure(
      'eviction: {thresholds: {hard: {memory.available: 300Mi}}}',
      'overrides: {annotations: {allow: [oom-group]}, rules: [{set: {evict: first}}]}',
    );
    const agent = await on.started(['--enforce', '--pods', annotate({})]);
    const written = (to: string, count: number) =>
      agent.until(
        () =>
          on
            .records('write')
            .filter((one) => `${String(one['cgroup'])}/${String(one['file'])}` === file && one['to'] === to)
            .length >= count,
        `write ${count} of ${to} to memory.oom.group`,
      );

    annotate({ 'nodeqos.dev/oom-group': 'false', 'nodeqos.dev/swap-max': 'lots' });
    await written('0', 1);
    await agent.until(() => agent.stderr.includes('"lots" is not valid'), 'the warning');
    writeFileSync(`${on.node.mount}/${file}`, '1\n', { flag: 'r+' });
    await written('0', 2);
    annotate({});
    await written('1', 1);
    expect(readFileSync(`${on.node.mount}/${file}`, 'utf8')).toBe('1\n');

    on.kernel.use(FLOUR.leaf, 200);
    expect(JSON.stringify(await on.recorded(agent, 'eviction'))).toContain(
      '"firstBecause":"overrides.rules[0] is set to first"',
    );
  }),
);
