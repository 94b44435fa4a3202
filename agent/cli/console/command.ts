import type { InferredOptionTypes, Options } from 'yargs';
import type { ExitStatus } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import type { Subject } from '#cgroup/warning.ts';

type OptionTable = Readonly<Record<string, Options>>;

/** The camel-case alias that yargs adds: `node-name` becomes `nodeName`. */
type CamelCase<Name extends string> = Name extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name;

/** The arguments of a command's `run`: each option and positional under its camel-case name. */
export type Arguments<O extends OptionTable> = {
  [Name in keyof InferredOptionTypes<O> as CamelCase<Name & string>]: InferredOptionTypes<O>[Name];
} & {
  /** The files that follow the first value of `--pods`. */
  readonly morePods?: readonly string[];
};

/** A command: its options and its handler, which returns the exit status or throws a Failure. */
export interface Command<O extends OptionTable = OptionTable, P extends OptionTable = OptionTable> {
  /** As in the usage line: `explain <pod>`. */
  readonly signature: string;
  readonly summary: string;
  /** The subjects of the settings that affect its answer. It prints no warning about any other. Absent means all of them. */
  readonly subjects?: readonly Subject[];
  readonly positionals: P;
  readonly options: O;
  /** Whether a repeated `--pods` adds its files. Otherwise the last one counts. */
  readonly mergesPods?: boolean;
  readonly run: (args: Arguments<O & P>, io: Io) => Promise<ExitStatus>;
}

/** A command with any options. The types of its arguments are erased, since the parser has already checked them. */
export type AnyCommand = Omit<Command, 'run'> & {
  readonly run: (args: never, io: Io) => Promise<ExitStatus>;
};

/** Ties the types of a command's options to its `run`. */
export function defineCommand<const O extends OptionTable, const P extends OptionTable>(
  command: Command<O, P>,
): Command<O, P> {
  return command;
}

/** `explain` for `explain <pod>`. */
export function commandName({ signature }: Pick<Command, 'signature'>): string {
  return signature.split(' ', 1)[0] ?? signature;
}
