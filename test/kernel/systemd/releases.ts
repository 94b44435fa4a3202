/**
 * The last commit of each release, and the script that runs its TypeScript. Their packages get a version below their own, so that
 * dpkg sees an upgrade even before package.json has the next one.
 */
export const RELEASES = {
  '0.1.0': { commit: '820011e3b874eca9a2089566f16126f4e31a8fbc', version: '0.0.9', runner: 'build-tool.js' },
  '0.2.0': {
    commit: 'c45d147da07587c97e5c8789306b49e2f9312cc6',
    version: '0.1.9',
    runner: 'run-typescript.js',
  },
} as const;

export type Release = keyof typeof RELEASES;
