import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { CommandInputs } from '#test/fakes/program/command-inputs.ts';
import { type Answers, compare, DEPARTURES, offlineArguments } from '#test/kubelet/compare.ts';
import { MIB, podList } from '#test/kubelet/objects.ts';
import {
  type Cgroup,
  type RecordedShortage,
  type RecordedValues,
  recorded,
} from '#test/kubelet/recording.ts';

const VALUES = recorded('values');
const SHORTAGES = recorded('shortages');
const WHOLE_NODES = VALUES.filter(
  ([, { tiers, kubeletVersion }]) => tiers.length > 0 && kubeletVersion.startsWith('v1.34'),
);

const inputs = new CommandInputs();
afterAll(() => {
  inputs.remove();
});

function argumentsFor(recording: RecordedValues | RecordedShortage): readonly string[] {
  return [
    ...offlineArguments(recording),
    ...['--kubelet-config', inputs.write('kubelet.json', recording.configuration)],
    ...['--pods', inputs.write('pods.json', podList(recording.pods.map(({ pod }) => pod)))],
  ];
}

async function answersFor(recording: RecordedValues): Promise<Answers> {
  const args = argumentsFor(recording);
  return {
    plan: await inputs.document(['plan', ...args]),
    qos: await inputs.document(['qos', ...args]),
  } as unknown as Answers;
}

/** What 1.36 makes of the same node with TieredReservation: the same amounts, but in memory.low within the two tiers. */
function tiered(recording: RecordedValues): RecordedValues {
  const moved = ({ path, files }: Cgroup, within = path): Cgroup => ({
    path,
    files: /burstable|besteffort/.test(within)
      ? { ...files, 'memory.min': '0', 'memory.low': files['memory.min'] ?? '' }
      : files,
  });
  return {
    ...recording,
    kubeletVersion: '1.36',
    configuration: { ...recording.configuration, memoryReservationPolicy: 'TieredReservation' },
    tiers: recording.tiers.map((tier) => moved(tier)),
    pods: recording.pods.map(({ pod, cgroup, containers }) => ({
      pod,
      cgroup: moved(cgroup),
      containers: Object.fromEntries(
        Object.entries(containers).map(([name, own]) => [name, moved(own, cgroup.path)]),
      ),
    })),
  };
}

describe('the cgroups that a real kubelet made', () => {
  it('match the values of plan and qos, except for the listed deviations, each of which occurs', async () => {
    const departures: string[] = [];
    for (const [name, recording] of VALUES) {
      const comparison = compare(recording, await answersFor(recording));
      expect(comparison.differences, name).toEqual([]);
      departures.push(...comparison.departures);
    }
    expect(new Set(departures)).toEqual(new Set(DEPARTURES.map(({ reason }) => reason)));
  });

  it.each(WHOLE_NODES)('on %s also match the plan under the rules of 1.36', async (_name, recording) => {
    const later = tiered(recording);
    expect(compare(later, await answersFor(later)).differences).toEqual([]);
  });

  it.each(WHOLE_NODES)(
    'on %s differ from 1.37 only in what that release changed',
    async (_name, recording) => {
      const earlier = tiered(recording);
      const later = {
        ...earlier,
        kubeletVersion: '1.37',
        configuration: { memoryThrottlingFactor: 0.9, ...earlier.configuration },
      };
      const answers = await answersFor(later);
      const unlimited = answers.qos.pods.flatMap(({ name, containers }) =>
        containers
          .filter(({ memoryLimitBytes }) => memoryLimitBytes === null)
          .map((one) => `${name}/${one.name}`),
      );
      const podLevel = later.pods
        .filter(({ pod }) => pod.spec.resources !== undefined)
        .map(({ pod }) => pod.metadata.name);
      const changed = new Set([...unlimited, ...podLevel].map((whose) => `memory.high of ${whose}`));
      // By the newest rules, the overhead of a BestEffort pod is not protected.
      for (const { pod } of later.pods) {
        if (pod.status.qosClass === 'BestEffort' && pod.spec.overhead !== undefined)
          changed.add(`memory.low of ${pod.metadata.name}`);
      }
      const differing = compare(later, answers).differences.map((text) => text.slice(0, text.indexOf(':')));
      expect(differing.filter((file) => !changed.has(file))).toEqual([
        expect.stringMatching(/^memory.low of \S*kubepods(.slice)?$/),
      ]);
    },
  );
});

describe('kubelet 1.36', () => {
  const named = (end: string) => recorded('differing').filter(([name]) => name.endsWith(end));

  it.each(named('resized-whole'))(
    'counts deferred resizes in the sums of %s, unlike a plan',
    async (_name, recording) => {
      const { differences } = compare(recording, await answersFor(recording));
      expect(
        differences
          .map((text) => text.slice(0, text.indexOf(':')))
          .filter((file) => file.includes('kubepods')),
      ).toEqual([
        expect.stringMatching(/^memory.min of kubepods(.slice)?$/),
        expect.stringMatching(/^memory.low of .*burstable(.slice)?$/),
      ]);
    },
  );

  it.each(named('gate-off'))(
    'leaves its protection behind in %s, which a plan clears',
    async (_name, recording) => {
      const { differences } = compare(recording, await answersFor(recording));
      const leftovers = differences.filter((text) => /^memory.(min|low)/.test(text));
      expect(leftovers.length).toBeGreaterThan(10);
      for (const text of leftovers) expect(text).toMatch(/, nodeqos 0\n/);
    },
  );
});

it.each(recorded('signals'))(
  'the files of %s give the memory.available of its kubelet',
  async (_name, { files, memory }) => {
    const node = new NodeFolder({}, files);
    onTestFinished(() => {
      node.remove();
    });
    const { signals } = (await inputs.document(['status', '--root', node.root])) as {
      readonly signals: readonly {
        readonly signal: string;
        readonly available: number;
        readonly capacity: number;
      }[];
    };
    const ours = signals.find(({ signal }) => signal === 'memory.available');
    expect(ours?.capacity).toBe(memory.availableBytes + memory.workingSetBytes);
    // The kubelet's sample is some seconds older than the files.
    expect(Math.abs((ours?.available ?? 0) - memory.availableBytes)).toBeLessThan(24 * MIB);
  },
);

describe.each(SHORTAGES)('the shortage on %s', (_name, recording) => {
  it.each(['nodeqos', 'kubelet'])('is ranked as by the real kubelet, with --compat %s', async (compat) => {
    const summary = inputs.write('summary.json', {
      node: recording.stats,
      pods: recording.pods.map(({ stats }) => stats),
    });
    const args = [
      ...argumentsFor(recording),
      '--stats',
      `summary:${summary}`,
      '--signal',
      recording.signal,
      '--compat',
      compat,
    ];
    const order = (await inputs.document(['rank', ...args]))['order'] as readonly {
      name: string;
      evictable: boolean;
    }[];
    expect(order.map(({ name }) => name)).toEqual(recording.ranking);
    expect(order.find(({ evictable }) => evictable)?.name).toBe(recording.evicted);
  });
});
