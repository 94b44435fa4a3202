import type { PageSnapshot } from '#agent/model/page.ts';
import { showDecisions, showPlan } from './actions.ts';
import { chartPanel } from './chart.ts';
import { attachTraceSlider, firstSnapshot, showStatus, watchAgent } from './connection.ts';
import { containersPanel } from './containers.ts';
import { byId } from './dom.ts';
import { captureTime } from './format.ts';
import { showMemoryQos } from './memory-qos.ts';
import { rankingPanel } from './ranking.ts';
import { showSummary } from './summary.ts';
import { showTiers } from './tiers.ts';
import { whatIfPanel } from './what-if.ts';

const first = await firstSnapshot();
const { origin } = first;
byId('main', HTMLElement).hidden = false;
byId('history', HTMLElement).hidden = origin.kind === 'capture';
const showChart = origin.kind === 'capture' ? undefined : chartPanel(first);
const showRanking = rankingPanel();
const showContainers = containersPanel();
const showWhatIf = whatIfPanel();

function render(snapshot: PageSnapshot): void {
  showMemoryQos(snapshot);
  showSummary(snapshot);
  showChart?.(snapshot);
  showWhatIf(snapshot);
  showRanking(snapshot.overview);
  showContainers(snapshot.overview.pods);
  showTiers(snapshot.overview.tiers);
  showDecisions(snapshot);
  showPlan(snapshot);
}

render(first);
if (origin.kind === 'agent') watchAgent(first, render);
else if (origin.kind === 'trace') attachTraceSlider(origin, render);
else showStatus('muted', `Capture ${origin.file}, ${captureTime(origin)}`);
