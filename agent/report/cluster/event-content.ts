import { budgetOverriddenText, resourceName } from '#agent/decide/eviction/message.ts';
import { oomText } from '#agent/decide/explain/oom-figures.ts';
import { noticeText } from '#agent/decide/forecast/describe.ts';
import { amountText, valueText } from '#agent/decide/signals/usage.ts';
import type { AgentEvent, TimedEvent } from '#agent/model/agent-event.ts';
import type { EvictionOrder, Kill } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { causeForOwner } from '#agent/text/failure-causes.ts';
import { containerFailureText } from '#agent/text/rereads.ts';
import { withoutFullStop } from '#agent/text/sentences.ts';
import { EFFECT_NOT_KNOWN, unconfirmedEnding } from '#agent/text/unconfirmed-eviction.ts';
import { visible } from '#agent/text/visible.ts';
import { defined } from '#config/text/defined.ts';

/** The object that a Kubernetes Event is about (its `involvedObject`). */
export interface InvolvedObject {
  /** Absent for v1. */
  readonly apiVersion?: string;
  /** Pod, Node, or the kind of a pod's controller. */
  readonly kind: string;
  readonly name: string;
  /** Absent for a Node. */
  readonly namespace?: string;
  readonly uid?: string;
}

/** The content of a Kubernetes Event. */
export interface KubernetesEvent {
  readonly involved: InvolvedObject;
  /** In CamelCase, from a small vocabulary. */
  readonly reason: string;
  readonly message: string;
  readonly annotations: Readonly<Record<string, string>>;
  readonly wallMs: number;
}

/** Names the container that an Event is about. */
export const CONTAINER_ANNOTATION = 'nodeqos.dev/container';

/** The limit of an Event's message (events.k8s.io: note), in bytes. */
const MAX_MESSAGE_BYTES = 1024;

/**
 * The Events for the start of an eviction, when `kubectl describe` can still show the pod. There are none for a retry or in
 * dry-run.
 */
export function evictingEvents({ event, mode, wallMs }: TimedEvent): readonly KubernetesEvent[] {
  if (mode !== 'enforce' || event.kind !== 'evicting') return [];
  const { order, evictor } = event;
  if (evictor === 'dry' || order.retry !== undefined) return [];
  const message = `nodeqos is evicting this pod${becauseText(order)}. ${order.message}`;
  return aboutPodAndController(order.pod, {
    reason: 'Evicting',
    message,
    annotations: annotationsOf(event),
    wallMs,
  });
}

/**
 * The Events for a finished eviction; none in dry-run. An evicted pod gets the kubelet's reason and message; a failed
 * eviction gets one of nodeqos' own reasons.
 */
export function evictionEvents({ event, mode, wallMs }: TimedEvent): readonly KubernetesEvent[] {
  if (mode !== 'enforce' || event.kind !== 'eviction' || event.outcome.kind === 'dry-run') return [];
  const { order, outcome } = event;
  if (outcome.kind === 'gone' && outcome.wasAlreadyDeleted === true) return [];
  const isRepeat = outcome.kind !== 'gone' && order.retry?.lastError === outcome.why;
  if (isRepeat || event.isHandedOver === true) return [];
  const [reason, text] = reasonAndMessage(event);
  const overridden = budgetOverriddenText(event.unconfirmed === undefined);
  const message = event.isBudgetOverridden === true ? `${text.trimEnd()} ${overridden}.` : text;
  return aboutPodAndController(order.pod, { reason, message, annotations: annotationsOf(event), wallMs });
}

/** A colon and the reason why this pod was chosen over the others; empty if it was simply first in the kubelet's order. */
function becauseText(order: EvictionOrder): string {
  const { firstBecause } = order.candidates.find(({ uid }) => uid === order.pod.uid) ?? {};
  return firstBecause === undefined ? '' : `: ${forOwner(firstBecause, order)}`;
}

