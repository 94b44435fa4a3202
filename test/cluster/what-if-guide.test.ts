import { afterAll, expect, it } from 'vitest';
import { expectSession, sessionsIn } from '../docs/sessions.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { lacksHelm, shellWithHelm } from './helm.ts';

const home = new TempFolder();
afterAll(() => {
  home.remove();
});

it.skipIf(lacksHelm())(
  "the what-if guide's helm pipeline prints the output that the guide shows, and no warning",
  () => {
    home.write('kubeconfig', '{"apiVersion":"v1","kind":"Config"}');
    const sessions = sessionsIn('docs/guide/what-if.md').filter((session) => session.includes('$ helm '));
    expect(sessions).not.toEqual([]);
    expect(expectSession(sessions.join(''), '.', [0], shellWithHelm(home.folder))).toEqual([]);
  },
);
