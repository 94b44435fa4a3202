import { describe, expect, it } from 'vitest';
import { parseTaintAddition, parseTaintRemoval } from '#config/taints/taint.ts';

const KEY =
  'a key is 1 to 63 letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit';
const VALUE =
  'a value is at most 63 letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit';
const PREFIX = 'a key prefix is a lowercase DNS name of at most 253 characters';
const EFFECTS = 'use one of NoSchedule, PreferNoSchedule, NoExecute (case sensitive)';
const REMOVES = 'ends in a dash, which removes a taint; leave out the dash to add it';
const long = (length: number): string => 'a'.repeat(length);

describe('parsing a taint to add', () => {
  it.each<[string, string, string, string, string]>([
    ['key, value and effect', 'key1=value1:NoSchedule', 'key1', 'value1', 'NoSchedule'],
    ['an empty value', 'k=:NoExecute', 'k', '', 'NoExecute'],
    ['no value', 'k:NoExecute', 'k', '', 'NoExecute'],
    ['the soft effect', 'k:PreferNoSchedule', 'k', '', 'PreferNoSchedule'],
    [
      'a key with a prefix',
      'node.example.com/role=gpu:NoSchedule',
      'node.example.com/role',
      'gpu',
      'NoSchedule',
    ],
    ['a prefix of one letter', 'a/b:NoSchedule', 'a/b', '', 'NoSchedule'],
    ['dashes, dots and underscores inside', 'A-b.c_1=x-y.z_0:NoSchedule', 'A-b.c_1', 'x-y.z_0', 'NoSchedule'],
    ['a key of 63 characters', `${long(63)}:NoSchedule`, long(63), '', 'NoSchedule'],
    ['a value of 63 characters', `k=${long(63)}:NoSchedule`, 'k', long(63), 'NoSchedule'],
    ['a prefix of 253 characters', `${long(253)}/k:NoSchedule`, `${long(253)}/k`, '', 'NoSchedule'],
  ])('%s', (...row) => {
    const [, text, key, value, effect] = row;
    expect(parseTaintAddition(text)).toEqual({ ok: true, value: { key, value, effect } });
  });
  it.each<[string, string, string]>([
    [
      'a key alone',
      'key1',
      '"key1" is missing the taint effect; write key=value:NoSchedule or key:NoSchedule',
    ],
    [
      'no effect',
      'key1=value1',
      `"key1=value1" is not a valid taint: "key1=value1" is not a valid key: ${KEY}`,
    ],
    [
      'two equals signs',
      'a=b=c:NoSchedule',
      '"a=b=c:NoSchedule" is not a valid taint: it has more than one equals sign',
    ],
    ['two colons', 'a:b:NoSchedule', '"a:b:NoSchedule" is not a valid taint: it has more than one colon'],
    [
      'a mistyped effect',
      'k=v:NoScheduler',
      `"k=v:NoScheduler" is not a valid taint: "NoScheduler" is not an effect; ${EFFECTS}`,
    ],
    [
      'an effect in lower case',
      'k=v:noschedule',
      `"k=v:noschedule" is not a valid taint: "noschedule" is not an effect; ${EFFECTS}`,
    ],
    ['None', 'k=v:None', `"k=v:None" is not a valid taint: "None" is not an effect; ${EFFECTS}`],
    ['an empty effect', 'k=v:', `"k=v:" is not a valid taint: "" is not an effect; ${EFFECTS}`],
    [
      'a value that ends with a dash',
      'k=v-:NoSchedule',
      `"k=v-:NoSchedule" is not a valid taint: "v-" is not a valid value: ${VALUE}`,
    ],
    [
      'a value that begins with a dot',
      'k=.v:NoSchedule',
      `"k=.v:NoSchedule" is not a valid taint: ".v" is not a valid value: ${VALUE}`,
    ],
    [
      'a value of 64 characters',
      `k=${long(64)}:NoSchedule`,
      `"k=${long(64)}:NoSchedule" is not a valid taint: "${long(64)}" is not a valid value: ${VALUE}`,
    ],
    ['no key', ':NoSchedule', `":NoSchedule" is not a valid taint: "" is not a valid key: ${KEY}`],
    [
      'no key before a value',
      '=v:NoSchedule',
      `"=v:NoSchedule" is not a valid taint: "" is not a valid key: ${KEY}`,
    ],
    ['nothing', '', `"" is not a valid taint: "" is not a valid key: ${KEY}`],
    [
      'a key with a blank',
      'a b:NoSchedule',
      `"a b:NoSchedule" is not a valid taint: "a b" is not a valid key: ${KEY}`,
    ],
    [
      'a key that ends with a dash',
      'a-:NoSchedule',
      `"a-:NoSchedule" is not a valid taint: "a-" is not a valid key: ${KEY}`,
    ],
    [
      'a key of 64 characters',
      `${long(64)}:NoSchedule`,
      `"${long(64)}:NoSchedule" is not a valid taint: "${long(64)}" is not a valid key: ${KEY}`,
    ],
    [
      'two slashes',
      'a/b/c:NoSchedule',
      '"a/b/c:NoSchedule" is not a valid taint: "a/b/c" is not a valid key: a key has at most one slash',
    ],
    [
      'an empty prefix',
      '/k:NoSchedule',
      `"/k:NoSchedule" is not a valid taint: "/k" is not a valid key: ${PREFIX}`,
    ],
    [
      'a prefix in upper case',
      'Example.com/k:NoSchedule',
      `"Example.com/k:NoSchedule" is not a valid taint: "Example.com/k" is not a valid key: ${PREFIX}`,
    ],
    [
      'a prefix with two dots',
      'a..b/k:NoSchedule',
      `"a..b/k:NoSchedule" is not a valid taint: "a..b/k" is not a valid key: ${PREFIX}`,
    ],
    [
      'a prefix of 254 characters',
      `${long(254)}/k:NoSchedule`,
      `"${long(254)}/k:NoSchedule" is not a valid taint: "${long(254)}/k" is not a valid key: ${PREFIX}`,
    ],
    [
      'a prefix without a name',
      'example.com/:NoSchedule',
      `"example.com/:NoSchedule" is not a valid taint: "example.com/" is not a valid key: ${KEY}`,
    ],
    ['a removal', 'key1:NoSchedule-', `"key1:NoSchedule-" ${REMOVES}`],
    ['a removal of a key', 'key1-', `"key1-" ${REMOVES}`],
  ])('%s is refused', (_what, text, message) => {
    expect(parseTaintAddition(text)).toEqual({ ok: false, message });
  });
});

