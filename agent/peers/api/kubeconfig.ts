import { dirname, isAbsolute, resolve } from 'node:path';
import { EXIT, Failure } from '#agent/exit.ts';
import { InvalidFieldError, ObjectFields } from '#agent/observe/files/fields.ts';
import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import { readFirstDocument, type StructuredDocument } from '#config/text/document.ts';
import { asList, asRecord, type PlainValue } from '#config/text/plain-value.ts';
import { formatPath } from '#config/text/position.ts';
import { type ApiAccount, type FileOrText, serverUrl } from './account.ts';

/**
 * Reads the current context of a kubeconfig. Settings that would run a command, contact another host or skip certificate
 * verification are rejected (77); malformed ones are reported with their position (65). Messages quote only names, since
 * other values may be secrets. Relative paths are resolved against the file's directory, and absolute ones
 * by `locate`.
 */
export function readKubeconfig(input: TextFile, locate: KubeconfigPathResolver = (path) => path): ApiAccount {
  const { document, root } = rootOf(input);
  try {
    return new Kubeconfig(input.file, root, locate).account();
  } catch (error) {
    if (!(error instanceof InvalidFieldError)) throw error;
    const place = { file: input.file, ...document.positionOf(error.path), path: formatPath(error.path) };
    const status = error instanceof Unsupported ? EXIT.notPermitted : EXIT.badData;
    throw new Failure(status, formatDiagnostic({ ...place, message: error.message }));
  }
}

/** Gives the path on this machine of an absolute path in a kubeconfig. */
export type KubeconfigPathResolver = (path: string) => string;

/** A well-formed setting that nodeqos does not support. */
class Unsupported extends InvalidFieldError {}

interface KubeconfigRoot {
  readonly document: StructuredDocument;
  readonly root: ObjectFields;
}

const HINT = 'set api.kubeconfig to a valid kubeconfig file';

function rootOf(input: TextFile): KubeconfigRoot {
  const reading = readFirstDocument(input);
  if ('diagnostic' in reading) {
    // The parser's message may quote secrets from the file.
    const message = `this is not YAML; ${HINT}`;
    throw new Failure(EXIT.badData, formatDiagnostic({ ...reading.diagnostic, path: '', message }));
  }
  const { document } = reading;
  if (document === undefined) throw new Failure(EXIT.badData, `${input.file}: the file is empty; ${HINT}`);
  try {
    return { document, root: new ObjectFields(document.value) };
  } catch (error) {
    if (!(error instanceof InvalidFieldError)) throw error;
    throw new Failure(EXIT.badData, `${input.file}: ${error.message}; ${HINT}`);
  }
}

const NO_IMPERSONATION = 'nodeqos does not support impersonation; give it a token of its own';

/** Unsupported authentication methods, with the reasons. */
const REFUSED_OF_USER: readonly (readonly [string, string])[] = [
  ['exec', 'nodeqos does not run exec credential plugins; use a token file or a client certificate'],
  ['auth-provider', 'nodeqos does not support auth providers; use a token file or a client certificate'],
  [
    'username',
    'Kubernetes no longer supports basic authentication; use a token file or a client certificate',
  ],
  [
    'password',
    'Kubernetes no longer supports basic authentication; use a token file or a client certificate',
  ],
  ['as', NO_IMPERSONATION],
  ['as-uid', NO_IMPERSONATION],
  ['as-groups', NO_IMPERSONATION],
  ['as-user-extra', NO_IMPERSONATION],
];

/** A kubeconfig with its contexts, clusters and users. */
class Kubeconfig {
  readonly #file: string;
  readonly #root: ObjectFields;
  readonly #locate: KubeconfigPathResolver;

  constructor(file: string, root: ObjectFields, locate: KubeconfigPathResolver) {
    this.#locate = locate;
    this.#file = file;
    this.#root = root;
  }

