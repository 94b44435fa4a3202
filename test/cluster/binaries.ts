import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseMinor } from '#config/kubelet/version.ts';

const NAMES = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl'] as const;
export type BinaryName = (typeof NAMES)[number] | 'kubelet';

const PREFIX = './node_modules/.cache/kubernetes';
const INSTALL = `micromamba create -y -p ${PREFIX} -c conda-forge etcd kubernetes-server kubernetes-client`;

/** Looks in NODEQOS_KUBERNETES_BIN alone where that is set; else in the project's cache, then on the PATH. */
function find(name: BinaryName): string | undefined {
  const { NODEQOS_KUBERNETES_BIN: given, PATH = '' } = process.env;
  const folders = given === undefined ? [`${PREFIX}/bin`, ...PATH.split(':')] : [given];
  return folders.map((folder) => resolve(folder, name)).find((path) => existsSync(path));
}

/** What is missing and how to install it, in one line; undefined where all is there. */
export function missingBinaries(others: readonly BinaryName[] = []): string | undefined {
  const missing = [...new Set([...NAMES, ...others])].filter((name) => find(name) === undefined);
  return missing.length === 0 ? undefined : `${missing.join(', ')} not found; install with: ${INSTALL}`;
}

/** The path of a binary. Throws where it is missing. */
export function binary(name: BinaryName): string {
  const path = find(name);
  if (path === undefined) throw new Error(missingBinaries([name]));
  return path;
}

let minor: number | undefined;

/** The release of the binaries: 34 for v1.34.3. Throws where they are missing, so call it inside a test. */
export function kubernetesMinor(): number {
  if (minor !== undefined) return minor;
  const said = execFileSync(binary('kube-apiserver'), ['--version'], { encoding: 'utf8' }).trim();
  minor = parseMinor(said.replace('Kubernetes ', ''));
  if (minor === undefined) throw new Error(`kube-apiserver --version names no release: ${said}`);
  return minor;
}