describe('parsing a taint to remove', () => {
  it.each<[string, string, object]>([
    [
      'matches by key and effect, and ignores the value',
      'key1=value1:NoSchedule-',
      { key: 'key1', effect: 'NoSchedule' },
    ],
    [
      'accepts a taint without the trailing dash',
      'key1=value1:NoSchedule',
      { key: 'key1', effect: 'NoSchedule' },
    ],
    ['accepts a taint without a value', 'key1:NoExecute-', { key: 'key1', effect: 'NoExecute' }],
    ['matches every effect if only a key is given', 'key1-', { key: 'key1' }],
    ['accepts a key without the trailing dash', 'key1', { key: 'key1' }],
  ])('%s', (_what, text, value) => {
    expect(parseTaintRemoval(text)).toEqual({ ok: true, value });
  });
  it.each<[string, string, string]>([
    [
      'a value without an effect',
      'key1=value1-',
      `"key1=value1-" is not a valid taint: "key1=value1" is not a valid key: ${KEY}`,
    ],
    ['two dashes', 'key1--', `"key1--" is not a valid taint: "key1-" is not a valid key: ${KEY}`],
    [
      'an unknown effect',
      'key1:Nope-',
      `"key1:Nope-" is not a valid taint: "Nope" is not an effect; ${EFFECTS}`,
    ],
    [
      'a bad value',
      'k=v-:NoSchedule-',
      `"k=v-:NoSchedule-" is not a valid taint: "v-" is not a valid value: ${VALUE}`,
    ],
    ['a dash alone', '-', `"-" is not a valid taint: "" is not a valid key: ${KEY}`],
  ])('%s is refused', (_what, text, message) => {
    expect(parseTaintRemoval(text)).toEqual({ ok: false, message });
  });
});
