import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { debianSource } from '#systemd/image/mirror.ts';
import type { KernelName } from '../guest/kernels.ts';
import { cached } from './cache.ts';
import { runTool } from './run-tool.ts';

/** Where the kernels come from. They are unpacked, never installed or built. */
const SOURCES = {
  'uml-6.1': { suite: 'bookworm', unpack: unpackUml },
  'uml-6.12': { suite: 'trixie', unpack: unpackUml },
  'qemu-6.1': { suite: 'bookworm', unpack: unpackCloudKernel },
  'qemu-6.12': { suite: 'trixie', unpack: unpackCloudKernel },
} as const;

/** The folder of a kernel, downloaded once. It holds `linux`, and for User-mode Linux also `modules` and `lib`. */
export async function kernelFolder(name: KernelName): Promise<string> {
  const { suite, unpack } = SOURCES[name];
  return await cached(name, suite, async (into) => {
    const archive = await Archive.open(suite, join(into, 'apt'));
    await unpack(archive, into);
    rmSync(join(into, 'apt'), { recursive: true });
  });
}

/** A folder with the files of Debian packages, downloaded once. */
export async function packageFiles(suite: string, packages: readonly string[]): Promise<string> {
  const folder = await cached('packages', [suite, packages], async (into) => {
    const archive = await Archive.open(suite, join(into, 'apt'));
    renameSync(await archive.extract(...packages), join(into, 'packages'));
    rmSync(join(into, 'apt'), { recursive: true });
  });
  return join(folder, 'packages');
}

/** Debian's cloud kernels have NVMe and ext4 built in, so they boot without an initrd. */
async function unpackCloudKernel(archive: Archive, into: string): Promise<void> {
  const depends = await archive.run('apt-cache', 'depends', 'linux-image-cloud-amd64');
  const release = /Depends: linux-image-(\S+)/.exec(depends)?.[1];
  if (release === undefined) throw new Error(`no kernel is among these packages: ${depends}`);
  const files = await archive.extract(`linux-image-${release}`);
  renameSync(join(files, `boot/vmlinuz-${release}`), join(into, 'linux'));
}

const LOADER = 'ld-linux-x86-64.so.2';

/**
 * User-mode Linux is a program, and may need a newer C library than the host has, so it gets that of its own suite. It cannot
 * be started through the loader, which moves its heap; instead its loader's path is made relative to the working directory.
 */
async function unpackUml(archive: Archive, into: string): Promise<void> {
  const files = await archive.extract('user-mode-linux', 'libc6');
  const hasMergedUsr = !readdirSync(files).includes('lib');
  renameSync(join(files, hasMergedUsr ? 'usr' : '', 'lib/x86_64-linux-gnu'), join(into, 'lib'));
  renameSync(join(files, 'usr/lib/uml/modules'), join(into, 'modules'));
  const program = readFileSync(join(files, 'usr/bin/linux.uml'));
  program.write(`.//lib/${LOADER}`, program.indexOf(`/lib64/${LOADER}`));
  writeFileSync(join(into, 'linux'), program, { mode: 0o755 });
}

/** A suite of Debian, with package lists and downloads in a folder of their own: those of the host are left alone. */
class Archive {
  readonly #folder: string;

  static async open(suite: string, folder: string): Promise<Archive> {
    for (const name of ['lists/partial', 'cache/archives/partial'])
      mkdirSync(join(folder, name), { recursive: true });
    writeFileSync(join(folder, 'sources.list'), `${debianSource(suite)}\n`);
    const archive = new Archive(folder);
    await archive.run('apt-get', '-qq', '--error-on=any', 'update');
    return archive;
  }

  private constructor(folder: string) {
    this.#folder = folder;
  }

  async run(tool: 'apt-get' | 'apt-cache', ...args: readonly string[]): Promise<string> {
    const settings = [
      `Dir::Etc::SourceList=${this.#folder}/sources.list`,
      'Dir::Etc::SourceParts=-',
      `Dir::State::Lists=${this.#folder}/lists`,
      'Dir::State::Status=/dev/null',
      `Dir::Cache=${this.#folder}/cache`,
      'Acquire::Languages=none',
      'APT::Sandbox::User=root',
    ].flatMap((setting) => ['-o', setting]);
    return await runTool(tool, [...settings, ...args], { cwd: this.#folder });
  }

  /** Downloads packages, and gives the folder with their files. */
  async extract(...packages: readonly string[]): Promise<string> {
    await this.run('apt-get', '-qq', 'download', ...packages);
    const files = join(this.#folder, 'files');
    for (const name of readdirSync(this.#folder).filter((one) => one.endsWith('.deb')))
      await runTool('dpkg-deb', ['--extract', join(this.#folder, name), files]);
    return files;
  }
}
