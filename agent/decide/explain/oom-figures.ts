import type { OomKill } from '#agent/model/agent-event.ts';
import type { GrownPod, OomFigures } from '#agent/model/oom.ts';
import { counted, humanBytes, humanDuration } from '#agent/text/human.ts';
import { listed, withoutFullStop } from '#agent/text/sentences.ts';
import { parseQuantity, quantityToInteger } from '#config/numbers/quantity.ts';
import { podName } from '../pods/pod.ts';

/** The figures of an OOM kill as sentences, for the log, the Event and `explain`. */
export function oomFigureSentences({
  limit,
  memory,
  before,
  protectedCache,
  spare,
  growing = [],
}: OomFigures): readonly string[] {
  return [
    ...(limit === undefined ? [] : [spare === undefined ? limitSentence(limit) : spareSentence(spare)]),
    ...(protectedCache === undefined ? [] : protectedSentences(protectedCache)),
    ...(memory === undefined ? [] : [memorySentence(memory)]),
    ...(before === undefined ? [] : [beforeSentence(before)]),
    ...(growing.length === 0 ? [] : [grownSentence(growing)]),
  ];
}

export function grownSentence(pods: readonly GrownPod[]): string {
  const each = pods.map(
    (one) => `${podName(one)} grew by ${humanBytes(one.grownBytes)} within ${humanDuration(one.overMs)}`,
  );
  return `Just before, ${listed(each)}.`;
}

function limitSentence({ of, bytes }: NonNullable<OomFigures['limit']>): string {
  const size = bytes === undefined ? '' : ` of ${humanBytes(bytes)}`;
  switch (of) {
    case 'container':
      return `The container reached its own limit${size}.`;
    case 'inner':
      return `A cgroup inside the container reached its limit${size}. The container did not reach its own limit.`;
    case 'pod':
      return `The pod as a whole reached its limit${size}.`;
    case 'container-or-pod':
      return 'The container or its pod reached its own limit.';
    case 'tier':
      return `The pods of its QoS class together reached their limit${size} (qosReserved).`;
    case 'kubepods':
      return `All pods together reached the node's limit for pods${size} (kubepods). This pod did not reach its own limit.`;
    case 'node':
      return 'The node ran out of memory; no limit of the pod was reached.';
  }
}

function spareSentence({
  availableBytes,
  capacityBytes,
  numaNodes = 1,
}: NonNullable<OomFigures['spare']>): string {
  const opening = `No limit of the pod was reached, and just after the kill the node had ${humanBytes(availableBytes)} of ${humanBytes(capacityBytes)} available, beyond what the kill is known to have freed.`;
  return numaNodes > 1
    ? `${opening} It has ${numaNodes} NUMA nodes, and the kernel also kills when those that a process is bound to are full; the kernel's log says which were.`
    : `${opening} Either that memory was taken and freed between two readings, or only a part of the node's memory was full; the kernel's log says which.`;
}

function protectedSentences({
  minBytes,
  lowBytes,
}: NonNullable<OomFigures['protectedCache']>): readonly string[] {
  const parts = [
    ...(minBytes > 0n
      ? [
          `${humanBytes(minBytes)} under memory.min, which the kernel does not reclaim even to avoid an OOM kill`,
        ]
      : []),
    ...(lowBytes > 0n ? [`${humanBytes(lowBytes)} under memory.low, which the kernel gives up first`] : []),
  ];
  return parts.length === 0 ? [] : [`The node held protected page cache: ${parts.join(', and ')}.`];
}

function memorySentence(memory: NonNullable<OomFigures['memory']>): string {
  const parts: readonly (readonly [bigint, string])[] = [
    [memory.anonBytes, 'anonymous (heap and stacks)'],
    [memory.sharedBytes, 'tmpfs and shared memory'],
    [memory.lockedBytes ?? 0n, 'locked files'],
    [memory.kernelBytes, 'kernel memory'],
    [memory.cacheBytes, 'page cache'],
  ];
  const named = parts
    .filter(([bytes]) => bytes > 0n && bytes * 100n >= memory.currentBytes)
    .map(([bytes, what]) => `${humanBytes(bytes)} ${what}`);
  const when =
    memory.ageMs < 1000
      ? 'At its last reading, a moment earlier,'
      : `At its highest reading, ${humanDuration(memory.ageMs)} earlier,`;
  return `${when} the container held ${humanBytes(memory.currentBytes)}${named.length === 0 ? '' : `: ${listed(named)}`}.`;
}

function beforeSentence(before: NonNullable<OomFigures['before']>): string {
  const { overMs, grownBytes } = before;
  const growth = grownBytes > 0n ? `grew by ${humanBytes(grownBytes)}` : 'was not seen to grow';
  return `In the ${humanDuration(overMs)} before, it ${listed([growth, ...memoryPressureClauses(before)])}.`;
}

/** Phrases that say what a lack of memory has cost a container. Amounts that are 0 or unknown are left out. */
export function memoryPressureClauses({
  highEvents = 0n,
  stalledMs = 0,
  refaultedBytes = 0n,
}: Omit<NonNullable<OomFigures['before']>, 'overMs' | 'grownBytes'>): readonly string[] {
  return [
    ...(highEvents > 0n ? [`was throttled at memory.high ${timesText(highEvents)}`] : []),
    ...(stalledMs >= 1 ? [`waited ${humanDuration(stalledMs)} for memory`] : []),
    ...(refaultedBytes > 0n ? [`reread ${humanBytes(refaultedBytes)} that had been reclaimed`] : []),
  ];
}

export function timesText(count: bigint | number): string {
  return BigInt(count) === 1n ? 'once' : counted(BigInt(count), 'time', 'times');
}

/** Matches the measured amounts in an eviction message, in any unit, and any other amount in Ki that has four or more digits. */
const AMOUNTS = /(?<=quantity: |available: |was using )\d+[A-Za-z]*(?=,|\.(?!\d)|$)|(?<= )\d{4,}Ki\b/g;

/** Prepares a kubelet-style eviction message for quoting: drops its full stop, and shortens amounts such as 3145728Ki to 3Gi. */
export function quotedMessage(message: string): string {
  const text = withoutFullStop(message);
  if (/low on resource: (?:inodes|pids)/.test(text)) return text;
  return text.replace(AMOUNTS, (amount) => {
    const quantity = parseQuantity(amount);
    return quantity.ok ? humanBytes(quantityToInteger(quantity.value)) : amount;
  });
}

/** An OOM kill with its figures, for the log and for an Event. */
export function oomText(kill: OomKill): string {
  return withoutFullStop([`${victimText(kill)}.`, ...oomFigureSentences(kill)].join(' '));
}

function victimText({ processes, pod, container, cgroup, isInferred }: OomKill): string {
  const killed = `the kernel's OOM killer killed ${processes === 1 ? '1 process' : `${processes} processes`}`;
  if (pod === undefined) return `${killed} of an unknown pod in ${cgroup}`;
  const inferred = isInferred ? ' (inferred: no other has ended)' : '';
  return `${killed} of ${podName(pod)}, ${container === undefined ? 'in an unknown container' : `container ${container}`}${inferred}`;
}
