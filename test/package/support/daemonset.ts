/** A DaemonSet, as far as tests look at it. */
export interface DaemonSetObject {
  readonly spec: {
    readonly updateStrategy: object;
    readonly template: { readonly spec: PodSpecObject };
  };
}

export interface PodSpecObject {
  readonly hostPID: boolean;
  readonly securityContext: object;
  readonly containers: readonly ContainerObject[];
  readonly initContainers?: readonly ContainerObject[];
  readonly volumes: readonly {
    readonly name: string;
    readonly hostPath?: { readonly path: string; readonly type: string };
    readonly configMap?: { readonly name: string };
  }[];
  readonly [field: string]: unknown;
}

export interface ContainerObject {
  readonly name: string;
  readonly image: string;
  readonly args: readonly string[];
  readonly env?: readonly { readonly name: string; readonly value?: string }[];
  readonly securityContext: {
    readonly capabilities: { readonly drop: readonly string[]; readonly add?: readonly string[] };
    readonly [field: string]: unknown;
  };
  readonly resources: object;
  readonly ports: readonly object[];
  readonly livenessProbe: object;
  readonly readinessProbe: object;
  readonly volumeMounts: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly readOnly?: boolean;
  }[];
}

export function templateOf(daemonSet: DaemonSetObject): { readonly spec: PodSpecObject } {
  return daemonSet.spec.template;
}

/** Its arguments and environment as the kubelet expands them. A variable that comes from a field has the value `node`. */
export function expanded({ args, env = [] }: ContainerObject): {
  readonly args: readonly string[];
  readonly env: ReadonlyMap<string, string>;
} {
  const known = new Map<string, string>();
  const expand = (text: string): string =>
    text.replaceAll(/\$\((\w+)\)/g, (whole, name: string) => known.get(name) ?? whole);
  for (const { name, value = 'node' } of env) known.set(name, expand(value));
  return { args: args.map(expand), env: known };
}

/** The container that goes on. Throws where there is more than one. */
export function onlyContainer(daemonSet: DaemonSetObject): ContainerObject {
  const [container, ...others] = daemonSet.spec.template.spec.containers;
  if (container === undefined || others.length > 0) throw new Error('there is not one container');
  return container;
}
