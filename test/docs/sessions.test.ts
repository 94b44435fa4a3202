import { expect, it } from 'vitest';
import { expectReadmeSession, expectSession, sessionsIn } from './sessions.ts';

it("the README's commands print what it shows, and only the two warnings that it announces", () => {
  const announced: unknown = expect.stringContaining('add --protection safe');
  expect(expectReadmeSession('.')).toEqual([announced, announced]);
});

it.each(['what-if'])('the examples in the guide to %s print what it shows, and no warning', (page) => {
  // test/cluster/ has helm, and runs the others.
  const sessions = sessionsIn(`docs/guide/${page}.md`).filter((session) => !session.includes('$ helm '));
  expect(sessions).not.toEqual([]);
  // 1 is the answer "no".
  expect(expectSession(sessions.join(''), '.', [0, 1])).toEqual([]);
});
