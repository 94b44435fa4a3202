import type { StatusRequests } from '../../model/pod.ts';
import type { Fields } from '../fields.ts';

/**
 * What the status of a container, or of a pod, says of requests that were allocated and that the runtime was told; one that
 * is empty says nothing. Throws FieldFault.
 */
export function readStatusRequests(status: Fields): StatusRequests {
  const allocatedRequests = status.quantities('allocatedResources');
  const resources = status.map('resources');
  const actualRequests = resources.quantities('requests');
  const actualLimits = resources.quantities('limits');
  if (allocatedRequests.size + actualRequests.size + actualLimits.size === 0) return NOTHING_SAID;
  return {
    ...(allocatedRequests.size === 0 ? {} : { allocatedRequests }),
    ...(actualRequests.size === 0 ? {} : { actualRequests }),
    ...(actualLimits.size === 0 ? {} : { actualLimits }),
  };
}

const NOTHING_SAID: StatusRequests = {};

/** Why the kubelet has not granted a resize: Infeasible or Deferred; undefined where none is pending. */
export function pendingResizeReason(status: Fields): string | undefined {
  const pending = status.maps('conditions').find((one) => one.text('type') === 'PodResizePending');
  return pending?.text('reason');
}
