// install.js in namespaces of its own, with empty system directories and stand-ins for systemd's commands.
import { spawnSync } from 'node:child_process';
import { describe, expect, it, onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

const NAMESPACES = ['--map-root-user', '--mount', '--net', '--pid', '--fork', '--mount-proc'];
const SETTING = '/etc/nodeqos/nodeqos.yaml.d/10-kubeconfig.yaml';
const FIREWALL = '/etc/systemd/system/nodeqos.service.d/api-server.conf';

/** Node.js itself may lie below /usr/local. */
const EMPTY_MACHINE = `
  touch "$FOLDER/node"
  mount --bind "$NODE" "$FOLDER/node"
  for directory in /etc /run /usr/local /var/lib /sys/fs/cgroup; do mount -t tmpfs none $directory; done
  mkdir -p /run/systemd/system /run/bin /etc/nodeqos
  for command in systemctl systemd-sysusers; do ln -s /bin/true /run/bin/$command; done
  export PATH=/run/bin:/usr/local/bin:/usr/bin:/bin
  cp "$FOLDER/kubeconfig" /etc/kubelet.conf
  installer() { "$FOLDER/node" systemd/install.js "$@"; }`;

const lacksNamespaces =
  process.env['CI'] !== 'true' && spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0;
if (lacksNamespaces) console.log('skipped: install.js; it needs unshare and user namespaces');

/** Runs a script, which has to succeed, and returns its output. */
function onEmptyMachine(script: string, host = '192.0.2.7', user: object = { token: 'secret' }): string {
  const folder = new TempFolder();
  onTestFinished(() => {
    folder.remove();
  });
  const kubeconfig = {
    'current-context': 'node',
    contexts: [{ name: 'node', context: { cluster: 'ours', user: 'node' } }],
    clusters: [
      { name: 'other', cluster: { server: 'https://192.0.2.99' } },
      { name: 'ours', cluster: { server: `https://${host}:6443` } },
    ],
    users: [{ name: 'node', user }],
  };
  folder.write('kubeconfig', stringify(kubeconfig));
  const env = { PATH: process.env['PATH'], FOLDER: folder.folder, NODE: process.execPath };
  const args = [...NAMESPACES, 'sh', '-ec', `${EMPTY_MACHINE}\n${script}`];
  const { status, stdout, stderr } = spawnSync('unshare', args, { env, encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
  return stdout + stderr;
}

describe.skipIf(lacksNamespaces)('install.js', () => {
  it('stores a kubeconfig that the program reads, keeps it in an upgrade, and removes only its own files', () => {
    const output = onEmptyMachine(`
      installer --kubeconfig /etc/kubelet.conf
      installer
      cmp /etc/nodeqos/nodeqos.yaml config/nodeqos/nodeqos.yaml
      rm /etc/kubelet.conf
      nodeqos check || true
      cat ${FIREWALL}
      touch /etc/systemd/system/nodeqos.service.d/mine.conf
      installer --remove
      echo left: $(find /etc/systemd/system /etc/nodeqos -mindepth 1 -printf '%f\\n')`);
    expect(output).toMatch(/10-kubeconfig\.yaml:.*api\.kubeconfig: .*\/etc\/kubelet\.conf/);
    expect(output).toContain('\nIPAddressAllow=192.0.2.7\n');
    expect(output).toContain('left: nodeqos.service.d mine.conf nodeqos.yaml\n');
  });

  it.each([
    ['[2001:db8::7]', '2001:db8::7'],
    ['api.example', '192.0.2.8 192.0.2.53'],
  ])('allows the service to reach the API server at %s in IPAddressAllow', (host, addresses) => {
    const script = `
      echo 'hosts: files' >/etc/nsswitch.conf
      echo '192.0.2.8 api.example' >/etc/hosts
      echo 'nameserver 192.0.2.53' >/etc/resolv.conf
      installer --kubeconfig /etc/kubelet.conf
      cat ${FIREWALL}`;
    expect(onEmptyMachine(script, host)).toContain(`\nIPAddressAllow=${addresses}\n`);
  });

  it("suggests a command with the running kubelet's kubeconfig, until the service has a kubeconfig", () => {
    const output = onEmptyMachine(`
      cp /bin/sh /run/bin/kubelet
      kubelet -c 'sleep 600; :' --bootstrap-kubeconfig=/etc/other --kubeconfig /etc/kubelet.conf &
      installer
      test ! -e ${SETTING}
      installer --kubeconfig /etc/kubelet.conf
      installer`);
    expect(output.match(/install\.js'? --kubeconfig \/etc\/kubelet\.conf$/gm)).toHaveLength(1);
    expect(output.match(/Burstable pods are not protected/g)).toHaveLength(1);
  });

  it.each([
    ['k3s', '/var/lib/rancher/k3s/agent/kubelet.kubeconfig', ''],
    ['RKE2', '/var/lib/rancher/rke2/agent/kubelet.kubeconfig', ''],
    ['kubeadm', '/etc/kubernetes/kubelet.conf', ''],
    [
      'a node whose kubelet runs',
      '/var/lib/elsewhere/kubeconfig',
      "cp /bin/sh /run/bin/kubelet; kubelet -c 'sleep 600; :' --kubeconfig=/var/lib/elsewhere/kubeconfig &",
    ],
  ])("names the kubelet's kubeconfig on %s, if the given one does not exist", (_, path, preparation) => {
    const output = onEmptyMachine(`
      install -D /etc/kubelet.conf ${path}
      ${preparation}
      if installer --kubeconfig /etc/absent.conf; then exit 1; fi
      test ! -e /usr/local/lib`);
    expect(output).toMatch(/\/etc\/absent\.conf does not exist; /);
    expect(output).toContain(`give --kubeconfig ${path}\n`);
  });

  it('treats an empty field of the kubeconfig as unset', () => {
    const user = { token: 'secret', as: '', 'as-groups': [], 'as-user-extra': {}, password: null, exec: {} };
    expect(onEmptyMachine('installer --kubeconfig /etc/kubelet.conf', undefined, user)).toContain(
      'Installed',
    );
  });

  it.each([
    ['rm /etc/kubelet.conf', {}, 'does not exist; check the path'],
    ['echo "a: [" >/etc/kubelet.conf', {}, 'has no current context'],
    ['', { exec: { command: 'aws' } }, 'needs a credential plugin'],
    [
      "sed -i '/server:/{p;s/server:.*/insecure-skip-tls-verify: true/}' /etc/kubelet.conf",
      { token: 'secret' },
      'sets insecure-skip-tls-verify',
    ],
    [
      "sed -i '/server:/{p;s|server:.*|proxy-url: http://proxy|}' /etc/kubelet.conf",
      { token: 'secret' },
      'sets proxy-url',
    ],
    ['true', { token: 'secret', as: 'admin' }, 'sets as, which nodeqos refuses'],
    ['true', { token: 'secret', 'as-user-extra': { scopes: ['view'] } }, 'sets as-user-extra'],
    [
      'mount -o remount,ro /usr/local',
      { token: 'secret' },
      '/usr/local is read-only, so the service cannot be installed',
    ],
    ['true', { 'token-file': 'token' }, 'has no token, tokenFile or client certificate'],
    ['install -D /dev/null /run/user/token', { tokenFile: '../run/user/token' }, 'the service cannot see'],
    [`install -D /dev/null ${FIREWALL}`, {}, 'is not from this script'],
    [
      'echo "api: {kubeconfig: /etc/mine}" >/etc/nodeqos/nodeqos.yaml',
      {},
      'sets api.kubeconfig to /etc/mine',
    ],
  ])('installs nothing after "%s" with the user %j', (preparation, user, message) => {
    const script = `
      ${preparation}
      if installer --kubeconfig /etc/kubelet.conf; then exit 1; fi
      test ! -e /usr/local/lib
      test ! -e ${SETTING}`;
    expect(onEmptyMachine(script, undefined, user)).toContain(message);
  });
});
