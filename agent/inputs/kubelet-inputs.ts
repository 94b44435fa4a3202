import { type Stats, statSync } from 'node:fs';
import { posix } from 'node:path';
import { type FileTree, rootRelative } from '#cgroup/tree/file-tree.ts';
import type { Diagnostic } from '#config/diagnostic.ts';
import type { KubeletFlags } from '#config/kubelet/flags.ts';
import { CONFIGZ_REMEDY } from '#config/kubelet/nested.ts';
import { PLATFORMS } from '#config/kubelet/platforms.ts';
import { dropInDirectory, RANCHER_DISTRIBUTIONS, rancherFlags } from '#config/kubelet/rancher.ts';
import {
  type KubeletNote,
  type KubeletReading,
  type KubeletReadOptions,
  readKubeletConfiguration,
} from '#config/kubelet/read.ts';
import { type KubeletVersion, rulesMinor } from '#config/kubelet/version.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import type { PublishedKubelet } from '../model/node.ts';
import { isClusterSource } from '../model/pod.ts';
import {
  type KubeletConfigurationTexts,
  type KubeletFilePaths,
  readKubeletFiles,
} from '../observe/files/configuration-files.ts';
import type { RunningKubelet } from '../observe/kubelet/running-kubelet.ts';
import type { RunningRancher } from '../observe/kubelet/running-rancher.ts';
import { kubeletEvidenceOf } from './kubelet-evidence.ts';
import { memoizeLast } from './memoize.ts';
import type { ConfigurationFiles } from './params.ts';
import { type InputRoot } from './root.ts';

/** All inputs from which a kubelet's settings are derived. */
export interface KubeletInputs extends KubeletConfigurationTexts, KubeletReadOptions {
  /** The paths inside the root that apply where the command line names none. */
  readonly paths: KubeletFilePaths;
  /** Notes on how the files were found, if they are not in the usual place. */
  readonly notes: readonly string[];
  /** A warning, set if the command line names the running kubelet's own file, and so leaves out its flags or drop-ins. */
  readonly leftOut?: Diagnostic;
}

type Location = Pick<KubeletInputs, 'paths' | 'notes' | 'flags'>;

const DEFAULT_FILE = PLATFORMS.kubeadm.file;

/** Where the kubelet's settings can come from. */
export interface KubeletSources {
  readonly files: ConfigurationFiles;
  /** undefined when offline. */
  readonly root: InputRoot | undefined;
  readonly nodeqos: NodeQosSettings;
}

/** Whether the command line names a main file that takes the place of the node's own configuration. */
export function namesKubeletFile({ kubelet, kubeletText, areMounted }: ConfigurationFiles): boolean {
  return kubeletText !== undefined || (kubelet !== undefined && areMounted !== true);
}

/**
 * Finds the kubelet's files, flags and version. The files come from the first of these that has any: the command line, the
 * capture, nodeqos.yaml, the running kubelet's flags, the usual places. Throws Failure 66 and 77.
 */
export function kubeletInputs(
  { files, root, nodeqos }: KubeletSources,
  published: PublishedKubelet | undefined,
): KubeletInputs {
  if (files.keptKubelet !== undefined) return { notes: [], ...files.keptKubelet };
  const { captured, files: tree } = root ?? {};
  const isNamed = namesKubeletFile(files);
  const configured = { paths: nodeqos.kubeletConfiguration, notes: [] };
  const running = root?.kubelet.process;
  const version = versionOf(files, root, published, running);
  const rancherArguments = isNamed || running !== undefined ? undefined : publishedFlags(published, root);
  if (captured !== undefined && (files.kubelet ?? files.kubeletText ?? files.kubeletDropIns) === undefined) {
    const texts = { ...defined({ main: captured.kubeletMain }), dropIns: captured.kubeletDropIns };
    const flags = captured.kubeletStartup?.flags ?? rancherArguments;
    return { ...configured, ...texts, ...captured.kubeletStartup, flags, version, isRedacted: true };
  }
  const hasKubelet = isReadByKubelet(root, nodeqos);
  const flags = running?.flags ?? rancherArguments;
  if (files.areMounted === true)
    return { ...configured, ...mountedFiles(files, flags), flags, version, hasKubelet };
  const kept = keptFiles(files, root);
  if (kept !== undefined) return { ...kept, notes: [], flags, version, hasKubelet };
  const location = isNamed ? configured : locate(root, configured.paths, flags);
  return {
    ...location,
    ...locatedFiles(files, tree, location.paths),
    leftOut: leftOutWarning(files, configured.paths, tree, running),
    version,
    hasKubelet,
    isRedacted: captured !== undefined && !isNamed,
  };
}

