import type { Warning } from '#cgroup/warning.ts';
import { type SettingContext, settingWarnings } from '../decide/node/setting-warnings.ts';
import type { NodeSetup } from './node-setup.ts';
import { locatedProblem } from './possible-amounts.ts';
import { settingWarning } from './setting-subjects.ts';

/** The results of `settingWarnings`, each with the file and line of its setting. */
export function configurationWarnings(node: NodeSetup, context: SettingContext): readonly Warning[] {
  return settingWarnings(node, context).map((one) =>
    settingWarning(one.code, locatedProblem(one, node.texts), node),
  );
}
