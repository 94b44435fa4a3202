import { type ScalarTag, stringify } from 'yaml';
import { visible } from '#agent/text/visible.ts';

/**
 * Matches a string that needs no quotes: it starts with a letter or a slash, so it is not a number or a date, and it has no special
 * YAML character.
 */
const PLAIN = /^[A-Za-z/][\w./ -]*(?<! )$/;
/**
 * Matches words that must be quoted: the booleans and null of YAML 1.1, which kubectl and PyYAML use, and an exponent without a
 * mantissa.
 */
const AMBIGUOUS = /^(?:y|n|yes|no|on|off|true|false|null|e-?\d+)$/i;

const STRING: ScalarTag = {
  tag: 'tag:yaml.org,2002:str',
  default: true,
  identify: (value) => typeof value === 'string',
  resolve: (text) => text,
  stringify: ({ value }) => stringText(String(value)),
};

/** Writes 1e-7 as 1.0e-7, since YAML 1.1 reads the former as a string. */
const EXPONENT: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: /^-?\d\.0e[-+]\d+$/,
  identify: (value) => typeof value === 'number' && /^-?\de/.test(String(value)),
  resolve: (text) => Number(text),
  stringify: ({ value }) => String(value).replace('e', '.0e'),
};

/**
 * Serialises a document so that YAML 1.1 and 1.2 parsers read it alike. A string is quoted unless it cannot be mistaken for
 * anything else.
 */
export function yamlText(document: object): string {
  return stringify(document, {
    aliasDuplicateObjects: false,
    lineWidth: 0,
    customTags: (tags) => [STRING, EXPONENT, ...tags],
  });
}

function stringText(text: string): string {
  if (PLAIN.test(text) && !AMBIGUOUS.test(text)) return text;
  // Replace lone surrogates with U+FFFD, as Go's JSON reader does, since Go rejects them in YAML even as escapes.
  return visible(JSON.stringify(text.replace(/\p{Surrogate}/gu, '\ufffd'))).replace(
    /[\ufeff\ufffe\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16)}`,
  );
}
