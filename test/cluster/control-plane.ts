import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomInt, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { CertificateAuthority } from '../fakes/peers/certificates.ts';
import { Api } from './api.ts';
import { type BinaryName, binary } from './binaries.ts';
import { startNodeTunnel } from './node-tunnel.ts';
import { AUDIT_POLICY, ServerAudit } from './server-audit.ts';
import { until } from './until.ts';

/** Not the node lifecycle controller: it would evict the pods of nodes that send no heartbeat. */
const CONTROLLERS = 'deployment,replicaset,daemonset,disruption,serviceaccount,resourcequota,namespace';

/** What a real kubelet and Helm need besides. */
const MORE_CONTROLLERS =
  'job,garbagecollector,nodelifecycle,taint-eviction-controller,root-ca-cert-publisher';

/** The one node of a whole cluster, and the address of every test machine. */
export const WHOLE_CLUSTER_NODE = 'worker-1';
const MACHINE_ADDRESS = '10.0.2.100';

/** Admission plugins that would change the objects of a test, or need a controller. */
const MUTATING_PLUGINS =
  'ServiceAccount,TaintNodesByCondition,DefaultTolerationSeconds,Priority,StorageObjectInUseProtection';

/** Collecting garbage less often saves much of the CPU time of a start. */
const GO_ENVIRONMENT = { GOGC: '400' };

type Flags = Readonly<Record<string, string | number | boolean>>;

type Extent = 'bare' | 'usual' | 'whole';

interface Ports {
  readonly api: number;
  readonly etcd: number;
  readonly etcdPeers: number;
  readonly kubelet: number;
}

/** Real etcd, kube-apiserver (RBAC, the rights of nodes, admission, an audit log) and kube-controller-manager on the loopback. */
export class ControlPlane {
  readonly folder = mkdtempSync(join(tmpdir(), 'nodeqos-cluster-'));
  readonly audit = new ServerAudit(this.#path('audit.jsonl'));
  /** As the cluster's administrator. */
  readonly api: Api;
  readonly #authority: CertificateAuthority;
  readonly #running = new Map<BinaryName, ChildProcess>();
  readonly #ports: Ports;
  readonly #extent: Extent;
  #serverFlags: Flags = {};
  #tunnel: Server | undefined;

  /** `admission`: settings for admission plugins, as the `plugins` of an AdmissionConfiguration. */
  static async start(
    admission: readonly object[] = [],
    serverFlags: Flags = {},
    authority?: CertificateAuthority,
  ): Promise<ControlPlane> {
    return await ControlPlane.#start(admission, 'usual', serverFlags, authority);
  }

  /** Only etcd and an API server that stores objects as they are given: no controllers, RBAC or audit log. */
  static async startBare(serverFlags: Flags = {}): Promise<ControlPlane> {
    return await ControlPlane.#start([], 'bare', serverFlags);
  }

  /**
   * With a scheduler and the controllers of Jobs and Nodes, for one real kubelet. That gets the rights of a node, in the file
   * `node-kubeconfig`, and has to trust `ca.crt` for `kubectl exec` and `kubectl logs`.
   */
  static async startWhole(): Promise<ControlPlane> {
    return await ControlPlane.#start([], 'whole');
  }

  static async #start(
    admission: readonly object[],
    extent: Extent,
    serverFlags: Flags = {},
    authority = new CertificateAuthority(),
  ): Promise<ControlPlane> {
    const ports = {
      api: await freePort(),
      etcd: await freePort(),
      etcdPeers: await freePort(),
      kubelet: await freePort(),
    };
    const plane = new ControlPlane(ports, admission, extent, authority);
    plane.#serverFlags = serverFlags;
    try {
      if (extent === 'whole') await plane.#startTunnel();
      plane.#startEtcd();
      await plane.#startServers();
      return plane;
    } catch (error) {
      await plane.stop();
      throw error;
    }
  }

