// The ways in which an agent stops enforcing, and what each may leave in the cgroup files.

import { onNodeParams } from '#agent/cli/parse-params.ts';
import { resetLimits } from '#agent/tools/limits/reset.ts';
import type { LivingNode } from '#test/fakes/node/living-node.ts';
import type { DrivenAgent } from '#test/fakes/program/driven-agent.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import type { ChangingNode } from './changing-node.ts';

export const STOPS = ['an orderly stop', 'a reload to dry-run', 'a kill'] as const;
export type Stop = (typeof STOPS)[number];

const DRY_RUN_FILE = 'etc/nodeqos/nodeqos.yaml.d/50-mode.yaml';
const RELOAD_SECONDS = 60;

/** The files whose name matches, with their contents. */
function limitsIn(node: LivingNode, name: RegExp): ReadonlyMap<string, string> {
  return new Map(Object.entries(node.cgroups()).filter(([file]) => name.test(file)));
}

export function throttlesOn(node: LivingNode): readonly string[] {
  return [...limitsIn(node, /memory\.high$/)].flatMap(([file, text]) => (text.trim() === 'max' ? [] : file));
}

/** Ends an agent that has caught up with nodeqos.yaml, and returns the rules that this has broken. */
export async function playStop(stop: Stop, agent: DrivenAgent, scene: ChangingNode): Promise<string[]> {
  const { node, story, isSafe, isProtect } = scene;
  const kept = limitsIn(node, isSafe ? /memory\.(?:min|low)$/ : /memory\.(?:min|low|high)$/);
  story.push(`the agent ends with ${stop}`);
  await end(stop, agent, node);
  const now = node.cgroups();
  const left = isSafe || isProtect ? throttlesOn(node) : [];
  const changed = isProtect ? [] : [...kept].filter(([file, text]) => now[file] !== text);
  return [
    ...left.map((file) => `${file} still throttles after ${stop}`),
    ...changed.map(([file]) => `${file} was changed by ${stop}`),
  ];
}

async function end(stop: Stop, agent: DrivenAgent, node: LivingNode): Promise<void> {
  if (stop === 'a kill') {
    await agent.kill();
    // The unit's ExecStopPost.
    const params = { ...onNodeParams({ root: node.root }), neutral: false, dryRun: false, afterStop: true };
    await resetLimits(params, new RecordingIo());
    return;
  }
  if (stop === 'a reload to dry-run') {
    node.write(DRY_RUN_FILE, 'mode: dry-run');
    await agent.live(RELOAD_SECONDS, RELOAD_SECONDS / 3);
  }
  await agent.stop();
  node.delete(DRY_RUN_FILE);
}
