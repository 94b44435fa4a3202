// Large real inputs, which are not in the repository. NODEQOS_FIXTURES names a folder with one subfolder for each data set.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

export interface DataSet {
  readonly folder: string;
  /** Why the tests over it are skipped; undefined if it is there. */
  readonly whyMissing: string | undefined;
  readonly isMissing: boolean;
}

/** A data set counts as missing if its folder is absent or empty. */
export function findDataSet(name: string, root = process.env['NODEQOS_FIXTURES'] ?? ''): DataSet {
  const folder = join(root, name);
  const whyMissing = root === '' ? 'NODEQOS_FIXTURES is not set' : whyEmpty(folder);
  return { folder, whyMissing, isMissing: whyMissing !== undefined };
}

/** For a test file: finds a data set, and says so if the tests over it have to be skipped. */
export function dataSetForTests(name: string): DataSet {
  const dataSet = findDataSet(name);
  if (dataSet.whyMissing !== undefined)
    console.info(`The tests over the data set ${name} are skipped: ${dataSet.whyMissing}.`);
  return dataSet;
}

function whyEmpty(folder: string): string | undefined {
  const hasFiles =
    statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true && readdirSync(folder).length > 0;
  return hasFiles ? undefined : `NODEQOS_FIXTURES is set, but ${folder} is missing or empty`;
}
