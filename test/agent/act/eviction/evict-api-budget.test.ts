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

describe('an eviction that a PodDisruptionBudget refuses', () => {
  it.each(['pass-over', 'retry'] as const)(
    "with budgetRefused: %s is requested once, and the budget's message is reported",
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
      'without a message in the status cause',
      refusal(429, { message: 'Cannot evict pod.', details: { causes: [{ reason: 'DisruptionBudget' }] } }),
      `a PodDisruptionBudget refuses it: Cannot evict pod; ${REMEDY}`,
    ],
    [
      'from the 500 for a pod that two budgets cover',
      refusal(500, {
        message:
          'This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.',
      }),
      `a PodDisruptionBudget refuses it: This pod has more than one PodDisruptionBudget, which the eviction subresource does not support; ${REMEDY}`,
    ],
  ])("is recognised as a budget's refusal %s", async (_, answer, why) => {
    const { outcome } = await play({ tell: [answer] });
    expect(outcome).toEqual({ kind: 'refused', why, budget: {} });
  });

  it.each<[string, ApiAnswer]>([
    ['the Retry-After header', { ...BUDGET, retryAfterMs: 4000 }],
    [
      'the response body',
      refusal(429, {
        details: { retryAfterSeconds: 4, causes: [{ reason: 'DisruptionBudget', message: 'wait' }] },
      }),
    ],
  ])('passes on the retry delay from %s', async (_, answer) => {
    const { outcome } = await play({ tell: [answer], budgetRefused: 'retry' });
    expect(outcome).toMatchObject({ kind: 'refused', budget: { retryAfterMs: 4000 } });
  });

  it('with budgetRefused: delete is not retried, and the pod is deleted with its grace period and a UID precondition', async () => {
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

  it('with budgetRefused: delete first sets DisruptionTarget on the pod with that UID', async () => {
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
    ['the role may not patch the status', refusal(403), 'grant it the verb "patch" on pods/status'],
    ['the status patch hangs', 'hangs' as const, 'it was broken off'],
  ])(
    'with budgetRefused: delete is deleted without DisruptionTarget, with a warning, if %s',
    async (_, mark, why) => {
      const { outcome, warnings } = await play({ tell: [BUDGET], mark: [mark], budgetRefused: 'delete' });
      expect(outcome).toEqual({ kind: 'gone' });
      expect(warnings).toEqual([
        expect.stringContaining('it was deleted without the condition DisruptionTarget'),
      ]);
      expect(warnings[0]).toContain(why);
    },
  );

  it('with budgetRefused: delete names the missing permission if the deletion is forbidden', async () => {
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
  ])(
    'with budgetRefused: delete reports correctly whether the budget was overridden if %s',
    async (_, scene, isBudgetOverridden) => {
      expect(await play({ tell: [BUDGET], budgetRefused: 'delete', ...scene })).toMatchObject({
        isBudgetOverridden,
      });
    },
  );

  it('with budgetRefused: delete gives up if the deletion is refused for a budget too', async () => {
    const { outcome } = await play({ tell: [BUDGET], remove: [BUDGET], budgetRefused: 'delete' });
    expect(outcome).toMatchObject({ kind: 'refused' });
  });
});
