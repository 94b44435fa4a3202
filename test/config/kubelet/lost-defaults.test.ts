import { expect, it } from 'vitest';
import { parseKubeletFlags } from '#config/kubelet/flags.ts';
import { readKubeletConfiguration as read } from '#config/kubelet/read.ts';

const PARTIAL = 'evictionHard: {nodefs.available: 5%}';
const file = (fields: string) => ({
  file: 'f',
  text: `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${fields}`,
});
const flags = parseKubeletFlags('cmdline', ['--config=f', '--eviction-hard=nodefs.available<5%']);

it.each([
  [
    'the main file',
    read(file(PARTIAL), []),
    'add them, or set mergeDefaultEvictionSettings: true in the main file',
  ],
  ['a flag', read(file(''), [], { flags }), "add them to the kubelet's --eviction-hard flag"],
  [
    'a drop-in without a main file',
    read(undefined, [file(PARTIAL)]),
    'add them to evictionHard in a later drop-in',
  ],
  [
    'a null in a drop-in',
    read(file(''), [file('evictionHard: {memory.available: ~}')]),
    'add them to evictionHard in a later drop-in',
  ],
  [
    'what /configz shows',
    read({ file: 'f', text: `kubeletconfig: {${PARTIAL}}` }, []),
    "add them to the kubelet's file or flag that sets it",
  ],
])(
  'the warning for default thresholds that are lost to %s suggests a remedy that works in that case',
  (_, { warnings }, remedy) => {
    expect(warnings.map(({ message }) => message.split('; '))).toEqual([
      [expect.stringContaining('memory.available (100Mi)'), remedy],
    ]);
  },
);
