import { mkdirSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import type { CertificateAuthority } from '../fakes/peers/certificates.ts';
import { ControlPlane } from './control-plane.ts';
import { FakeKubelets } from './fake-kubelets.ts';

export const SERVICE_ACCOUNT = '/api/v1/namespaces/nodeqos/serviceaccounts/nodeqos';
export const BINDINGS = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';

interface AppliedObject {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly rules?: readonly { readonly resources: readonly string[]; readonly verbs: readonly string[] }[];
}

/** What applying the shipped manifests came to. */
export interface Installation {
  /** The folder of the kustomization. */
  readonly folder: string;
  /** The drop-ins of the ConfigMap, by name. */
  readonly dropIns: Readonly<Record<string, string>>;
  /** What the roles grant, such as `create pods/eviction`; sorted. */
  readonly permissions: readonly string[];
  /** Of the service account: the only credential that an agent gets. */
  readonly token: string;
  readonly warnings: string;
}

/** A control plane with fake kubelets, on which nodeqos is installed as an operator would. */
export class Cluster {
  readonly plane: ControlPlane;
  readonly kubelets: FakeKubelets;
  #installation: Installation | undefined;

  static async start(admission: readonly object[] = [], authority?: CertificateAuthority): Promise<Cluster> {
    return new Cluster(await ControlPlane.start(admission, {}, authority));
  }

  /** For a real kubelet: see `ControlPlane.startWhole`. */
  static async startWhole(): Promise<Cluster> {
    return new Cluster(await ControlPlane.startWhole());
  }

  private constructor(plane: ControlPlane) {
    this.plane = plane;
    this.kubelets = new FakeKubelets(plane.api);
  }

  get installation(): Installation {
    if (this.#installation === undefined) throw new Error('nodeqos is not installed');
    return this.#installation;
  }

  /** Applies a kustomization of a shipped overlay, components and fields of one's own. No role of an earlier one stays bound. */
  async install(
    overlay: string,
    components: readonly string[] = [],
    own: object = {},
  ): Promise<Installation> {
    const folder = join(this.plane.folder, 'kustomization');
    const shipped = (path: string): string => relative(folder, resolve('systemd/kustomize', path));
    const kustomization = {
      resources: [shipped(`overlays/${overlay}`)],
      components: components.map((name) => shipped(`components/${name}`)),
      ...own,
    };
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'kustomization.yaml'), JSON.stringify(kustomization));
    // Reading the server's OpenAPI would take kubectl seconds each time, for kinds that it knows anyway.
    const { stdout, stderr } = await this.plane.kubectl(
      'apply',
      '-k',
      folder,
      '--openapi-patch=false',
      '-o',
      'json',
    );
    const { items } = JSON.parse(stdout) as { readonly items: readonly AppliedObject[] };
    await this.#unbindAllBut(items.map(({ metadata }) => metadata.name));
    this.#installation = {
      folder,
      dropIns: items.find(({ kind }) => kind === 'ConfigMap')?.data ?? {},
      permissions: [...new Set(items.flatMap(permissionsOf))].toSorted(),
      token: await this.#newToken(),
      warnings: stderr,
    };
    return this.#installation;
  }

  async stop(): Promise<void> {
    this.kubelets.stop();
    await this.plane.stop();
  }

  async #unbindAllBut(names: readonly string[]): Promise<void> {
    const { api } = this.plane;
    for (const { metadata } of await api.list<AppliedObject>(BINDINGS)) {
      if (metadata.name.startsWith('nodeqos-') && !names.includes(metadata.name)) {
        await api.send('DELETE', `${BINDINGS}/${metadata.name}`);
      }
    }
  }

  async #newToken(): Promise<string> {
    const { status } = await this.plane.api.send<{ readonly status: { readonly token: string } }>(
      'POST',
      `${SERVICE_ACCOUNT}/token`,
      { spec: { expirationSeconds: 86_400 } },
    );
    return status.token;
  }
}

function permissionsOf({ rules = [] }: AppliedObject): readonly string[] {
  return rules.flatMap(({ resources, verbs }) =>
    resources.flatMap((name) => verbs.map((verb) => `${verb} ${name}`)),
  );
}
