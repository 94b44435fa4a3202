import { describe, expect, it } from 'vitest';
import { type FactsChange, settings, toldOf } from '#test/fakes/program/doctor-facts.ts';

describe('the checks of nodeqos itself', () => {
  it.each<[string, string, FactsChange, string]>([
    ['a good configuration', 'configuration', {}, 'ok: /etc/nodeqos/nodeqos.yaml is valid'],
    [
      'no configuration',
      'configuration',
      { own: { configuration: { kind: 'absent', place: '/etc/nodeqos/nodeqos.yaml' } } },
      'ok: /etc/nodeqos/nodeqos.yaml does not exist: the defaults apply',
    ],
    [
      'an invalid configuration',
      'configuration',
      { own: { configuration: { kind: 'refused', message: 'nodeqos.yaml:2:1: mode: no', more: 1 } } },
      'missing: nodeqos.yaml:2:1: mode: no (and 1 more) | nodeqos commands reject it, and its service does not start | fix the file; nodeqos check lists all errors',
    ],
    ['the default mode', 'mode', {}, 'ok: dry-run: nodeqos run logs what it would do, and does nothing'],
    [
      'enforce',
      'mode',
      { own: { settings: settings('mode: enforce') } },
      'ok: enforce: nodeqos run writes and evicts',
    ],
    ['a state directory', 'state-folder', {}, 'ok: /var/lib/nodeqos may be written'],
    [
      'a state directory to be made',
      'state-folder',
      { own: { stateDirectory: { path: '/s', state: 'to-be-made' } } },
      'ok: /s does not exist and can be created',
    ],
    [
      'a file in place of the state directory',
      'state-folder',
      { own: { stateDirectory: { path: '/s', state: 'no-folder' } } },
      'missing: /s is not a directory | without its journal no limit is written, because it could not be restored | move the file away, or set stateDir in nodeqos.yaml',
    ],
    [
      'a state directory of another user',
      'state-folder',
      { own: { stateDirectory: { path: '/s', state: { code: 'EACCES' } } } },
      'warning: /s may not be written (EACCES) | without its journal no limit is written, because it could not be restored | run nodeqos as root or as the user of its service',
    ],
    [
      'a read-only state directory',
      'state-folder',
      { own: { stateDirectory: { path: '/s', state: { code: 'EROFS' } } } },
      'warning: /s may not be written (EROFS) | without its journal no limit is written, because it could not be restored | mount its filesystem writable, or set stateDir in nodeqos.yaml to a place that is',
    ],
    [
      'the state directory of a capture',
      'state-folder',
      { own: { stateDirectory: undefined } },
      'not-known: not part of a capture | without its journal no limit is written, because it could not be restored | run nodeqos doctor on the node',
    ],
    ['a free lock', 'lock', {}, 'ok: free: no writer is running'],
    [
      'a held lock',
      'lock',
      { own: { lock: { kind: 'taken', pid: 9, command: 'run', since: '2026-01-01T00:00:00Z' } } },
      'ok: nodeqos run (PID 9) has held it since 2026-01-01T00:00:00Z',
    ],
    [
      'an unreadable lock',
      'lock',
      { own: { lock: { kind: 'unknown' } } },
      'not-known: it cannot be read | whether an agent runs is not known | run as root; if root cannot read it and no nodeqos runs, remove lock from stateDir',
    ],
    [
      'the lock of a capture',
      'lock',
      { own: { lock: undefined } },
      'not-known: not part of a capture | whether an agent runs there is not known | run nodeqos doctor on the node',
    ],
    ['root', 'user', {}, 'ok: root, with CAP_DAC_OVERRIDE, CAP_KILL, CAP_SYS_RESOURCE'],
    [
      'root without capabilities',
      'user',
      { own: { user: { uid: 0, capabilities: [] } } },
      'ok: root, without CAP_DAC_OVERRIDE and CAP_KILL: enough to write limits and to evict through the API server',
    ],
    [
      'a user with capabilities',
      'user',
      { own: { user: { uid: 998, capabilities: ['CAP_KILL', 'CAP_DAC_OVERRIDE'] } } },
      'ok: user 998, with CAP_DAC_OVERRIDE, CAP_KILL',
    ],
    [
      'a user with only one of the two capabilities',
      'user',
      { own: { user: { uid: 998, capabilities: ['CAP_DAC_OVERRIDE'] } } },
      'ok: user 998, without CAP_KILL: enough to write limits and to evict through the API server',
    ],
    [
      'a plain user',
      'user',
      { own: { user: { uid: 1000, capabilities: [] } } },
      'warning: user 1000, without CAP_DAC_OVERRIDE and CAP_KILL | this user can read and plan, but neither write limits nor evict pods | run as root, or as nodeqos.service does, which has these capabilities; nodeqos doctor can then check more, too',
    ],
    [
      'the user of a capture',
      'user',
      { own: { user: undefined } },
      'not-known: can only be checked on the node | only root, or a user with CAP_DAC_OVERRIDE, may write limits | run nodeqos doctor on the node, as the user that nodeqos will have',
    ],
    ['the native module', 'native', {}, 'ok: loads'],
    [
      'no native module',
      'native',
      { own: { nativeError: 'koffi is not there' } },
      'missing: koffi is not there | no pidfds, no PSI triggers, no sd_notify | install the nodeqos package, or install the koffi library next to nodeqos; everything else works without it',
    ],
    ['Node.js', 'node-js', {}, 'ok: v20.19.2'],
    [
      'an old Node.js',
      'node-js',
      { own: { node: { version: 'v18.20.4', isSupported: false } } },
      'warning: v18.20.4 is older than 20.19 | nodeqos is not tested with it | use Node.js 20.19 or newer; the package brings its own',
    ],
    ['a free port', 'listen', {}, 'ok: 127.0.0.1:9477 is free'],
    [
      'a port open to other hosts',
      'listen',
      { own: { settings: settings('listen: 0.0.0.0:9477'), listen: { isTaken: false, isOpen: true } } },
      'ok: 0.0.0.0:9477 is free, open to other hosts',
    ],
    [
      'a port in use by another process',
      'listen',
      { own: { listen: { isTaken: true, isOpen: false } } },
      'warning: another process listens at 127.0.0.1:9477 already | the agent runs, but serves no metrics or health checks | set listen in nodeqos.yaml to another port, or to unix:PATH',
    ],
    [
      'a port in use while apply holds the lock',
      'listen',
      {
        own: {
          listen: { isTaken: true, isOpen: false },
          lock: { kind: 'taken', pid: 9, command: 'apply', since: 'x' },
        },
      },
      'warning: another process listens at 127.0.0.1:9477 already | the agent runs, but serves no metrics or health checks | set listen in nodeqos.yaml to another port, or to unix:PATH',
    ],
    [
      'a port in use by the agent',
      'listen',
      {
        own: {
          listen: { isTaken: true, isOpen: true },
          lock: { kind: 'taken', pid: 9, command: 'run', since: 'x' },
        },
      },
      'ok: the agent answers at 127.0.0.1:9477, open to other hosts',
    ],
    [
      'listen: none',
      'listen',
      { own: { settings: settings('listen: none'), listen: undefined } },
      'ok: none, as configured',
    ],
    [
      'a port of a capture',
      'listen',
      { root: { kind: 'capture' }, own: { listen: undefined } },
      'not-known: 127.0.0.1:9477: can only be checked on the node | without it there are no metrics and no health checks | run nodeqos doctor on the node',
    ],
    [
      'a port that cannot be seen',
      'listen',
      { own: { listen: undefined } },
      'not-known: 127.0.0.1:9477: sockets cannot be seen | without it there are no metrics and no health checks | run nodeqos doctor on the node',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
