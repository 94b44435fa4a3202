// The DaemonSet is root without CAP_DAC_OVERRIDE, and the systemd service leaves its state directory to its own user.
import { spawn, spawnSync } from 'node:child_process';
import { chownSync, mkdirSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { argumentsFor, nodeWithPods } from '#test/fakes/node/node-with-pods.ts';
import { BINARY } from '../support/binary.ts';
import { answerOf } from '../support/http-answer.ts';

const AS_IN_THE_POD = ['--bounding-set=-all', '--inh-caps=-all', process.execPath, BINARY];
const canDrop =
  process.getuid?.() === 0 && spawnSync('setpriv', [...AS_IN_THE_POD, '--version']).status === 0;
if (!canDrop)
  console.warn("skipped: another user's state directory (it needs root, and setpriv of util-linux)");

it.skipIf(!canDrop)(
  "an enforcing agent is not ready while its state directory is another user's, and names the remedy",
  async () => {
    const node = nodeWithPods();
    mkdirSync(node.state, { recursive: true, mode: 0o700 });
    chownSync(node.state, 999, 999);
    const socket = node.path('http.sock');
    const agent = spawn(
      'setpriv',
      [...AS_IN_THE_POD, 'run', '--enforce', '--listen', `unix:${socket}`, ...argumentsFor(node)],
      { stdio: 'ignore' },
    );
    onTestFinished(() => {
      agent.kill('SIGKILL');
      node.remove();
    });
    const remedy = `it belongs to user 999, as after the systemd service; stop that service, and run chown -R root: ${node.state} on the node`;
    const says = (route: string) => answerOf({ socketPath: socket }, route);
    await vi.waitFor(async () => {
      expect((await says('/readyz')).text).toContain(remedy);
    }, 40_000);
    expect((await says('/readyz')).status).toBe(503);
    const doctor = spawnSync('setpriv', [...AS_IN_THE_POD, 'doctor', '--root', node.root, '-o', 'json'], {
      encoding: 'utf8',
    });
    expect(doctor.stdout).toContain(remedy);

    chownSync(node.state, 0, 0);
    await vi.waitFor(async () => {
      expect((await says('/readyz')).text).not.toContain('user 999');
    }, 40_000);
  },
  120_000,
);
