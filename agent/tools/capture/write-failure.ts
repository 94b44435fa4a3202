import { EXIT, Failure } from '#agent/exit.ts';

/** The Failure for a system error while writing the output file `path`; `example` is a suitable file name. */
export function outputFailure(path: string, code: string, example: string): Failure {
  switch (code) {
    case 'ENOENT':
    case 'ENOTDIR':
      return new Failure(EXIT.noInput, `${path}: its directory does not exist; create it first`);
    case 'EACCES':
    case 'EPERM':
    case 'EROFS':
      return new Failure(EXIT.notPermitted, `${path} may not be written by this user (${code})`);
    case 'EISDIR':
      return new Failure(EXIT.usage, `${path} is a directory; name a file such as ${example}`);
    default:
      return new Failure(EXIT.ioError, `${path} cannot be written (${code})`);
  }
}
