import { release } from 'node:os';
import { describe, expect, it } from 'vitest';
import { hostFactsOf, observeHost } from '#agent/observe/node/host.ts';

function hostWith(files: Readonly<Record<string, string>>): ReturnType<typeof observeHost> {
  return observeHost({
    readFile: (path) =>
      files[path] === undefined ? { kind: 'missing' } : { kind: 'read', text: files[path] },
  });
}

describe('host facts', () => {
  it('describe the machine without its hostname or a serial number', async () => {
    const facts = await hostWith({ 'etc/os-release': 'NAME=Talos', 'proc/cpuinfo': 'flags : fpu' });
    expect(facts).toMatchObject({ kernel: release(), architecture: process.arch });
    expect(facts.cpuCount).toBeGreaterThan(0);
    expect(facts.memoryTotalBytes).toBeGreaterThan(0n);
    expect(Object.keys(facts).sort()).toEqual([
      'architecture',
      'cpuCount',
      'kernel',
      'memoryTotalBytes',
      'operatingSystem',
      'virtualisation',
    ]);
  });

  it.each([
    [
      { 'etc/os-release': 'PRETTY_NAME="x"\nNAME="Debian GNU/Linux"\nVERSION_ID="12"\n' },
      'Debian GNU/Linux 12',
    ],
    [{ 'usr/lib/os-release': "NAME='Arch Linux'\n" }, 'Arch Linux'],
    [{}, undefined],
  ])('name the operating system of %j', async (files, name) => {
    expect((await hostWith(files)).operatingSystem).toBe(name);
  });

  it.each([
    [{ 'sys/class/dmi/id/sys_vendor': 'VMware, Inc.\n' }, 'VMware'],
    [{ 'proc/cpuinfo': 'flags\t: fpu hypervisor\n' }, 'unknown'],
    [{ 'proc/cpuinfo': 'flags\t: fpu\n' }, 'none'],
    [{ 'proc/cpuinfo': 'Features\t: fp\n' }, undefined],
  ])('name the hypervisor of %j', async (files, name) => {
    expect((await hostWith(files)).virtualisation).toBe(name);
  });

  it('come from the manifest for a capture, and are absent for a folder', async () => {
    const host = { kernel: '6.1.0' };
    expect(await hostFactsOf({ kind: 'archive', capture: { host } })).toEqual(host);
    expect(await hostFactsOf({ kind: 'folder' })).toBeUndefined();
  });
});
