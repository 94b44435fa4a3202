import { describe, expect, it } from 'vitest';
import { soft } from '#test/fakes/eviction/eviction.ts';
import { db, shipped, steady, untilAsked } from '#test/fakes/eviction/important-peak.ts';
import { RacingNode } from '#test/fakes/eviction/racing-node.ts';

const PERIOD_MS = 5000;

function tainting(node: RacingNode): RacingNode {
  const { object } = node;
  object.settings = { ...object.settings, makeRoomTaintMs: PERIOD_MS };
  object.onChange = () => {
    node.note(object.isTainted ? 'taint' : 'untaint');
  };
  node.policy = { ...node.policy, backOffMs: 3000 };
  return Object.assign(node, { answerMs: 20, stepMs: 50 });
}

/** In both profiles, `db` peaks above its request, and `a` is the first pod to be evicted. */
const NODES = {
  kubelet: () => tainting(new RacingNode(400, [db(100, { peakMib: 650 }), steady('a', 700)])),
  protect: () => tainting(shipped(372, [db(20, { peakMib: 750 }), steady('a', 700)])),
};

const requestsOf = (node: RacingNode) => node.done.filter((what) => /^(POST|taint|untaint)/.test(what));
const untilDecided = (node: RacingNode, count = 1) => node.runUntil(() => node.orders.length === count);

describe('in the default profile', () => {
  it('the Node is tainted before a memory eviction, and untainted after the transition period', async () => {
    const node = NODES.kubelet();
    await untilAsked(node);
    await node.runFor(PERIOD_MS - 200);
    expect(requestsOf(node)).toEqual(['taint', 'POST a']);
    await node.runFor(400);
    expect(node.lines.filter((line) => line.includes('tainted'))).toEqual([
      expect.stringMatching(/NoSchedule until 2023\S+Z, .* the room that evicting shop\/a makes$/),
      'the Node is no longer tainted to keep room free',
    ]);
  });

  it('the Node is also tainted before an eviction at a soft memory threshold', async () => {
    const node = NODES.kubelet();
    node.policy = { ...node.policy, thresholds: [soft('memory.available', '300Mi', 1)] };
    await untilAsked(node);
    expect(requestsOf(node)).toEqual(['taint', 'POST a']);
  });

  it('only the first of two evictions waits for a taint that hangs', async () => {
    const node = tainting(new RacingNode(50, [steady('a', 200), steady('b', 150)]));
    node.object.answer = 'hangs';
    await untilDecided(node);
    await node.runFor(150);
    expect(requestsOf(node)).toEqual([]);
    await untilDecided(node, 2);
    expect(requestsOf(node)).toEqual(['POST a', 'POST b']);
  });

  it('a forbidden taint gives one warning, and both pods are evicted', async () => {
    const node = tainting(new RacingNode(50, [steady('a', 200), steady('b', 150)]));
    node.object.answer = 'forbidden';
    await node.runFor(2 * PERIOD_MS);
    expect(node.evicted).toEqual(['a', 'b']);
    expect(node.lines.filter((line) => line.includes('taint'))).toEqual([
      expect.stringMatching(/^nodeqos may not taint the Node/),
    ]);
  });
});

describe.each(['kubelet', 'protect'] as const)('with profile: %s', (profile) => {
  it.each([
    ['a budget refuses', 'protectedPods'],
    ['a webhook turns into dry runs', 'dryRunPods'],
  ] as const)(
    'repeated requests that %s do not prolong the taint, until the pod is deleted',
    async (_, pods) => {
      const node = NODES[profile]();
      node[pods].add('a').add('db');
      await untilAsked(node);
      await node.runFor(3 * PERIOD_MS);
      expect(requestsOf(node).slice(-2)).toContain('POST a');
      expect(requestsOf(node).filter((what) => what.endsWith('taint'))).toEqual(['taint', 'untaint']);
      node[pods].delete('a');
      await node.runUntil(() => node.object.isTainted);
      expect(node.evicted).toContain('a');
    },
  );

  it('if the peak ends while the agent waits for the taint, the taint is removed and no eviction is requested', async () => {
    const node = Object.assign(NODES[profile](), { stepMs: 10 });
    await untilDecided(node);
    Object.assign(node.pod('db').racer, { usedMib: 500, mibPerSecond: 0 });
    await node.runFor(1500);
    expect(requestsOf(node)).toEqual(['taint', 'untaint']);
    expect(node.object.stored.lastRequest).toBeUndefined();
  });
});
