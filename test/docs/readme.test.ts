import { expect, it } from 'vitest';
import { expectReadmeSession } from './readme-session.ts';

it("the README's commands print what it shows, and only the two warnings that it announces", () => {
  const announced: unknown = expect.stringContaining('add --protection safe');
  expect(expectReadmeSession('.')).toEqual([announced, announced]);
});