/**
 * Whether the files are in use by a kubelet, which has therefore accepted them. Offline, they may be a draft, unless the pods
 * come from a cluster.
 */
function isReadByKubelet(root: InputRoot | undefined, nodeqos: NodeQosSettings): boolean {
  return root === undefined
    ? isClusterSource(nodeqos.pods.source)
    : kubeletEvidenceOf({ root, nodeqos }) !== undefined;
}

/**
 * Returns the last files read if they came from below /proc/PID and the kubelet is not running, since those paths vanish with its
 * process.
 */
function keptFiles(
  { lastKubeletFiles: last }: ConfigurationFiles,
  root: InputRoot | undefined,
): ConfigurationFiles['lastKubeletFiles'] {
  if (last === undefined || root?.kubelet.running !== undefined) return undefined;
  return [last.paths.file, last.paths.dropInDir].some((path) => path?.startsWith('/proc/'))
    ? last
    : undefined;
}

/** The flags that k3s or RKE2 passes to its embedded kubelet, which only the Node shows. */
function publishedFlags(
  published: PublishedKubelet | undefined,
  root: InputRoot | undefined,
): KubeletReadOptions['flags'] {
  const tree = root?.files;
  const rancher = published?.rancher;
  if (rancher === undefined) return undefined;
  const node = { ...rancher, dataDir: rancher.dataDir ?? root?.kubelet.rancher?.dataDir };
  const flags = rancherFlags(node);
  const configDir = dropInDirectory(node);
  // A release without the drop-in directory passes `config` and `config-dir` to its kubelet as they are.
  const isOlderRelease =
    tree !== undefined &&
    flags.config !== undefined &&
    exists(tree, flags.config) &&
    !exists(tree, configDir);
  return isOlderRelease
    ? flags
    : { file: flags.file, fields: flags.fields, ...defined({ rootDir: flags.rootDir }), configDir };
}

/** Reads the files at `paths`, except where the command line names others. */
function locatedFiles(
  { kubelet, kubeletDropIns, kubeletText }: ConfigurationFiles,
  tree: FileTree | undefined,
  paths: KubeletFilePaths,
): KubeletConfigurationTexts {
  const texts = readKubeletFiles(
    { ...defined({ root: tree }), kubeletConfig: kubelet, kubeletConfigDir: kubeletDropIns },
    kubeletText === undefined ? paths : { ...paths, file: undefined },
  );
  return { ...texts, ...defined({ main: kubeletText }) };
}

/**
 * Reads the mounted files that the kubelet uses, as far as its flags show that. A path that the node lacks is mounted as an empty
 * file or directory.
 */
function mountedFiles(
  { kubelet, kubeletDropIns }: ConfigurationFiles,
  flags: KubeletReadOptions['flags'],
): KubeletConfigurationTexts {
  const found = (path: string | undefined): Stats | undefined =>
    path === undefined ? undefined : statSync(path, { throwIfNoEntry: false });
  const file = found(kubelet);
  const readsFiles = flags === undefined || (flags.config ?? flags.configDir) !== undefined;
  const readsDropIns = flags === undefined || flags.configDir !== undefined;
  return readKubeletFiles(
    {
      kubeletConfig: readsFiles && file?.isFile() === true && file.size > 0 ? kubelet : undefined,
      kubeletConfigDir: readsDropIns && found(kubeletDropIns) !== undefined ? kubeletDropIns : undefined,
    },
    { file: undefined },
  );
}

