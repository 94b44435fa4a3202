import { describe, expect, it } from 'vitest';
import { nodeqos } from './support/binary.ts';

describe('standard input', () => {
  it('is given to every option that names it', () => {
    const input = [
      '{"kind":"Node","metadata":{"name":"n"},"status":{"capacity":{"memory":"4Gi"}}}',
      '{"kind":"Pod","metadata":{"name":"p"},"spec":{"containers":[{"name":"c","resources":{"requests":{"memory":"1Gi"}}}]}}',
    ].join('\n');
    expect(nodeqos(['qos', '--offline', '--node', '-', '--pods', '-'], { input }).stdout).toMatch(
      /^default\/p .* 750$/m,
    );
  });

  it('can be a snapshot', () => {
    const input = [
      '{"kind":"Node","metadata":{"name":"n"},"status":{"allocatable":{"memory":"4Gi","pods":"9"}}}',
      '{"kind":"Pod","metadata":{"name":"p"},"spec":{"containers":[{"name":"c"}]}}',
    ].join('\n');
    const argv = ['preempt', '--snapshot', '-', '--pod', 'default/p', '-o', 'json'];
    expect(JSON.parse(nodeqos(argv, { input }).stdout)).toMatchObject({ outcome: 'not-needed' });
  });

  it('is named in an error', () => {
    expect(nodeqos(['qos', '--offline', '--pods', '-'], { input: '' }).stderr).toMatch(
      /^nodeqos: standard input: /,
    );
  });
});
