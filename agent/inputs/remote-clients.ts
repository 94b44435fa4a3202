import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { missingApiRemedy, type UnavailableEvictors } from '../decide/node/eviction-mode.ts';
import { runtimeSocket, socketPath } from '../observe/node/runtime-socket.ts';
import type { PodSourceName } from '../observe/pods/source-name.ts';
import type { ApiClient } from '../peers/api/api-client.ts';
import type { CriClient } from '../peers/cri/cri-client.ts';
import { SERVICE_ACCOUNT_FOLDER } from '../peers/https.ts';
import { kubeletCredentialFiles } from '../peers/kubelet/credential-files.ts';
import type { KubeletClient } from '../peers/kubelet/kubelet-client.ts';
import type { PodsApi } from '../peers/pods-api/pods-api.ts';
import type { Clock } from '../ports.ts';
import { readNodeName } from './node-name.ts';
import { hostPath, type InputRoot, kubeconfigPaths } from './root.ts';

export interface RemoteClientOptions {
  /** Used only to find the runtime's socket. */
  readonly kubelet?: Pick<KubeletSettings, 'containerRuntimeEndpoint'>;
  readonly nodeqos: Pick<NodeQosSettings, 'kubelet' | 'api' | 'runtime'>;
  readonly root: InputRoot | undefined;
  /** The pod source. */
  readonly source: PodSourceName;
  /** From the command line or a Node object. */
  readonly nodeName: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
}

/** Whether there is an API server to ask: that of a kubeconfig, or of the pod that nodeqos runs in. */
export function knowsApi({ kubeconfig }: NodeQosSettings['api'], env: RemoteClientOptions['env']): boolean {
  return kubeconfig !== undefined || env['KUBERNETES_SERVICE_HOST'] !== undefined;
}

/** The clients of the kubelet, the API server and the container runtime. Each is imported and created on first use. */
export class RemoteClients {
  readonly options: RemoteClientOptions;
  readonly #kubelets = new Map<string, KubeletClient>();
  readonly #runtimes = new Map<string, CriClient>();
  readonly #podsApis = new Map<string, PodsApi>();
  #api: Promise<ApiClient> | undefined;
  #nodeName: string | undefined;

  constructor(options: RemoteClientOptions) {
    this.options = options;
  }

  /** The name that this node has in its cluster. */
  get nodeName(): string {
    this.#nodeName ??= readNodeName(this.options);
    return this.#nodeName;
  }

  /** Throws Failure 64 for an invalid URL. */
  async kubelet(url: string): Promise<KubeletClient> {
    const { kubeletClient } = await import('../peers/kubelet/kubelet-client.ts');
    const known = this.#kubelets.get(url);
    if (known !== undefined) return known;
    const { nodeqos, root, clock } = this.options;
    const access = this.#withHostPaths(nodeqos.kubelet, [
      'tokenFile',
      'caFile',
      'clientCertificateFile',
      'clientKeyFile',
    ]);
    const files = kubeletCredentialFiles((path) => hostPath(root, path));
    const client = kubeletClient({ url, access, files, nodeName: this.nodeName, clock });
    this.#kubelets.set(url, client);
    return client;
  }

  /** Rejects with Failure if the credentials are missing or malformed. The next call then tries again. */
  async api(): Promise<ApiClient> {
    const { nodeqos, root, env, clock } = this.options;
    const serviceAccountDirectory = hostPath(root, SERVICE_ACCOUNT_FOLDER);
    this.#api ??= import('../peers/api/api-client.ts').then(({ apiClient }) =>
      apiClient({
        access: this.#withHostPaths(nodeqos.api, ['kubeconfig']),
        serviceAccountDirectory,
        locate: kubeconfigPaths(root),
        env,
        clock,
      }),
    );
    try {
      return await this.#api;
    } catch (error) {
      this.#api = undefined;
      throw error;
    }
  }

  async runtime(socket: string): Promise<CriClient> {
    const { criClient } = await import('../peers/cri/cri-client.ts');
    const known = this.#runtimes.get(socket);
    if (known !== undefined) return known;
    const { nodeqos, clock } = this.options;
    const client = criClient({ socket, access: nodeqos.runtime, clock });
    this.#runtimes.set(socket, client);
    return client;
  }

  async podsApi(socket: string): Promise<PodsApi> {
    const { PodsApi } = await import('../peers/pods-api/pods-api.ts');
    const { nodeqos, clock } = this.options;
    const client =
      this.#podsApis.get(socket) ?? new PodsApi({ socket, deadlineMs: nodeqos.kubelet.deadlineMs, clock });
    this.#podsApis.set(socket, client);
    return client;
  }

  /** The socket of this node's runtime; undefined where there is none. */
  get runtimeSocket(): string | undefined {
    const { root, nodeqos, kubelet = {}, source } = this.options;
    if (nodeqos.runtime.endpoint === undefined && source.kind === 'cri') return socketPath(source.socket);
    return root === undefined ? undefined : runtimeSocket(nodeqos.runtime, kubelet, root);
  }

  get knowsApi(): boolean {
    return knowsApi(this.options.nodeqos.api, this.options.env);
  }

  /** The evictors that have no endpoint, each with a remedy. */
  unavailableEvictors(hasKubelet: boolean): UnavailableEvictors {
    const api = missingApiRemedy(hasKubelet, this.options.root?.kubelet.process?.kubeconfig);
    const cri = 'no socket of a container runtime is known; name one in runtime.endpoint';
    return { ...(this.knowsApi ? {} : { api }), ...(this.runtimeSocket === undefined ? { cri } : {}) };
  }

  /** Closes all connections. */
  close(): void {
    for (const runtime of this.#runtimes.values()) runtime.close();
    for (const podsApi of this.#podsApis.values()) podsApi.close();
    for (const kubelet of this.#kubelets.values()) kubelet.close();
  }

  /** Converts these paths from nodeqos.yaml, which are inside the root, to paths on this machine. */
  #withHostPaths<Access extends object, Key extends keyof Access>(
    access: Access,
    keys: readonly Key[],
  ): Access {
    const { root } = this.options;
    if (root === undefined) return access;
    const resolved = { ...access };
    for (const key of keys) {
      const path = access[key];
      if (typeof path === 'string') {
        resolved[key] = hostPath(root, path) as Access[Key];
      }
    }
    return resolved;
  }
}
