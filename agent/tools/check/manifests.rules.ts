// Finds the agents in rendered manifests, and works out the arguments, variables and files that their containers would get.

import type { Diagnostic, TextFile } from '#config/diagnostic.ts';
import { entriesAt, fieldAt, listAt, textAt } from '#config/kubelet/values.ts';
import type { KeyPath, StructuredDocument } from '#config/text/document.ts';
import { asList, asRecord, asString, type PlainValue } from '#config/text/plain-value.ts';
import { cpuShortage } from './cpu-request.rules.ts';
import { type NodeSelection, nodeSelectionOf, sharedNodeLabels } from './node-selection.rules.ts';

/** The container of a DaemonSet that runs nodeqos. */
export interface ManifestAgent {
  /** Absent if the manifest sets no namespace. */
  readonly namespace?: string;
  readonly name: string;
  /** The arguments of nodeqos with their variables expanded; undefined if a wrapper such as a shell hides them. */
  readonly words?: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Variables that the arguments refer to but that are not defined. Kubernetes passes such a reference on unexpanded. */
  readonly undefinedVariables: readonly string[];
  /** In mount order, so a later mount hides the files of an earlier one. */
  readonly mounts: readonly VolumeMount[];
  /** The names of the ConfigMaps that the pod refers to. */
  readonly configMapNames: readonly string[];
  /** The Helm chart's warnings about values that contradict each other. The rendered objects would not show these otherwise. */
  readonly chartWarnings: readonly Diagnostic[];
  readonly nodes: NodeSelection;
  /** Whether an init container runs `nodeqos reset`. */
  readonly resets: boolean;
  /** Set if the container gets too little CPU to keep memory free. */
  readonly cpuShortage?: string;
  /** Creates a diagnostic that points to `field` of the container. */
  at(field: KeyPath, message: string): Diagnostic;
  /** Creates a diagnostic that points to the DaemonSet. */
  about(message: string): Diagnostic;
}

export interface VolumeMount {
  readonly path: string;
  /** The index in `volumeMounts`. */
  readonly index: number;
  /** The mount's files, keyed by their paths in the container. */
  readonly files: ReadonlyMap<string, TextFile>;
  /** The volumes, ConfigMaps and keys that the manifests lack. The pod cannot start unless they are created in some other way. */
  readonly missing: readonly string[];
  /** Whether the mount has content that the manifests do not show, as a hostPath does. */
  readonly isOpaque: boolean;
}

interface ManifestObject {
  readonly value: PlainValue;
  readonly document: StructuredDocument;
  /** The object's path within its document, which may be a List. */
  readonly path: KeyPath;
}

/** Looks up the data of a ConfigMap in the DaemonSet's namespace. Returns undefined if the manifests do not contain it. */
type ConfigMaps = (name: string) => ReadonlyMap<string, TextFile> | undefined;

const PROGRAM = /(?:^|\/)nodeqos(?:\.mjs)?$/;
const REFERENCE = /\$\$|\$\(([^()]+)\)/g;
/** A placeholder for a value that only the cluster knows. It is valid as a node's name and as the host of a URL. */
const SET_BY_CLUSTER = 'node.invalid';
/** The chart writes one warning per line into this annotation of its DaemonSet. */
const CHART_WARNINGS = 'nodeqos.dev/values-warnings';

/** Finds the nodeqos agents in the documents. Returns undefined if there is no DaemonSet at all. */
export function agentsIn(
  file: string,
  documents: readonly StructuredDocument[],
): readonly ManifestAgent[] | undefined {
  const objects = documents.flatMap(objectsOf);
  const ofKind = (kind: string): readonly ManifestObject[] =>
    objects.filter(({ value }) => textAt(value, 'kind') === kind);
  const daemonSets = ofKind('DaemonSet');
  if (daemonSets.length === 0) return undefined;
  return daemonSets.flatMap(
    (daemonSet) => agentOf(file, daemonSet, configMapsBeside(daemonSet, ofKind('ConfigMap'))) ?? [],
  );
}

