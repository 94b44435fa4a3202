import type { ConfigProblem, ConfigProblems, Diagnostic, TextFile } from '../diagnostic.ts';
import { diagnosticIn, mergePatch, readSource, repeatedKindError, type Source } from '../source.ts';
import { readDocuments } from '../text/document.ts';
import { isRecord, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import { formatPath, type KeyPath, type Position, type StructuredDocument } from '../text/position.ts';
import {
  CONFIGZ_REMEDY,
  containsConfiguration,
  flagListPath,
  isTalosDocument,
  nestedSettingsProblem,
  userDataError,
} from './nested.ts';
import { entriesAt, fieldAt, listAt, textAt } from './values.ts';

const IDENTITY = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };

/** The kind of document that a KubeletConfiguration was embedded in, such as a ConfigMap or a /configz response. */
export interface Wrapper {
  readonly description: string;
  /** `running`: what a kubelet reports. `patch`: settings that a platform adds to its own. */
  readonly kind: 'file' | 'running' | 'patch';
  /** The platform's own hard thresholds, if it merges those of the patch into them by key. */
  readonly evictionHard?: PlainRecord;
  /** The fields that the platform does not allow in a patch. */
  readonly refused?: readonly string[];
  /** The `kind` that the document must have, if the field's name is too common to identify the wrapper. */
  readonly inKind?: string;
}

const SET_BY_TALOS = [
  ...['apiVersion', 'kind', 'authentication', 'authorization', 'port', 'rotateCertificates', 'resolvConf'],
  ...[
    'cgroupRoot',
    'kubeletCgroups',
    'systemCgroups',
    'protectKernelDefaults',
    'seccompDefault',
    'staticPodPath',
  ],
];

/** The fields at which a configuration is embedded as a map. */
const EMBEDDED: Readonly<Record<string, Wrapper>> = {
  kubeletconfig: { description: "a kubelet's /configz", kind: 'running' },
  'spec.kubeletConfig': {
    description: 'an OpenShift KubeletConfig',
    kind: 'patch',
    refused: ['featureGates', 'failSwapOn', 'memorySwap.swapBehavior'],
  },
  config: {
    description: 'a Talos KubeletConfig',
    kind: 'patch',
    inKind: 'KubeletConfig',
    refused: SET_BY_TALOS,
  },
  'machine.kubelet.extraConfig': {
    description: 'a Talos machine configuration',
    kind: 'patch',
    refused: SET_BY_TALOS,
  },
  'spec.kubelet.config': {
    description: 'an EKS NodeConfig',
    kind: 'patch',
    evictionHard: { 'memory.available': '100Mi', 'nodefs.available': '10%', 'nodefs.inodesFree': '5%' },
  },
};

type Opened =
  | { readonly source: Source; readonly warnings: readonly Diagnostic[]; readonly wrapper?: Wrapper }
  | { readonly errors: readonly Diagnostic[] };

interface Candidate {
  readonly source: Source;
  readonly wrapper: Wrapper;
}

/**
 * Opens a KubeletConfiguration. A main file may also be a wrapper that contains exactly one. Settings in any other place are
 * refused with their key, since adding apiVersion and kind would only hide them.
 */
export function openKubeletFile(input: TextFile, role: 'main' | 'drop-in'): Opened {
  const plain = readSource(input, IDENTITY, 'needed');
  if ('source' in plain) return nestedError([plain.source]) ?? plain;
  const userData = userDataError(input);
  if (userData !== undefined) return { errors: [userData] };
  const reading = readDocuments(input);
  if ('diagnostic' in reading) return { errors: [reading.diagnostic] };
  const documents = sourcesOf(input.file, reading.documents);
  const [taken, ...others] = role === 'main' ? candidatesOfFile(documents, input.text) : [];
  if (taken === undefined) return separatorError(documents, input.text) ?? nestedError(documents) ?? plain;
  if (others.length > 0) {
    return {
      errors: [taken, ...others].map(({ source, wrapper }) =>
        diagnosticIn([source], {
          path: [],
          message: `${wrapper.description} is one of ${others.length + 1} kubelet configurations in this file; keep only the node's, or ${CONFIGZ_REMEDY}`,
        }),
      ),
    };
  }
  return (
    versionError(taken) ??
    nestedError([taken.source]) ?? {
      ...taken,
      warnings: [...documents.flatMap(unreadFlags), ...refusedFields(taken)],
    }
  );
}

function sourcesOf(file: string, documents: readonly StructuredDocument[]): readonly Source[] {
  return documents.flatMap((document) =>
    isRecord(document.value) ? [{ file, document, record: document.value }] : [],
  );
}

