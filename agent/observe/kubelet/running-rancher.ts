import { type FileTree, rootRelative, textOf } from '#cgroup/tree/file-tree.ts';
import {
  agentDirectory,
  dataDirOption,
  RANCHER_DISTRIBUTIONS,
  RANCHER_UNITS,
  type RancherDistribution,
  type RancherNode,
} from '#config/kubelet/rancher.ts';
import { readFirstDocument } from '#config/text/document.ts';
import { asRecord, asString } from '#config/text/plain-value.ts';
import { isNodeService, type RootProcess } from './processes.ts';

export type RunningRancher = Omit<RancherNode, 'kubeletArguments'>;

const UNIT_DIRECTORIES = ['etc/systemd/system', 'usr/local/lib/systemd/system', 'usr/lib/systemd/system'];

/** The distribution that a process of this name belongs to. */
export function rancherNamed(name: string): RancherDistribution | undefined {
  return RANCHER_DISTRIBUTIONS.find((prefix) => name.startsWith(prefix));
}

/** The node's k3s or RKE2 among these processes. */
export function runningRancher(
  files: FileTree,
  processes: readonly RootProcess[],
): RunningRancher | undefined {
  for (const { pid, name } of processes.toReversed()) {
    const distribution = rancherNamed(name);
    if (distribution === undefined || !isNodeService(files, pid)) continue;
    // Both replace their command line with a title, such as `k3s server`. The same program also serves as kubectl.
    const words = textOf(files, `proc/${pid}/cmdline`).split(/[\0 ]/);
    if (words.some((word) => word === 'server' || word === 'agent'))
      return { distribution, dataDir: dataDirOption(words) ?? configuredDataDir(files, distribution) };
  }
  return undefined;
}

/**
 * The k3s or RKE2 that is installed, whether or not it runs. Its pods keep running while it is stopped. A unit shows it before its
 * first start, and also if only its command line names its data directory.
 */
export function installedRancher(files: FileTree): RancherDistribution | undefined {
  return RANCHER_DISTRIBUTIONS.find((distribution) => {
    const agent = agentDirectory({ distribution, dataDir: configuredDataDir(files, distribution) });
    const units = UNIT_DIRECTORIES.flatMap((directory) =>
      RANCHER_UNITS[distribution].map((unit) => `${directory}/${unit}`),
    );
    return [rootRelative(agent), ...units].some((path) => files.inodeOf(path) !== undefined);
  });
}

/** The last `data-dir` in config.yaml and its drop-ins. */
function configuredDataDir(files: FileTree, distribution: RancherDistribution): string | undefined {
  const main = `etc/rancher/${distribution}/config.yaml`;
  const listing = files.readDirectory(`${main}.d`);
  const dropIns = listing.kind === 'read' ? listing.files.filter((name) => /\.ya?ml$/i.test(name)) : [];
  return [main, ...dropIns.toSorted().map((name) => `${main}.d/${name}`)]
    .map((file) => {
      const reading = readFirstDocument({ file, text: textOf(files, file) });
      return 'diagnostic' in reading ? undefined : asString(asRecord(reading.document?.value)?.['data-dir']);
    })
    .findLast((dataDir) => dataDir !== undefined);
}