/** An error for each earlier DaemonSet that can put a second agent on one of this agent's nodes, or that has its name. */
export function sharedNodeErrors(agent: ManifestAgent, all: readonly ManifestAgent[]): readonly Diagnostic[] {
  const remedy = 'use a single release of the chart, with pools';
  return all.slice(0, all.indexOf(agent)).flatMap((other) => {
    const name = manifestObjectName(other);
    if (name === manifestObjectName(agent))
      return agent.about(`it is defined twice, and a cluster can have only one of the two; ${remedy}`);
    const labels = sharedNodeLabels(agent.nodes, other.nodes);
    if (labels === undefined) return [];
    const example = labels.length === 0 ? '' : `, such as one labelled ${labels.join(',')}`;
    return agent.about(
      `it can run on the same node as DaemonSet ${name}${example}, but a node can have only one agent; ${remedy}, or make their node selectors exclude each other`,
    );
  });
}

/** `namespace/name`, or the name alone if the manifest has no namespace. */
export function manifestObjectName({ namespace, name }: Pick<ManifestAgent, 'namespace' | 'name'>): string {
  return namespace === undefined ? name : `${namespace}/${name}`;
}

export function isAtOrBelow(path: string, top: string): boolean {
  return `${path}/`.startsWith(top === '/' ? top : `${top}/`);
}

function absolutePath(...parts: readonly string[]): string {
  const names = parts.flatMap((part) => part.split('/')).filter((name) => name !== '' && name !== '.');
  return `/${names.join('/')}`;
}

function objectsOf(document: StructuredDocument): readonly ManifestObject[] {
  const { value } = document;
  if (textAt(value, 'kind') !== 'List') return [{ value, document, path: [] }];
  return listAt(value, 'items').map((item, index) => ({ value: item, document, path: ['items', index] }));
}

function identityOf({ value }: ManifestObject): Pick<ManifestAgent, 'namespace' | 'name'> {
  return { namespace: asString(fieldAt(value, 'metadata.namespace')), name: textAt(value, 'metadata.name') };
}

function configMapsBeside(daemonSet: ManifestObject, configMaps: readonly ManifestObject[]): ConfigMaps {
  const own = identityOf(daemonSet).namespace;
  return (wanted) => {
    const found = configMaps.findLast((one) => {
      const { name, namespace = own } = identityOf(one);
      return name === wanted && namespace === (own ?? namespace);
    });
    if (found === undefined) return undefined;
    const place = `ConfigMap ${manifestObjectName(identityOf(found))}`;
    const texts = entriesAt(found.value, 'data').map(([key, text]) => [key, asString(text) ?? ''] as const);
    return new Map(texts.map(([key, text]) => [key, { file: `${place}, key ${key}`, text }]));
  };
}

function agentOf(file: string, daemonSet: ManifestObject, configMaps: ConfigMaps): ManifestAgent | undefined {
  const pod = fieldAt(daemonSet.value, 'spec.template.spec');
  const containers = listAt(pod, 'containers');
  const candidates = containers.filter(runsNodeqos);
  const container = candidates.find((one) => wordsOf(one)?.includes('run')) ?? candidates[0];
  if (container === undefined) return undefined;
  const hasServiceLinks = fieldAt(pod, 'enableServiceLinks') !== false;
  const { env, lookUp, isComplete } = variablesOf(container, configMaps, hasServiceLinks);
  const words = wordsOf(container);
  const references = (words ?? []).flatMap((word) =>
    [...word.matchAll(REFERENCE)].flatMap(([, name]) => name ?? []),
  );
  const identity = identityOf(daemonSet);
  const path = [...daemonSet.path, 'spec', 'template', 'spec', 'containers', containers.indexOf(container)];
  return {
    ...identity,
    words: words?.map((word) => expanded(word, lookUp)),
    env: Object.fromEntries(env),
    undefinedVariables: isComplete
      ? [...new Set(references.filter((name) => lookUp(name) === undefined))]
      : [],
    mounts: listAt(container, 'volumeMounts')
      .map((mount, index) => mountOf(mount, index, listAt(pod, 'volumes'), configMaps))
      .toSorted((a, b) => a.path.length - b.path.length),
    configMapNames: configMapNamesIn(pod),
    chartWarnings: chartWarningsOf(file, daemonSet),
    nodes: nodeSelectionOf(pod),
    resets: listAt(pod, 'initContainers').some((one) => runsNodeqos(one) && wordsOf(one)?.includes('reset')),
    cpuShortage: cpuShortage(container, pod),
    at: (field, message) => ({
      file,
      ...(daemonSet.document.positionOf([...path, ...field]) ?? daemonSet.document.positionOf(path)),
      path: `DaemonSet ${manifestObjectName(identity)}, ${field[0] ?? ''}`,
      message,
    }),
    about: (message) => ({
      file,
      ...daemonSet.document.positionOf([...daemonSet.path, 'metadata', 'name']),
      path: `DaemonSet ${manifestObjectName(identity)}`,
      message,
    }),
  };
}

