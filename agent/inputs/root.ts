import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { rootRelative } from '#cgroup/tree/file-tree.ts';
import { stateDirectoryIn } from '../observe/agent/state-directory.ts';
import { type CapturedTexts, capturedTexts } from '../observe/captured/captured-inputs.ts';
import { detectKubelet, type KubeletDetection } from '../observe/kubelet/detection.ts';
import { hasSeenKubelet } from '../observe/kubelet/seen-file.ts';
import { readBootId } from '../observe/node/machine.ts';
import { type NodeRoot, openRoot, type RootOptions } from '../observe/node/root.ts';

/** A root with its kubelet, and the inputs that were captured along with it. */
export interface InputRoot extends NodeRoot {
  /** undefined unless the root is a capture. */
  readonly captured: CapturedTexts | undefined;
  readonly kubelet: KubeletDetection;
}

/** Opens this machine, a directory or an archive. Throws Failure 65, 66 and 77. */
export async function loadRoot(location: RootOptions): Promise<InputRoot> {
  const root = await openRoot(location);
  return { ...root, captured: capturedTexts(root), kubelet: detectKubelet(root.files) };
}

/** Marks the root as having a kubelet if an agent has seen one since the last boot. That kubelet may be stopped now. */
export function withSeenKubelet<Root extends InputRoot | undefined>(root: Root, stateDir: string): Root {
  if (root === undefined || root.kubelet.hasRun) return root;
  const directory = stateDirectoryIn(root, stateDir);
  const isSeen = directory !== undefined && hasSeenKubelet(directory, readBootId(root.files) ?? null);
  return isSeen ? { ...root, kubelet: { ...root.kubelet, hasRun: true } } : root;
}

/** Ignores a host without kubepods: a workstation's memory says nothing about the node that a command's files are from. */
export function unlessWorkstation(root: InputRoot | undefined, hasKubepods: boolean): InputRoot | undefined {
  return root?.kind === 'host' && !hasKubepods ? undefined : root;
}

/** Paths in a node's configuration are inside its root; this returns the path on this machine. */
export function hostPath(root: Pick<NodeRoot, 'files'> | undefined, path: string): string {
  return root?.files.nameOf(rootRelative(path)) ?? path;
}

/**
 * Maps the absolute paths in a kubeconfig inside this root to paths on this machine. A path that already starts with the root's
 * directory is not prefixed again, unless the prefixed path exists.
 */
export function kubeconfigPaths(root: Pick<NodeRoot, 'files'> | undefined): (path: string) => string {
  return (path) => {
    const inRoot = hostPath(root, resolve(path));
    const directory = resolve(hostPath(root, '/'));
    const spellsOutRoot = resolve(path).startsWith(`${directory}/`);
    return spellsOutRoot && !existsSync(inRoot)
      ? hostPath(root, resolve(path).slice(directory.length))
      : inRoot;
  };
}
