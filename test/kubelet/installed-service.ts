// The systemd service on a test node, as a user sets it up from the npm package.
import type { ControlPlane } from '../cluster/control-plane.ts';
import { npmFiles } from '../kernel/machine/app-disk.ts';
import type { KubeletNode } from './kubelet-node.ts';

const PACKAGE = '/root/node_modules/nodeqos';
export const INSTALL = `/opt/guest/node ${PACKAGE}/systemd/install.js`;

/** What the machine needs for `unpack`. */
export function packageFiles(plane: ControlPlane): readonly string[] {
  return [npmFiles(plane.folder), 'node_modules/yaml'];
}

/** Does what `npm install` does. */
export async function unpack({ machine }: KubeletNode): Promise<void> {
  await machine.succeed(`
    cp -r /app/node_modules /root/node_modules
    cp -r /app/yaml /root/node_modules/yaml
    cp -r /app/npm-package ${PACKAGE}
    ln -s /app ${PACKAGE}/dist`);
}

/** Gives the service's calls of the API server a minute. */
export async function allowForSlowMachine({ machine }: KubeletNode): Promise<void> {
  await machine.succeed(`
    mkdir -p /etc/nodeqos/nodeqos.yaml.d
    echo 'api: {deadline: 60s}' >/etc/nodeqos/nodeqos.yaml.d/90-slow.yaml`);
}

/** Runs a script as root in the package's directory, with a stand-in for sudo, which the machine lacks. */
export function typeIn({ machine }: KubeletNode, script: string): Promise<string> {
  return machine.succeed(`cd ${PACKAGE}; PATH=/opt/guest:$PATH; sudo() { "$@"; }\n${script}`);
}

export function serviceLog({ machine }: KubeletNode): Promise<string> {
  return machine.succeed('journalctl -u nodeqos -o cat --no-pager');
}

export async function untilLogged(node: KubeletNode, line: RegExp): Promise<void> {
  await node.until(`the service logs ${String(line)}`, async () => line.test(await serviceLog(node)), 3000);
}
