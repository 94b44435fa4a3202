import ts from 'typescript';
import { expect, it } from 'vitest';
import { EVICTION_OUTCOMES, KINDS, WRITE_OUTCOMES } from './audit-tables.ts';

const EVENTS = 'agent/model/agent-event.ts';
const program = ts.createProgram([EVENTS], {
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.es2023.d.ts'],
  types: [],
  strict: true,
});
const checker = program.getTypeChecker();

function membersOf(type: ts.Type): readonly ts.Type[] {
  return type.isUnion() ? type.types : [type];
}

/** The members of a union that the source declares. */
function declared(file: string, name: string): readonly ts.Type[] {
  const aliases = program.getSourceFile(file)?.statements.filter(ts.isTypeAliasDeclaration);
  const alias = aliases?.find((one) => one.name.text === name);
  if (alias === undefined) throw new Error(`${file} declares no type ${name}`);
  return membersOf(checker.getTypeAtLocation(alias));
}

/** The strings that a type allows, or that its field `kind` does. */
function kindsOf(type: ts.Type): readonly string[] {
  if (type.isStringLiteral()) return [type.value];
  const kind = type.getProperty('kind');
  if (kind === undefined) throw new Error(`${checker.typeToString(type)} has no kind`);
  return membersOf(checker.getTypeOfSymbol(kind)).flatMap(kindsOf);
}

it('the audit tables are generated from samples with every field of every event', () => {
  const fields = declared(EVENTS, 'AgentEvent').flatMap((event) =>
    kindsOf(event).flatMap((kind) => event.getProperties().map(({ name }) => `${kind}.${name}`)),
  );
  const sampled = Object.entries(KINDS).flatMap(([kind, { events }]) =>
    events.flatMap((event) => Object.keys(event).map((name) => `${kind}.${name}`)),
  );
  expect(new Set(sampled)).toEqual(new Set(fields));
});

it.each([
  ['EvictionOutcome', 'agent/model/eviction.ts', EVICTION_OUTCOMES],
  ['WriteOutcome', EVENTS, WRITE_OUTCOMES],
])('the audit tables explain every %s', (name, file, meanings) => {
  expect(new Set(Object.keys(meanings))).toEqual(new Set(declared(file, name).flatMap(kindsOf)));
});
