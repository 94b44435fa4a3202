import { execFile, execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { binary } from './binaries.ts';

export const CHART = 'systemd/helm/nodeqos';

const MISSING = 'helm not found; install kubernetes-helm from conda-forge next to kubectl, or on the PATH';
const HELM = [dirname(binary('kubectl')), ...(process.env['PATH'] ?? '').split(':')]
  .map((folder) => resolve(folder, 'helm'))
  .find((path) => existsSync(path));

/** Whether to skip the tests of the chart. With CI=true they fail instead. */
export function lacksHelm(): boolean {
  if (HELM !== undefined || process.env['CI'] === 'true') return false;
  console.log(`skipped: the Helm chart; ${MISSING}`);
  return true;
}

/** Unpacks the chart of a release's commit below `folder`, and returns its path. */
export function releasedChart(commit: string, folder: string): string {
  execFileSync('tar', ['-xC', folder], { input: execFileSync('git', ['archive', commit, CHART]) });
  return join(folder, CHART);
}

/** The environment of a shell that finds helm, with the kubeconfig in `home` and no other. */
export function shellWithHelm(home: string): NodeJS.ProcessEnv {
  if (HELM === undefined) throw new Error(MISSING);
  return {
    HOME: home,
    KUBECONFIG: join(home, 'kubeconfig'),
    PATH: `${dirname(HELM)}:${process.env['PATH'] ?? ''}`,
  };
}

/** Runs a script of the documentation in a shell that finds helm and kubectl, with the kubeconfig in `home`. Returns its output. */
export async function runScript(home: string, script: string): Promise<string> {
  const shell = shellWithHelm(home);
  const env = { ...shell, PATH: `${dirname(binary('kubectl'))}:${shell['PATH'] ?? ''}` };
  return (await promisify(execFile)('sh', ['-ec', script], { env })).stdout;
}

/** Runs helm with the kubeconfig in `home` and no other. Throws if it fails. */
export async function helm(home: string, ...args: readonly string[]): Promise<string> {
  if (HELM === undefined) throw new Error(MISSING);
  const env = { HOME: home, KUBECONFIG: join(home, 'kubeconfig') };
  return (await promisify(execFile)(HELM, args, { env })).stdout;
}