  private constructor(
    ports: Ports,
    plugins: readonly object[],
    extent: Extent,
    authority: CertificateAuthority,
  ) {
    this.#authority = authority;
    this.#extent = extent;
    this.#ports = ports;
    const token = randomUUID();
    // The last is the address of the kubernetes Service, which pods connect to.
    const names = ['IP:127.0.0.1', 'DNS:localhost', 'IP:10.96.0.1'];
    const { certificate, key } = this.#authority.issue({
      commonName: 'kube-apiserver',
      use: 'server',
      names,
    });
    const admission = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'AdmissionConfiguration', plugins };
    const nodeToken = randomUUID();
    const client = this.#authority.issue({ commonName: 'kube-apiserver', use: 'client' });
    const files = {
      'ca.crt': this.#authority.certificate,
      'client.crt': client.certificate,
      'client.key': client.key,
      'node-kubeconfig': this.kubeconfig({ token: nodeToken }),
      'server.crt': certificate,
      'server.key': key,
      'tokens.csv': `${token},admin,admin,system:masters\n${nodeToken},system:node:${WHOLE_CLUSTER_NODE},node,system:nodes\n`,
      'audit-policy.json': JSON.stringify(AUDIT_POLICY),
      'admission.json': JSON.stringify(admission),
      kubeconfig: this.kubeconfig({ token }),
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(this.#path(name), text);
    this.api = new Api(`https://127.0.0.1:${ports.api}`, this.#authority.certificate, token);
  }

  /** Where on the loopback the API server of a whole cluster finds its kubelet. */
  get kubeletPort(): number {
    return this.#ports.kubelet;
  }

  /** The text of a kubeconfig for this server with the given `user`, which trusts `authority`. */
  kubeconfig(user: object, authority = this.#authority): string {
    const cluster = {
      server: `https://127.0.0.1:${this.#ports.api}`,
      'certificate-authority-data': Buffer.from(authority.certificate).toString('base64'),
    };
    return JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user }],
    });
  }

  /** The text of a kubeconfig as that node's kubelet has it. */
  kubeletKubeconfig(node: string): string {
    const { certificate, key } = this.#authority.issue({
      commonName: `system:node:${node}`,
      organization: 'system:nodes',
      use: 'client',
    });
    return this.kubeconfig({ 'client-certificate-data': btoa(certificate), 'client-key-data': btoa(key) });
  }

  /** Writes pods straight into etcd, with their status. For thousands of them, that is much cheaper than the API. */
  async storePods(
    pods: readonly { readonly metadata: { namespace: string; name: string } }[],
  ): Promise<void> {
    const batchSize = 100;
    for (let from = 0; from < pods.length; from += batchSize) {
      const success = pods.slice(from, from + batchSize).map((pod) => ({
        requestPut: {
          key: btoa(`/registry/pods/${pod.metadata.namespace}/${pod.metadata.name}`),
          value: btoa(JSON.stringify(pod)),
        },
      }));
      const url = `http://127.0.0.1:${this.#ports.etcd}/v3/kv/txn`;
      const response = await fetch(url, { method: 'POST', body: JSON.stringify({ success }) });
      const answer = await response.text();
      if (!response.ok) throw new Error(`etcd: ${answer}`);
    }
  }

  /** Runs kubectl against this server and no other; throws where it fails. */
  async kubectl(...args: readonly string[]): Promise<{ readonly stdout: string; readonly stderr: string }> {
    const env = { HOME: this.folder, KUBECONFIG: this.#path('kubeconfig') };
    return await promisify(execFile)(binary('kubectl'), args, { env });
  }

  /** Kills the API server, and starts it again after `during`. The controllers too: they would back off for up to a minute. */
  async whileDown(during: () => Promise<void>): Promise<void> {
    await this.#kill('kube-controller-manager');
    await this.#kill('kube-scheduler');
    await this.#kill('kube-apiserver');
    try {
      await during();
    } finally {
      await this.#startServers();
    }
  }

  /** Freezes the API server for `during`: the kernel still accepts its connections, and nothing is answered. */
  async whileHanging(during: () => Promise<void>): Promise<void> {
    const server = this.#running.get('kube-apiserver');
    server?.kill('SIGSTOP');
    try {
      await during();
    } finally {
      server?.kill('SIGCONT');
      await this.#ready();
    }
  }

  /** Runs another component for `during`, which has to read its log. Paths in `flags` are relative to `folder`. */
  async whileRunning<T>(name: BinaryName, flags: Flags, during: (log: Readable) => Promise<T>): Promise<T> {
    const child = spawn(binary(name), argumentsOf({ ...flags, 'leader-elect': false, 'secure-port': 0 }), {
      cwd: this.folder,
      env: GO_ENVIRONMENT,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#running.set(name, child);
    try {
      return await during(child.stderr);
    } finally {
      await this.#kill(name);
    }
  }

  async stop(): Promise<void> {
    this.api.close();
    for (const name of [...this.#running.keys()].reverse()) await this.#kill(name);
    this.#tunnel?.close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #startTunnel(): Promise<void> {
    const { server, serverFlags } = await startNodeTunnel(this.folder, MACHINE_ADDRESS, this.#ports.kubelet);
    this.#tunnel = server;
    this.#serverFlags = serverFlags;
  }

  #startEtcd(): void {
    const clients = `http://127.0.0.1:${this.#ports.etcd}`;
    const peers = `http://127.0.0.1:${this.#ports.etcdPeers}`;
    this.#spawn('etcd', {
      'data-dir': 'etcd',
      'unsafe-no-fsync': true,
      'listen-client-urls': clients,
      'advertise-client-urls': clients,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`,
    });
  }

  async #startServers(): Promise<void> {
    const isWhole = this.#extent === 'whole';
    this.#spawn('kube-apiserver', {
      'etcd-servers': `http://127.0.0.1:${this.#ports.etcd}`,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': this.#ports.api,
      'tls-cert-file': 'server.crt',
      'tls-private-key-file': 'server.key',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': 'server.crt',
      'service-account-signing-key-file': 'server.key',
      'service-cluster-ip-range': '10.96.0.0/24',
      'endpoint-reconciler-type': 'none',
      'token-auth-file': 'tokens.csv',
      'admission-control-config-file': 'admission.json',
      ...(this.#extent === 'bare'
        ? {
            'anonymous-auth': false,
            'disable-admission-plugins': MUTATING_PLUGINS,
            'enable-priority-and-fairness': false,
          }
        : {
            'authorization-mode': 'Node,RBAC',
            'enable-admission-plugins': 'NodeRestriction',
            'client-ca-file': 'ca.crt',
            'audit-policy-file': 'audit-policy.json',
            'audit-log-path': this.audit.file,
          }),
      ...(isWhole && {
        'allow-privileged': true,
        'kubelet-client-certificate': 'client.crt',
        'kubelet-client-key': 'client.key',
      }),
      ...this.#serverFlags,
    });
    await this.#ready();
    if (this.#extent === 'bare') return;
    if (isWhole)
      this.#spawn('kube-scheduler', { kubeconfig: 'kubeconfig', 'leader-elect': false, 'secure-port': 0 });
    this.#spawn('kube-controller-manager', {
      kubeconfig: 'kubeconfig',
      controllers: CONTROLLERS,
      'leader-elect': false,
      'secure-port': 0,
      'kube-api-qps': 200,
      'kube-api-burst': 400,
      ...(isWhole && {
        controllers: `${CONTROLLERS},${MORE_CONTROLLERS}`,
        'root-ca-file': 'ca.crt',
        // A starved machine misses heartbeats.
        'node-monitor-grace-period': '1h',
      }),
    });
  }

  async #ready(): Promise<void> {
    await until('the API server is ready', async () => {
      for (const [name, child] of this.#running) {
        if (hasEnded(child)) {
          throw new Error(`${name} ended:\n${readFileSync(this.#path(`${name}.log`), 'utf8').slice(-3000)}`);
        }
      }
      return (await this.api.status('/readyz')) === 200;
    });
  }

  #spawn(name: BinaryName, flags: Flags): void {
    const log = openSync(this.#path(`${name}.log`), 'a');
    this.#running.set(
      name,
      spawn(binary(name), argumentsOf(flags), {
        cwd: this.folder,
        env: GO_ENVIRONMENT,
        stdio: ['ignore', log, log],
      }),
    );
    closeSync(log);
  }

  async #kill(name: BinaryName): Promise<void> {
    const child = this.#running.get(name);
    this.#running.delete(name);
    if (child === undefined || hasEnded(child)) return;
    child.kill('SIGKILL');
    await once(child, 'exit');
  }

  #path(name: string): string {
    return join(this.folder, name);
  }
}

function argumentsOf(flags: Flags): readonly string[] {
  return Object.entries(flags).map(([key, value]) => `--${key}=${String(value)}`);
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

/** Below the kernel's ephemeral range, so that no other socket is handed the port while its server is down. */
export async function freePort(): Promise<number> {
  const port = randomInt(12_000, 30_000);
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    return await freePort();
  }
  await once(server.close(), 'close');
  return port;
}
