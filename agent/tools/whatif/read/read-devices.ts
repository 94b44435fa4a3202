import { EXIT, Failure } from '#agent/exit.ts';
import type { DeviceSnapshot, DeviceTaintRule, ResourceClaim } from '#agent/model/device.ts';
import { InvalidFieldError, ObjectFields } from '#agent/observe/files/fields.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import { diagnosticOf, type ManifestObject, objectsOf } from '#agent/observe/files/manifest-objects.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { type Notice, remark } from '../rules/notice.ts';
import {
  readDeviceTaintRule,
  readResourceClaim,
  readResourceSlice,
  type SliceDevices,
} from './device-objects.ts';
import { documentsOf } from './snapshot-documents.ts';

const DEVICES_HINT = 'get them with: kubectl get resourceslices,resourceclaims,devicetaintrules -A -o yaml';

/** Devices and claims, with the warnings from reading them. */
export interface DevicesRead {
  readonly snapshot: DeviceSnapshot;
  readonly warnings: readonly Notice[];
}

/**
 * Reads the ResourceSlices, DeviceTaintRules and ResourceClaims in files, and skips all other objects. Throws Failure: 66 and 77
 * for files that cannot be read, 65 for malformed objects.
 */
export function readDevices(paths: readonly string[]): DevicesRead {
  return readDeviceTexts(paths.map((path) => readInputFile(path)));
}

/** Like `readDevices`, for texts that are already in memory. */
export function readDeviceTexts(inputs: readonly TextFile[]): DevicesRead {
  const slices: SliceDevices[] = [];
  const rules: DeviceTaintRule[] = [];
  const claims: ResourceClaim[] = [];
  const warnings: Notice[] = [];
  forEachObject(inputs, ({ kind, apiVersion, value, path }) => {
    if (apiVersion !== undefined && !apiVersion.startsWith('resource.k8s.io/')) return;
    const fields = new ObjectFields(value, path);
    if (kind === 'ResourceSlice') slices.push(readResourceSlice(fields));
    if (kind === 'ResourceClaim') claims.push(readResourceClaim(fields));
    if (kind === 'DeviceTaintRule') {
      const { rule, hasUnknownSelector } = readDeviceTaintRule(fields);
      if (hasUnknownSelector) warnings.push(unknownSelector(rule));
      else rules.push(rule);
    }
  });
  const isNothing = slices.length + rules.length + claims.length === 0;
  return {
    snapshot: { devices: latest(slices).flatMap(({ devices }) => devices), rules, claims },
    warnings: [...warnings, ...(isNothing ? [nothingFound(inputs)] : [])],
  };
}

/** Visits every object of the files, and turns an InvalidFieldError into a Failure with its position. */
function forEachObject(inputs: readonly TextFile[], visit: (object: ManifestObject) => void): void {
  for (const input of inputs) {
    for (const document of documentsOf(input)) {
      try {
        for (const object of objectsOf(document.value, DEVICES_HINT)) visit(object);
      } catch (error) {
        if (!(error instanceof InvalidFieldError)) throw error;
        throw new Failure(EXIT.badData, formatDiagnostic(diagnosticOf(input.file, document, error)));
      }
    }
  }
}

/** The slices of each pool's newest generation; older ones are obsolete. */
function latest(slices: readonly SliceDevices[]): readonly SliceDevices[] {
  const newest = new Map<string, bigint>();
  for (const slice of slices) {
    const before = newest.get(poolOf(slice));
    if (before === undefined || slice.generation > before) newest.set(poolOf(slice), slice.generation);
  }
  return slices.filter((slice) => slice.generation === newest.get(poolOf(slice)));
}

function poolOf({ driver, pool }: SliceDevices): string {
  return `${driver}\n${pool}`;
}

function unknownSelector({ name }: DeviceTaintRule): Notice {
  const message = `DeviceTaintRule ${name} is ignored, because its selector uses fields other than driver, pool and device`;
  return remark('device-rule-left-out', message);
}

function nothingFound(inputs: readonly TextFile[]): Notice {
  const files = inputs.map(({ file }) => file).join(', ');
  const message = `${files}: no ResourceSlice, ResourceClaim or DeviceTaintRule found; ${DEVICES_HINT}`;
  return remark('no-devices', message);
}
