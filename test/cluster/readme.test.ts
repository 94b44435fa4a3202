import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { readmeCommand } from '../docs/readme.ts';
import { ControlPlane } from './control-plane.ts';
import { lacksHelm, shellWithHelm } from './helm.ts';

it.skipIf(lacksHelm())(
  "the README's Helm commands start a dry run, and then enforce with the same image and values",
  async () => {
    const plane = await ControlPlane.start();
    onTestFinished(() => plane.stop());
    const get = async (...args: readonly string[]) =>
      JSON.parse((await plane.kubectl('get', '-n', 'nodeqos', '-o', 'json', ...args)).stdout);
    const agentsAfter = async (command: string) => {
      await promisify(execFile)('sh', ['-c', readmeCommand(command)], { env: shellWithHelm(plane.folder) });
      const { containers, volumes } = (await get('daemonset', 'nodeqos')).spec.template.spec;
      const { data } = await get('configmap', volumes.find(({ configMap }) => configMap).configMap.name);
      return {
        image: containers[0].image,
        memoryQos: JSON.parse(data['80-own.yaml']).memoryQos,
        enforces: /^mode: "?enforce/m.test(Object.values(data).join('\n')),
      };
    };
    const image = expect.stringMatching(/^registry\.example\/nodeqos:/);
    expect(await agentsAfter('helm install')).toEqual({ image, memoryQos: RECOMMENDED, enforces: false });
    expect(await agentsAfter('helm upgrade')).toEqual({ image, memoryQos: RECOMMENDED, enforces: true });
  },
);
