/**
 * Options of Node.js with which a process's clocks jump ahead at each SIGUSR2. Its timers keep their pace, so the agent can live
 * through days within minutes.
 */
export function skippingTime(stepMs: number): readonly string[] {
  const script = `
    const [monotonicNs, wallMs] = [process.hrtime.bigint, Date.now];
    let skippedMs = 0;
    process.on('SIGUSR2', () => { skippedMs += ${stepMs}; });
    process.hrtime.bigint = () => monotonicNs() + BigInt(skippedMs) * 1000000n;
    Date.now = () => wallMs() + skippedMs;`;
  return ['--import', `data:text/javascript,${encodeURIComponent(script)}`];
}
