// Finds the agents in rendered manifests, and works out the arguments, variables and files that their containers would get.

import type { Diagnostic, TextFile } from '#config/diagnostic.ts';
import { entriesAt, fieldAt, listAt, textAt } from '#config/kubelet/values.ts';
import type { KeyPath, StructuredDocument } from '#config/text/document.ts';
import { asString, type PlainValue } from '#config/text/plain-value.ts';

/** The container of a DaemonSet that runs nodeqos. */
export interface ManifestAgent {
  /** Absent if the manifest leaves it to kubectl. */
  readonly namespace?: string;
  readonly name: string;
  /** The arguments of nodeqos with their variables expanded; undefined if a wrapper such as a shell hides them. */
  readonly words?: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The names that the arguments refer to and that no variable has. Kubernetes passes such a reference on as it is. */
  readonly undefinedVariables: readonly string[];
  /** In the order of mounting, so that a later one hides the files of an earlier one. */
  readonly mounts: readonly Mount[];
  /** A diagnostic at this field of the container. */
  at(field: KeyPath, message: string): Diagnostic;
}

export interface Mount {
  readonly path: string;
  /** The index in `volumeMounts`. */
  readonly index: number;
  /** By their paths in the container. */
  readonly files: ReadonlyMap<string, TextFile>;
  /** What keeps the pod from starting, unless it is created in some other way. */
  readonly missing: readonly string[];
  /** It has content that the manifests do not show, such as that of a host path. */
  readonly isOpaque: boolean;
}

interface ManifestObject {
  readonly value: PlainValue;
  readonly document: StructuredDocument;
  /** Where it is in its document, which may be a List. */
  readonly path: KeyPath;
}

/** The data of a ConfigMap in the DaemonSet's namespace; undefined if the manifests do not have it. */
type ConfigMaps = (name: string) => ReadonlyMap<string, TextFile> | undefined;

const PROGRAM = /(?:^|\/)nodeqos(?:\.mjs)?$/;
const REFERENCE = /\$\$|\$\(([^()]+)\)/g;
/** Stands for a value that only the cluster knows. It is valid as a node's name and as the host of a URL. */
const SET_BY_CLUSTER = 'node.invalid';

/** Undefined if there is no DaemonSet at all. */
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

/** `namespace/name`, or the name alone if the manifest has no namespace. */
export function qualified({ namespace, name }: Pick<ManifestAgent, 'namespace' | 'name'>): string {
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
    const place = `ConfigMap ${qualified(identityOf(found))}`;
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
  const { env, isComplete } = variablesOf(container, configMaps);
  const words = wordsOf(container);
  const references = (words ?? []).flatMap((word) =>
    [...word.matchAll(REFERENCE)].flatMap(([, name]) => name ?? []),
  );
  const identity = identityOf(daemonSet);
  const path = [...daemonSet.path, 'spec', 'template', 'spec', 'containers', containers.indexOf(container)];
  return {
    ...identity,
    words: words?.map((word) => expanded(word, env)),
    env: Object.fromEntries(env),
    undefinedVariables: isComplete ? [...new Set(references.filter((name) => !env.has(name)))] : [],
    mounts: listAt(container, 'volumeMounts')
      .map((mount, index) => mountOf(mount, index, listAt(pod, 'volumes'), configMaps))
      .toSorted((a, b) => a.path.length - b.path.length),
    at: (field, message) => ({
      file,
      ...(daemonSet.document.positionOf([...path, ...field]) ?? daemonSet.document.positionOf(path)),
      path: `DaemonSet ${qualified(identity)}, ${field[0] ?? ''}`,
      message,
    }),
  };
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

/** The image's entrypoint is nodeqos, and its default argument is `run`. */
function wordsOf(container: PlainValue): readonly string[] | undefined {
  const [command, args] = [stringsAt(container, 'command'), stringsAt(container, 'args')];
  if (command.length === 0) return args.length === 0 ? ['run'] : args;
  const program = command.findIndex((word) => PROGRAM.test(word) && !word.includes(' '));
  return program === -1 ? undefined : [...command.slice(program + 1), ...args];
}

/** `isComplete` is false if `envFrom` names a source that the manifests do not show. */
function variablesOf(
  container: PlainValue,
  configMaps: ConfigMaps,
): { readonly env: ReadonlyMap<string, string>; readonly isComplete: boolean } {
  const env = new Map<string, string>();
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
      from === undefined ? expanded(textAt(variable, 'value'), env) : (entry?.text ?? SET_BY_CLUSTER);
    env.set(textAt(variable, 'name'), value);
  }
  return { env, isComplete };
}

/** Expands `$(NAME)` as the kubelet does: `$$` is a dollar sign, and an unknown name stays as it is. */
function expanded(text: string, env: ReadonlyMap<string, string>): string {
  return text.replaceAll(REFERENCE, (whole, name: string | undefined) =>
    name === undefined ? '$' : (env.get(name) ?? whole),
  );
}

function mountOf(
  mount: PlainValue,
  index: number,
  volumes: readonly PlainValue[],
  configMaps: ConfigMaps,
): Mount {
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
