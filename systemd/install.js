// Installs or upgrades the systemd service from a built clone or the npm package.
//   --kubeconfig FILE   gives the service these credentials, and lets it reach their API server
//   --remove            uninstalls it
import { execFileSync } from 'node:child_process';
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import {
  CONFIGURATION,
  ownDropIns,
  planDropIns,
  SERVICES,
  suggestedKubeconfig,
} from './install-kubeconfig.js';

const SOURCE = dirname(import.meta.dirname);
const PROGRAM = '/usr/local/lib/nodeqos';
const COMMAND = '/usr/local/bin/nodeqos';
const SHARE = '/usr/local/share/nodeqos';
const UNIT_DIRECTORY = '/usr/local/lib/systemd/system';
const SYSUSERS = '/etc/sysusers.d/nodeqos.conf';
const POLKIT_RULE = '/etc/polkit-1/rules.d/nodeqos.rules';
const UNITS = [...SERVICES, 'nodeqos.slice'];

try {
  const { values } = parseArgs({ options: { remove: { type: 'boolean' }, kubeconfig: { type: 'string' } } });
  if (values.remove && values.kubeconfig !== undefined)
    throw new Error('give either --remove or --kubeconfig');
  if (process.getuid() !== 0) throw new Error('this needs root; run it with sudo');
  if (!existsSync('/run/systemd/system')) throw new Error('systemd is not running on this machine');
  process.umask(0o022);
  if (values.remove) remove();
  else await install(values.kubeconfig);
} catch (error) {
  process.stderr.write(`install.js: ${error.message}\n`);
  process.exitCode = 1;
}

/** @param {string | undefined} kubeconfig */
async function install(kubeconfig) {
  if (existsSync('/usr/lib/nodeqos'))
    throw new Error('the Debian package is installed; upgrade that, or run apt remove nodeqos first');
  if (!existsSync(`${SOURCE}/dist/nodeqos.mjs`))
    throw new Error(`the program is not built; run npm start in ${SOURCE}`);
  for (const directory of ['/usr/local', '/etc']) requireWritable(directory);
  const dropIns = kubeconfig === undefined ? undefined : await planDropIns(resolve(kubeconfig));
  installProgram();
  write(COMMAND, `#!/bin/sh\nexec ${PROGRAM}/node ${PROGRAM}/nodeqos.mjs "$@"\n`, 0o755);
  for (const unit of UNITS) {
    const text = readFileSync(`${SOURCE}/systemd/${unit}`, 'utf8');
    write(`${UNIT_DIRECTORY}/${unit}`, text.replaceAll(/\/usr\/(?=(?:bin|share)\/nodeqos)/g, '/usr/local/'));
  }
  copy(`${SOURCE}/systemd/drop-ins`, `${SHARE}/drop-ins`);
  copy(`${SOURCE}/systemd/polkit/nodeqos.rules`, POLKIT_RULE);
  copy(`${SOURCE}/systemd/nodeqos.sysusers`, SYSUSERS);
  if (!existsSync(CONFIGURATION)) copy(`${SOURCE}/config/nodeqos/nodeqos.yaml`, CONFIGURATION);
  for (const [path, text] of dropIns?.files ?? []) write(path, text);
  run('systemd-sysusers', SYSUSERS);
  run('systemctl', 'daemon-reload');
  run('systemctl', 'try-restart', 'nodeqos.service');
  process.stdout.write(
    `Installed, with the settings in ${CONFIGURATION}. To start it: systemctl enable --now nodeqos\n`,
  );
  if (dropIns === undefined) suggestKubeconfig();
  else process.stdout.write(`${dropIns.summary}\n`);
}

/** @param {string} directory */
function requireWritable(directory) {
  try {
    accessSync(directory, constants.W_OK);
  } catch (error) {
    if (error.code === 'EROFS')
      throw new Error(
        `${directory} is read-only, so the service cannot be installed on this system; use the Helm chart`,
      );
  }
}

function suggestKubeconfig() {
  const kubeconfig = suggestedKubeconfig();
  if (kubeconfig === undefined) return;
  const command = ['sudo', process.execPath, import.meta.filename, '--kubeconfig', kubeconfig];
  process.stdout.write(
    `A kubelet runs here, so the service needs the API server. Without it, Burstable pods are not protected, because the container runtime does not report their requests, and pods cannot be evicted. To use the kubelet's credentials:\n  ${command.map(shellWord).join(' ')}\n`,
  );
}

/** @param {string} word */
function shellWord(word) {
  return /^[\w./@-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * Copies the program to /usr/local, since the service cannot read home directories. An installed version is replaced only after
 * the new copy has run successfully.
 */
function installProgram() {
  const staged = `${PROGRAM}.new`;
  erase(staged);
  try {
    for (const name of ['nodeqos.mjs', 'nodeqos-chunks']) copy(`${SOURCE}/dist/${name}`, `${staged}/${name}`);
    for (const name of ['koffi', `@koromix/koffi-linux-${process.arch}`])
      copy(libraryDirectory(name), `${staged}/node_modules/${name}`);
    // Symlink the distribution's Node.js instead of copying it, so that the service gets its security updates.
    if (process.execPath.startsWith('/usr/bin/')) symlinkSync(process.execPath, `${staged}/node`);
    else write(`${staged}/node`, readFileSync(process.execPath), 0o755);
    run(`${staged}/node`, `${staged}/nodeqos.mjs`, '--version');
    erase(PROGRAM);
    renameSync(staged, PROGRAM);
  } finally {
    erase(staged);
  }
}

/** Finds one of the npm packages of the native library, which the service needs in order to tell systemd that it is ready. */
function libraryDirectory(name) {
  const parents = createRequire(import.meta.url).resolve.paths(name);
  const directory = parents.map((parent) => join(parent, name)).find(existsSync);
  if (directory === undefined)
    throw new Error(`${name} is missing; run npm install again with --include=optional`);
  return directory;
}

/** Uninstalls the service. If the old cgroup values cannot be restored, no file is deleted, so that the removal can be retried. */
function remove() {
  if (!existsSync(PROGRAM)) throw new Error(`there is no ${PROGRAM} to remove`);
  run('systemctl', 'disable', '--now', ...SERVICES);
  if (existsSync('/sys/fs/cgroup/cgroup.controllers')) run(COMMAND, 'reset');
  erase(COMMAND, SHARE, SYSUSERS, POLKIT_RULE, ...UNITS.map((unit) => `${UNIT_DIRECTORY}/${unit}`), PROGRAM);
  for (const path of ownDropIns()) {
    erase(path);
    if (readdirSync(dirname(path)).length === 0) erase(dirname(path));
  }
  run('systemctl', 'daemon-reload');
  process.stdout.write('Removed. /etc/nodeqos, /var/lib/nodeqos and the user nodeqos are kept.\n');
  process.stdout.write(
    'If the agent was dead or cut off, its Node can still be tainted: kubectl taint node NODE nodeqos.dev/memory-pressure-\n',
  );
}

/** Copies recursively. Unlike cpSync, it does not preserve the source files' permissions. */
function copy(from, to) {
  if (statSync(from).isDirectory())
    for (const name of readdirSync(from)) copy(join(from, name), join(to, name));
  else write(to, readFileSync(from));
}

/** Writes a file, replacing a symlink instead of following it, since npm may have put a symlink at COMMAND. */
function write(path, content, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  rmSync(path, { force: true });
  writeFileSync(path, content, { mode });
}

function erase(...paths) {
  for (const path of paths) rmSync(path, { recursive: true, force: true });
}

function run(command, ...args) {
  execFileSync(command, args, { stdio: 'inherit' });
}
