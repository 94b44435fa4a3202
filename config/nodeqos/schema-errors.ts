import * as z from 'zod';
import type { ConfigProblem } from '../diagnostic.ts';
import { likelyWord } from '../text/likely-word.ts';
import { type PlainRecord, type PlainValue, shownValue, valueIn } from '../text/plain-value.ts';
import type { KeyPath } from '../text/position.ts';
import { NODEQOS_SCHEMA } from './schema.ts';

/** A key, and the dotted path of the map that has it. */
interface KnownKey {
  readonly section: string;
  readonly key: string;
}

/** The advice for a key that the map at `path` does not allow. The key may be indented wrongly, misspelt, or simply unknown. */
function unknownKeyRemedy(path: KeyPath, key: string): string {
  const section = path.filter((part) => typeof part === 'string').join('.');
  const known = keysOf(NODEQOS_SCHEMA, '');
  const siblings = known.filter((one) => one.section === section).map((one) => one.key);
  const homes = known.filter((one) => one.key === key).map((one) => one.section);
  // Wrong indentation moves a key up or down its own branch.
  const onBranch = homes.filter((home) => isWithin(home, section) || isWithin(section, home));
  if (onBranch.length > 0) return `it belongs ${placesText(onBranch)}, so check its indentation`;
  if (homes.length > 0) return `it belongs ${placesText(homes)}`;
  const meant = likelyWord(key, siblings);
  return meant === undefined ? 'correct its name or remove it' : `did you mean ${meant}?`;
}

function isWithin(inner: string, outer: string): boolean {
  return outer === '' || inner.startsWith(`${outer}.`);
}

function placesText(sections: readonly string[]): string {
  return sections.map((section) => (section === '' ? 'at the top level' : `under ${section}`)).join(' or ');
}

function keysOf(schema: unknown, section: string): readonly KnownKey[] {
  if (schema instanceof z.ZodObject) {
    return Object.entries<unknown>(schema.shape).flatMap(([key, value]) => [
      { section, key },
      ...keysOf(value, section === '' ? key : `${section}.${key}`),
    ]);
  }
  if (schema instanceof z.ZodPipe) return keysOf(schema.in, section);
  const isWrapper =
    schema instanceof z.ZodOptional ||
    schema instanceof z.ZodDefault ||
    schema instanceof z.ZodPrefault ||
    schema instanceof z.ZodArray;
  return isWrapper ? keysOf(schema.unwrap(), section) : [];
}

export const ANY_REMEDY = 'correct it or remove the key';

/** Converts zod issues into messages that name the value and a remedy. */
export function problemsOf(
  issues: readonly z.core.$ZodIssue[],
  configuration: PlainRecord,
): readonly ConfigProblem[] {
  return issues.flatMap((issue): readonly ConfigProblem[] => {
    const path = issue.path.filter((part) => typeof part !== 'symbol');
    if (issue.code === 'unrecognized_keys') {
      return issue.keys.map((key) => ({
        path: [...path, key],
        message: `unknown key; ${unknownKeyRemedy(path, key)}`,
      }));
    }
    return [{ path, message: issueMessage(issue, valueIn(configuration, path)) }];
  });
}

function issueMessage(issue: z.core.$ZodIssue, value: PlainValue | undefined): string {
  const got = value === undefined ? 'nothing' : shownValue(value);
  switch (issue.code) {
    case 'invalid_type':
      return `expected ${EXPECTED[issue.expected] ?? issue.expected}, got ${got}; ${issue.message}`;
    case 'invalid_union':
      return `expected a quantity or a whole number, got ${got}; ${ANY_REMEDY}`;
    case 'invalid_value':
      return `got ${got}; write ${issue.values.map(String).join(' or ')}`;
    case 'too_small':
      return typeof value === 'string'
        ? issue.message
        : `got ${got}; write a number ${issue.inclusive === false ? 'above' : 'of at least'} ${String(issue.minimum)}`;
    case 'too_big':
      return `got ${got}; write a number of at most ${String(issue.maximum)}`;
    default:
      return issue.message;
  }
}

const EXPECTED: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  int: 'a whole number',
  boolean: 'a boolean',
  object: 'a map',
  record: 'a map',
  array: 'a list',
};
