import { Forecaster } from '#agent/decide/forecast/forecaster.ts';
import { type HeldForecast, heldForecasts } from '#agent/decide/overview/held-forecasts.ts';
import { nodeOverview, type OverviewInputs, overviewSample } from '#agent/decide/overview/overview.ts';
import { countedObservation } from '#agent/decide/overview/queue.ts';
import { type OverviewSample, withOverviewSample } from '#agent/decide/overview/rates.ts';
import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { AuditTail } from '#agent/observe/overview/audit-tail.ts';
import { readContainerValues } from '#agent/observe/overview/container-values.ts';
import { readMemoryTree } from '#agent/observe/overview/memory-tree.ts';
import { readProtectedMemory } from '#agent/observe/overview/protected-memory.ts';
import { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';

/** Shorter than the agent's window: somebody is waiting, and a wrong forecast here raises no alarm. */
const FORECAST_WINDOW_MS = 18_000;

interface OverviewFiles {
  readonly node: NodeSetup;
  readonly auditFile: string | undefined;
}

/** Successive overviews of one node. It adds the cgroup tree, the audit log, and what has changed since the earlier ones. */
export class OverviewSeries {
  readonly #audit = new AuditTail();
  readonly #forecaster = new Forecaster({ windowMs: FORECAST_WINDOW_MS, horizonMs: 0 });
  #held: readonly HeldForecast[] = [];
  /** Used only by a viewer outside the agent. The agent passes in the containers that it already watches. */
  readonly #containers = new ContainerWatch();
  #samples: readonly OverviewSample[] = [];

  /** `pause` is awaited between small steps. */
  async next(
    inputs: OverviewInputs,
    { node, auditFile }: OverviewFiles,
    pause = (): Promise<void> => Promise.resolve(),
  ): Promise<NodeOverview> {
    const tree = node.root && (await readMemoryTree(node.root.cgroups, node, pause));
    const recent = auditFile === undefined ? undefined : await this.#audit.read(auditFile, pause);
    const observation = countedObservation(inputs);
    this.#samples = withOverviewSample(
      this.#samples,
      overviewSample(observation, tree, inputs.policy.accounting),
    );
    const own = this.#forecaster.update({ ...observation, usage: () => undefined }, inputs.policy.thresholds);
    this.#held = heldForecasts(this.#held, own, observation);
    const forecasts = [...(inputs.forecasts ?? []), ...this.#held.map(({ forecast }) => forecast)];
    const containers = inputs.containers ?? this.#readContainers(node, inputs);
    const containerValues = node.root && (await readContainerValues(node.root.cgroups, containers, pause));
    const covered = node.root && tree?.kubepods && readProtectedMemory(node.root.cgroups, tree, node);
    await pause();
    const overview = nodeOverview({
      ...inputs,
      nodeName: node.nodeName,
      tree,
      containers,
      containerValues,
      recent,
      forecasts,
      samples: this.#samples,
    });
    return {
      ...overview,
      protected: covered && {
        podsBytes: Number(covered.podsBytes),
        servicesBytes: Number(covered.servicesBytes),
      },
    };
  }

  #readContainers(
    { root, layout, machine }: NodeSetup,
    { observation }: OverviewInputs,
  ): readonly WatchedContainer[] {
    if (root === undefined) return [];
    const node = { tree: root.cgroups, layout, pageSizeBytes: machine.pageSizeBytes };
    this.#containers.noteViewer(observation.atMs);
    this.#containers.update(node, observation.pods, observation.atMs);
    return this.#containers.all;
  }
}
