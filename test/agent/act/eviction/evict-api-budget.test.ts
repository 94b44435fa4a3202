import { describe, expect, it } from 'vitest';
import type { ApiAnswer } from '#agent/peers/api/api-client.ts';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import {
  BUDGET,
  DYING,
  GONE,
  NEEDED,
  POD,
  play,
  REMEDY,
  type Scene,
  TOLD,
  there,
} from '#test/fakes/api-server/scripted-eviction.ts';

describe('a budget that refuses', () => {
  it.each(['pass-over', 'retry'] as const)(
    '%s: is asked once, and refuses in its own words',
    async (budgetRefused) => {
      const { outcome, asked } = await play({ tell: [BUDGET, TOLD], budgetRefused });
      expect(outcome).toEqual({
        kind: 'refused',
        why: `a PodDisruptionBudget refuses it: ${NEEDED}; ${REMEDY}`,
        budget: {},
      });
      expect(asked).toEqual(['POST/eviction 0']);
    },
  );

  it.each<[string, ApiAnswer, string]>([
    [
      'without a message of the cause',
      refusal(429, { message: 'Cannot evict pod.', details: { causes: [{ reason: 'DisruptionBudget' }] } }),
      `a PodDisruptionBudget refuses it: Cannot evict pod; ${REMEDY}`,
    ],
    [
      'where two cover the pod, which the server calls an error of its own',
      refusal(500, {
        message:
          'This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.',
      }),
      `a PodDisruptionBudget refuses it: This pod has more than one PodDisruptionBudget, which the eviction subresource does not support; ${REMEDY}`,
    ],
  ])('is one %s', async (_, answer, why) => {
    const { outcome } = await play({ tell: [answer] });
    expect(outcome).toEqual({ kind: 'refused', why, budget: {} });
  });

  it.each<[string, ApiAnswer]>([
    ['its header', { ...BUDGET, retryAfterMs: 4000 }],
    [
      'its body',
      refusal(429, {
        details: { retryAfterSeconds: 4, causes: [{ reason: 'DisruptionBudget', message: 'wait' }] },
      }),
    ],
  ])('passes on when to ask again, from %s', async (_, answer) => {
    const { outcome } = await play({ tell: [answer], budgetRefused: 'retry' });
    expect(outcome).toMatchObject({ kind: 'refused', budget: { retryAfterMs: 4000 } });
  });

  it('delete: is not asked a second time, and the pod is deleted with its grace and its UID', async () => {
    const { outcome, api, asked } = await play({ tell: [BUDGET], budgetRefused: 'delete', grace: 20 });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(asked).toEqual(['POST/eviction 0', 'PATCH/status 0', 'DELETE 0', 'GET 0']);
    expect(api.requests[2]).toEqual({
      atMs: 0,
      method: 'DELETE',
      path: POD,
      body: { apiVersion: 'v1', kind: 'DeleteOptions', gracePeriodSeconds: 20, preconditions: { uid: 'u1' } },
    });
  });

  it('delete: first marks that very pod as the target of a disruption', async () => {
    const { api, warnings } = await play({ tell: [BUDGET], budgetRefused: 'delete' });
    expect(api.requests[1]).toMatchObject({
      contentType: 'application/strategic-merge-patch+json',
      body: {
        metadata: { uid: 'u1' },
        status: { conditions: [{ type: 'DisruptionTarget', status: 'True' }] },
      },
    });
    expect(warnings).toEqual([]);
  });

  it.each([
    ['the role lacks the right', refusal(403), 'grant it the verb "patch" on pods/status'],
    ['the server does not answer that', 'hangs' as const, 'it was broken off'],
  ])('delete: deletes without the mark, and says so, where %s', async (_, mark, why) => {
    const { outcome, warnings } = await play({ tell: [BUDGET], mark: [mark], budgetRefused: 'delete' });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(warnings).toEqual([
      expect.stringContaining('it was deleted without the condition DisruptionTarget'),
    ]);
    expect(warnings[0]).toContain(why);
  });

  it('delete: names what the role lacks', async () => {
    const { outcome } = await play({ tell: [BUDGET], remove: [refusal(403)], budgetRefused: 'delete' });
    const why =
      'the API server at https://10.0.0.1:443 does not let nodeqos delete pods; grant it the verb "delete" on pods in a ClusterRole';
    expect(outcome).toEqual({
      kind: 'refused',
      why: `a PodDisruptionBudget refuses it: ${NEEDED}; deleting it was refused too: ${why}`,
      budget: {},
    });
  });

  it.each<[string, Scene, boolean]>([
    ['the deletion is accepted', {}, true],
    [
      'the deletion is committed, but its answer is an error',
      { remove: [refusal(504)], look: [DYING, GONE] },
      true,
    ],
    ['the deletion fails', { remove: [refusal(504)], look: [there()] }, false],
    ['the deletion is forbidden', { remove: [refusal(403)] }, false],
    ['somebody else has removed the pod', { remove: [GONE] }, false],
    ['the budget allows the eviction', { tell: [TOLD] }, false],
  ])('delete: tells whether the budget was overridden if %s', async (_, scene, isBudgetOverridden) => {
    expect(await play({ tell: [BUDGET], budgetRefused: 'delete', ...scene })).toMatchObject({
      isBudgetOverridden,
    });
  });

  it('delete: a server that speaks of budgets there too is not asked for ever', async () => {
    const { outcome } = await play({ tell: [BUDGET], remove: [BUDGET], budgetRefused: 'delete' });
    expect(outcome).toMatchObject({ kind: 'refused' });
  });
});
