/** Input files as shells, editors and web pages leave them. */
import { truncateSync, writeFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const place = new TempFolder();
afterAll(() => {
  place.remove();
});

function saved(content: string | Buffer): string {
  writeFileSync(place.path('f'), content);
  return place.path('f');
}

/** The names of the pods in a file, or the error. */
async function read(content: string | Buffer): Promise<readonly string[] | string> {
  const { status, stdout, stderr } = await run('qos', '--offline', '--pods', saved(content), '-o', 'json');
  if (status !== 0) return stderr.replace(`nodeqos: ${place.folder}/`, '').trimEnd();
  return (JSON.parse(stdout) as { pods: { name: string }[] }).pods.map(({ name }) => name);
}

const pod = (name: string, note = '} {'): string =>
  JSON.stringify({
    kind: 'Pod',
    metadata: { name, annotations: { note } },
    spec: { containers: [{ name: 'c' }] },
  });
const list = (...items: readonly string[]): string => `{"kind": "List", "items": [${items.join(',')}]}`;
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');
const YAML = 'kind: Pod\nmetadata:\n  name: a\nspec:\n  containers:\n  - name: c\n';

describe('pods are read from', () => {
  it.each<[string, string | Buffer]>([
    ['UTF-16LE', utf16(list(pod('a'), pod('b')))],
    ['UTF-16BE of several chunks', utf16(list(pod('a', '😀'.repeat(50_000)), pod('b'))).swap16()],
    ['YAML with carriage returns alone', `${YAML}---\n${pod('b')}`.replaceAll('\n', '\r')],
    ['two Lists', `${list(pod('a'))}\r\n${list(pod('b'))}\r\n`],
    ['documents without a separator', pod('a') + pod('b')],
    ['two concatenated UTF-16 files', Buffer.concat([utf16(pod('a')), utf16(pod('b'))])],
    [
      'text with no-break spaces in values and comments',
      `${YAML}x: |\n  \u00a0y: 1\nz: a:\u00a0b #\u00a0\n---\n${pod('b', '\u00a0')}`,
    ],
  ])('%s', async (_what, content) => {
    expect(await read(content)).toEqual(['a', 'b']);
  });
});

describe('an input error names', () => {
  it.each<[string, string | Buffer, string]>([
    [
      'a log line',
      `I0102 03:04:05.678 1 a.go:7] Waited\n${pod('a')}`,
      'f:1:1: the line "I0102 03:04:05.678 1 a.go:7] Waited" is a kubectl log line; remove it, or save the output again without 2>&1',
    ],
    ...['{"level":"info"}', '\u001b[32mready\u001b[0m {{ .Name }}', ''].flatMap(
      (log): [string, string, string][] => {
        const logs = `==== START logs for container c of pod x/a ====\n${log}==== END logs for container c of pod x/a ====\n`;
        const named = 'this is the output of kubectl cluster-info dump';
        return [
          [
            `a JSON dump of a cluster with the log ${JSON.stringify(log)}`,
            `${list()}\n${list(pod('a'))}\n${logs}`,
            `f:3:1: ${named}`,
          ],
          [
            `a YAML dump of a cluster with the log ${JSON.stringify(log)}`,
            `${YAML}${logs}`,
            `f:7:1: ${named}`,
          ],
        ];
      },
    ),
    ['a warning', `Warning: old\n${pod('a')}`, 'f:1:1: the line "Warning: old" is a kubectl warning'],
    ['an error', 'Error from server (Forbidden): pods is forbidden: no\n', 'is a kubectl error'],
    ['a code fence', `\`\`\`yaml\n${YAML}\`\`\`\n`, 'f:1:1: the line "```yaml" is a Markdown code fence'],
    ['a Helm condition', `{{- if .Values.on }}\n${YAML}{{- end }}\n`, 'f:1:1: this is a Helm template'],
    ['a Helm value', `${YAML}  priority: {{ .Values.priority }}\n`, 'f:7:13: this is a Helm template'],
    ['no template where the braces are in a string', `a: "{{ b }}"\nc: |\n  {{ d }}\ne: [\n`, 'is not YAML'],
    [
      'a shell prompt on the last line',
      `${YAML}me@box:~$\n`,
      'f:7:1: the line "me@box:~$" is a shell prompt',
    ],
    [
      'a prompt, without its token',
      `$ kubectl --token hunter2 get po\n${YAML}`,
      '"$ kubectl --token…" is a shell prompt',
    ],
    ['a table', 'NAME   READY\na      1/1\n', 'save the output again with -o json'],
    ['a title', `My pods\n\n${YAML}`, 'f:1:1: the line "My pods" is not part of the document'],
    [
      'a no-break space after a colon',
      YAML.replace(' ', '\u00a0'),
      'f:1:6: "kind:<U+00A0>" has a no-break space (U+00A0)',
    ],
    [
      'indentation that would move a key',
      `${YAML}\u00a0 priority: 5\n`,
      'f:7:1: "<U+00A0>" has a no-break space',
    ],
    ['a no-break space in JSON', `{\n\u00a0${pod('a').slice(1)}`, 'f:2:1: "<U+00A0>" has a no-break space'],
    [
      'a zero-width space in a value',
      `${YAML}  overhead: {memory: 1Gi\u200b}`,
      'a zero-width space (U+200B)',
    ],
    [
      'UTF-16 without a byte order mark',
      Buffer.from(YAML, 'utf16le'),
      'looks like UTF-16 without a byte order mark',
    ],
    ['colours', `\u001b[1;39m${pod('a')}`, 'save the output again without colours'],
    [
      'a document that is cut off',
      `${pod('a')}\n${pod('b').slice(0, -1)}`,
      'f:2:1: document 2 is not valid JSON',
    ],
    ['the place in a later document', `${pod('a')}\n\n{"kind": 5}`, 'f:3:2: kind: '],
  ])('%s', async (_what, content, message) => {
    expect(await read(content)).toContain(message);
  });

  it('a summary that was saved twice', async () => {
    const { stderr } = await run(
      'status',
      '--offline',
      '--stats',
      `summary:${saved('{"node":{}}\n'.repeat(2))}`,
    );
    expect(stderr).toContain('f:2:1: a second JSON document starts here');
  });

  it('kubectl as the remedy for an oversized pod list, but not for an oversized configuration', async () => {
    const file = saved('a: b\n');
    truncateSync(file, 65 * 1024 * 1024);
    expect((await run('plan', '--offline', '--pods', file)).stderr).toContain('kubectl get -o json');
    const { stderr } = await run('plan', '--offline', '--kubelet-config', file);
    expect(stderr).toMatch(/is too large[^;]*; check that it is the right file\n/);
  });
});

describe.each<[string, (...items: readonly string[]) => string]>([
  ['a List', list],
  ['JSON documents', (...items) => items.join('\n')],
  ['YAML documents', (...items) => `---\n${items.join('\n---\n')}`],
])('several Nodes in %s', (_what, join) => {
  const node = (name: string, memory: string): string =>
    JSON.stringify({ kind: 'Node', metadata: { name }, status: { capacity: { memory } } });
  const files = (): readonly string[] => {
    const file = saved(join(node('north', '1G'), pod('a'), node('south', '2G')));
    return ['--node', file, '--pods', file];
  };

  it('are selected by --node-name', async () => {
    const selected = [...files(), '--node-name', 'south'];
    expect((await run('plan', '--offline', ...selected)).stdout).toContain('memory capacity 1.9Gi,');
    expect((await run('taints', ...selected)).stdout).toContain('south');
    expect((await run('admit', ...selected, '--pod', place.write('new', pod('b')))).stdout).toContain(
      'south',
    );
  });

  it('need --node-name, and a misspelt name gets a suggestion', async () => {
    const plan = ['plan', '--offline', ...files()];
    expect((await run(...plan)).stderr).toContain('2 Nodes (north, south); say which one with --node-name');
    expect((await run(...plan, '--node-name', 'suoth')).stderr).toContain('did you mean south?');
  });
});
