import { taintText } from '#agent/decide/taints/taint.ts';
import type { Screen } from '#agent/io.ts';
import type { DeviceName } from '#agent/model/device.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { drawTable } from '#agent/tools/shared/print.ts';
import { deviceId } from '../rules/fit/devices.ts';
import type {
  DevicePodEntry,
  DeviceReport,
  DeviceTaintEntry,
  PendingClaimEntry,
} from '../rules/taints/device-report.ts';
import { tolerationText } from '../rules/taints/taint-report.ts';

export const ALREADY_TERMINATING = 'no: already terminating';

/** Tables of tainted devices, claims and pods. Empty tables are omitted. */
export function devicesTable(report: DeviceReport, screen: Screen): string {
  const { devices, claims, pendingClaims, devicePods } = report;
  if (devices.length + claims.length + pendingClaims.length + devicePods.length === 0)
    return '\nNo device has a taint.\n';
  const fit = { fit: { column: 0, screen } };
  return [
    ...table(['DEVICE', 'ALLOCATABLE', 'TAINTS'], devices, fit, (one) => [
      deviceId(one),
      one.allocatable ? 'yes' : 'no',
      one.taints.map(taintText).join(', '),
    ]),
    ...table(['CLAIM', 'RESERVABLE', 'BECAUSE OF'], claims, fit, ({ namespace, name, firstUntolerated }) => [
      `${namespace}/${name}`,
      firstUntolerated === null ? 'yes' : 'no',
      firstUntolerated === null ? '-' : ofDevice(firstUntolerated),
    ]),
    ...table(
      ['PENDING CLAIM', 'REQUEST', 'FREE DEVICES IT TOLERATES', 'NOT TOLERATED'],
      pendingClaims,
      fit,
      pendingRow,
    ),
    ...table(['POD', 'STAYS', 'DECIDED BY'], devicePods, fit, (pod) => [
      `${pod.namespace}/${pod.name}`,
      stays(pod),
      decider(pod),
    ]),
  ].join('');
}

function table<T>(
  head: readonly string[],
  things: readonly T[],
  form: Parameters<typeof drawTable>[2],
  row: (thing: T) => readonly string[],
): readonly string[] {
  return things.length === 0 ? [] : [`\n${drawTable(head, things.map(row), form)}`];
}

function pendingRow({
  namespace,
  name,
  request,
  tolerated,
  untolerated,
}: PendingClaimEntry): readonly string[] {
  return [
    `${namespace}/${name}`,
    request,
    tolerated.length === 0 ? 'none' : truncatedList(tolerated.map(deviceId)),
    untolerated.length === 0 ? '-' : truncatedList(untolerated.map(ofDevice)),
  ];
}

function ofDevice(thing: DeviceName & { readonly taint: DeviceTaintEntry }): string {
  return `${taintText(thing.taint)} of ${deviceId(thing)}`;
}

function stays({ noExecute, evictAt, evictAfterSeconds, terminating }: DevicePodEntry): string {
  if (terminating === true) return ALREADY_TERMINATING;
  if (noExecute === 'stay') return 'yes';
  return evictAt === null ? `until ${evictAfterSeconds ?? 0n} s after the taint` : `until ${evictAt}`;
}

function decider({ decidedBy }: DevicePodEntry): string {
  if (decidedBy === null) return '-';
  const { toleration } = decidedBy;
  return toleration === null ? ofDevice(decidedBy) : `${ofDevice(decidedBy)}, ${tolerationText(toleration)}`;
}
