import type { PlainRecord, PlainValue } from '../text/plain-value.ts';
import { type FieldType, fieldInAnyCase, KUBELET_FIELDS } from './fields.ts';
import { parseBoolean } from './values.ts';

/** Flags whose name is not simply the field's name with dashes. */
const RENAMED = new Map([
  ['event-qps', 'eventRecordQPS'],
  ['image-gc-high-threshold', 'imageGCHighThresholdPercent'],
  ['image-gc-low-threshold', 'imageGCLowThresholdPercent'],
  ['minimum-image-ttl-duration', 'imageMinimumGCAge'],
  ['pod-manifest-path', 'staticPodPath'],
  ['pod-max-pids', 'podPidsLimit'],
  ['registry-qps', 'registryPullQPS'],
  ['reserved-cpus', 'reservedSystemCPUs'],
  ['rotate-server-certificates', 'serverTLSBootstrap'],
]);

/** A kubelet's command line, as far as it concerns its configuration. */
export interface KubeletFlags {
  /** Where it was read, for messages. */
  readonly file: string;
  /** `--config`. */
  readonly config?: string;
  /** `--config-dir`. */
  readonly configDir?: string;
  /** `--root-dir`. */
  readonly rootDir?: string;
  /** The top-level fields that flags set. */
  readonly fields: PlainRecord;
}

/** Whether a flag sets the hard thresholds, so that `evictionHard` in a file has no effect. */
export function hasEvictionHardFlag(flags: KubeletFlags | undefined): boolean {
  return flags !== undefined && 'evictionHard' in flags.fields;
}

/** The top-level field behind a flag name such as `eviction-hard`. */
export function fieldOfFlag(flag: string): ReturnType<typeof fieldInAnyCase> {
  return fieldInAnyCase(KUBELET_FIELDS, RENAMED.get(flag.replace(/^--/, '')) ?? flag.replace(/[-_]/g, ''));
}

/** Parses arguments as pflag does: `--name=value`, `--name value`, `_` for `-`, and lists and maps that add up if repeated. */
export function parseKubeletFlags(file: string, args: readonly string[]): KubeletFlags {
  const given = new Map<string, string[]>();
  for (const [index, argument] of args.entries()) {
    const [, spelled, inline] = /^--([\w-]+)(?:=(.*))?$/s.exec(argument) ?? [];
    if (spelled === undefined) continue;
    const name = spelled.replaceAll('_', '-');
    const next = fieldOfFlag(name)?.type.kind === 'boolean' ? 'true' : args[index + 1];
    given.set(name, [...(given.get(name) ?? []), inline ?? next ?? '']);
  }
  const fields = [...given].flatMap(([name, texts]): [string, PlainValue][] => {
    const field = fieldOfFlag(name);
    return field === undefined
      ? []
      : [[field.name, SPECIAL_SYNTAX.get(name)?.(texts) ?? flagValue(texts, field.type)]];
  });
  const [config = '', configDir = '', rootDir = ''] = ['config', 'config-dir', 'root-dir'].map((name) =>
    given.get(name)?.at(-1),
  );
  return {
    file,
    ...(config === '' ? {} : { config }),
    ...(configDir === '' ? {} : { configDir }),
    ...(rootDir === '' ? {} : { rootDir }),
    fields: Object.fromEntries(fields),
  };
}

const SPECIAL_SYNTAX = new Map<string, (texts: readonly string[]) => PlainValue>([
  // 0:memory=1Gi,hugepages-2Mi=2Gi;1:memory=2Gi
  [
    'reserved-memory',
    (texts) =>
      items(texts.join(';'), ';').map((entry) => {
        const [node, limits = ''] = entry.split(':');
        return { numaNode: Number(node), limits: Object.fromEntries(flagPairs(limits)) };
      }),
  ],
  // key=value:Effect,key:Effect
  [
    'register-with-taints',
    (texts) =>
      items(texts.at(-1) ?? '', ',').map((entry) => {
        const [pair = '', effect = ''] = entry.split(':');
        const [key = '', value = ''] = pair.split('=');
        return { key, value, effect };
      }),
  ],
]);

/** Converts a flag's values to its field's type. A value that does not fit stays a string, which the type check then reports. */
function flagValue(texts: readonly string[], type: FieldType): PlainValue {
  const last = texts.at(-1) ?? '';
  switch (type.kind) {
    case 'boolean':
      return parseBoolean(last) ?? last;
    case 'integer':
      return /^[-+]?[0-9]+$|^0x[0-9a-f]+$/i.test(last) ? Number(last) : last;
    case 'list':
      return items(texts.join(',').replaceAll('"', ''), ',');
    case 'map':
      return Object.fromEntries(
        flagPairs(texts.join(',')).map(([key, text]) => [key, flagValue([text], type.item)]),
      );
    default:
      return last;
  }
}

function items(text: string, separator: string): readonly string[] {
  return text.split(separator).filter((item) => item !== '');
}

/** The entries of `cpu=1,memory=1Gi` or `memory.available<1Gi`. */
export function flagPairs(text: string): readonly (readonly [string, string])[] {
  return items(text, ',').map((item) => {
    const [key = '', value = ''] = item.split(/[<=](.*)/s);
    return [key.trim(), value.trim()];
  });
}
