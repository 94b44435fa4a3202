import { mergePatch } from '../source.ts';
import {
  asRecord,
  isList,
  isRecord,
  type PlainRecord,
  type PlainValue,
  valueAt,
} from '../text/plain-value.ts';
import { FORMER_THROTTLING_FACTOR, withDefaults, withDefaultThresholds } from './defaults.ts';
import { type FieldType, fieldInAnyCase, KUBELET_FIELDS, struct } from './fields.ts';
import { isGateOn } from './gates.ts';
import { textAt } from './values.ts';

/** The layers of configuration that a kubelet is started with. */
export interface Layers {
  /** undefined without `--config`. */
  readonly main: PlainRecord | undefined;
  /** undefined without `--config-dir`. An empty directory is not the same: the merge still runs. */
  readonly dropIns: readonly PlainRecord[] | undefined;
  readonly flags: PlainRecord;
}

interface Merged {
  readonly configuration: PlainRecord;
  /** The feature gates after each step. The kubelet checks them every time, so a later layer cannot repair them. */
  readonly steps: readonly PlainRecord[];
}

/** The kubelet's order: main file, defaults, drop-ins as merge patches, defaults again, flags. */
export function mergeLayers({ main, dropIns, flags }: Layers, minor: number): Merged {
  const defaulted = (record: PlainRecord): PlainRecord =>
    withDefaults(record, (gate) => isGateOn(gatesOf(flags, record), gate, minor));
  const base = defaulted(main === undefined ? {} : withDefaultThresholds(withResolvedLogDirectory(main)));
  const patched = dropIns === undefined ? base : defaulted(applyDropIns(base, dropIns, minor));
  // A flag replaces its whole field, except for feature gates.
  const configuration = { ...patched, ...flags, ...gatesOf(patched, flags) };
  return { configuration, steps: [gatesOf(flags, base), gatesOf(flags, patched), configuration] };
}

function gatesOf(lower: PlainRecord, upper: PlainRecord): PlainRecord {
  return { featureGates: { ...asRecord(lower['featureGates']), ...asRecord(upper['featureGates']) } };
}

/**
 * The kubelet resolves a relative podLogsDir in the main file, but not in a drop-in, against that file's directory. The rules
 * only check the path's form, so any absolute path will do here.
 */
function withResolvedLogDirectory(main: PlainRecord): PlainRecord {
  const path = textAt(main, 'podLogsDir');
  if (path === '' || path.startsWith('/')) return main;
  return {
    ...main,
    podLogsDir: `/${path
      .split('/')
      .filter((part) => !/^\.{0,2}$/.test(part))
      .join('/')}`,
  };
}

function applyDropIns(base: PlainRecord, dropIns: readonly PlainRecord[], minor: number): PlainRecord {
  // The base is serialised from Go's struct, which has dropped unknown fields and omits empty lists (`omitempty`).
  const kept = Object.entries(base).filter(
    ([key, value]) =>
      Object.hasOwn(KUBELET_FIELDS, key) && value !== null && !(isList(value) && value.length === 0),
  );
  const patched = dropIns.reduce<PlainRecord>(mergePatch, Object.fromEntries(kept));
  // Add the pre-1.37 default factor only if some key sets the factor: the default wins over a key in the wrong letter case.
  const hasFactor = Object.keys(patched).some((key) => key.toLowerCase() === 'memorythrottlingfactor');
  const former: PlainRecord =
    minor < 37 && hasFactor ? { memoryThrottlingFactor: FORMER_THROTTLING_FACTOR } : {};
  return asRecord(foldCase({ ...former, ...patched }, struct(KUBELET_FIELDS))) ?? {};
}

/** encoding/json matches field names in any case and reads the merged keys in sorted order, so the last spelling wins. */
function foldCase(value: PlainValue, type: FieldType): PlainValue {
  if (type.kind === 'list' && isList(value)) return value.map((item) => foldCase(item, type.item));
  if (type.kind !== 'struct' || !isRecord(value)) return value;
  const folded: Record<string, PlainValue> = {};
  for (const key of Object.keys(value).sort()) {
    const field = fieldInAnyCase(type.fields, key);
    if (field === undefined) continue;
    const child = foldCase(valueAt(value, key) ?? null, field.type);
    const earlier = folded[field.name];
    folded[field.name] = isRecord(child) && isRecord(earlier) ? mergePatch(earlier, child) : child;
  }
  return folded;
}
