import type { fromJSON } from '@grpc/proto-loader';

/** A service description in the format of protobuf.js. */
export type Descriptor = Parameters<typeof fromJSON>[0];

/** A field of a message, in the form of protobuf.js' descriptors. */
export interface WireField<Type extends string = string> {
  readonly type: Type;
  readonly id: number;
  readonly rule?: 'repeated';
  readonly keyType?: 'string';
}

/** Messages by name, each with the fields that are read; others on the wire are skipped. */
export type Messages = Readonly<Record<string, Readonly<Record<string, WireField>>>>;

export interface Method {
  readonly requestType: string;
  readonly responseType: string;
  readonly responseStream?: true;
}

export function one<const T extends string>(type: T, id: number): WireField<T> {
  return { type, id };
}

export function many<const T extends string>(type: T, id: number): WireField<T> & { rule: 'repeated' } {
  return { type, id, rule: 'repeated' };
}

/** A map whose keys are strings. */
export function mapOf<const T extends string>(type: T, id: number): WireField<T> & { keyType: 'string' } {
  return { type, id, keyType: 'string' };
}

/** Describes a service with a name such as `runtime.v1.RuntimeService`, whose messages are in the same package. */
export function serviceDescriptor(
  service: string,
  methods: Readonly<Record<string, Method>>,
  messages: Messages,
): Descriptor {
  const packages = service.split('.');
  const described = Object.entries(methods).map(
    ([name, method]) => [name, { ...method, comment: '' }] as const,
  );
  const nested: NonNullable<Descriptor['nested']> = {
    [packages.pop() ?? '']: { methods: Object.fromEntries(described) },
  };
  for (const [name, fields] of Object.entries(messages)) nested[name] = { fields };
  return packages.reduceRight<Descriptor>((inner, name) => ({ nested: { [name]: inner } }), { nested });
}
