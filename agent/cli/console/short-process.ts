/** Bytes of bytecode that a function runs before it is optimised; about fifteen times V8's default. */
const INTERRUPT_BUDGET = 2_000_000;

/** Node.js 20 optimises functions so early that a command pays for compiling code that it will hardly run again. */
export function optimiseOnlyHotCode(): void {
  // Later versions have no such flag.
  if (!process.versions.node.startsWith('20.')) return;
  process.getBuiltinModule('node:v8').setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`);
}