/** Prepares a reason for the pod's owner, by hiding the names of any pods in other namespaces. */
function forOwner(text: string, { pod, candidates }: EvictionOrder): string {
  const { firstBy } = candidates.find(({ uid }) => uid === pod.uid) ?? {};
  if (firstBy !== 'stand-in' && firstBy !== 'growth') return visible(text);
  return visible(text).replaceAll(/([a-z0-9-]+)\/[a-z0-9.-]*[a-z0-9]/g, (name, namespace) =>
    namespace === pod.namespace ? name : 'a pod of another namespace',
  );
}

/**
 * Addresses an Event to the pod and to its controller, where the owner can still find it after the API has deleted the pod. The
 * controller of a mirror pod is its Node, which is skipped because it gets its own Events.
 */
function aboutPodAndController(
  pod: Pod,
  content: Omit<KubernetesEvent, 'involved'>,
): readonly KubernetesEvent[] {
  const own = { ...content, involved: involvedPod(pod), message: boundedMessage(content.message) };
  const {
    namespace,
    controllerApiVersion: apiVersion,
    controllerKind: kind,
    controllerName: name,
    controllerUid: uid,
  } = pod;
  if (
    apiVersion === undefined ||
    kind === undefined ||
    name === undefined ||
    uid === undefined ||
    kind === 'Node'
  )
    return [own];
  const message = boundedMessage(`Pod ${pod.name}: ${content.message}`);
  return [own, { ...content, involved: { apiVersion, kind, namespace, name, uid }, message }];
}

/** The Event for a kernel OOM kill. It is about the Node if the pod is unknown. Returns undefined for other events, and in dry-run. */
export function oomKillEvent(
  { event, mode, wallMs }: TimedEvent,
  nodeName: string,
): KubernetesEvent | undefined {
  if (mode !== 'enforce' || event.kind !== 'oom-kill') return undefined;
  const { pod, container } = event;
  // An Event about a pod must not reveal the pods of other namespaces.
  const growing = event.growing?.filter(({ namespace }) => pod === undefined || namespace === pod.namespace);
  return {
    involved: pod === undefined ? { kind: 'Node', name: nodeName, uid: nodeName } : involvedPod(pod),
    reason: 'OOMKilled',
    message: boundedMessage(oomText({ ...event, growing })),
    annotations: container === undefined ? {} : { [CONTAINER_ANNOTATION]: container },
    wallMs,
  };
}

/** The Event about a pod whose protection has begun to fail, with the likely cause and its remedy. */
export function protectionEvents({ event, wallMs }: TimedEvent): readonly KubernetesEvent[] {
  if (event.kind !== 'protection-failed') return [];
  const [namespace = '', name = ''] = event.pod.split('/');
  const cause = event.cause && causeForOwner(event.cause, namespace);
  return [
    {
      involved: involvedPod({ namespace, name, uid: event.uid }),
      reason: 'MemoryProtectionFailed',
      message: boundedMessage(visible(containerFailureText({ ...event, cause }))),
      annotations: {
        [CONTAINER_ANNOTATION]: event.container,
        ...defined({ 'nodeqos.dev/cause': cause?.code }),
      },
      wallMs,
    },
  ];
}

const LEFT_TO_KUBELET = ['no-cause', 'outside-pods', 'cause-stays', 'bounded-growth', 'stepped-back'];

/** The Event about the Node that says why a shortage is left to the kubelet; none in dry-run. A refusal has an Event of its own. */
export function withheldEvents(
  { event, mode, wallMs }: TimedEvent,
  nodeName: string,
): readonly KubernetesEvent[] {
  if (mode !== 'enforce' || event.kind !== 'no-eviction' || 'taint' in event) return [];
  if (!LEFT_TO_KUBELET.includes(event.reason) || event.waitsFor !== undefined) return [];
  return [
    {
      involved: { kind: 'Node', name: nodeName, uid: nodeName },
      reason: 'EvictionWithheld',
      message: boundedMessage(
        visible(`Memory is running out, but nodeqos is not evicting any pod: ${event.why}.`),
      ),
      annotations: { 'nodeqos.dev/signal': event.signal },
      wallMs,
    },
  ];
}

