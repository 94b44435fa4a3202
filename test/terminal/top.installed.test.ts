import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AgentOnNode, CALM_MIB, FLOUR } from '../e2e/support/agent-on-node.ts';
import { HOSTILE_NAMES } from '../fakes/program/hostile-names.ts';
import { lacking } from '../package/support/tools.ts';
import { Tmux } from './tmux.ts';

const COLOUR = /\u001b\[(?:\d+;)*3[0-7]m/;

/** The title fills the first row, and the keys are in the last. */
function fills(columns: number, rows: number): RegExp {
  return new RegExp(`^ nodeqos top.{${columns - 16}}UTC\\n(?:.*\\n){${rows - 2}} q quit.*\\n$`);
}

describe.skipIf(lacking('top in tmux', { tmux: 'tmux' }))('top in tmux', () => {
  let on: AgentOnNode;
  let tmux: Tmux;

  beforeEach(async () => {
    on = new AgentOnNode();
    tmux = new Tmux(80, 24);
    tmux.enter('modes=$(stty -g); echo "$((6 * 7)) before"');
    await tmux.shows(/42 before/);
  });

  afterEach(async () => {
    tmux.close();
    await on.remove();
  });

  function top(options = '', prefix = ''): void {
    const interval = options.includes('--interval') ? '' : '--interval 300ms';
    const command = `"$NODE" "$NODEQOS" top --root ${on.node.root} --listen unix:${on.socket} ${interval} ${options}`;
    tmux.enter(`${prefix} ${command}; echo "status $?"`);
  }

  async function expectRestored(status = /status 0/): Promise<void> {
    expect(await tmux.shows(status, /42 before/)).not.toContain('NEXT IN LINE');
    tmux.enter('[ "$modes" = "$(stty -g)" ]; echo "modes differ: $?"');
    expect(await tmux.shows(/modes differ: \d/)).toContain('modes differ: 0');
    expect(tmux.format('#{alternate_on} #{cursor_flag}')).toBe('0 1');
  }

  it('fills the screen at two terminal sizes, and reacts to each key without waiting for a refresh', async () => {
    top('--interval 1h');
    await tmux.shows(
      fills(80, 24),
      /NEXT IN LINE {2}bakery\/flour-report/,
      /why {2}uses 295.3Mi without a request/,
      /memory .*MET/,
    );
    expect(tmux.coloured()).toMatch(COLOUR);
    tmux.resize(200, 50);
    await tmux.shows(fills(200, 50), /COVERED {2}WHY/, /─ Tiers ─.*─ Last evictions/);
    tmux.resize(80, 24);
    await tmux.shows(fills(80, 24));
    for (const [keys, expected] of [
      ['Down', /^> 2 /m],
      ['j', /^> 3 /m],
      ['Up', /^> 2 /m],
      ['k', /^> 1 /m],
      ['End', /^>no kube-system/m],
      ['PPage', /^> 1 /m],
      ['NPage', /^>no kube-system/m],
      ['Home', /^> 1 /m],
      ['Down Enter', /Turn +2 of 4\n(?:.*\n)+ After +bakery\/flour-report/],
      ['Escape', /^> 2 /m],
      ['s', /Pods by usage: .*\n.*\n> \d bakery\/orders/],
      ['S S', /Pods by name/],
      ['/ r e c q', /No pod matches/],
      ['BSpace Enter', /matching "rec" by name: 1 .*\n.*\n> \d bakery\/recipes-0/],
      ['Escape', /Pods in eviction order/],
      ['n', /─ Signals ─/],
      ['?', /─ Keys ─/],
      ['Escape C-l', /NEXT IN LINE/],
    ] as const) {
      tmux.press(...keys.split(' '));
      await tmux.shows(expected);
    }
    tmux.press('q');
    await expectRestored();
  });

  it("shows the agent's view, falls back to its own while the agent is dead, and exits on Ctrl-C", async () => {
    on.kernel.use(FLOUR.leaf, CALM_MIB);
    const agent = await on.started(['--enforce']);
    top();
    await tmux.shows(/agent: enforce/, /wrote .*memory\./);
    on.kernel.use(FLOUR.leaf, 300);
    await tmux.shows(
      /ago {2}evicted +bakery\/flour/,
      /first in a shortage: bakery\/orders/,
      /MemoryPressure clears in \d min/,
    );
    await agent.kill();
    await tmux.shows(/own view/, /but {2}no agent runs here/, /evicted +bakery\/flour/);
    await on.started([]);
    await tmux.shows(/agent: dry-run/, /but {2}nodeqos only logs it/, /evicted +bakery\/flour/);
    tmux.press('C-c');
    await expectRestored();
  });

  it('restores the terminal on Ctrl-Z, and redraws at the new size when it is resumed', async () => {
    top();
    await tmux.shows(fills(80, 24));
    tmux.press('C-z');
    await expectRestored(/status 148/);
    tmux.resize(100, 30);
    tmux.enter('fg');
    await tmux.shows(fills(100, 30));
    tmux.press('s');
    await tmux.shows(/Pods by usage/);
  });

  it('escapes hostile names, works without colour and UTF-8, and exits on SIGTERM', async () => {
    const items = Object.values(HOSTILE_NAMES).map((name) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { namespace: 'x', name },
      spec: { containers: [{ name: 'c' }] },
    }));
    const pods = on.node.write('hostile.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    const pidFile = on.node.path('top.pid');
    const title = tmux.format('#{pane_title}');
    top(`--pods ${pods}`, `NO_COLOR=1 LANG=C sh -c 'echo $$ > ${pidFile}; exec "$@"' sh`);
    const screen = await tmux.shows(fills(80, 24), /x\/a\\u001b\[2J/, /x\/c\\u202e/, /x\/long-.*~ng-end /);
    expect(screen).toMatch(/^[ -~\n]*$/);
    expect(tmux.coloured()).not.toMatch(COLOUR);
    expect(tmux.format('#{pane_title}')).toBe(title);
    process.kill(Number(readFileSync(pidFile, 'utf8')), 'SIGTERM');
    await expectRestored();
  });

  it('is not suspended when timeout runs it as a background job in a script', async () => {
    top('--count 2', `sh -c 'timeout 600 "$@"; exit $?' sh`);
    await expectRestored();
  });

  it('reacts to keys even if its inputs are slow to read', async () => {
    const config = `${readFileSync('test/fixtures/node/nodeqos.yaml', 'utf8')}#${'x'.repeat(1 << 19)}\n`;
    top(`--interval 1h --config ${on.node.write('large.yaml', config)}`);
    await tmux.shows(fills(80, 24));
    expect(tmux.format('#{alternate_on} #{cursor_flag}')).toBe('0 1');
    tmux.press('q');
    await tmux.shows(/^status 0$/m);
  });
});