/**
 * The file or directory that the kubelet reads but nodeqos has not read. `path` is undefined if the kubelet's flags are unknown
 * too.
 */
export function unreadFiles({
  main,
  dropIns,
  hasDropInDirectory,
  flags,
}: KubeletInputs): { readonly path: string | undefined; readonly isDirectory: boolean } | undefined {
  if (flags === undefined)
    return main === undefined && dropIns.length === 0 ? { path: undefined, isDirectory: false } : undefined;
  if (flags.config !== undefined && main === undefined) return { path: flags.config, isDirectory: false };
  // An empty drop-in directory is normal, unless it is the kubelet's only configuration.
  const hasDropIns = dropIns.length > 0 || (hasDropInDirectory === true && flags.config !== undefined);
  return flags.configDir === undefined || hasDropIns
    ? undefined
    : { path: flags.configDir, isDirectory: true };
}

function versionOf(
  { kubeletMinor }: ConfigurationFiles,
  root: InputRoot | undefined,
  published: PublishedKubelet | undefined,
  running: RunningKubelet | undefined,
): KubeletVersion | undefined {
  if (kubeletMinor !== undefined) return { minor: kubeletMinor, source: 'option' };
  const captured = root?.captured?.kubeletStartup?.version;
  if (captured?.source === 'option') return captured;
  if (published?.minor !== undefined) return { minor: published.minor, source: 'node' };
  return running?.minor === undefined ? captured : { minor: running.minor, source: 'process' };
}

/** Finds the paths of the kubelet's files. Without a kubelet process, `flags` are those that k3s or RKE2 has published on its Node. */
function locate(
  root: InputRoot | undefined,
  configured: KubeletFilePaths,
  flags: KubeletFlags | undefined,
): Location {
  const [tree, running] = [root?.files, root?.kubelet.process];
  if (tree !== undefined && running !== undefined) return locateByFlags(tree, configured, running);
  // Under k3s or RKE2, ignore a file at the default path: it is left over from kubeadm, or has been copied into the drop-ins.
  const file = configured.file === DEFAULT_FILE ? undefined : configured.file;
  const inDropIns = (dropInDir: string | undefined): KubeletFilePaths => ({
    file,
    dropInDir: configured.dropInDir ?? dropInDir,
  });
  if (flags !== undefined)
    return { paths: { ...inDropIns(flags.configDir), file: file ?? flags.config }, flags, notes: [] };
  const dropInDir = tree && rancherDropIns(tree, configured, root?.kubelet.rancher);
  if (tree === undefined || dropInDir === undefined) return { paths: configured, notes: [] };
  const note = `${tree.nameOf(rootRelative(dropInDir))}: the kubelet's drop-ins are here, but its flags from kubelet-arg show only on its Node, which was not read; nodeqos gets it through api.kubeconfig, or from --node FILE`;
  return { paths: inDropIns(dropInDir), notes: [note] };
}

/** The drop-in directory of a running k3s or RKE2, else of an installed one if there is no other configuration. */
function rancherDropIns(
  tree: FileTree,
  configured: KubeletFilePaths,
  running: RunningRancher | undefined,
): string | undefined {
  if (running !== undefined) return [dropInDirectory(running)].find((path) => exists(tree, path));
  if (configured.file !== DEFAULT_FILE || configured.dropInDir !== undefined || exists(tree, DEFAULT_FILE))
    return undefined;
  return RANCHER_DISTRIBUTIONS.map((name) => PLATFORMS[name].dropInDir).find(
    (path) => tree.readDirectory(rootRelative(path)).kind === 'read',
  );
}

