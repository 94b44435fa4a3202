/** The supported architectures, by their Debian names. */
export const ARCHITECTURES = ['amd64', 'arm64'] as const;
export type Architecture = (typeof ARCHITECTURES)[number];

/** The same architectures as Node.js and native npm packages name them. */
export const NODE_ARCHITECTURE = { amd64: 'x64', arm64: 'arm64' } as const satisfies Record<
  Architecture,
  string
>;
