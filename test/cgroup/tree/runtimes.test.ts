import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { RUNTIMES, runtimeOfScheme } from '#cgroup/tree/runtimes.ts';
import { RANCHER_UNITS } from '#config/kubelet/rancher.ts';

it.each(Object.values(RUNTIMES))(
  'the systemd units and the polkit rule list $title',
  ({ prefix, service }) => {
    for (const unit of ['nodeqos.service', 'nodeqos-apply.service'])
      expect(
        /^After=(.*kubelet.*)$/m.exec(readFileSync(`systemd/${unit}`, 'utf8'))?.[1]?.split(' '),
      ).toContain(service);
    const rule = readFileSync('systemd/polkit/nodeqos.rules', 'utf8');
    expect(/isContainer = \/\^\((.*?)\)/.exec(rule)?.[1]?.split('|')).toContain(prefix);
  },
);

it('the agent does not wait for k3s or RKE2, but the unit that writes only once does', () => {
  const rancherUnits = Object.values(RANCHER_UNITS).flat();
  const awaitedBy = (unit: string) => {
    const lines = readFileSync(`systemd/${unit}`, 'utf8').match(/(?<=^After=).*/gm) ?? [];
    return rancherUnits.filter((one) => lines.join(' ').split(' ').includes(one));
  };
  expect(awaitedBy('nodeqos.service')).toEqual([]);
  expect(awaitedBy('nodeqos-apply.service')).toEqual(rancherUnits);
});

it.each(['isulad', 'constructor', ''])('%j is not the scheme of a known runtime', (scheme) => {
  expect(runtimeOfScheme(scheme)).toBe('other');
});
