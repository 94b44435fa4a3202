/** Exit statuses by their sysexits names; systemd and the man page use the same ones. */
export const EXIT = {
  ok: 0,
  /** A negative result, such as an invalid configuration in `check`, or pending writes in `plan --check`. */
  no: 1,
  usage: 64,
  badData: 65,
  noInput: 66,
  unavailable: 69,
  bug: 70,
  ioError: 74,
  tryAgain: 75,
  notPermitted: 77,
  badConfiguration: 78,
} as const;

export type ExitStatus = (typeof EXIT)[keyof typeof EXIT];

/**
 * Ends a command with an exit status and a one-line message: what is wrong, where (file, line, column), and the remedy. The pure
 * core never throws it, and returns errors as values.
 */
export class Failure extends Error {
  readonly status: ExitStatus;
  /** Lines that are printed above the message, which stays the last line. */
  readonly details: readonly string[];

  constructor(status: ExitStatus, message: string, details: readonly string[] = []) {
    super(message);
    this.name = 'Failure';
    this.status = status;
    this.details = details;
  }
}

/** Returns a Failure instead of throwing it. */
export async function orFailure<T>(ask: () => Promise<T>): Promise<T | Failure> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof Failure) return error;
    throw error;
  }
}

/** The API server has not answered within its deadline. */
export class TimedOut extends Failure {
  constructor(message: string) {
    super(EXIT.unavailable, message);
  }
}

/** The API server has accepted the credentials, but they lack the permission for a request (status 403). */
export class Forbidden extends Failure {
  constructor(message: string) {
    super(EXIT.notPermitted, message);
  }
}
