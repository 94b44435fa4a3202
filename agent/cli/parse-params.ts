import type { CgroupDriver, MemoryReservationPolicy } from '#config/kubelet/settings.ts';
import { NEWEST_MINOR, OLDEST_MINOR, parseMinor } from '#config/kubelet/version.ts';
import type { Profile } from '#config/nodeqos/profile-names.ts';
import { HOUR_MS, parseDuration } from '#config/numbers/duration.ts';
import { parseQuantity, quantityToInteger } from '#config/numbers/quantity.ts';
import type { Parsed } from '#config/result.ts';
import { defined } from '#config/text/defined.ts';
import { EXIT, Failure } from '../exit.ts';
import type { ConfigurationFiles, OnNodeParams } from '../inputs/params.ts';
import { parseStatsSource } from '../inputs/stats-source.ts';

/** The parsed values of the shared options. Each command has a subset of them. */
export interface NodeArguments {
  readonly root?: string;
  readonly cgroupRoot?: string;
  readonly offline?: boolean;
  readonly fromCluster?: string;
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly config?: string;
  readonly profile?: Profile;
  readonly kubeletConfig?: string;
  readonly kubeletConfigDir?: string;
  /** Not a command-line option: `withNodeVariables` sets it. */
  readonly areMounted?: boolean;
  readonly kubeletVersion?: string;
  readonly node?: string;
  readonly memoryCapacity?: string;
  readonly pageSize?: string;
  readonly cgroupDriver?: CgroupDriver | 'auto';
  readonly throttlingFactor?: string;
  readonly reservationPolicy?: MemoryReservationPolicy;
  readonly protection?: 'kubelet' | 'safe';
  /** Not a command-line option: set by the commands that write values once, with no agent to update them. */
  readonly withoutAgent?: boolean;
  readonly pods?: string;
  /** Not a command-line option: it comes from `podArguments`. */
  readonly morePods?: readonly string[];
  readonly nodeName?: string;
  readonly stats?: string;
}

/** `nodeParams` for a command that cannot run offline. */
export function onNodeParams(args: NodeArguments): OnNodeParams {
  const { memoryCapacityBytes, pageSizeBytes, throttlingFactor, stats, files } = parseAll({
    files: () => configurationFiles(args),
    memoryCapacityBytes: () => ifGiven(args.memoryCapacity, capacityOf),
    pageSizeBytes: () => ifGiven(args.pageSize, pageSizeOf),
    throttlingFactor: () => ifGiven(args.throttlingFactor, factorOf),
    stats: () => ifGiven(args.stats, (text) => parseStatsSource(text, '--stats')),
  });
  const cgroupDriver = args.cgroupDriver === 'auto' ? undefined : args.cgroupDriver;
  return {
    location: { root: args.root ?? '/', cgroupRoot: args.cgroupRoot },
    files,
    machine: {
      nodeFile: args.node,
      nodeName: args.nodeName,
      memoryCapacityBytes,
      pageSizeBytes,
      cgroupDriver,
    },
    policy: {
      ...defined({
        throttlingFactor,
        reservationPolicy: args.reservationPolicy,
        protection: args.protection,
      }),
      ...(args.withoutAgent === true && { withoutAgent: true }),
    },
    pods: { source: args.pods, moreFiles: args.morePods, nodeName: args.nodeName },
    stats,
  };
}

export function configurationFiles(args: NodeArguments): ConfigurationFiles {
  return {
    nodeqos: args.config,
    profile: args.profile,
    kubelet: args.kubeletConfig,
    kubeletDropIns: args.kubeletConfigDir,
    areMounted: args.areMounted,
    kubeletMinor: ifGiven(args.kubeletVersion, kubeletMinorOf),
  };
}

function kubeletMinorOf(text: string): number {
  const minor = parseMinor(text);
  if (minor !== undefined && minor >= OLDEST_MINOR && minor <= NEWEST_MINOR) return minor;
  throw new Failure(
    EXIT.usage,
    `--kubelet-version ${text}: give a release from 1.${OLDEST_MINOR} to 1.${NEWEST_MINOR}, such as 1.34 or v1.34.3`,
  );
}

/** Runs every parser, even after one has failed, and throws their messages as one Failure 64. */
export function parseAll<T extends object>(parsers: { readonly [Key in keyof T]: () => T[Key] }): T {
  const values: Partial<T> = {};
  const errors: string[] = [];
  for (const key of Object.keys(parsers) as (keyof T)[]) {
    try {
      values[key] = parsers[key]();
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      errors.push(error.message);
    }
  }
  if (errors.length > 0) throw new Failure(EXIT.usage, errors.join('; '));
  return values as T;
}

export function ifGiven<T>(text: string | undefined, parse: (text: string) => T): T | undefined {
  return text === undefined ? undefined : parse(text);
}

/** The value of a parsed option. Throws Failure 64. */
export function optionValue<T>(option: string, result: Parsed<T>): T {
  if (result.ok) return result.value;
  throw new Failure(EXIT.usage, `--${option}: ${result.message}`);
}

/** `--interval` in milliseconds, from `minMs` to one hour. Throws Failure 64. */
export function intervalOf(text: string, minMs: number): number {
  const ms = optionValue(`interval ${text}`, parseDuration(text));
  if (ms >= minMs && ms <= HOUR_MS) return ms;
  throw new Failure(EXIT.usage, `--interval ${text}: give a duration from ${minMs}ms to 1h, such as 1s`);
}

/** `--memory-capacity` in bytes. Throws Failure 64. */
export function capacityOf(text: string): bigint {
  const quantity = parseQuantity(text);
  if (!quantity.ok) throw new Failure(EXIT.usage, `--memory-capacity ${text}: ${quantity.message}`);
  const bytes = quantityToInteger(quantity.value);
  if (bytes <= 0n)
    throw new Failure(EXIT.usage, `--memory-capacity ${text}: a capacity is above 0, such as 16Gi`);
  return bytes;
}

function pageSizeOf(text: string): number {
  const bytes = /^[0-9]{1,9}$/.test(text) ? Number(text) : 0;
  const isPowerOfTwo = bytes > 0 && (bytes & (bytes - 1)) === 0;
  if (isPowerOfTwo && bytes >= 1024) return bytes;
  throw new Failure(
    EXIT.usage,
    `--page-size ${text}: give a power of two in bytes, such as 4096, 16384 or 65536`,
  );
}

function factorOf(text: string): number {
  const factor = /^[0-9.]+(e-?[0-9]+)?$/i.test(text) ? Number(text) : Number.NaN;
  if (factor > 0 && factor <= 1) return factor;
  throw new Failure(
    EXIT.usage,
    `--throttling-factor ${text}: give a number above 0 and at most 1, such as 0.9`,
  );
}
