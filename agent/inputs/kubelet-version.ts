import { type KubeletVersion, parseMinor } from '../../config/kubelet/version.ts';
import type { NodeObject } from '../model/node.ts';
import type { ConfigurationFiles } from './question.ts';

/** `--kubelet-version`, else the Node's version; undefined if neither is known. */
export function kubeletVersionOf(
  files: ConfigurationFiles,
  node: NodeObject | undefined,
): KubeletVersion | undefined {
  if (files.kubeletMinor !== undefined) return { minor: files.kubeletMinor, source: 'option' };
  const minor = parseMinor(node?.kubeletVersion ?? '');
  return minor === undefined ? undefined : { minor, source: 'node' };
}
