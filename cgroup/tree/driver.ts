// Detects which cgroup driver has laid out the tree, and under which cgroupRoot.

import type { CgroupDriver } from '#config/kubelet/settings.ts';
import { type Warning, warning } from '../warning.ts';
import { directoriesIn, type FileTree } from './file-tree.ts';
import { cgroupLayout } from './layout.ts';
import { isPopulated } from './placement.ts';

const DRIVERS: readonly CgroupDriver[] = ['systemd', 'cgroupfs'];

/**
 * The driver whose kubepods exists. A former driver's kubepods stays until the next boot, so if both exist, the one with processes
 * wins. Undefined if the tree does not settle the question.
 */
export function detectDriver(tree: FileTree, cgroupRoot: string): CgroupDriver | undefined {
  const existing = existingDrivers(tree, cgroupRoot);
  const [driver, other] = existing.length > 1 ? liveDrivers(tree, cgroupRoot) : existing;
  return other === undefined ? driver : undefined;
}

/** The drivers whose kubepods has processes, or whose cgroup.events cannot be read. */
export function liveDrivers(tree: FileTree, cgroupRoot: string): readonly CgroupDriver[] {
  return existingDrivers(tree, cgroupRoot).filter((driver) =>
    isPopulated(tree, cgroupLayout(driver, cgroupRoot).kubepods),
  );
}

function existingDrivers(tree: FileTree, cgroupRoot: string): readonly CgroupDriver[] {
  return DRIVERS.filter(
    (driver) => tree.readDirectory(cgroupLayout(driver, cgroupRoot).kubepods).kind === 'read',
  );
}

/**
 * Finds a cgroupRoot with at most one component under which pods run. Deeper ones are ignored, since they may belong to a cluster
 * that runs in a container.
 */
export function findCgroupRoot(tree: FileTree): string | undefined {
  return ['', ...directoriesIn(tree, '')]
    .map((name) => `/${name.replace(/\.slice$/, '')}`)
    .find((cgroupRoot) => liveDrivers(tree, cgroupRoot).length > 0);
}

export interface DriverChoice {
  readonly driver: CgroupDriver;
  readonly warnings: readonly Warning[];
}

/**
 * Chooses the driver: the requested one, then the detected one, then KubeletConfiguration (default `cgroupfs`). Warns if
 * they disagree.
 */
export function chooseDriver(sources: {
  readonly asked: CgroupDriver | undefined;
  readonly found: CgroupDriver | undefined;
  readonly configured: CgroupDriver;
  readonly isConfiguredExplicitly: boolean;
}): DriverChoice {
  const { asked, found, configured, isConfiguredExplicitly } = sources;
  const driver = asked ?? found ?? configured;
  const others: string[] = [];
  if (found !== undefined && found !== driver) {
    others.push(`the cgroup tree is laid out by ${found}`);
  }
  if (isConfiguredExplicitly && configured !== driver) {
    others.push(`KubeletConfiguration says ${configured}`);
  }
  if (others.length === 0) return { driver, warnings: [] };
  const message = `cgroup driver ${driver} is used, but ${others.join(' and ')}`;
  return { driver, warnings: [warning('cgroup-driver-disagreement', message)] };
}
