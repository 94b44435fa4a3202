// The log text for evictions being turned on or off. Alongside a kubelet, `enforce` alone does not say whether pods are evicted.

import { isDiskSignal } from '#agent/decide/signals/usage.ts';
import type { EvictionSetup, ReportedEvictionMode } from '#agent/model/agent-event.ts';
import { thresholdAmountText } from '#agent/text/threshold-amount.ts';
import { isProtectThreshold, type Threshold } from '#config/signal.ts';

export function evictionModeText(
  { evictions, because, taints }: ReportedEvictionMode,
  setup: EvictionSetup | undefined,
): string {
  const forPressure = modeText(evictions, because);
  const forTaints = taints && modeText(taints.evictions, taints.because);
  return [
    `evictions: ${forPressure}`,
    ...(forTaints === undefined ? [] : [`for taints: ${forTaints === forPressure ? 'the same' : forTaints}`]),
    ...(setup === undefined ? [] : setupTexts(setup)),
  ].join('; ');
}

function modeText(evictions: ReportedEvictionMode['evictions'], because: string | undefined): string {
  if (evictions === 'on') return 'enabled';
  const mode = evictions === 'dry' ? 'dry-run only' : 'disabled';
  return because === undefined ? mode : `${mode} (${because})`;
}

const NO_DISK_USAGE = "the pods' disk usage is not measured";

function setupTexts({ thresholds, isWithoutStorage, evictor, hasKubelet }: EvictionSetup): readonly string[] {
  const configured = thresholds.filter(({ derived }) => !derived);
  const unmeasured = configured.filter(({ signal }) => isWithoutStorage === true && isDiskSignal(signal));
  const evicting = configured.filter((one) => !unmeasured.includes(one));
  const remedy = hasKubelet ? ' (stats.source: kubelet:URL has it)' : '';
  const signals = [...new Set(unmeasured.map(({ signal }) => signal))];
  return [
    `thresholds: ${evicting.map(thresholdText).join(', ') || 'none'}`,
    ...(signals.length === 0
      ? []
      : [`no pod is evicted for ${signals.join(' or ')}, since ${NO_DISK_USAGE}${remedy}`]),
    `evictor: ${evictor}`,
    ...(hasKubelet || evictor === 'api' ? [] : ['no kubelet runs here, so nodeqos kills pods itself']),
  ];
}

function thresholdText(threshold: Threshold): string {
  const { signal, type, value } = threshold;
  const text = `${signal} < ${thresholdAmountText(value, signal)}`;
  if (isProtectThreshold(threshold)) return `${text} (from the profile)`;
  return type === 'soft' ? `${text} (soft)` : text;
}