/** The Events of a forecast: one about the Node, and one about the fastest-growing pod for its owner. None in dry-run. */
export function forecastEvents(
  { event, mode, wallMs }: TimedEvent,
  nodeName: string,
): readonly KubernetesEvent[] {
  if (mode !== 'enforce' || event.kind !== 'forecast' || event.over) return [];
  const { threshold, growing = [] } = event.forecast;
  const pods = growing
    .slice(0, 1)
    .map(({ uid, ...pod }) => involvedPod(uid === null ? pod : { ...pod, uid }));
  return [{ kind: 'Node', name: nodeName, uid: nodeName } as const, ...pods].map((involved) => {
    // An Event about a pod must not reveal the pods of other namespaces.
    const forecast =
      involved.kind === 'Pod' ? { ...event.forecast, growing: growing.slice(0, 1) } : event.forecast;
    return {
      involved,
      reason: 'EvictionThresholdApproaching',
      message: boundedMessage(visible(noticeText({ forecast, over: false }))),
      annotations: { 'nodeqos.dev/signal': threshold.signal },
      wallMs,
    };
  });
}

/**
 * Returns all resources that are being reclaimed, and an Event in the kubelet's wording for each that is not in `before`. No
 * resource counts as being reclaimed unless the agent is enforcing and evictions are enabled.
 */
export function thresholdEvents(
  record: TickRecord,
  nodeName: string,
  before: ReadonlySet<string>,
): { readonly events: readonly KubernetesEvent[]; readonly reclaimed: ReadonlySet<string> } {
  const { agent, decision, wallMs } = record;
  const isReal = agent.mode === 'enforce' && agent.evictions === 'on';
  const met = isReal ? decision.thresholdsMet.map(({ signal }) => resourceName(signal)) : [];
  const reclaimed = new Set(met.sort());
  const events = [...reclaimed]
    .filter((resource) => !before.has(resource))
    .map((resource) => ({
      // Use the Node's name as its UID, as the kubelet does, because `kubectl describe node` searches for Events that way.
      involved: { kind: 'Node', name: nodeName, uid: nodeName } as const,
      reason: 'EvictionThresholdMet',
      message: `Attempting to reclaim ${resource}`,
      annotations: {},
      wallMs,
    }));
  return { events, reclaimed };
}

type Ended = Extract<AgentEvent, { kind: 'eviction' }>;

/** Explains to the pod's owner why its containers exited with code 137. */
const KILLED: Readonly<Record<Kill['because'], string>> = {
  'running-out':
    'nodeqos killed its containers during their grace period, because memory was nearly exhausted or had dropped sharply.',
  'grace-cut': 'It was already terminating, and nodeqos cut its grace period short.',
  overdue: 'nodeqos killed its containers, because the kubelet had not terminated them in time.',
};

function reasonAndMessage({
  order,
  outcome,
  unconfirmed,
  isOomKilled,
  freezeReport,
}: Ended): readonly [reason: string, message: string] {
  const doubt = unconfirmed === undefined ? '' : `; ${EFFECT_NOT_KNOWN}`;
  switch (outcome.kind) {
    case 'refused':
      return [
        'EvictionRefused',
        `${outcome.isWithdrawn === true ? 'nodeqos gave up its attempt to evict this pod' : 'nodeqos tried to evict this pod and was refused'}: ${withoutFullStop(outcome.why)}${doubt}. ${order.message}`,
      ];
    case 'unreachable':
      return [
        'EvictionFailed',
        `${outcome.wasAccepted === true ? 'nodeqos cannot tell whether this pod has terminated' : 'nodeqos cannot evict this pod, and keeps trying'}: ${withoutFullStop(outcome.why)}${doubt}. ${order.message}`,
      ];
    case 'still-there':
      return [
        'EvictionFailed',
        `nodeqos ${unconfirmed === undefined ? 'evicted' : 'tried to evict'} this pod, but it is still there: ${withoutFullStop(outcome.why)}${doubt}. ${order.message}`,
      ];
    case 'gone':
    case 'dry-run':
      if (isOomKilled === true) {
        return [
          'EvictionFailed',
          `The kernel's OOM killer killed this pod before its eviction completed. ${order.message}`,
        ];
      }
      if (unconfirmed !== undefined) {
        return [
          'EvictionUnconfirmed',
          `nodeqos tried to evict this pod. It ${unconfirmedEnding(unconfirmed.ownReason)}. ${order.message}`,
        ];
      }
      return ['Evicted', evictedMessage(order, freezeReport?.killed)];
  }
}

