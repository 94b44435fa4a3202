import { spawnSync } from 'node:child_process';

/** Runs the built program, and returns what it has used by its exit, as the system accounts it. */
export function commandUsage(args: readonly string[]): { readonly cpuMs: number; readonly peakMb: number } {
  // The maxRSS of a child starts at that of its parent.
  const peak = 'maxRSS:+/VmHWM:\\s*(\\d+)/.exec(fs.readFileSync("/proc/self/status","utf8"))[1]';
  const report = `import fs from "node:fs";process.on("exit",()=>process.stderr.write("USAGE "+JSON.stringify({...process.resourceUsage(),${peak}})))`;
  const run = spawnSync(
    process.execPath,
    ['--import', `data:text/javascript,${encodeURIComponent(report)}`, 'dist/nodeqos.mjs', ...args],
    { encoding: 'utf8', maxBuffer: 1 << 30 },
  );
  const usage = /USAGE (.*)/.exec(run.stderr)?.[1];
  if (run.status !== 0 || usage === undefined) throw new Error(run.stderr);
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(usage) as NodeJS.ResourceUsage;
  return { cpuMs: (userCPUTime + systemCPUTime) / 1000, peakMb: (maxRSS * 1024) / 1e6 };
}
