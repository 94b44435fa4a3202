import { execFile } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { debianSource } from '#systemd/image/mirror.ts';

/** Where tools lie that a plain user's PATH leaves out. */
const SYSTEM_FOLDERS = ['/usr/sbin', '/sbin'];

/** The path of a tool; undefined where this machine has none. */
export function findTool(name: string): string | undefined {
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), ...SYSTEM_FOLDERS];
  return folders.map((folder) => join(folder, name)).find(isExecutable);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Runs a tool to its end and gives its output; rejects with what it said where it fails. */
export async function runTool(
  command: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly env?: Readonly<Record<string, string>> } = {},
): Promise<string> {
  const { cwd, env } = options;
  const settings = {
    encoding: 'utf8',
    maxBuffer: 16 * 1024 * 1024,
    env: { ...process.env, ...env },
    ...(cwd === undefined ? {} : { cwd }),
  } as const;
  return await new Promise((resolve, reject) => {
    execFile(command, args, settings, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${command} ${args.join(' ')}: ${stderr.trim() || error.message}`));
    });
  });
}

/** The tools that machines are built and run with, and Debian's packages of them. */
const PACKAGES = {
  mke2fs: 'e2fsprogs',
  busybox: 'busybox-static',
  gcc: 'gcc',
  make: 'make',
  flex: 'flex',
  bison: 'bison',
  bc: 'bc',
  xz: 'xz-utils',
  mmdebstrap: 'mmdebstrap',
  slirp4netns: 'slirp4netns',
  'qemu-system-x86_64': 'qemu-system-x86',
} as const;

/** Why a machine that takes these tools cannot run here; undefined if it can. */
export function lackOf(tools: readonly (keyof typeof PACKAGES)[]): string | undefined {
  if (process.platform !== 'linux' || process.arch !== 'x64' || findTool('apt-get') === undefined)
    return 'they need Debian on x86_64';
  try {
    debianSource('stable');
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
  const missing = (['mke2fs', ...tools] as const).filter((tool) => findTool(tool) === undefined);
  if (missing.length > 0)
    return `apt-get install ${missing.map((tool) => PACKAGES[tool]).join(' ')} to run them`;
  return tools.includes('mmdebstrap') && process.getuid?.() !== 0
    ? 'only root can build their disk'
    : undefined;
}
