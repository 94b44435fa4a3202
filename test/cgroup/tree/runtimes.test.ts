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

it.each(['nodeqos.service', 'nodeqos-apply.service'])('%s starts after k3s and RKE2', (unit) => {
  const lines = readFileSync(`systemd/${unit}`, 'utf8').match(/(?<=^After=).*/gm) ?? [];
  expect(lines.join(' ').split(' ')).toEqual(expect.arrayContaining(Object.values(RANCHER_UNITS).flat()));
});

it.each(['isulad', 'constructor', ''])('%j is not the scheme of a known runtime', (scheme) => {
  expect(runtimeOfScheme(scheme)).toBe('other');
});
