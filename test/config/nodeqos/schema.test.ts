import { readFileSync, writeFileSync } from 'node:fs';
import { Ajv } from 'ajv';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { nodeQosJsonSchema } from '#config/nodeqos/schema.ts';

const SCHEMA_FILE = new URL('../../../config/nodeqos/nodeqos.schema.json', import.meta.url);
const CHART_SCHEMA_FILE = new URL('../../../systemd/helm/nodeqos/values.schema.json', import.meta.url);
const DEFAULT_FILE = new URL('../../../config/nodeqos/nodeqos.yaml', import.meta.url);
const FRACTION = '^(0[.][0-9]*[1-9][0-9]*|1([.]0+)?)$';

interface Schema {
  type?: string;
  anyOf?: Schema[];
  enum?: unknown[];
  minimum?: number;
  maximum?: number;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | false;
  propertyNames?: Schema;
  items?: Schema;
}

/** The keys, types and ranges of a drop-in, in which null deletes a key. The chart converts the fractions that `--set` quotes. */
function forHelm(schema: Schema): object {
  const { type, anyOf = [schema], minimum, maximum, properties, additionalProperties, items } = schema;
  if (schema.enum !== undefined) return { enum: [...schema.enum, null] };
  if (type === 'number')
    return { type: ['number', 'string', 'null'], exclusiveMinimum: 0, maximum, pattern: FRACTION };
  return {
    type: [...new Set(anyOf.map((one) => one.type)), 'null'],
    minimum: minimum === Number.MIN_SAFE_INTEGER ? undefined : minimum,
    maximum: maximum === Number.MAX_SAFE_INTEGER ? undefined : maximum,
    properties:
      properties && Object.fromEntries(Object.entries(properties).map(([key, one]) => [key, forHelm(one)])),
    additionalProperties:
      typeof additionalProperties === 'object' ? forHelm(additionalProperties) : additionalProperties,
    propertyNames: schema.propertyNames?.enum && { enum: schema.propertyNames.enum },
    items: items && forHelm(items),
  };
}

if (process.env['UPDATE'] === '1') {
  // Biome gives it its final form: npx biome check --write config systemd.
  writeFileSync(SCHEMA_FILE, `${JSON.stringify(nodeQosJsonSchema(), null, 2)}\n`);
  const chart = readFileSync(CHART_SCHEMA_FILE, 'utf8').replace(/,\n {2}"definitions".*|\n}\n$/s, '');
  const definitions = JSON.stringify({ config: forHelm(nodeQosJsonSchema()) });
  writeFileSync(CHART_SCHEMA_FILE, `${chart},\n  "definitions": ${definitions}\n}\n`);
}

/** The comments that hold a key without default, not a sentence. */
const OPTIONAL =
  /^( *)# ( *(?:dropInDir|throttlingFactor|reservationPolicy|thresholds|hard|soft|softGracePeriod|minimumReclaim|pressureTransitionPeriod|maxPodGracePeriodSeconds|priorityAtLeast|node|file|mode|after|step):.*)$/gm;

const SHIPPED = readFileSync(DEFAULT_FILE, 'utf8');
/** With the # removed before every default. */
const OPENED = SHIPPED.replace(/^#(?=[a-z]| {2})(?!profile:|page:)/gm, '');

describe('the JSON schema of nodeqos.yaml', () => {
  const schema = JSON.parse(readFileSync(SCHEMA_FILE, 'utf8')) as object;
  const validate = new Ajv({ strict: false, formats: { regex: true } }).compile(schema);

  it('matches the zod schema; UPDATE=1 regenerates it', () => {
    expect(schema).toEqual(nodeQosJsonSchema());
  });

  it("is the schema of the chart's config too", () => {
    const chart = JSON.parse(readFileSync(CHART_SCHEMA_FILE, 'utf8')) as object;
    expect(chart).toHaveProperty('definitions.config', forHelm(nodeQosJsonSchema()));
  });

  it('accepts the commented default file', () => {
    expect([validate(parse(SHIPPED)), validate(parse(OPENED))]).toEqual([true, true]);
  });

  it('finds no explicit default in the default file, since that would override a profile', () => {
    expect(Object.keys(parse(SHIPPED) as object)).toEqual(['apiVersion', 'kind']);
    expect(Object.keys(parse(OPENED) as object).length).toBeGreaterThan(15);
  });

  it('refuses an unknown key and a wrong type', () => {
    const head = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
    expect(validate({ ...head, listenn: 'none' })).toBe(false);
    expect(validate({ ...head, mode: 'maybe' })).toBe(false);
    expect(validate({ ...head, pods: { maxAge: 5 } })).toBe(false);
    expect(validate({ ...head, eviction: { thresholds: { soft: { 'pids.available': '5%' } } } })).toBe(false);
    expect(validate(head)).toBe(true);
  });

  it('has the same defaults as the commented file', () => {
    const reading = readNodeQosConfiguration({ file: 'nodeqos.yaml', text: OPENED }, []);
    expect(reading).toEqual({ ...readNodeQosConfiguration(undefined, []), withoutKubelet: {} });
  });

  it('accepts the default file with every commented key uncommented', () => {
    const text = OPENED.replace(OPTIONAL, '$1$2');
    const reading = readNodeQosConfiguration({ file: 'nodeqos.yaml', text }, []);
    expect(reading.errors).toEqual([]);
    expect(reading.settings?.eviction.thresholds?.length).toBe(3);
  });
});
