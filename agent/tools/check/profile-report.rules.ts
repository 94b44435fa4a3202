// Reports the effective value and the source of each setting that a profile has a default for.
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { PROTECT } from '#config/nodeqos/profile.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';
import type { ConfiguredAt } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { memoryQosPolicy } from '#config/policy.ts';

type Value = string | number | boolean;

/** One setting for which the profile has a default. */
export interface ProfileSetting {
  readonly key: string;
  /** The effective value. */
  readonly value: Value;
  readonly profileValue: Value;
  /** `withheld` means that the profile's value is not applied, because it depends on another setting, which `needs` names. */
  readonly source: 'profile' | 'stated' | 'kubelet' | 'withheld';
  /** The file that sets the value explicitly. */
  readonly file?: string;
  readonly line?: number;
  readonly needs?: string;
}

export interface ProfileReport {
  readonly name: Profile;
  /** Empty for `kubelet`, which changes no default. */
  readonly settings: readonly ProfileSetting[];
}

type Sections = typeof PROTECT;
type Key = { [Name in keyof Sections]: `${Name}.${keyof Sections[Name] & string}` }[keyof Sections];

const NEEDS: Readonly<Partial<Record<Key, string>>> = {
  'memoryQos.reservationPolicy': 'memoryQos.protection: safe',
  'loop.pollMemory': 'stats.source: cgroup and a loop.minInterval below loop.interval',
  'forecast.announce': 'six ticks within forecast.window',
};

export function profileReport(
  kubelet: KubeletSettings,
  nodeqos: NodeQosSettings,
  configuredAt: ConfiguredAt = new Map(),
): ProfileReport {
  if (nodeqos.profile === 'kubelet') return { name: nodeqos.profile, settings: [] };
  const values = valuesInForce(kubelet, nodeqos);
  const settings = Object.entries(PROTECT).flatMap(([section, defaults]) =>
    Object.entries<Value>(defaults).map(([name, profileValue]): ProfileSetting => {
      const key = `${section}.${name}` as Key;
      const setting = { key, value: values[key], profileValue };
      const place = configuredAt.get(key);
      if (place !== undefined) return { ...setting, source: 'stated', ...place };
      if (isSetByKubelet(key, setting.value, kubelet, nodeqos)) return { ...setting, source: 'kubelet' };
      const needs = NEEDS[key];
      return setting.value === profileValue || needs === undefined
        ? { ...setting, source: 'profile' }
        : { ...setting, source: 'withheld', needs };
    }),
  );
  return { name: nodeqos.profile, settings };
}

function valuesInForce(kubelet: KubeletSettings, nodeqos: NodeQosSettings): Record<Key, Value> {
  const policy = memoryQosPolicy(kubelet, nodeqos);
  return {
    'memoryQos.reservationPolicy': policy.memoryReservationPolicy,
    'memoryQos.protection': policy.protection,
    'stuckContainers.mode': nodeqos.stuckContainers.mode,
    'eviction.availability': nodeqos.eviction.availability,
    'eviction.withinRequests': nodeqos.eviction.withinRequests,
    'eviction.alongsideKubelet': nodeqos.eviction.alongsideKubelet,
    'loop.pollMemory': nodeqos.loop.pollMemory,
    'forecast.announce': nodeqos.forecast.announce,
  };
}

/** Whether the kubelet's configuration or release would give the setting this value even without the profile. */
function isSetByKubelet(key: Key, value: Value, kubelet: KubeletSettings, nodeqos: NodeQosSettings): boolean {
  if (key === 'memoryQos.protection') return value === 'kubelet';
  if (key !== 'memoryQos.reservationPolicy') return false;
  if (kubelet.unmodelled?.includes('protection') === true) return true;
  const without = valuesInForce(kubelet, { ...nodeqos, profile: 'kubelet' })[key];
  return value === without && value !== 'None';
}
