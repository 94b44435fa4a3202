import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Http2Server } from 'node:http2';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

/** The kubelet that is installed with the cluster tests' binaries; undefined if there is none. */
export const KUBELET = [process.env['NODEQOS_KUBERNETES_BIN'] ?? 'node_modules/.cache/kubernetes/bin']
  .map((directory) => resolve(directory, 'kubelet'))
  .find((path) => existsSync(path));

const NAMESPACES = '--user --map-root-user --mount --net --pid --ipc --uts --cgroup --kill-child'.split(' ');
/** Logged once every component is constructed, which is the last point at which a configuration is rejected. */
const STARTED = 'Started kubelet';

interface KubeletRun {
  readonly started: boolean;
  readonly log: string;
}

/** A real kubelet in namespaces of its own, with a container runtime that does nothing but give its version. */
export class SandboxedKubelet {
  readonly #root = mkdtempSync(join(tmpdir(), 'nodeqos-kubelet-'));
  readonly #runtime: Http2Server;

  constructor() {
    for (const directory of ['lib', 'lib64', 'proc', 'sys', 'var', 'dev', 'etc', 'tmp', 'run/containerd'])
      mkdirSync(join(this.#root, directory), { recursive: true });
    for (const file of ['program', 'dev/kmsg', 'etc/passwd']) writeFileSync(join(this.#root, file), '');
    this.#runtime = runtimeServer().listen(join(this.#root, 'run/containerd/containerd.sock'));
  }

  /** Starts the kubelet with these files and flags, and kills it once it has started. */
  start(main: string, dropIns: readonly string[], flags: readonly string[]): Promise<KubeletRun> {
    const directory = join(this.#root, 'etc/kubelet.d');
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory);
    writeFileSync(join(this.#root, 'etc/kubelet.yaml'), main);
    for (const [index, text] of dropIns.entries()) writeFileSync(join(directory, `${index}.conf`), text);
    return this.run([
      '--config=/etc/kubelet.yaml',
      ...(dropIns.length === 0 ? [] : ['--config-dir=/etc/kubelet.d']),
      // Outside /var, so that the key is generated only once.
      '--cert-dir=/etc/pki',
      '--hostname-override=node',
      '--fail-swap-on=false',
      '--v=5',
      ...flags,
    ]);
  }

  run(args: readonly string[]): Promise<KubeletRun> {
    const script = resolve('test/config/kubelet/real/sandbox.sh');
    const child = spawn('unshare', [...NAMESPACES, 'sh', script, this.#root, KUBELET ?? '', ...args], {
      env: { PATH: process.env['PATH'], GOMAXPROCS: '1' },
      stdio: ['ignore', 'pipe', 'pipe'],
      timeout: 50_000,
      killSignal: 'SIGKILL',
    });
    let log = '';
    const collect = (chunk: Buffer | Error): void => {
      log += String(chunk);
      if (log.includes(STARTED)) child.kill('SIGKILL');
    };
    child.stdout.on('data', collect);
    child.stderr.on('data', collect);
    child.on('error', collect);
    return new Promise((done) => {
      child.on('close', () => {
        done({ started: log.includes(STARTED), log });
      });
    });
  }

  remove(): void {
    this.#runtime.close();
    rmSync(this.#root, { recursive: true });
  }
}

/** gRPC messages by method. The runtime never reports ready, so the kubelet never begins to manage the machine. */
const RESPONSES: Readonly<Record<string, string>> = {
  '/runtime.v1.RuntimeService/Version': '\x0a\x050.1.0\x12\x04fake\x1a\x051.0.0\x22\x02v1',
  '/runtime.v1.ImageService/ImageFsInfo': '',
};
const UNIMPLEMENTED = '12';

function runtimeServer(): Http2Server {
  return createServer((request, response) => {
    const message = RESPONSES[request.url];
    request.resume().on('end', () => {
      response.writeHead(200, { 'content-type': 'application/grpc' });
      response.addTrailers({ 'grpc-status': message === undefined ? UNIMPLEMENTED : '0' });
      response.end(message === undefined ? '' : `\0\0\0\0${String.fromCharCode(message.length)}${message}`);
    });
  });
}
