import { describe, expect, it } from 'vitest';
import { type FactsChange, toldOf } from '#test/fakes/program/doctor-facts.ts';

describe('the kubelet checks', () => {
  it.each<[string, string, FactsChange, string]>([
    ['no kubelet', 'kubelet', {}, 'ok: not running'],
    [
      'a running kubelet',
      'kubelet',
      { kubelet: { alive: 'process 812 is a kubelet' } },
      'ok: process 812 is a kubelet',
    ],
    [
      'processes that are not visible',
      'kubelet',
      { kubelet: { alive: undefined } },
      "not-known: the processes of the node are not visible from here | on a kubelet's node, evictions are dry-run only unless eviction.alongsideKubelet says otherwise | run nodeqos doctor as root, in a container with the PIDs of the host (hostPID)",
    ],
    [
      'a directory as the root',
      'kubelet',
      { root: { kind: 'folder' }, kubelet: { alive: undefined } },
      "not-known: can only be checked on the node | on a kubelet's node, evictions are dry-run only unless eviction.alongsideKubelet says otherwise | run nodeqos doctor on the node",
    ],
    ['a good configuration', 'kubelet-configuration', {}, 'ok: /var/lib/kubelet/config.yaml is valid'],
    [
      'a configuration with a warning',
      'kubelet-configuration',
      { kubelet: { configuration: { kind: 'valid', file: 'config.yaml', warnings: ['one'] } } },
      'warning: config.yaml is accepted, with 1 warning | a setting probably does not do what was intended | change it as the warning says',
    ],
    [
      'a configuration with warnings',
      'kubelet-configuration',
      { kubelet: { configuration: { kind: 'valid', file: 'config.yaml', warnings: ['one', 'two'] } } },
      'warning: config.yaml is accepted, with 2 warnings | a setting probably does not do what was intended | change it as the warnings say',
    ],
    [
      'no configuration',
      'kubelet-configuration',
      {
        kubelet: { configuration: { kind: 'absent', place: '/var/lib/kubelet/config.yaml' } },
        own: { policy: { throttles: false, protects: false } },
      },
      "warning: /var/lib/kubelet/config.yaml is not there | the kubelet's defaults are used: no memory.high, no protection, its default thresholds | give --kubelet-config FILE, or kubeletConfiguration.file in nodeqos.yaml",
    ],
    [
      'no configuration, where nodeqos protects',
      'kubelet-configuration',
      {
        kubelet: { configuration: { kind: 'absent', place: '/var/lib/kubelet/config.yaml' } },
        own: { policy: { throttles: false, protects: true } },
      },
      "warning: /var/lib/kubelet/config.yaml is not there | nodeqos assumes that the kubelet's eviction thresholds are the default ones | give --kubelet-config FILE, or kubeletConfiguration.file in nodeqos.yaml",
    ],
    [
      'a refused configuration',
      'kubelet-configuration',
      { kubelet: { configuration: { kind: 'refused', message: 'config.yaml:3:1: no', more: 0 } } },
      'missing: config.yaml:3:1: no | a kubelet would not start with it, and nodeqos commands reject it | fix the file; nodeqos check lists all errors',
    ],
    [
      'a configuration with several errors',
      'kubelet-configuration',
      { kubelet: { configuration: { kind: 'refused', message: 'config.yaml:3:1: no', more: 2 } } },
      'missing: config.yaml:3:1: no (and 2 more) | a kubelet would not start with it, and nodeqos commands reject it | fix the file; nodeqos check lists all errors',
    ],
    [
      'an unreadable configuration',
      'kubelet-configuration',
      { kubelet: { configuration: { kind: 'unreadable', message: 'x: not permitted' } } },
      'missing: x: not permitted | a kubelet would not start with it, and nodeqos commands reject it | fix the path or its permissions',
    ],
    ['a version', 'kubelet-version', {}, 'ok: v1.36.1'],
    [
      'no version',
      'kubelet-version',
      { kubelet: { version: undefined, alive: 'process 812 is a kubelet' } },
      'not-known: no Node object reports it | from 1.37 on a kubelet writes memory.min, memory.low and memory.high itself unless its gate is off | give --node FILE (kubectl get node NAME -o yaml)',
    ],
    [
      'no version, as in a pod, and a configuration under which it does not matter',
      'kubelet-version',
      { kubelet: { version: undefined, alive: 'process 812 is a kubelet', reservesMemory: false } },
      'ok: not reported; with this configuration no release keeps rewriting the limits',
    ],
    [
      'no version, and no kubelet',
      'kubelet-version',
      { kubelet: { version: undefined } },
      'ok: no kubelet is running',
    ],
    [
      'no version, and perhaps a kubelet',
      'kubelet-version',
      { kubelet: { version: undefined, alive: undefined } },
      'not-known: no Node object reports it | from 1.37 on a kubelet writes memory.min, memory.low and memory.high itself unless its gate is off | give --node FILE (kubectl get node NAME -o yaml)',
    ],
    ['no read-only port', 'kubelet-read-only-port', {}, 'ok: off'],
    [
      'a read-only port',
      'kubelet-read-only-port',
      { kubelet: { readOnlyPort: 10255, alive: 'process 812 is a kubelet' } },
      'warning: port 10255 answers without credentials | nodeqos can list pods there without credentials, and so can anyone who reaches the port | set readOnlyPort: 0 and give nodeqos credentials (api.kubeconfig or kubelet.tokenFile in nodeqos.yaml)',
    ],
    [
      'a read-only port without a kubelet',
      'kubelet-read-only-port',
      { kubelet: { readOnlyPort: 10255 } },
      'ok: this host has no kubelet that would open it',
    ],
    ['no credentials', 'kubelet-access', {}, 'ok: none configured'],
    [
      'credentials',
      'kubelet-access',
      {
        kubelet: {
          credentials: [
            { of: 'kubelet', path: '/t', state: 'readable' },
            { of: 'kubelet', path: '/c', state: 'readable' },
            { of: 'api', path: '/k', state: 'missing' },
          ],
        },
      },
      'ok: /t, /c',
    ],
    [
      'credentials that are missing',
      'kubelet-access',
      {
        kubelet: {
          credentials: [
            { of: 'kubelet', path: '/t', state: 'readable' },
            { of: 'kubelet', path: '/c', state: 'missing' },
          ],
        },
      },
      'missing: /c is not there | a kubelet with authentication does not list its pods without them | fix the path in the kubelet section of nodeqos.yaml, or let nodeqos read the file',
    ],
    [
      'credentials that may not be read',
      'kubelet-access',
      { kubelet: { credentials: [{ of: 'kubelet', path: '/t', state: { code: 'EACCES' } }] } },
      'missing: /t cannot be read (EACCES) | a kubelet with authentication does not list its pods without them | fix the path in the kubelet section of nodeqos.yaml, or let nodeqos read the file',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
