import { openSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { CaseResult, KernelCase } from './result.ts';
import { cacheHogProgram } from './workload.ts';

/** Answers each `case INDEX` of the host with `INDEX RESULT`, until the machine is stopped. */
export async function serveCases(cases: readonly KernelCase[]): Promise<void> {
  const host = openSync('/dev/ttyS1', 'w');
  writeFileSync(host, 'ready\n');
  for await (const request of createInterface({ input: process.stdin, terminal: false })) {
    const index = Number(request.split(' ')[1]);
    const one = cases[index];
    if (one === undefined) throw new Error(`there is no ${request}`);
    console.log(`--- ${one.name}`);
    writeFileSync(host, `${index} ${JSON.stringify(await resultOf(one))}\n`);
  }
}

async function resultOf(one: KernelCase): Promise<CaseResult> {
  const notes: string[] = [];
  const startMs = performance.now();
  try {
    cacheHogProgram();
    await one.run((note) => notes.push(note));
    return { ms: performance.now() - startMs, notes };
  } catch (thrown) {
    const error = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
    return { ms: performance.now() - startMs, notes, error };
  }
}
