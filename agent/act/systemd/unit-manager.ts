import type { UnitFailure, UnitManager, UnitState } from '#cgroup/write/systemd-unit.ts';
import { PROPERTIES_OF_INTEREST, type UnitProperty } from '#cgroup/write/systemd-unit.ts';
import type { BusCall, BusReply, SystemBus } from './system-bus.ts';

const SYSTEMD = 'org.freedesktop.systemd1';
const MANAGER_PATH = '/org/freedesktop/systemd1';
const MANAGER = `${SYSTEMD}.Manager`;
const PROPERTIES = 'org.freedesktop.DBus.Properties';
const POLKIT = 'org.freedesktop.PolicyKit1';
const POLKIT_PATH = '/org/freedesktop/PolicyKit1/Authority';

/** D-Bus errors that mean systemd is unreachable. */
const UNREACHABLE: ReadonlySet<string> = new Set([
  'org.freedesktop.DBus.Error.ServiceUnknown',
  'org.freedesktop.DBus.Error.NameHasNoOwner',
  'org.freedesktop.DBus.Error.NoReply',
  'org.freedesktop.DBus.Error.Disconnected',
]);
const DENIED: ReadonlySet<string> = new Set([
  'org.freedesktop.DBus.Error.AccessDenied',
  'org.freedesktop.DBus.Error.InteractiveAuthorizationRequired',
]);

/** systemd over a message bus (org.freedesktop.systemd1). */
export function unitManager(bus: SystemBus): UnitManager {
  return {
    probe: async () => {
      const answer = await systemdVersion(bus);
      return answer.kind === 'failed' ? answer : undefined;
    },
    read: (unit) => readUnit(bus, unit),
    set: async (unit, properties) => {
      const reply = await bus.call(setProperties(unit, properties));
      return reply.kind === 'reply' ? { kind: 'set' } : failureOf(reply, unit);
    },
    close: () => {
      bus.close();
    },
  };
}

/** The version that systemd reports, such as `252.39-1~deb12u1`. Makes no other call. */
export async function systemdVersion(
  bus: SystemBus,
): Promise<{ readonly kind: 'version'; readonly version: string } | UnitFailure> {
  const reply = await bus.call(get(MANAGER_PATH, MANAGER, 'Version'));
  if (reply.kind !== 'reply') return failureOf(reply, 'systemd');
  const value = valueOf(reply.body[0]);
  return { kind: 'version', version: typeof value === 'string' ? value : 'of unknown version' };
}

/** The `User=` of nodeqos.service with its drop-ins; '' if it has none or is not installed. */
export async function serviceUser(bus: SystemBus): Promise<string | undefined> {
  const reply = await bus.call(get(`${MANAGER_PATH}/unit/nodeqos_2eservice`, `${SYSTEMD}.Service`, 'User'));
  const user = reply.kind === 'reply' ? valueOf(reply.body[0]) : undefined;
  return typeof user === 'string' ? user : undefined;
}

/** Whether polkit answers and runs JavaScript rules. Up to 0.105 its backend is `local`, which reads only .pkla files. */
export async function polkitSupport(bus: SystemBus): Promise<'rules' | 'pkla-only' | 'unavailable'> {
  const call = get(POLKIT_PATH, `${POLKIT}.Authority`, 'BackendName');
  const reply = await bus.call({ ...call, destination: POLKIT });
  if (reply.kind !== 'reply') return 'unavailable';
  return valueOf(reply.body[0]) === 'local' ? 'pkla-only' : 'rules';
}

function valueOf(variant: unknown): unknown {
  return typeof variant === 'object' && variant !== null && 'value' in variant ? variant.value : undefined;
}

async function readUnit(
  bus: SystemBus,
  unit: string,
): Promise<({ readonly kind: 'unit' } & UnitState) | UnitFailure> {
  const found = await bus.call(toManager('GetUnit', 's', [unit]));
  if (found.kind !== 'reply') return failureOf(found, unit);
  const [path] = found.body;
  const reply = await bus.call(getAll(typeof path === 'string' ? path : MANAGER_PATH, interfaceOf(unit)));
  if (reply.kind !== 'reply') return failureOf(reply, unit);
  const properties = valuesOf(reply.body[0]);
  const cgroup = properties.get('ControlGroup');
  const kept = PROPERTIES_OF_INTEREST.flatMap<readonly [string, bigint | string]>((name) => {
    const value = properties.get(name);
    if (typeof value === 'boolean') return [[name, BigInt(value)] as const];
    return typeof value === 'bigint' || typeof value === 'string' ? [[name, value] as const] : [];
  });
  return {
    kind: 'unit',
    cgroup: typeof cgroup === 'string' ? cgroup.replace(/^\//, '') : '',
    kept: new Map(kept),
  };
}

/** The D-Bus interface that has a unit's cgroup properties, named after its kind: `...systemd1.Slice` for `kubepods.slice`. */
function interfaceOf(unit: string): string {
  const kind = unit.slice(unit.lastIndexOf('.') + 1);
  return `${SYSTEMD}.${kind.charAt(0).toUpperCase()}${kind.slice(1)}`;
}

/** The values in a dictionary of variants. */
function valuesOf(dictionary: unknown): ReadonlyMap<string, unknown> {
  if (typeof dictionary !== 'object' || dictionary === null) return new Map();
  return new Map(
    Object.entries(dictionary).map(([name, variant]: [string, unknown]) => [name, valueOf(variant)]),
  );
}

function toManager(member: string, signature: string, body: unknown[]): BusCall {
  return {
    destination: SYSTEMD,
    path: MANAGER_PATH,
    interface: MANAGER,
    member,
    signature,
    body: () => body,
  };
}

/** Builds the SetUnitProperties call. ALLOW_INTERACTIVE_AUTHORIZATION is not set, so polkit never prompts for a password. */
function setProperties(unit: string, properties: readonly UnitProperty[]): BusCall {
  return {
    ...toManager('SetUnitProperties', 'sba(sv)', []),
    body: (variant) => [unit, true, properties.map(({ name, value }) => [name, variant('t', value)])],
  };
}

function get(path: string, of: string, name: string): BusCall {
  const call = { destination: SYSTEMD, path, interface: PROPERTIES, member: 'Get', signature: 'ss' };
  return { ...call, body: () => [of, name] };
}

function getAll(path: string, of: string): BusCall {
  const call = { destination: SYSTEMD, path, interface: PROPERTIES, member: 'GetAll', signature: 's' };
  return { ...call, body: () => [of] };
}

function failureOf(reply: Exclude<BusReply, { kind: 'reply' }>, subject: string): UnitFailure {
  if (reply.kind === 'away') {
    return { kind: 'failed', why: 'away', error: `systemd does not answer on the system bus (${reply.why})` };
  }
  const { name, text } = reply;
  if (name === `${SYSTEMD}.NoSuchUnit`) {
    return { kind: 'failed', why: 'no-unit', error: `systemd has no unit ${subject}` };
  }
  if (UNREACHABLE.has(name)) {
    return { kind: 'failed', why: 'away', error: `systemd is not on the system bus (${text})` };
  }
  return DENIED.has(name)
    ? {
        kind: 'failed',
        why: 'denied',
        error: `systemd does not let this user set properties of units (${text}); install the polkit rule of nodeqos, or run it as root (drop-in root.conf), as polkit 0.105 of Ubuntu 22.04 requires`,
      }
    : { kind: 'failed', why: 'refused', error: `systemd refused to set properties of ${subject}: ${text}` };
}