/** A missing `---` hides a configuration behind the kind of the next document, in the file itself or in an embedded text. */
function separatorError(documents: readonly Source[], fileText: string): Opened | undefined {
  const errorsIn = (source: Source): readonly Diagnostic[] =>
    [repeatedKindError(source) ?? innerSources(source, fileText).flatMap(errorsIn)].flat();
  const errors = documents.flatMap(errorsIn);
  return errors.length === 0 ? undefined : { errors };
}

/** The items of a List, and the documents in embedded texts. */
function innerSources(source: Source, fileText: string): readonly Source[] {
  return [
    ...listAt(source.record, 'items').flatMap((item, index) => below(source, ['items', index], item)),
    ...embeddedTexts(source.record).flatMap(([path, text]) => parseEmbedded(source, path, text, fileText)),
  ];
}

function nestedError(sources: readonly Source[]): Opened | undefined {
  const errors = sources.flatMap((source) => {
    const problem = nestedSettingsProblem(source.record);
    return problem === undefined ? [] : [diagnosticIn([source], problem)];
  });
  return errors.length === 0 ? undefined : { errors };
}

function versionError({ source, wrapper }: Candidate): Opened | undefined {
  const version = textAt(source.record, 'apiVersion');
  if (wrapper.kind !== 'file' || version === IDENTITY.apiVersion) return undefined;
  const message = `is ${version === '' ? 'missing' : JSON.stringify(version)}; write ${IDENTITY.apiVersion}`;
  return { errors: [diagnosticIn([source], { path: ['apiVersion'], message })] };
}

function unreadFlags(source: Source): readonly Diagnostic[] {
  const path = flagListPath(source.record);
  const message = `these flags override the configuration, but nodeqos does not read them; for the effective settings, ${CONFIGZ_REMEDY}`;
  return path === undefined ? [] : [diagnosticIn([source], { path, message })];
}

function refusedFields({ source, wrapper }: Candidate): readonly Diagnostic[] {
  const message = `the platform refuses this field in ${wrapper.description}; remove it`;
  return (wrapper.refused ?? [])
    .filter((field) => fieldAt(source.record, field) !== undefined)
    .map((field) => diagnosticIn([source], { path: field.split('.'), message }));
}

function candidatesOfFile(documents: readonly Source[], fileText: string): readonly Candidate[] {
  const explicit = documents.flatMap((source) => candidatesIn(source, fileText));
  return explicit.length > 0
    ? explicit
    : documents.flatMap(withEmptyExtraConfig).flatMap((source) => candidatesIn(source, fileText));
}

/**
 * Adds an empty extraConfig to a Talos machine configuration without one. Returns nothing for any other document, or if it has
 * kubelet settings in another place.
 */
function withEmptyExtraConfig(source: Source): readonly Source[] {
  if (source.record['version'] !== 'v1alpha1' || !isRecord(source.record['machine'])) return [];
  if ((fieldAt(source.record, 'machine.kubelet.extraConfig') ?? null) !== null) return [];
  // Talos has a clusterDNS of its own, which would look like a misplaced setting of the kubelet.
  const record = mergePatch(source.record, { machine: { kubelet: { extraConfig: {}, clusterDNS: null } } });
  return nestedSettingsProblem(record) === undefined ? [{ ...source, record }] : [];
}

function candidatesIn(source: Source, fileText: string): readonly Candidate[] {
  const record: PlainRecord = isTalosDocument(source.record)
    ? { ...source.record, config: source.record['config'] ?? {} }
    : source.record;
  if (record['kind'] === IDENTITY.kind)
    return [{ source, wrapper: { description: 'the KubeletConfiguration document', kind: 'file' } }];
  return [
    ...Object.entries(EMBEDDED)
      .filter(([, { inKind = record['kind'] }]) => inKind === record['kind'])
      .flatMap(([field, wrapper]) =>
        below(source, field.split('.'), fieldAt(record, field)).map((inner) => ({
          source: { ...inner, record: completed(inner.record, wrapper) },
          wrapper: { ...wrapper, description: `${field} of ${wrapper.description}` },
        })),
      ),
    ...listAt(record, 'items')
      .flatMap((item, index) => below(source, ['items', index], item))
      .flatMap((item) => candidatesIn(item, fileText)),
    ...embeddedTexts(record).flatMap(([path, text]) =>
      parseEmbedded(source, path, text, fileText)
        .flatMap((inner) => candidatesIn(inner, fileText))
        .map((found) => ({
          ...found,
          wrapper: {
            ...found.wrapper,
            description: `${formatPath(path)} of a ${textAt(record, 'kind') || 'document'}`,
          },
        })),
    ),
  ];
}

function completed(record: PlainRecord, { kind, evictionHard }: Wrapper): PlainRecord {
  if (kind === 'running') return asRunning(record);
  const explicit = record['evictionHard'] ?? {};
  return evictionHard && isRecord(explicit)
    ? { ...record, evictionHard: { ...evictionHard, ...explicit } }
    : record;
}

