import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { MakeRoomTaint, ReportedMakeRoomTaint } from '#agent/model/make-room.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import type { NodeMarks } from './node-conditions.ts';
import { hasMakeRoomTaint, hasOwnTaints, marksText } from './node-patches.ts';
import type { SyncFailure } from './node-writer.ts';

export interface NodeNoticesDependencies {
  readonly nodeName: () => string;
  readonly report: (event: AgentEvent) => Promise<void> | void;
  /** Reports why the Node is out of date; undefined on recovery. */
  readonly reportFailure: (message: string | undefined) => Promise<void> | void;
}

/** Reports the results of setting and removing nodeqos' conditions and taints. `node` is always the Node as it was last seen. */
export class NodeNotices {
  /** The taint that was last reported as set. */
  roomTaint: ReportedMakeRoomTaint | undefined;
  readonly #deps: NodeNoticesDependencies;
  #hasWarned = false;

  constructor(deps: NodeNoticesDependencies) {
    this.#deps = deps;
  }

  async synced(
    marks: NodeMarks,
    node: PlainRecord | undefined,
    failure: SyncFailure | undefined,
  ): Promise<void> {
    await Promise.all([
      this.#follow(marks.room, node, failure),
      failure === undefined ? this.#deps.reportFailure(undefined) : this.#failed(marks, node, failure),
    ]);
  }

  /** Reports leftover marks that an agent in dry-run has found. Returns whether the Node is known to have none. */
  async inspected(node: PlainRecord | undefined, failure: SyncFailure | undefined): Promise<boolean> {
    const left = node && marksText(node, this.#deps.nodeName());
    await this.#deps.reportFailure(left ?? failure?.message);
    return node !== undefined && left === undefined;
  }

  async closed(node: PlainRecord | undefined, failure: SyncFailure | undefined): Promise<void> {
    await this.#follow(undefined, node, failure);
    const left = failure && this.#leftBehind(node, failure);
    if (left !== undefined) await this.#deps.reportFailure(left);
  }

  async #follow(
    wanted: MakeRoomTaint | undefined,
    node: PlainRecord | undefined,
    failure: SyncFailure | undefined,
  ): Promise<void> {
    const before = this.roomTaint;
    if (wanted !== undefined && hasMakeRoomTaint(node)) {
      const taint = { pod: wanted.pod, cause: wanted.cause, until: new Date(wanted.untilMs).toISOString() };
      this.roomTaint = taint;
      if (taint.until !== before?.until) await this.#deps.report({ kind: 'taint', outcome: 'set', ...taint });
    } else if (before !== undefined && (failure === undefined || !hasMakeRoomTaint(node))) {
      this.roomTaint = undefined;
      await this.#deps.report({ kind: 'taint', outcome: 'ended' });
    }
  }

  /**
   * Reports a failed sync. The make-room taint is on by default, so credentials that may not set it cause one warning, not a
   * failure.
   */
  async #failed(marks: NodeMarks, node: PlainRecord | undefined, failure: SyncFailure): Promise<void> {
    const { report, reportFailure } = this.#deps;
    const isAskedFor = marks.taints.size > 0 || (marks.conditions.size > 0 && failure.isOfTaints !== true);
    if (isAskedFor || (marks.room !== undefined && failure.denied !== 'forbidden')) {
      await reportFailure(failure.message);
    } else if (marks.room === undefined) {
      await reportFailure(hasOwnTaints(node) ? this.#leftBehind(node, failure) : undefined);
    } else {
      const isFirst = !this.#hasWarned;
      this.#hasWarned = true;
      await reportFailure(undefined);
      if (isFirst) await report({ kind: 'taint', outcome: 'forbidden', error: failure.message });
    }
  }

  #leftBehind(node: PlainRecord | undefined, { message }: SyncFailure): string | undefined {
    const left = node && marksText(node, this.#deps.nodeName());
    return left && `${left} (${message})`;
  }
}
