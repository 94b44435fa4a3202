// Helpers for install.js: they plan the drop-ins that give the service a kubeconfig and let it connect to that API server.
import { getServers, lookup } from 'node:dns/promises';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isIP } from 'node:net';
import { dirname, resolve } from 'node:path';

export const CONFIGURATION = '/etc/nodeqos/nodeqos.yaml';
export const SERVICES = ['nodeqos.service', 'nodeqos-apply.service'];

const SETTING = `${CONFIGURATION}.d/10-kubeconfig.yaml`;
const FIREWALLS = SERVICES.map((unit) => `/etc/systemd/system/${unit}.d/api-server.conf`);
const DROP_INS = [SETTING, ...FIREWALLS];
const MARK = '# install.js replaces and removes this file, unless you delete this line.\n';
/** The directories that ProtectHome and PrivateTmp hide from the service. */
const HIDDEN = /^\/(?:home|root|run\/user|tmp|var\/tmp)(?=\/)/;
/** The fields of a kubeconfig's user that nodeqos rejects: passwords and impersonation. */
const UNSUPPORTED_OF_USER = ['username', 'password', 'as', 'as-uid', 'as-groups', 'as-user-extra'];
/** In k3s the kubelet has no process of its own, so its kubeconfig cannot be found from a command line. */
const K3S_KUBECONFIG = '/var/lib/rancher/k3s/agent/kubelet.kubeconfig';
/** Where k3s, RKE2 and kubeadm keep the kubelet's kubeconfig. */
const USUAL_KUBECONFIGS = [
  K3S_KUBECONFIG,
  '/var/lib/rancher/rke2/agent/kubelet.kubeconfig',
  '/etc/kubernetes/kubelet.conf',
];

/**
 * Plans the drop-ins for a kubeconfig without writing them. Throws if they would not work, or would override the user's settings.
 * @param {string} kubeconfig an absolute path
 * @returns {Promise<{ files: [path: string, text: string][], summary: string }>}
 */
export async function planDropIns(kubeconfig) {
  if (!existsSync(kubeconfig)) throw new Error(`${kubeconfig} does not exist; ${missingKubeconfigRemedy()}`);
  const foreign = DROP_INS.find((path) => existsSync(path) && !isOwn(path));
  if (foreign !== undefined) throw new Error(`${foreign} is not from this script; rename or remove it`);
  const stated = configuredKubeconfigs().find(({ file, value }) => file !== SETTING && value !== kubeconfig);
  if (stated !== undefined)
    throw new Error(
      `${stated.file} sets api.kubeconfig to ${stated.value}; delete that line, or give that file to --kubeconfig`,
    );
  const host = serverHost(kubeconfig);
  const addresses = (await addressesFor(host)).join(' ');
  const caveat =
    isIP(host) === 0 ? ` Run this again if ${host} or your name servers get other addresses.` : '';
  return {
    files: [
      [SETTING, `${MARK}api:\n  kubeconfig: ${JSON.stringify(kubeconfig)}\n`],
      ...FIREWALLS.map((path) => [path, `${MARK}[Service]\nIPAddressAllow=${addresses}\n`]),
    ],
    summary: `The service uses ${kubeconfig}, and may connect to ${addresses}.${caveat}`,
  };
}

/** @returns {string[]} the drop-ins that this script has written */
export function ownDropIns() {
  return DROP_INS.filter(isOwn);
}

/** @returns {string | undefined} the kubeconfig of a running kubelet, unless the service has one already */
export function suggestedKubeconfig() {
  const found = runningKubeconfig();
  return found !== undefined && configuredKubeconfigs().length === 0 ? found : undefined;
}

function runningKubeconfig() {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.map(kubeconfigOfProcess).find((path) => path !== undefined);
}

/** What to do about a --kubeconfig that does not exist, which is usually the path of another distribution. */
function missingKubeconfigRemedy() {
  const found = [runningKubeconfig() ?? [], USUAL_KUBECONFIGS].flat().find((path) => existsSync(path));
  return found === undefined
    ? 'check the path'
    : `to use the credentials of this node's kubelet, give --kubeconfig ${found}`;
}

/** @param {string} pid */
function kubeconfigOfProcess(pid) {
  // Trust only root's processes outside a nested PID namespace, since any user or container can name a process kubelet.
  const status = textOf(`/proc/${pid}/status`);
  if (!/^Uid:\t0\t/m.test(status) || /^NSpid:\t\d+\t/m.test(status)) return undefined;
  if (status.startsWith('Name:\tk3s') && existsSync(K3S_KUBECONFIG)) return K3S_KUBECONFIG;
  if (!status.startsWith('Name:\tkubelet\n')) return undefined;
  return /.*\0--kubeconfig[=\0]([^\0]+)/s.exec(textOf(`/proc/${pid}/cmdline`))?.[1];
}