/** The message of an `Evicted` Event. It begins with the kubelet's own message, which programs may match. */
function evictedMessage(order: EvictionOrder, killed: Kill | undefined): string {
  const because = becauseText(order);
  const added = [because && `nodeqos chose this pod${because}.`, killed && KILLED[killed.because]].filter(
    Boolean,
  );
  return added.length === 0 ? order.message : [order.message.trimEnd(), ...added].join(' ');
}

function involvedPod({ namespace, name, uid }: Pick<Pod, 'namespace' | 'name' | 'uid'>): InvolvedObject {
  return { kind: 'Pod', namespace, name, ...(uid === undefined ? {} : { uid }) };
}

type Eviction = Extract<AgentEvent, { kind: 'evicting' | 'eviction' }>;

/** Annotations with the details that the kubelet's message leaves out. The kubelet also sets `starved_resource`. */
function annotationsOf(event: Eviction): Readonly<Record<string, string>> {
  const { order, evictor } = event;
  const { frozenMs, killed } = (event.kind === 'eviction' ? event.freezeReport : undefined) ?? {};
  const { pod, trigger, candidates, evidence } = order;
  const { memAvailableBytes } = evidence ?? {};
  const own = candidates.find(({ namespace, name }) => namespace === pod.namespace && name === pod.name);
  return {
    'nodeqos.dev/controller': pod.controllerKind ?? 'none',
    'nodeqos.dev/evictor': evictor,
    ...defined({ 'nodeqos.dev/why': own && forOwner(`the pod ${own.why}`, order) }),
    ...(memAvailableBytes === undefined
      ? {}
      : { 'nodeqos.dev/mem-available': amountText('memory.available', memAvailableBytes) }),
    ...(frozenMs === undefined ? {} : { 'nodeqos.dev/frozen': `${Math.round(frozenMs)}ms` }),
    ...defined({ 'nodeqos.dev/killed': killed && killed.because }),
    ...thresholdOf(order),
    ...(trigger.kind === 'storage-limit' ? { 'nodeqos.dev/limit': trigger.limit } : {}),
  };
}

function thresholdOf({ trigger }: EvictionOrder): Readonly<Record<string, string>> {
  if (trigger.kind !== 'threshold') return {};
  const { threshold, available, honestBytes } = trigger;
  const { signal, type, value } = threshold;
  return {
    'nodeqos.dev/signal': signal,
    'nodeqos.dev/threshold': `${type} ${valueText(signal, value)}`,
    'nodeqos.dev/available': amountText(signal, available),
    ...(honestBytes === undefined ? {} : { 'nodeqos.dev/honest-available': amountText(signal, honestBytes) }),
    starved_resource: resourceName(signal),
  };
}

/** Truncates a message to the API's limit, without splitting a multi-byte character. */
function boundedMessage(message: string): string {
  const bytes = new TextEncoder().encode(message);
  if (bytes.length <= MAX_MESSAGE_BYTES) return message;
  const kept = new TextDecoder().decode(bytes.subarray(0, MAX_MESSAGE_BYTES - 3));
  return `${kept.replace(/\uFFFD+$/, '')}…`;
}