/**
 * /configz is already defaulted and omits what is empty, so absent thresholds mean none. An excerpt, recognised by the lack
 * of a field that every kubelet reports, is defaulted like a file.
 */
function asRunning(record: PlainRecord): PlainRecord {
  return 'syncFrequency' in record
    ? { evictionHard: {}, enforceNodeAllocatable: [], ...record, mergeDefaultEvictionSettings: false }
    : record;
}

/** The map at a path as a source of its own. */
function below({ file, document }: Source, path: KeyPath, value: PlainValue | undefined): readonly Source[] {
  if (!isRecord(value)) return [];
  const duplicates = document.duplicates
    .filter((duplicate) => path.every((key, index) => duplicate.path[index] === key))
    .map((duplicate) => ({ ...duplicate, path: duplicate.path.slice(path.length) }));
  return sourcesOf(file, [
    { value, duplicates, positionOf: (inner) => document.positionOf([...path, ...inner]) },
  ]);
}

/** The values of a ConfigMap and the files of a MachineConfig that hold a configuration. */
function embeddedTexts(record: PlainRecord): readonly (readonly [KeyPath, string])[] {
  const files = 'spec.config.storage.files';
  return [
    ...entriesAt(record, 'data').map(([key, value]): [KeyPath, string] => [
      ['data', key],
      typeof value === 'string' ? value : '',
    ]),
    ...listAt(record, files).map((file, index): [KeyPath, string] => [
      [...files.split('.'), index, 'contents', 'source'],
      dataUrlText(textAt(file, 'contents.source')),
    ]),
  ].filter(([, text]) => containsConfiguration(text));
}

/** RFC 2397; empty for any other URL and for a malformed one. */
function dataUrlText(url: string): string {
  const [, type = '', data = ''] = /^data:([^,]*),(.*)$/s.exec(url) ?? [];
  try {
    const text = decodeURIComponent(data);
    return type.endsWith(';base64')
      ? new TextDecoder().decode(Uint8Array.from(atob(text), (byte) => byte.charCodeAt(0)))
      : text;
  } catch {
    return '';
  }
}

/** Positions in a block scalar map to the file's own lines. In a quoted or encoded string they all point at its key. */
function parseEmbedded(outer: Source, path: KeyPath, text: string, fileText: string): readonly Source[] {
  const reading = readDocuments({ file: outer.file, text });
  if ('diagnostic' in reading) return [];
  const key = outer.document.positionOf(path) ?? { line: 1, column: 1 };
  const fileLines = fileText.split(/\r?\n/);
  const ownLines = text.split('\n');
  const inFile = ({ line, column }: Position): Position => {
    const own = ownLines[line - 1] ?? '';
    const shown = fileLines[key.line + line - 1] ?? '';
    return shown.trimStart() === own.trimStart()
      ? { line: key.line + line, column: column + shown.length - own.length }
      : key;
  };
  return sourcesOf(
    outer.file,
    reading.documents.map((document) => ({
      value: document.value,
      duplicates: document.duplicates.map((duplicate) => ({ ...duplicate, ...inFile(duplicate) })),
      positionOf: (inner) => {
        const position = document.positionOf(inner);
        return position && inFile(position);
      },
    })),
  );
}

/** The configuration inside a wrapper, with apiVersion and kind; undefined if the file is not a wrapper. */
export function unwrappedConfiguration(input: TextFile): PlainRecord | undefined {
  const opened = openKubeletFile(input, 'main');
  return 'wrapper' in opened ? { ...opened.source.record, ...IDENTITY } : undefined;
}

/**
 * Adjusts the problems for a platform's patch. If the platform may fix a problem with a field that the patch omits, it becomes a
 * warning and loses its advice, which was based on the kubelet's defaults and could keep the real kubelet from starting.
 */
export function asProblemsOfPatch(
  { errors, warnings }: ConfigProblems,
  patch: PlainRecord,
  wrapper: Wrapper,
): ConfigProblems {
  const omitted = ({ needs = [] }: ConfigProblem): readonly string[] =>
    needs.filter((field) => fieldAt(patch, field) === undefined);
  const softened = (problem: ConfigProblem): ConfigProblem => {
    const fields = omitted(problem).join(', ');
    const [rule] = problem.message.split('; ');
    const message = `${rule ?? ''}; the platform may set ${fields}, so ${CONFIGZ_REMEDY}`;
    return fields === '' ? problem : { ...problem, message };
  };
  const isOfLostDefaults = ({ path }: ConfigProblem): boolean => formatPath(path) === 'evictionHard';
  return {
    errors: errors.filter((problem) => omitted(problem).length === 0),
    warnings: [
      ...warnings.filter((problem) => wrapper.evictionHard === undefined || !isOfLostDefaults(problem)),
      ...errors.filter((problem) => omitted(problem).length > 0),
    ].map(softened),
  };
}
