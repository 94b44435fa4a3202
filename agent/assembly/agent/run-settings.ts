import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import { type RunQuestion } from '../../inputs/question.ts';
import { present } from '../../observe/files/present.ts';

/** nodeqos.yaml with the question's overrides applied. */
export function settingsInForce(nodeqos: NodeQosSettings, question: RunQuestion): NodeQosSettings {
  const { mode = nodeqos.mode, listen = nodeqos.listen, intervalMs = nodeqos.loop.intervalMs } = question;
  return {
    ...nodeqos,
    mode,
    loop: { intervalMs, minIntervalMs: Math.min(nodeqos.loop.minIntervalMs, intervalMs) },
    audit: { ...nodeqos.audit, ...present('file', question.auditLog) },
    listen,
  };
}
