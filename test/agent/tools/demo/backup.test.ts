import { expect, it, onTestFinished } from 'vitest';
import { BackupJobSimulation } from '#agent/tools/demo/backup.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

it.each([
  { situation: 'the recommended setup', mode: 'enforce', extra: '', keptMib: 800 },
  { situation: 'an agent in dry-run', mode: 'dry-run', extra: '', keptMib: 0 },
  { situation: 'memory.low, but no memory kept free', mode: 'enforce', extra: ', keepFree: 0', keptMib: 0 },
] as const)(
  "with $situation, the demo's database keeps $keptMib MiB of its 800 MiB of page cache",
  async ({ mode, extra, keptMib }) => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    const io = new RecordingIo();
    const settings = `apiVersion: nodeqos.dev/v1alpha1
kind: NodeQosConfiguration
memoryQos: {reservationPolicy: Soft, protection: safe${extra}}
`;
    const backup = new BackupJobSimulation(place.folder, settings, io);

    expect(await backup.run(mode, io, () => Promise.resolve())).toBe(0);
    expect(backup.databaseCacheBytes).toBe(BigInt(keptMib) * MIB);
  },
);
