import { hasSystemd } from '#agent/assembly/limits/limit-writer.ts';
import type { Daemon } from '../daemon.ts';

/**
 * Imports the code that these settings may come to need, now and at each reload. Later `import()` calls then find it in memory,
 * so nothing is read from disk during a memory shortage.
 */
export async function loadOptionalParts(daemon: Daemon): Promise<void> {
  // The trace is sized by the settings at startup.
  const { maxBytes } = daemon.inputs.settings.trace;
  await daemon.onEachLoad(async ({ settings, peers, pods }) => {
    if (peers.knowsApi || peers.options.source.kind === 'api') {
      await import('#agent/peers/api/api-client.ts');
      await import('#agent/act/eviction/evict-api.ts');
    }
    // Also load the CRI code under `auto`, which may find a runtime later.
    if (peers.runtimeSocket !== undefined || (pods.isRemote && peers.options.source.kind === 'auto')) {
      await import('#agent/peers/cri/cri-client.ts');
      await import('#agent/act/eviction/evict-cri.ts');
    }
    if (settings.mode === 'enforce' && hasSystemd(daemon.env.root))
      await import('#agent/assembly/limits/systemd-writer.ts');
    if (settings.trace.enabled)
      daemon.trace ??= (await import('../report/trace.ts')).tracer(daemon, maxBytes);
  });
}
