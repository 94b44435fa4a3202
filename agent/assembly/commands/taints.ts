import { type Warning, warning } from '../../../cgroup/warning.ts';
import {
  type AdmissionPlugin,
  withAdmissionPlugin,
  withAutomaticTolerations,
} from '../../decide/taints/automatic-tolerations.ts';
import { type DeviceReport, deviceReport } from '../../decide/taints/device-report.ts';
import { isCordonTaint, type TaintEdits } from '../../decide/taints/taint.ts';
import { type TaintReport, taintReport } from '../../decide/taints/taint-report.ts';
import { withTolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import { EXIT, Failure } from '../../exit.ts';
import { withClusterObjects } from '../../inputs/load-node.ts';
import { nodeObjectOf } from '../../inputs/machine.ts';
import { type LoadContext, type NodeParams } from '../../inputs/params.ts';
import { podsOnNode } from '../../inputs/pods.ts';
import { type NodeObject } from '../../model/node.ts';
import { readDevices } from '../../observe/devices/read-devices.ts';

interface TaintsParams {
  readonly of: NodeParams;
  readonly edits: TaintEdits;
  /** Add the tolerations that a cluster adds to pods. */
  readonly withDefaults: boolean;
  readonly admissionPlugins: readonly AdmissionPlugin[];
  /** Files with ResourceSlices, ResourceClaims and DeviceTaintRules. */
  readonly deviceFiles: readonly string[] | undefined;
}

interface TaintsAnswer {
  readonly report: TaintReport;
  readonly devices: DeviceReport | undefined;
  readonly warnings: readonly Warning[];
}

/** `nodeqos taints`. Throws Failure: 64 without a Node, 65 for malformed files and edits that do not fit the node, 66 and 77. */
export async function simulateTaints(params: TaintsParams, context: LoadContext): Promise<TaintsAnswer> {
  const { edits, deviceFiles } = params;
  const { machine, files, pods: listed } = await withClusterObjects(params.of, context);
  const node = nodeObjectOf(machine, undefined);
  if (node === undefined)
    throw new Failure(EXIT.usage, 'taints needs a Node: give --from-cluster NODE or --node FILE');
  const podSource = listed.text ?? listed.source;
  const read =
    podSource === undefined ? { pods: [], warnings: [] } : await podsOnNode(podSource, files, node, context);
  const pods = read.pods.map((pod) =>
    params.admissionPlugins.reduce(
      withAdmissionPlugin,
      params.withDefaults ? withAutomaticTolerations(pod) : pod,
    ),
  );
  const report = taintReport(node, pods, edits);
  if (!report.ok) throw new Failure(EXIT.badData, `${machine.nodeFile ?? node.name}: ${report.message}`);
  const found = deviceFiles && readDevices(deviceFiles);
  return {
    report: report.value,
    devices: found && deviceReport(found.snapshot, node.name, pods),
    warnings: [
      ...withTolerationWarnings([...read.warnings, ...cordonStays(node, edits)], pods),
      ...(found?.warnings ?? []),
    ],
  };
}

/** Removing the taint does not uncordon the node, which a user may not expect. */
function cordonStays({ name, isUnschedulable }: NodeObject, { remove }: TaintEdits): readonly Warning[] {
  const isRemoved = remove.some(({ key, effect = 'NoSchedule' }) =>
    isCordonTaint({ key, value: '', effect }),
  );
  if (!isUnschedulable || !isRemoved) return [];
  const message = `node ${name}: spec.unschedulable is true, which keeps pods away without the taint too; kubectl uncordon ends that`;
  return [warning('cordon-stays', message)];
}
