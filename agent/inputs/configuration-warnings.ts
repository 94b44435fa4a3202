import { type Warning, warning } from '#cgroup/warning.ts';
import { formatFinding } from '#config/finding.ts';
import { type SettingContext, settingWarnings } from '../decide/node/setting-warnings.ts';
import type { NodeSetup } from './node-setup.ts';
import { locatedFault } from './possible-amounts.ts';

/** `settingWarnings`, each with the place of its setting. */
export function configurationWarnings(node: NodeSetup, context: SettingContext): readonly Warning[] {
  return settingWarnings(node, context).map((one) =>
    warning(one.code, formatFinding(locatedFault(one, node.texts))),
  );
}