function configMapNamesIn(value: PlainValue | undefined): readonly string[] {
  const entries = Object.entries(asRecord(value) ?? {});
  return [
    ...(asList(value) ?? []).flatMap(configMapNamesIn),
    ...entries.flatMap(([key, child]) =>
      /^configMap(?:Ref|KeyRef)?$/.test(key) ? [textAt(child, 'name')] : configMapNamesIn(child),
    ),
  ];
}

function chartWarningsOf(file: string, { value, document, path }: ManifestObject): readonly Diagnostic[] {
  const text = asString(asRecord(fieldAt(value, 'metadata.annotations'))?.[CHART_WARNINGS]) ?? '';
  const position = document.positionOf([...path, 'metadata', 'annotations', CHART_WARNINGS]);
  return text
    .split('\n')
    .filter((message) => message !== '')
    .map((message) => ({ file, ...position, path: 'Helm values', message }));
}

function stringsAt(value: PlainValue, field: string): readonly string[] {
  return listAt(value, field).map((word) => asString(word) ?? '');
}

function runsNodeqos(container: PlainValue): boolean {
  const image = textAt(container, 'image')
    .replace(/@.*/, '')
    .replace(/:[^/]*$/, '');
  return [textAt(container, 'name'), image, ...stringsAt(container, 'command')].some((word) =>
    PROGRAM.test(word),
  );
}

/**
 * The arguments that nodeqos would get, or undefined if a wrapper hides them. The image's entrypoint is nodeqos, and its default
 * argument is `run`.
 */
function wordsOf(container: PlainValue): readonly string[] | undefined {
  const [command, args] = [stringsAt(container, 'command'), stringsAt(container, 'args')];
  if (command.length === 0) return args.length === 0 ? ['run'] : args;
  const program = command.findIndex((word) => PROGRAM.test(word) && !word.includes(' '));
  return program === -1 ? undefined : [...command.slice(program + 1), ...args];
}

type VariableLookup = (name: string) => string | undefined;

interface Variables {
  /** The variables that the manifests define. */
  readonly env: ReadonlyMap<string, string>;
  /** Looks up a variable in `env`, or else among those that the kubelet adds for Services. */
  readonly lookUp: VariableLookup;
  /** False if `envFrom` names a source that the manifests do not show. */
  readonly isComplete: boolean;
}

/**
 * Returns a placeholder value if the kubelet may define this variable for a Service. The kubelet always defines the API server's
 * variables. With `enableServiceLinks`, it also defines those of every Service in the pod's namespace, which need not be in the
 * manifests.
 */
function serviceVariable(name: string, hasServiceLinks: boolean): string | undefined {
  if (!hasServiceLinks && !/^KUBERNETES_(?:SERVICE|PORT)/.test(name)) return undefined;
  if (/_SERVICE_HOST$|_PORT_\d+_[A-Z]+_ADDR$/.test(name)) return SET_BY_CLUSTER;
  if (/_SERVICE_PORT(?:_|$)|_PORT_\d+_[A-Z]+_PORT$/.test(name)) return '443';
  if (/_PORT_\d+_[A-Z]+_PROTO$/.test(name)) return 'tcp';
  return /^KUBERNETES_PORT$|_PORT_\d+_[A-Z]+$/.test(name) ? `tcp://${SET_BY_CLUSTER}:443` : undefined;
}

