import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Api } from '#test/cluster/api.ts';
import { podManifest } from '../case.ts';
import { type ComponentLog, TIMEOUT_MS } from './component-log.ts';
import { create, remove } from './objects.ts';

const RESOURCE = 'example.com/pause';
export const PAUSE_POD = 'c/pause';
const POD = podManifest({
  name: PAUSE_POD,
  priority: -1_000_000,
  spec: {
    tolerations: [{ operator: 'Exists' }],
    containers: [{ name: 'c', image: 'x', resources: { limits: { [RESOURCE]: '1' } } }],
  },
});

/**
 * Pauses the scheduling loop while its caches and queue fill, so that it sees a case all at once. This is a scheduler
 * extender that is asked about one pod only, and withholds its answer.
 */
export class SchedulerPause {
  readonly #server: Server = createServer();

  /** Starts listening, and returns the entry for `extenders` in the scheduler's configuration. */
  async listen(): Promise<object> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return {
      urlPrefix: `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`,
      filterVerb: 'filter',
      nodeCacheCapable: true,
      httpTimeout: '1h',
      managedResources: [{ name: RESOURCE, ignoredByScheduler: true }],
    };
  }

  /**
   * Needs a node with room for a pod. `work` begins once every pod in the active queue has had its turn, since the pause has the
   * lowest priority. Pending pods that it creates are in the queue when the loop resumes.
   */
  async during<T>(api: Api, log: ComponentLog, work: () => Promise<T>): Promise<T> {
    const asked = once(this.#server, 'request', { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const [request] = await Promise.all([asked, create(api, POD)]);
    const result = await work();
    const from = log.entries.length;
    await remove(api, [POD]);
    await log.find(
      'the end of the pause',
      ({ message, fields }, index) =>
        index >= from && message === 'Delete event for unscheduled pod' && fields['pod'] === PAUSE_POD,
    );
    log.clear();
    (request[1] as ServerResponse).setHeader('Connection', 'close').end('{"Error":"resumed"}');
    return result;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}
