import { mkdirSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { findDataSet } from '../fakes/files/real-data.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';

it('a data set is missing unless its own folder has files, whatever the other data sets have', () => {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  mkdirSync(place.path('empty'));
  mkdirSync(place.path('full'));
  place.write('full/one.json', '{}');
  const whyMissing = (name: string): string | undefined => findDataSet(name, place.folder).whyMissing;
  expect(whyMissing('full')).toBeUndefined();
  expect(whyMissing('empty')).toContain(`${place.path('empty')} is missing or empty`);
  expect(whyMissing('absent')).toContain(`${place.path('absent')} is missing or empty`);
  expect(findDataSet('full', '').whyMissing).toBe('NODEQOS_FIXTURES is not set');
});
