import type { Threshold } from '../signal.ts';
import { defined } from '../text/defined.ts';
import { mitigationSettings } from './mitigation-settings.ts';
import { overrideSettings } from './overrides.ts';
import type { NodeQosDocument } from './schema.ts';

/** nodeqos' own configuration with defaults applied. Durations in milliseconds, sizes in bytes. */
export type NodeQosSettings = Readonly<ReturnType<typeof converted>>;

/** As memorySwap.swapBehavior of KubeletConfiguration. */
export type SwapBehavior = NonNullable<NodeQosDocument['memoryQos']['swap']>;

export type ForecastSettings = NodeQosSettings['forecast'];

export type KubeletAccess = NodeQosSettings['kubelet'];
export type ApiAccess = NodeQosSettings['api'];
export type RuntimeAccess = NodeQosSettings['runtime'];

/** Which NoExecute taints the node has, and whether they evict. */
export type TaintSettings = NodeQosSettings['taints'];

/** The eviction settings that are computed, rather than copied from a key of the document. */
interface ResolvedEviction {
  /** If set, replaces all of the kubelet's thresholds. */
  readonly thresholds?: readonly Threshold[];
  /** Set if `act` comes from the profile's default. Beside a kubelet, the agent then evicts through the API server or not at all. */
  readonly actsByProfile?: true;
}

export function settingsOf(document: NodeQosDocument, resolved: ResolvedEviction = {}): NodeQosSettings {
  return converted(document, resolved);
}

/** A key of the schema is a setting under the same name, unless it is converted here. */
function converted(document: NodeQosDocument, resolved: ResolvedEviction) {
  const { eviction } = document;
  const labels: ReadonlyMap<string, string> = new Map(Object.entries(eviction.protected.labels));
  return {
    ...without(document, 'apiVersion', 'kind', 'overrides'),
    pods: inMs(document.pods, 'maxAge'),
    kubelet: inMs(document.kubelet, 'deadline'),
    api: inMs(document.api, 'deadline'),
    runtime: inMs(document.runtime, 'deadline'),
    eviction: {
      ...inMs(without(eviction, 'thresholds'), 'lookahead', 'pressureTransitionPeriod', 'backOff'),
      ...defined(resolved),
      stall: inMs(eviction.stall, 'duration'),
      limits: inMs(eviction.limits, 'ownerWindow'),
      protected: { ...eviction.protected, labels },
    },
    ...defined({ overrides: overrideSettings(document.overrides) }),
    forecast: inMs(document.forecast, 'horizon', 'window'),
    ...mitigationSettings(document),
    loop: inMs(document.loop, 'interval', 'minInterval'),
  };
}

type InMs<T, Duration extends string> = {
  readonly [K in keyof T as K extends Duration ? `${K}Ms` : K]: T[K];
};

/** Appends the unit to the names of durations, which the schema has parsed to milliseconds. */
function inMs<T extends object, K extends keyof T & string>(section: T, ...durations: K[]): InMs<T, K> {
  const renamed = (key: string): string => (durations.includes(key as K) ? `${key}Ms` : key);
  return Object.fromEntries(Object.entries(section).map(([key, value]) => [renamed(key), value])) as InMs<
    T,
    K
  >;
}

function without<T extends object, K extends keyof T>(section: T, ...keys: K[]): Omit<T, K> {
  return Object.fromEntries(Object.entries(section).filter(([key]) => !keys.includes(key as K))) as Omit<
    T,
    K
  >;
}
