import type { Forecast, ForecastEntry, ForecastNotice } from '#agent/model/forecast.ts';
import { humanDuration } from '#agent/text/human.ts';
import type { Signal } from '#config/signal.ts';
import type { Open } from '#config/text/open-enum.ts';
import { amountText, valueText } from '../signals/usage.ts';

export function forecastEntry({ threshold: { signal, type, value }, ...rest }: Forecast): ForecastEntry {
  return { signal, type, value, ...rest };
}

/** Describes a forecast: the time left, the rate of decline, and the growing pods. */
export function forecastText({
  signal,
  type,
  value,
  timeLeftMs,
  fallPerSecond,
  growing,
}: ForecastEntry): string {
  const when = timeLeftMs < 1000 ? 'at any moment' : `in about ${humanDuration(timeLeftMs)}`;
  const text = `${signal} will reach its ${type} threshold of ${valueText(signal, value)} ${when}, falling by ${rateText(signal, fallPerSecond)}`;
  if (growing === undefined) return text;
  const pods = growing.map(
    (pod) => `${pod.namespace}/${pod.name} grows by ${rateText(signal, pod.growthPerSecond)}`,
  );
  return `${text}; ${pods.length === 0 ? 'no single pod accounts for it' : pods.join(', ')}`;
}

export function noticeText({ forecast, over }: ForecastNotice): string {
  if (!over) {
    const text = forecastText(forecastEntry(forecast));
    return forecast.growing === undefined ? `${text}; which pods cause it is not known yet` : text;
  }
  const { signal, type, value } = forecast.threshold;
  return `${signal} is no longer expected to reach its ${type} threshold of ${valueText(signal, value)} soon`;
}

function rateText(signal: Open<Signal>, perSecond: number): string {
  const [seconds, unit] = perSecond * 60 < 10 ? [3600, 'h'] : [60, 'min'];
  return `${amountText(signal, BigInt(Math.round(perSecond * seconds)))}/${unit}`;
}