/** @returns {{ file: string, value: string }[]} each api.kubeconfig in nodeqos.yaml and its drop-ins */
function configuredKubeconfigs() {
  const directory = dirname(SETTING);
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith('.yaml')) : [];
  return [CONFIGURATION, ...names.map((name) => `${directory}/${name}`)]
    .map((file) => ({ file, value: readYaml(file)?.api?.kubeconfig }))
    .filter(({ value }) => typeof value === 'string');
}

/**
 * The host of the current context's server. Throws if the service could not use the credentials.
 * @param {string} path
 */
function serverHost(path) {
  requireVisible(path);
  const kubeconfig = readYaml(path);
  const context = entryOf(kubeconfig, 'context', kubeconfig?.['current-context']);
  const cluster = entryOf(kubeconfig, 'cluster', context.cluster);
  const user = entryOf(kubeconfig, 'user', context.user);
  if (!URL.canParse(cluster.server) || new URL(cluster.server).protocol !== 'https:')
    throw new Error(
      `${path} has no current context with an https server; give a kubeconfig such as the kubelet's`,
    );
  if (isSet(user.exec) || isSet(user['auth-provider']))
    throw new Error(
      `${path} needs a credential plugin, which nodeqos does not run; use a token, a client certificate or the Helm chart`,
    );
  if (!['token', 'tokenFile', 'client-certificate', 'client-certificate-data'].some((key) => user[key]))
    throw new Error(
      `${path} has no token, tokenFile or client certificate; check the spelling and indentation of its user`,
    );
  if (cluster['insecure-skip-tls-verify'])
    throw new Error(
      `${path} sets insecure-skip-tls-verify, which nodeqos refuses; name the certificate-authority instead`,
    );
  if (cluster['proxy-url'])
    throw new Error(
      `${path} sets proxy-url, but nodeqos connects to the API server directly; remove the proxy`,
    );
  const unsupported = UNSUPPORTED_OF_USER.find((key) => isSet(user[key]));
  if (unsupported !== undefined)
    throw new Error(
      `${path} sets ${unsupported}, which nodeqos refuses; keep only a token or a client certificate`,
    );
  for (const file of [
    cluster['certificate-authority'],
    user['client-certificate'],
    user['client-key'],
    user.tokenFile,
  ])
    if (file) requireVisible(resolve(dirname(path), file));
  return new URL(cluster.server).hostname.replace(/^\[(.*)\]$/, '$1');
}

/**
 * An empty field counts as unset, as it does in kubectl and the agent.
 * @param {unknown} value
 */
function isSet(value) {
  if (value === undefined || value === null) return false;
  return typeof value === 'object' ? Object.keys(value).length > 0 : value !== '';
}

/**
 * @param {object | undefined} kubeconfig
 * @param {'context' | 'cluster' | 'user'} kind
 * @param {unknown} name
 */
function entryOf(kubeconfig, kind, name) {
  const entries = kubeconfig?.[`${kind}s`];
  if (!Array.isArray(entries)) return {};
  return entries.find((entry) => entry?.name === name)?.[kind] ?? {};
}

/** @param {string} path */
function requireVisible(path) {
  if (!existsSync(path)) throw new Error(`${path} does not exist; check the path`);
  const [directory] = HIDDEN.exec(path) ?? HIDDEN.exec(realpathSync(path)) ?? [];
  if (directory !== undefined)
    throw new Error(`${path} is below ${directory}, which the service cannot see; copy it to /etc/nodeqos`);
}

/**
 * The addresses for IPAddressAllow. systemd cannot filter by name, so a host name yields its current addresses and the DNS servers'.
 * @param {string} host
 * @returns {Promise<string[]>}
 */
async function addressesFor(host) {
  if (isIP(host) !== 0) return [host];
  const found = await lookup(host, { all: true }).catch((error) => {
    throw new Error(
      `the API server's name ${host} cannot be resolved (${error.code}); check the kubeconfig and this node's DNS`,
    );
  });
  const nameServers = getServers().filter((server) => isIP(server) !== 0);
  return [...new Set([...found.map(({ address }) => address), ...nameServers])];
}

/**
 * Returns undefined for a missing or invalid file. The parser's message is dropped, since it may quote a secret.
 * @param {string} path
 */
function readYaml(path) {
  const { parse } = createRequire(import.meta.url)('yaml');
  try {
    return parse(textOf(path), { logLevel: 'error' });
  } catch {
    return undefined;
  }
}

/** @param {string} path */
function isOwn(path) {
  return textOf(path).startsWith(MARK);
}

/** @param {string} path */
function textOf(path) {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
