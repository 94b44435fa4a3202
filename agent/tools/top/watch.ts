import { OverviewSeries } from '#agent/assembly/overview/series.ts';
import { joinedCaveats } from '#agent/decide/overview/next-eviction.ts';
import type { LoadContext } from '#agent/inputs/params.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import { fetchOverview } from '../inspect/status/agent-overview.ts';
import { replacesInputs, type StatusParams } from '../inspect/status/status.ts';
import { stateDirectoryOf } from '../shared/first-tick.ts';
import { addressInLock, findRunningAgent } from '../shared/running-agent.ts';
import { loadForOverview, localOverview } from './own-view.ts';

const NO_AGENT = 'no agent runs here, so nodeqos evicts no pod';

/** Supplies the overviews of `top`: the running agent's if it answers, else one computed locally, with a caveat that says why. */
export class OverviewWatch {
  readonly #params: StatusParams;
  readonly #series = new OverviewSeries();
  /** Where to find the agent; known once the node has been loaded. The node is not loaded again while the agent answers. */
  #agentPlace: { readonly stateDirectory: string; readonly listen: string } | undefined;

  constructor(params: StatusParams) {
    this.#params = params;
  }

  /** Throws Failure. */
  async next(context: Omit<LoadContext, 'warn'>): Promise<NodeOverview> {
    let answer = await this.#askAgent(context);
    if (typeof answer === 'object') return answer;
    const messages: string[] = [];
    const collecting = { ...context, warn: (message: string) => void messages.push(message) };
    const node = await loadForOverview(this.#params, collecting);
    const stateDirectory = stateDirectoryOf(node);
    this.#agentPlace =
      stateDirectory === undefined ? undefined : { stateDirectory, listen: node.nodeqos.listen };
    answer ??= await this.#askAgent(context);
    if (typeof answer === 'object') return answer;
    const own = await localOverview(node, this.#series, collecting);
    return {
      ...own,
      next: { ...own.next, caveat: joinedCaveats(own.next.caveat, answer ?? null) },
      warnings: [...new Set([...own.warnings, ...messages])],
    };
  }

  /** Returns the agent's overview, or a message that says why there is none. Returns undefined if the agent's location is unknown. */
  async #askAgent({ signal, env }: Omit<LoadContext, 'warn'>): Promise<NodeOverview | string | undefined> {
    if (this.#agentPlace === undefined) return undefined;
    const { stateDirectory } = this.#agentPlace;
    const listen = this.#params.listen ?? addressInLock(stateDirectory) ?? this.#agentPlace.listen;
    const found = await findRunningAgent(stateDirectory, listen);
    if (found.kind === 'none') return NO_AGENT;
    if (found.kind !== 'answers') return found.why;
    const agent = `the agent (PID ${found.memory.view.pid})`;
    if (replacesInputs(this.#params, env))
      return `this view uses your options; ${agent} may decide otherwise`;
    const overview = await fetchOverview(listen, signal);
    if (typeof overview === 'string') return `${agent} gives no overview: ${overview}`;
    return found.lockWarning === undefined
      ? overview
      : { ...overview, warnings: [...overview.warnings, found.lockWarning] };
  }
}
