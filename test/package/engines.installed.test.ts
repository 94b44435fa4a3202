import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

/** The locked packages that npm would refuse to install, under engine-strict, on some Node.js of this range. */
function excluding(range: string): readonly string[] {
  const versions = [...range.matchAll(/(\d+)(?:\.(\d+))?/g)].map(
    ([, major, minor]) => `${major}.${minor ?? 0}.0`,
  );
  const open = Number(/>=(\d+)/.exec(range)?.[1]);
  const selector = [...versions, `${open + 1}.0.0`]
    .map(
      (version) => `:attr(engines, [node]):not(.optional):not(:semver(${version}, :attr(engines, [node])))`,
    )
    .join(', ');
  const found = execFileSync('npm', ['query', '--package-lock-only', '--offline', selector], {
    encoding: 'utf8',
  });
  return (JSON.parse(found) as readonly { readonly name: string }[]).map(({ name }) => name);
}

it('every dependency supports the Node.js versions that package.json promises', () => {
  const { engines } = JSON.parse(readFileSync('package.json', 'utf8')) as { engines: { node: string } };
  expect(excluding(engines.node)).toEqual([]);
  expect(excluding('>=20.19')).toContain('eslint');
});
