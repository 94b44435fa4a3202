// Gathers all the D-Bus code, so that it is imported only on nodes where limits may be set through systemd.

import { SystemBus } from '#agent/act/systemd/system-bus.ts';
import { unitManager } from '#agent/act/systemd/unit-manager.ts';
import type { UnitManager } from '#cgroup/write/systemd-unit.ts';

export { UnitLimits } from '#agent/act/systemd/unit-limits.ts';

/** The well-known address of the system bus. */
export const SYSTEM_BUS = '/run/dbus/system_bus_socket';

/** Returns a client for systemd on the system bus. The caller closes it. */
export function systemUnits(): UnitManager {
  return unitManager(new SystemBus(SYSTEM_BUS));
}
