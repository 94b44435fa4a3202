import { describe, expect, it } from 'vitest';
import { answered, refusal } from '#test/fakes/api-server/scripted-api.ts';
import { DYING, play, there } from '#test/fakes/api-server/scripted-eviction.ts';

const UNRELATED = refusal(403, {
  message:
    'pods "cache" is forbidden: User "system:node:worker-1" cannot get resource "pods" in API group ""',
});

describe("the API evictor with a node's own credentials", () => {
  it.each([
    ['lacks it', []],
    ['has a pod of that name with another UID', [there({ uid: 'u2' }).body]],
  ])("a pod that may no longer be read counts as gone if the node's pod list %s", async (_, items) => {
    const { outcome } = await play({ look: [DYING, UNRELATED, answered({ items })] });
    expect(outcome).toEqual({ kind: 'gone' });
  });

  it.each([
    ['shows it running', answered({ items: [there().body] }), 'refused'],
    ['fails', refusal(500), 'unreachable'],
  ])(
    "a pod that may no longer be read is neither gone nor killed if the node's pod list %s",
    async (_, list, kind) => {
      expect(await play({ look: [UNRELATED, list] })).toMatchObject({ outcome: { kind }, deletedAtMs: [] });
    },
  );

  it('a 404 from admission means that the pod was already deleted', async () => {
    const { outcome } = await play({ tell: [refusal(404, { details: { kind: 'pod', name: 'cache' } })] });
    expect(outcome).toEqual({ kind: 'gone', wasAlreadyDeleted: true });
  });
});
