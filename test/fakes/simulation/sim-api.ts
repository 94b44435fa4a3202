import type { Pod } from '#agent/model/pod.ts';
import type { ApiAnswer, ApiClient } from '#agent/peers/api/api-client.ts';
import type { Clock } from '#agent/ports.ts';
import { answered, noAnswer, podNotFound, refusal } from '../api-server/scripted-api.ts';
import { BUDGET, BUSY, TOLD } from '../api-server/scripted-eviction.ts';

/** `loses-answers` does what it is asked, and the connection breaks before it can say so. */
export const API_TROUBLES = [
  'down',
  'hangs',
  'bad-token',
  'no-role',
  'busy',
  'failing',
  'loses-answers',
] as const;

const REFUSALS: Partial<Record<(typeof API_TROUBLES)[number], ApiAnswer>> = {
  'bad-token': refusal(401),
  'no-role': refusal(403, { message: 'User "nodeqos" cannot create resource "pods/eviction"' }),
  busy: { ...BUSY, retryAfterMs: 2000 },
  failing: refusal(503, { message: 'etcdserver: leader changed' }),
};

/** The API server of a simulated node. It outlives the agents that talk to it. */
export class SimApi {
  trouble: (typeof API_TROUBLES)[number] | undefined;
  /** The owners whose PodDisruptionBudget allows no disruption. */
  readonly budgets = new Set<string>();
  /** By path of the pod: whether the last request about it ran into the server's own trouble. */
  readonly #troubled = new Map<string, boolean>();
  /** By path of the pod: whether its budget refused the last request to evict it. */
  readonly #refused = new Map<string, boolean>();
  pods: () => readonly Pod[] = () => [];
  terminate: (pod: Pod, graceSeconds: number) => void = () => undefined;
  /** Told of each request to end a pod, when it is sent. */
  requested: (pod: Pod) => void = () => undefined;

  /** Tells it once, since the next eviction may be cancelled before it sends a request. */
  wasTroubled({ namespace, name }: Pod): boolean {
    const wasTroubled = this.#troubled.get(`${namespace}/${name}`) === true;
    this.#troubled.delete(`${namespace}/${name}`);
    return wasTroubled;
  }

  hasRefused({ namespace, name }: Pod): boolean {
    return this.#refused.get(`${namespace}/${name}`) === true;
  }

  client(clock: Clock, count: (what: string) => void): ApiClient {
    return {
      name: 'the API server',
      identity: 'a token',
      watch: () => Promise.resolve({ kind: 'closed' }),
      request: async (method, path, { body }, signal) => {
        const [, , , , namespace = '', , name = ''] = path.split('/');
        const { trouble } = this;
        const find = () => this.pods().find((one) => one.namespace === namespace && one.name === name);
        const named = method === 'POST' || method === 'DELETE' ? find() : undefined;
        if (named !== undefined) this.requested(named);
        await clock.sleep(trouble === 'hangs' ? 10_000 : 20, signal);
        this.#troubled.set(`${namespace}/${name}`, trouble !== undefined);
        const pod = find();
        const serve = () =>
          pod === undefined ? podNotFound(name) : this.#serve(method, pod, JSON.stringify(body ?? {}));
        if (trouble === undefined) {
          const answer = serve();
          if (answer === BUDGET) count('api budget');
          if (named !== undefined) this.#refused.set(`${namespace}/${name}`, answer === BUDGET);
          return answer;
        }
        count(`api ${trouble}`);
        if (trouble === 'loses-answers') serve();
        const refused = REFUSALS[trouble];
        if (refused === undefined) throw noAnswer('the API server did not answer');
        return refused;
      },
    };
  }

  #serve(method: string, pod: Pod, body: string): ApiAnswer {
    const { uid = 'none', phase = 'Running', controllerName = '' } = pod;
    if (method === 'GET') {
      const deleted = pod.terminating ? { deletionTimestamp: '2026-01-01T00:00:00Z' } : {};
      return answered({ metadata: { uid, ...deleted }, status: { phase } });
    }
    if (!body.includes(`"uid":"${uid}"`)) return refusal(409, { message: 'the UID is another' });
    if (method === 'PATCH') return TOLD;
    // No budget counts a pod that is terminating, and its grace period can still be shortened.
    if (method === 'POST' && !pod.terminating && this.budgets.has(controllerName)) return BUDGET;
    if (!body.includes('"dryRun"')) this.terminate(pod, Number(/"gracePeriodSeconds":(\d+)/.exec(body)?.[1]));
    return TOLD;
  }
}
