import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { RUNTIMES, runtimeOfScheme } from '#cgroup/tree/runtimes.ts';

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

it.each(['isulad', 'constructor', ''])('%j is not the scheme of a known runtime', (scheme) => {
  expect(runtimeOfScheme(scheme)).toBe('other');
});
