import { podName } from '#agent/decide/pods/pod.ts';
import type { OverviewPod } from '#agent/model/overview.ts';
import { containersOf } from '#agent/text/highlights.ts';
import { byNumber, byText, type Comparator } from '#agent/text/ordered-by.ts';
import { visibleAscii } from '#agent/text/visible.ts';

function mostFirst(amount: (pod: OverviewPod) => number | null): Comparator<OverviewPod> {
  return byNumber((pod) => -(amount(pod) ?? -Number.MAX_VALUE));
}

/** The sort orders of the pod list. Pods that compare equal stay in eviction order. */
const ORDERS = {
  'in eviction order': () => 0,
  'by usage': mostFirst((pod) => pod.workingSetBytes),
  'by usage over request': mostFirst((pod) => pod.overRequestBytes),
  'by growth': mostFirst((pod) => pod.changeBytesPerMinute),
  'by memory.high hits': mostFirst((pod) => pod.highHits),
  'by stall': mostFirst((pod) => containersOf([pod])[0]?.stallPercent ?? null),
  'by name': byText(podName),
} satisfies Record<string, Comparator<OverviewPod>>;

type Order = keyof typeof ORDERS;

/** What the user has chosen to see. */
export interface View {
  readonly page: 'list' | 'pod' | 'node' | 'help';
  readonly order: Order;
  readonly filter: string;
  /** Whether key presses are being typed into the filter. */
  readonly isTyping: boolean;
  /** The selected pod, which stays selected as the order changes. If undefined, the first row is selected. */
  readonly selected: Pick<OverviewPod, 'namespace' | 'name' | 'uid'> | undefined;
  /** The index of the first visible line, on any page other than the list. */
  readonly scroll: number;
}

export const INITIAL_VIEW: View = {
  page: 'list',
  order: 'in eviction order',
  filter: '',
  isTyping: false,
  selected: undefined,
  scroll: 0,
};

/** Filters and sorts the pods for the list. The filter matches names as they are displayed, after escaping. */
export function listedPods(pods: readonly OverviewPod[], { filter, order }: View): readonly OverviewPod[] {
  return pods
    .filter((pod) =>
      visibleAscii(`${podName(pod)} ${pod.qosClass}`)
        .toLowerCase()
        .includes(filter.toLowerCase()),
    )
    .toSorted(ORDERS[order]);
}

/** Returns -1 if no pod is selected, or if the selected pod is not in `pods`. */
export function selectedIndex(pods: readonly OverviewPod[], { selected }: View): number {
  return selected === undefined
    ? -1
    : pods.findIndex((pod) => pod.uid === selected.uid && podName(pod) === podName(selected));
}

/** The bounds for the navigation keys on the current screen. */
export interface NavigationBounds {
  readonly pods: readonly OverviewPod[];
  readonly pageRows: number;
  readonly maxScroll: number;
}

/** Returns the view after a key press. `key` is a character, or a name such as `up`. */
export function afterKey(view: View, key: string, extent: NavigationBounds): View | 'quit' {
  if (view.isTyping) return afterTyping(view, key);
  const step = stepOf(key, extent.pageRows);
  if (step !== undefined) return moved(view, step, extent);
  if (key === 'q') return 'quit';
  const page = PAGE_KEYS.get(key);
  if (page !== undefined) return { ...view, page: page === view.page ? 'list' : page, scroll: 0 };
  if (view.page === 'list') return afterListKey(view, key, extent);
  return key === 'escape' || key === 'enter' ? { ...view, page: 'list' } : view;
}

const PAGE_KEYS: ReadonlyMap<string, View['page']> = new Map([
  ['n', 'node'],
  ['?', 'help'],
  ['h', 'help'],
]);

function stepOf(key: string, pageRows: number): number | undefined {
  const steps: Partial<Record<string, number>> = {
    up: -1,
    k: -1,
    down: 1,
    j: 1,
    pageup: -pageRows,
    pagedown: pageRows,
    home: -Infinity,
    end: Infinity,
  };
  return steps[key];
}

function moved(view: View, step: number, { pods, maxScroll }: NavigationBounds): View {
  const within = (value: number, max: number): number => Math.max(0, Math.min(value, max));
  if (view.page !== 'list')
    return { ...view, scroll: within(Math.min(view.scroll, maxScroll) + step, maxScroll) };
  const index = within(Math.max(0, selectedIndex(pods, view)) + step, pods.length - 1);
  return { ...view, selected: index === 0 ? undefined : pods[index] };
}

function afterListKey(view: View, key: string, { pods }: NavigationBounds): View {
  switch (key) {
    case 'enter': {
      const selected = pods[Math.max(0, selectedIndex(pods, view))];
      return selected === undefined ? view : { ...view, page: 'pod', selected, scroll: 0 };
    }
    case 's':
    case 'S': {
      const orders = Object.keys(ORDERS) as readonly Order[];
      const order = orders.at((orders.indexOf(view.order) + (key === 's' ? 1 : -1)) % orders.length);
      return { ...view, order: order ?? view.order, selected: undefined };
    }
    case '/':
      return { ...view, isTyping: true, selected: undefined };
    case 'escape':
      return INITIAL_VIEW;
    default:
      return view;
  }
}

function afterTyping(view: View, key: string): View {
  if (key === 'enter' || key === 'up' || key === 'down') return { ...view, isTyping: false };
  if (key === 'escape') return { ...view, isTyping: false, filter: '' };
  if (key === 'backspace') return { ...view, filter: view.filter.slice(0, -1) };
  return key.length === 1 ? { ...view, filter: view.filter + key } : view;
}
