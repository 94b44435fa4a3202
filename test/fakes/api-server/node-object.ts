import type { ApiClient } from '#agent/peers/api/api-client.ts';
import type { Clock } from '#agent/ports.ts';
import type { StoredMarks } from '#agent/report/cluster/conditions-file.ts';
import { type MarkSettings, NodeMarker } from '#agent/report/cluster/node-marker.ts';
import type { EventReporter } from '#agent/run/event-reporter.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { jsonPatched } from './merge-patch.ts';
import { answered, noAnswer, refusal } from './scripted-api.ts';

export const TAINT_ANSWERS = ['succeeds', 'hangs', 'forbidden'] as const;

const ANSWER_MS = 20;
const TIMEOUT_MS = 10_000;
const FORBIDDEN = refusal(403, { message: 'node "n" is not allowed to modify taints' });

/** The Node of a simulated node, and the file that its agents keep about it. Both outlive an agent. */
export class NodeObject {
  /** What becomes of a patch. */
  answer: (typeof TAINT_ANSWERS)[number] = 'succeeds';
  settings: MarkSettings = {
    usesApiServer: true,
    taints: false,
    transitionPeriodMs: 300_000,
    makeRoomTaintMs: 300_000,
  };
  stored: StoredMarks = { lastMet: new Map() };
  /** Told when a taint comes or goes. */
  onChange: () => void = () => undefined;
  #node: PlainRecord = { spec: {} };

  get isTainted(): boolean {
    return JSON.stringify(this.#node).includes('"NoSchedule"');
  }

  /** The real writer of the Node, for the agent that has this clock and reporter. */
  attach(clock: Clock, reporter: EventReporter): NodeMarker {
    const marker = new NodeMarker({
      client: this.#client(clock),
      nodeName: () => 'n',
      conditions: false,
      clock,
      settings: () => this.settings,
      store: {
        read: () => this.stored,
        save: (marks) => {
          this.stored = marks;
        },
        idle: () => Promise.resolve(),
      },
      report: (event) => reporter.event(event),
      reportFailure: (message) => reporter.reportFailure('node', message),
    });
    reporter.add(marker);
    return marker;
  }

  #client(clock: Clock): ApiClient {
    const request: ApiClient['request'] = async (method, _path, { body }, signal) => {
      if (method === 'GET') return answered(this.#node);
      const { answer } = this;
      await clock.sleep(answer === 'hangs' ? TIMEOUT_MS : ANSWER_MS, signal);
      if (answer === 'hangs') throw noAnswer('the API server did not answer');
      if (answer === 'forbidden') return FORBIDDEN;
      const patched = jsonPatched(this.#node, body);
      if (patched === undefined) return refusal(422);
      this.#node = patched as PlainRecord;
      this.onChange();
      return answered(this.#node);
    };
    return {
      name: 'the API server',
      identity: 'a token',
      request,
      watch: () => Promise.resolve({ kind: 'closed' }),
    };
  }
}
