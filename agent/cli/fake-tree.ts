import { buildFakeTree } from '../assembly/commands/fake-tree.ts';
import { EXIT } from '../exit.ts';
import { shellWord } from '../text/shell-word.ts';
import { visible } from '../text/visible.ts';
import { defineCommand } from './console/command.ts';
import { capacityOf } from './question.ts';

export const fakeTreeCommand = defineCommand({
  signature: 'fake-tree',
  summary: 'Build a fake node for these pods in a directory, for --root',
  positionals: {},
  options: {
    pods: {
      type: 'string',
      demandOption: true,
      requiresArg: true,
      describe: 'The pods: PATH, file:PATH or dir:PATH',
    },
    dir: {
      type: 'string',
      demandOption: true,
      requiresArg: true,
      describe: 'Target directory: empty, or an existing fake node, whose limits are kept',
    },
    driver: {
      choices: ['systemd', 'cgroupfs'],
      requiresArg: true,
      describe: 'Cgroup driver [default: what the KubeletConfiguration states, else systemd]',
    },
    usage: {
      type: 'string',
      requiresArg: true,
      describe: 'File of namespace/pod/container to {current, anon, file, inactiveFile} in quantities',
    },
    'memory-capacity': {
      type: 'string',
      default: '16Gi',
      requiresArg: true,
      describe: "The node's memory as a quantity",
    },
    'kubelet-config': { type: 'string', requiresArg: true, describe: 'KubeletConfiguration to copy in' },
    kernel: { type: 'string', default: '6.1.0', requiresArg: true, describe: 'Kernel release to report' },
    'node-name': {
      type: 'string',
      requiresArg: true,
      describe: 'Node to select if the pods are on several nodes',
    },
  },
  run: ({ pods, dir, driver, usage, memoryCapacity, kubeletConfig, kernel, nodeName }, io) => {
    const memoryCapacityBytes = capacityOf(memoryCapacity);
    const question = { pods, dir, driver, usage, memoryCapacityBytes, kubeletConfig, kernel, nodeName };
    io.out(`${buildFakeTree(question, io)}\n`);
    const root = `--root ${visible(shellWord(dir))}`;
    io.err(`The fake node is ready. Try: nodeqos plan --profile protect ${root}, or nodeqos top ${root}\n`);
    return Promise.resolve(EXIT.ok);
  },
});