function locateByFlags(
  tree: FileTree,
  configured: KubeletFilePaths,
  { pid, flags }: RunningKubelet,
): Location {
  const notes: string[] = [];
  const visible = (flag: string, path: string | undefined): string | undefined => {
    if (path === undefined) return undefined;
    // The kubelet may have a mount namespace of its own, as on Talos.
    const places = path.startsWith('/')
      ? [posix.normalize(path), posix.join(`/proc/${pid}/root`, path)]
      : [`/proc/${pid}/cwd/${path}`];
    const found = places.find((place) => exists(tree, place));
    if (found === undefined)
      notes.push(
        `${flags.file}: the running kubelet's ${flag} ${path} is not visible from here, so it is not read; ${CONFIGZ_REMEDY}`,
      );
    else if (found !== DEFAULT_FILE) notes.push(`${flags.file}: the running kubelet has ${flag} ${path}`);
    return found;
  };
  // Fall back to the default file if the kubelet's --config is not visible, but use no file if the kubelet has no --config.
  const file =
    configured.file === DEFAULT_FILE
      ? flags.config && (visible('--config', flags.config) ?? DEFAULT_FILE)
      : configured.file;
  return {
    paths: { file, dropInDir: configured.dropInDir ?? visible('--config-dir', flags.configDir) },
    flags,
    notes,
  };
}

/**
 * Warns if the command line names the running kubelet's own file. A named file replaces the whole configuration, including flags
 * and drop-ins, which suits a what-if but is a surprise here.
 */
function leftOutWarning(
  files: ConfigurationFiles,
  configured: KubeletFilePaths,
  tree: FileTree | undefined,
  running: RunningKubelet | undefined,
): Diagnostic | undefined {
  const file = files.kubelet ?? files.kubeletText?.file;
  if (file === undefined || tree === undefined || running === undefined) return undefined;
  const own = locateByFlags(tree, { file: DEFAULT_FILE }, running).paths;
  if (own.file === undefined || !isSameFile(file, tree.nameOf(rootRelative(own.file)))) return undefined;
  const { fields, configDir } = running.flags;
  const flagged = Object.keys(fields).sort();
  const lacksDropIns =
    configDir !== undefined &&
    (files.kubeletDropIns ?? configured.dropInDir) === undefined &&
    !isEmptyDirectory(tree, own.dropInDir ?? configDir);
  const parts = [
    ...(flagged.length > 0 ? [`flags for ${flagged.join(', ')}`] : []),
    ...(lacksDropIns ? [`drop-ins in ${configDir}`] : []),
  ];
  const message = `the running kubelet overrides this file with its ${parts.join(' and its ')}, which are left out because the file is named; to include them, run the command without naming it`;
  return parts.length === 0 ? undefined : { file, path: '', message };
}

function isSameFile(path: string, other: string): boolean {
  try {
    const [a, b] = [statSync(path, { bigint: true }), statSync(other, { bigint: true })];
    return a.dev === b.dev && a.ino === b.ino;
  } catch {
    return false;
  }
}

function isEmptyDirectory(tree: FileTree, path: string): boolean {
  const listing = tree.readDirectory(rootRelative(path));
  return listing.kind === 'read' && listing.files.length + listing.directories.length === 0;
}

function exists(tree: FileTree, path: string): boolean {
  return tree.inodeOf(rootRelative(path)) !== undefined;
}

const parseKubeletConfiguration = memoizeLast(readKubeletConfiguration);

/**
 * Parses the inputs. `strict` checks whether the kubelet would start, and `lenient` only whether nodeqos can work with its
 * settings.
 */
export function readKubeletInputs(inputs: KubeletInputs, mode: 'strict' | 'lenient'): KubeletReading {
  const { main, dropIns, version, skipped = [], leftOut } = inputs;
  const reading = parseKubeletConfiguration(main, dropIns, { ...inputs, isLenient: mode === 'lenient' });
  const minor = rulesMinor(version);
  const asNote = (message: string): KubeletNote => ({ message });
  const unmodelled =
    version === undefined || version.minor === minor
      ? []
      : [`kubelet 1.${version.minor} is not modelled, so its configuration is read as by 1.${minor}`];
  return {
    ...reading,
    warnings: [...(leftOut === undefined ? [] : [leftOut]), ...skipped, ...reading.warnings],
    notes: [...inputs.notes.map(asNote), ...(reading.notes ?? []), ...unmodelled.map(asNote)],
  };
}
