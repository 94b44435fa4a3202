import { readFileSync, statSync } from 'node:fs';

/** Of the tests, the controllers and the server itself only deletions of pods: the rest is the agents', authenticated or not. */
export const AUDIT_POLICY = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  omitStages: ['RequestReceived'],
  rules: [
    { level: 'Metadata', verbs: ['delete'], resources: [{ group: '', resources: ['pods'] }] },
    { level: 'None', userGroups: ['system:masters'] },
    { level: 'None', nonResourceURLs: ['*'] },
    { level: 'Metadata' },
  ],
};

/** A request of an agent, as the API server logged it. */
export interface AuditedRequest {
  /** Such as `create pods/eviction`. */
  readonly permission: string;
  readonly user: string | undefined;
  readonly uri: string;
  readonly name: string | undefined;
  readonly status: number | undefined;
  readonly atMs: number;
  readonly answeredMs: number;
}

interface AuditEvent {
  readonly auditID: string;
  readonly user: { readonly username?: string };
  readonly verb: string;
  readonly stageTimestamp: string;
  readonly requestURI: string;
  readonly requestReceivedTimestamp: string;
  readonly objectRef?: { readonly resource: string; readonly subresource?: string; readonly name?: string };
  readonly responseStatus?: { readonly code: number };
}

/** The API server's audit log, read as it grows. */
export class ServerAudit {
  readonly file: string;
  /** By ID, since a watch is logged at its start and at its end. */
  readonly #requests = new Map<string, AuditedRequest>();
  readonly #podRemovalsMs = new Map<string, number>();
  #readBytes = 0;

  constructor(file: string) {
    this.file = file;
  }

  requests(): readonly AuditedRequest[] {
    this.#read();
    return [...this.#requests.values()];
  }

  /** When the server removed each pod that a fake kubelet had ended, in order. */
  podRemovalsMs(): readonly number[] {
    this.#read();
    return [...this.#podRemovalsMs.values()].toSorted((a, b) => a - b);
  }

  #read(): void {
    if (statSync(this.file).size > this.#readBytes) {
      const bytes = readFileSync(this.file);
      const end = bytes.lastIndexOf('\n') + 1;
      for (const line of bytes.toString('utf8', this.#readBytes, end).split('\n').slice(0, -1)) {
        this.#add(JSON.parse(line) as AuditEvent);
      }
      this.#readBytes = end;
    }
  }

  #add({ objectRef, ...event }: AuditEvent): void {
    if (event.user.username === 'admin') {
      const isRemoval =
        event.requestURI.endsWith('?gracePeriodSeconds=0') && event.responseStatus?.code === 200;
      if (isRemoval) this.#podRemovalsMs.set(event.requestURI, Date.parse(event.stageTimestamp));
      return;
    }
    const resource = [objectRef?.resource, objectRef?.subresource].filter((part) => part !== undefined);
    this.#requests.set(event.auditID, {
      permission: `${event.verb} ${resource.join('/')}`,
      user: event.user.username,
      uri: decodeURIComponent(event.requestURI),
      name: objectRef?.name,
      status: event.responseStatus?.code,
      atMs: Date.parse(event.requestReceivedTimestamp),
      answeredMs: Date.parse(event.stageTimestamp),
    });
  }
}
