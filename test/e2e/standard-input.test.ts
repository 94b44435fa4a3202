import { describe, expect, it } from 'vitest';
import { nodeqos } from './support/binary.ts';

describe('standard input', () => {
  it('serves every option that names it', () => {
    const input = [
      '{"kind":"Node","metadata":{"name":"n"},"status":{"capacity":{"memory":"4Gi"}}}',
      '{"kind":"Pod","metadata":{"name":"p"},"spec":{"containers":[{"name":"c","resources":{"requests":{"memory":"1Gi"}}}]}}',
    ].join('\n');
    expect(nodeqos(['qos', '--offline', '--node', '-', '--pods', '-'], { input }).stdout).toMatch(
      /^default\/p .* 750$/m,
    );
  });

  it('is named in an error', () => {
    expect(nodeqos(['qos', '--offline', '--pods', '-'], { input: '' }).stderr).toMatch(
      /^nodeqos: standard input: /,
    );
  });
});
