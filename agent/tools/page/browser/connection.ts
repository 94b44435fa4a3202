import type { PageSnapshot } from '#agent/model/page.ts';
import { byId, show } from './dom.ts';
import { time } from './format.ts';
import { showMemoryQosUnknown } from './memory-qos.ts';
import { latestOnly, request } from './requests.ts';
import { showOutdated } from './summary.ts';

type Render = (snapshot: PageSnapshot) => void;

const RETRY_MS = 2000;
/** The connection counts as lost after this long without a message, since a forwarded port can fall silent without closing. */
const SILENCE_MS = 15_000;

/** Retries until the server returns a snapshot. */
export async function firstSnapshot(): Promise<PageSnapshot> {
  for (;;) {
    const answer = await request<PageSnapshot>('snapshot');
    if (typeof answer !== 'string') return answer;
    showStatus('near', `Waiting: ${answer}`);
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** Subscribes to an agent's updates. A paused page or a hidden tab disconnects, so that it costs the agent nothing. */
export function watchAgent(first: PageSnapshot, render: Render): void {
  const pause = byId('pause', HTMLButtonElement);
  let last = first;
  let isPaused = false;
  let stream: EventSource | undefined;
  let timer: number | undefined;
  const schedule = (action: () => void, delayMs: number): void => {
    clearTimeout(timer);
    timer = setTimeout(action, delayMs);
  };
  const lost = (): void => {
    stream?.close();
    showStatus('met', `Disconnected: showing ${time(last.overview.atMs, last.origin)}, retrying`);
    showOutdated('Disconnected', last);
    showMemoryQosUnknown(last);
    schedule(connect, RETRY_MS);
  };
  const connect = (): void => {
    stream?.close();
    clearTimeout(timer);
    if (isPaused || document.hidden) {
      showStatus('near', `Paused at ${time(last.overview.atMs, last.origin)}`);
      showOutdated('Paused', last);
      return;
    }
    schedule(lost, SILENCE_MS);
    stream = new EventSource('events');
    stream.addEventListener('error', lost);
    stream.addEventListener('message', ({ data }: MessageEvent<string>) => {
      schedule(lost, SILENCE_MS);
      last = JSON.parse(data) as PageSnapshot;
      showStatus('ok', 'Live');
      render(last);
    });
  };
  pause.hidden = false;
  pause.addEventListener('click', () => {
    isPaused = !isPaused;
    show('pause', isPaused ? 'Resume' : 'Pause');
    connect();
  });
  document.addEventListener('visibilitychange', connect);
  connect();
}

/** Lets a slider choose the time of a trace that the page shows. */
export function attachTraceSlider(
  origin: PageSnapshot['origin'] & { readonly kind: 'trace' },
  render: Render,
): void {
  const slider = byId('moment', HTMLInputElement);
  const status = `Replay of ${origin.file}`;
  const send = latestOnly<PageSnapshot>((answer) => {
    if (typeof answer === 'string') {
      showStatus('met', answer);
      return;
    }
    showStatus('muted', status);
    render(answer);
  });
  const label = (): void => {
    slider.ariaValueText = time(origin.momentsMs[slider.valueAsNumber] ?? 0, origin);
    show('moment-time', slider.ariaValueText);
  };
  byId('timeline', HTMLElement).hidden = false;
  slider.max = String(origin.momentsMs.length - 1);
  slider.valueAsNumber = origin.moment;
  slider.addEventListener('input', () => {
    label();
    send(`snapshot?moment=${slider.value}`);
  });
  label();
  showStatus('muted', status);
}

export function showStatus(tone: 'ok' | 'near' | 'met' | 'muted', text: string): void {
  byId('connection', HTMLElement).className = `badge ${tone}`;
  byId('main', HTMLElement).classList.toggle('stale', tone === 'met');
  show('connection', text);
}