  account(): ApiAccount {
    const current = this.#root.text('current-context');
    if (current === undefined) {
      throw new InvalidFieldError(
        ['current-context'],
        'no current context is set; choose one with kubectl config use-context',
      );
    }
    const context = this.#named('contexts', 'context', current);
    const cluster = this.#named('clusters', 'cluster', required(context, 'cluster'));
    const user = this.#named('users', 'user', required(context, 'user'));
    return { from: this.#file, ...this.#clusterParts(cluster), ...this.#userParts(user) };
  }

  #named(list: string, key: string, name: string): ObjectFields {
    const found = this.#root.maps(list).find((item) => item.text('name') === name);
    if (found === undefined) throw new InvalidFieldError([list], `no entry is named ${JSON.stringify(name)}`);
    return found.map(key);
  }

  #clusterParts(cluster: ObjectFields): Pick<ApiAccount, 'server' | 'ca' | 'serverName'> {
    if (cluster.flag('insecure-skip-tls-verify') === true) {
      const message = "nodeqos always verifies the server's certificate; set certificate-authority instead";
      throw new Unsupported([...cluster.path, 'insecure-skip-tls-verify'], message);
    }
    if (cluster.text('proxy-url') !== undefined) {
      const message = 'nodeqos connects to the API server directly; remove the proxy';
      throw new Unsupported([...cluster.path, 'proxy-url'], message);
    }
    const configuredUrl = required(cluster, 'server');
    if (/^http:/i.test(configuredUrl)) {
      const message = 'is not an https URL, so credentials would be sent unencrypted; use https';
      throw new Unsupported([...cluster.path, 'server'], message);
    }
    const server = serverUrl(configuredUrl);
    if (server === undefined) {
      throw new InvalidFieldError([...cluster.path, 'server'], 'is not a server URL; use https://HOST:PORT');
    }
    const ca = this.#fileOrData(cluster, 'certificate-authority');
    const serverName = cluster.text('tls-server-name');
    return { server, ca, serverName };
  }

  #userParts(user: ObjectFields): Pick<ApiAccount, 'token' | 'client'> {
    for (const [key, why] of REFUSED_OF_USER) {
      if (!isEmpty(user.plain(key))) throw new Unsupported([...user.path, key], why);
    }
    // As in kubectl, tokenFile wins: an inline token is only an earlier copy of it.
    const tokenFile = user.text('tokenFile');
    const text = user.text('token');
    const named = tokenFile === undefined ? undefined : { file: this.#beside(tokenFile) };
    const token = named ?? (text === undefined ? undefined : { text });
    const client = this.#clientOf(user);
    if (token === undefined && client === undefined) {
      throw new InvalidFieldError(user.path, 'has neither a token nor a client certificate; add one of them');
    }
    return { token, client };
  }

  #clientOf(user: ObjectFields): ApiAccount['client'] {
    const certificate = this.#fileOrData(user, 'client-certificate');
    const key = this.#fileOrData(user, 'client-key');
    if (certificate !== undefined && key !== undefined) return { certificate, key };
    if (certificate === key) return undefined;
    const lacking = certificate === undefined ? 'client-certificate' : 'client-key';
    throw new InvalidFieldError(
      [...user.path, lacking],
      'is missing; a client certificate and its key must be set together',
    );
  }

  /** As in kubectl, inline data wins over a file path. */
  #fileOrData(fields: ObjectFields, key: string): FileOrText | undefined {
    const data = fields.text(`${key}-data`);
    if (data !== undefined) {
      if (!/^[A-Za-z0-9+/\s]+=*\s*$/.test(data)) {
        throw new InvalidFieldError(
          [...fields.path, `${key}-data`],
          'is not base64; regenerate the kubeconfig',
        );
      }
      return { text: Buffer.from(data, 'base64').toString('utf8') };
    }
    const file = fields.text(key);
    return file === undefined ? undefined : { file: this.#beside(file) };
  }

  #beside(path: string): string {
    return this.#locate(isAbsolute(path) ? path : resolve(dirname(this.#file), path));
  }
}

/** As in kubectl, an empty field is not set. Templates often have `as-user-extra: {}`. */
function isEmpty(value: PlainValue | undefined): boolean {
  const record = asRecord(value);
  if (record !== undefined) return Object.keys(record).length === 0;
  return value === undefined || value === '' || asList(value)?.length === 0;
}

function required(fields: ObjectFields, key: string): string {
  const value = fields.text(key);
  if (value === undefined)
    throw new InvalidFieldError([...fields.path, key], 'is missing; the current context needs it');
  return value;
}
