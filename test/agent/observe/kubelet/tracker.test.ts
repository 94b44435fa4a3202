import { expect, it } from 'vitest';
import { NO_KUBELET_DETECTED } from '#agent/observe/kubelet/detection.ts';
import { KubeletTracker } from '#agent/observe/kubelet/tracker.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { MI, memoryPod } from '#test/fakes/eviction/ranking.ts';
import { ShortNode } from '#test/fakes/eviction/short-node.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

const SOCKET = '/var/lib/kubelet/device-plugins/kubelet.sock';
const MINUTE_MS = 60_000;

function node() {
  const files = { 'proc/net/unix': '' };
  const clock = new FakeClock();
  return {
    clock,
    tracker: new KubeletTracker({ files: new LiteralTree(files), kubelet: NO_KUBELET_DETECTED }, clock),
    runKubelet: (isRunning: boolean) => {
      files['proc/net/unix'] = isRunning ? `0: 00000002 00000000 00010000 0001 01 12345 ${SOCKET}\n` : '';
    },
  };
}

it('remembers permanently that a kubelet has run, and for 15 minutes that it has run recently', async () => {
  const { clock, tracker, runKubelet } = node();
  const look = () => [tracker.detect().running, tracker.detection.hasRun, tracker.hasRunLately];
  expect(look()).toEqual([undefined, false, false]);
  runKubelet(true);
  expect(look()).toEqual([`a kubelet listens on ${SOCKET}`, true, true]);
  runKubelet(false);
  await clock.advance(14 * MINUTE_MS);
  expect(look()).toEqual([undefined, true, true]);
  await clock.advance(MINUTE_MS);
  expect(look()).toEqual([undefined, true, false]);
});

it.each([
  [false, ['evicting leaker']],
  [true, []],
])(
  'checks for a newly started kubelet before an eviction, and evicts only if there is none; one has started: %s',
  async (isRunning, expected) => {
    const { tracker, runKubelet } = node();
    const short = new ShortNode(() => ({ name: 'cgroup', evict: () => new Promise(() => undefined) }));
    const { pod } = memoryPod('leaker', 500);
    short.pods = [pod];
    short.used = new Map([[pod.cgroupUid ?? '', 500n * MI]]);
    short.newKubelet = () => tracker.checkSockets();
    runKubelet(isRunning);
    await short.look(0);
    expect(short.told).toEqual(expected);
    expect(tracker.detection.hasRun).toBe(isRunning);
  },
);
