/** How many bytes of bytecode a function runs before V8 optimises it; about fifteen times the default. */
const INTERRUPT_BUDGET = 2_000_000;

/**
 * Raises V8's threshold for optimising. Node.js 20 optimises so early that a short command spends time compiling code that it
 * will hardly run again.
 */
export function optimiseOnlyHotCode(): void {
  // Later versions have no such flag.
  if (!process.versions.node.startsWith('20.')) return;
  process.getBuiltinModule('node:v8').setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`);
}