function variablesOf(container: PlainValue, configMaps: ConfigMaps, hasServiceLinks: boolean): Variables {
  const env = new Map<string, string>();
  const lookUp: VariableLookup = (name) => env.get(name) ?? serviceVariable(name, hasServiceLinks);
  let isComplete = true;
  for (const source of listAt(container, 'envFrom')) {
    const data = configMaps(textAt(source, 'configMapRef.name'));
    isComplete &&= data !== undefined;
    for (const [key, { text }] of data ?? []) env.set(textAt(source, 'prefix') + key, text);
  }
  for (const variable of listAt(container, 'env')) {
    const from = fieldAt(variable, 'valueFrom');
    const entry = configMaps(textAt(from, 'configMapKeyRef.name'))?.get(textAt(from, 'configMapKeyRef.key'));
    const value =
      from === undefined ? expanded(textAt(variable, 'value'), lookUp) : (entry?.text ?? SET_BY_CLUSTER);
    env.set(textAt(variable, 'name'), value);
  }
  return { env, lookUp, isComplete };
}

/** Expands `$(NAME)` as the kubelet does: `$$` is a dollar sign, and an unknown name stays as it is. */
function expanded(text: string, lookUp: VariableLookup): string {
  return text.replaceAll(REFERENCE, (whole, name: string | undefined) =>
    name === undefined ? '$' : (lookUp(name) ?? whole),
  );
}

function mountOf(
  mount: PlainValue,
  index: number,
  volumes: readonly PlainValue[],
  configMaps: ConfigMaps,
): VolumeMount {
  const path = absolutePath(textAt(mount, 'mountPath'));
  const name = textAt(mount, 'name');
  const volume = volumes.find((one) => textAt(one, 'name') === name);
  const sources = fieldAt(volume, 'projected') === undefined ? [volume] : listAt(volume, 'projected.sources');
  const references = sources.map((source) => fieldAt(source, 'configMap')).filter((one) => one !== undefined);
  const contents = references.map((reference) => contentOf(reference, configMaps));
  const top = absolutePath(textAt(mount, 'subPath'));
  const files = contents
    .flatMap((content) => content.files)
    .map(([inVolume, text]) => [absolutePath(inVolume), text] as const)
    .filter(([inVolume]) => isAtOrBelow(inVolume, top));
  return {
    path,
    index,
    files: new Map(files.map(([inVolume, text]) => [absolutePath(path, inVolume.slice(top.length)), text])),
    missing: volume === undefined ? [`the volume ${name}`] : contents.flatMap((content) => content.missing),
    isOpaque: volume !== undefined && references.length < sources.length,
  };
}

/** The files of a ConfigMap by their paths in the volume. */
function contentOf(
  reference: PlainValue,
  configMaps: ConfigMaps,
): { readonly files: readonly (readonly [string, TextFile])[]; readonly missing: readonly string[] } {
  const name = textAt(reference, 'name');
  const isOptional = fieldAt(reference, 'optional') === true;
  const data = configMaps(name);
  if (data === undefined) return { files: [], missing: isOptional ? [] : [`ConfigMap ${name}`] };
  const items = listAt(reference, 'items').map((item) => ({
    key: textAt(item, 'key'),
    path: textAt(item, 'path'),
  }));
  if (items.length === 0) return { files: [...data], missing: [] };
  return {
    files: items.flatMap(({ key, path }) => {
      const text = data.get(key);
      return text === undefined ? [] : [[path, text] as const];
    }),
    missing: items
      .filter(({ key }) => !isOptional && !data.has(key))
      .map(({ key }) => `the key ${key} of ConfigMap ${name}`),
  };
}
