import { onTestFinished, vi } from 'vitest';

/** Until the test ends, the environment tells Node.js not to check certificates. Its warning about that is not printed. */
export function disableTlsChecksInEnvironment(): void {
  vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => {
    vi.unstubAllEnvs();
    warnings.mockRestore();
  });
}
