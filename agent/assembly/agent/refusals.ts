import { EXIT, Failure } from '../../exit.ts';
import { type Configuration, loadConfiguration } from '../../inputs/configuration.ts';
import { type RunQuestion } from '../../inputs/question.ts';
import type { InputRoot } from '../../inputs/root.ts';
import type { Io } from '../../io.ts';

/** An invalid source is a usage error only if the command line names it; otherwise it is a configuration error. */
export function askedFor<T>({ pods, stats }: RunQuestion, make: () => T): T {
  try {
    return make();
  } catch (error) {
    const isConfigured = pods.source === undefined && stats === undefined;
    if (error instanceof Failure && error.status === EXIT.usage && isConfigured) {
      throw new Failure(EXIT.badConfiguration, error.message);
    }
    throw error;
  }
}

/** Loads the configuration. An invalid one fails with the status that services use for it (sysexits: EX_CONFIG). */
export function configurationOrRefusal(question: RunQuestion, root: InputRoot, io: Io): Configuration {
  try {
    return loadConfiguration(question.files, root, io);
  } catch (error) {
    if (error instanceof Failure && error.status === EXIT.badData) {
      throw new Failure(EXIT.badConfiguration, error.message);
    }
    throw error;
  }
}
