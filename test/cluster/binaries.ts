import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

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
