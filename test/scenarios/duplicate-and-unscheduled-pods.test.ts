import { mkdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { withoutManifestCopies } from '#agent/decide/pods/pods-of-node.ts';
import { container, podDocument, podOf } from '../fakes/cluster/pods.ts';
import { answerOf, BuiltNode, MI, runningPod } from '../fakes/node/built-node.ts';

describe('a copy of a manifest', () => {
  it.each([
    ['without a UID', {}],
    ['with the same UID', { uid: 'etcd' }],
  ])(
    '%s is left out with a warning, but a pod of the same name in another namespace is kept',
    async (_, metadata) => {
      const node = await BuiltNode.of({ pods: [] });
      const manifest = (memory: string, own = metadata) =>
        podDocument({ name: 'etcd', metadata: own, spec: { containers: [container('app', { memory })] } });
      mkdirSync(node.scratch.path('manifests'));
      node.json('manifests/etcd.yaml.bak', manifest('300Mi'));
      node.json('manifests/etcd.yaml', manifest('100Mi'));
      node.json('manifests/other.yaml', manifest('10Mi', { namespace: 'lab' }));
      const ranking = await answerOf('rank', '--offline', '--pods', `dir:${node.scratch.path('manifests')}`);
      expect(ranking.order).toMatchObject([{ request: 100 * MI }, { request: 10 * MI }]);
      expect(ranking.warnings[0]?.message).toContain(
        'etcd.yaml.bak defines pod default/etcd again, after etcd.yaml;',
      );
    },
  );

  it('is left out of a capture that contains both copies', () => {
    const first = { ...podOf(), isStatic: true };
    const { pods, warnings } = withoutManifestCopies({
      pods: [first, { ...first, priority: 1 }],
      warnings: [],
    });
    expect(pods).toEqual([first]);
    expect(warnings).toMatchObject([{ code: 'manifest-duplicate' }]);
  });
});

describe('a pod that is waiting for a node', () => {
  it.each(['plan', 'apply', 'rank', 'status'])('is reported as left out by %s', async (command) => {
    const waiting = podDocument({ name: 'late', metadata: { uid: 'late' }, status: { phase: 'Pending' } });
    const node = await BuiltNode.of({ pods: [runningPod('web', '1Gi'), waiting] });
    const { warnings } = await node.ask(command);
    expect(warnings).toContainEqual(
      expect.objectContaining({ code: 'pods-without-node', pod: 'default/late' }),
    );
  });
});
