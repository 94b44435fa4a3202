import type { ApiServer } from './api-server.ts';
import { type ApiCall, sendJson, sendStatus } from './calls.ts';
import { notFound } from './get-list-watch.ts';
import { jsonPatched, strategicallyPatched } from './merge-patch.ts';
import type { ApiObject } from './objects.ts';

/** PATCH of a Node and of its status: each changes only its own part. */
export class NodePatches {
  /** Called before a patch is taken: somebody else may be faster. */
  onPatch: () => void = () => undefined;
  readonly #server: ApiServer;

  constructor(server: ApiServer) {
    this.#server = server;
    server.route((call) => this.#route(call));
  }

  #route(call: ApiCall): boolean {
    const { verb, resource, subresource, name = '' } = call.info;
    if (verb !== 'patch' || resource !== 'nodes') return false;
    this.onPatch();
    const node = this.#server.store.get('nodes', name);
    if (node === undefined) sendStatus(call.response, notFound('nodes', name));
    else this.#patch(call, node, subresource);
    return true;
  }

  #patch({ response, body, headers }: ApiCall, node: ApiObject, subresource: string | undefined): void {
    const isStrategic = headers['content-type'] === 'application/strategic-merge-patch+json';
    const patched = (isStrategic ? strategicallyPatched : jsonPatched)(node, body) as ApiObject | undefined;
    if (patched === undefined) {
      sendStatus(response, { code: 422, reason: 'Invalid', message: 'a test of the patch failed' });
      return;
    }
    const part = subresource === 'status' ? 'status' : 'spec';
    sendJson(response, 200, this.#server.store.put('nodes', { ...node, [part]: patched[part] }));
  }
}
