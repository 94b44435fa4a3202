import { type SimOptions, type SimResult, simulate } from './simulation.ts';

/** Runs a seed. If a guarantee breaks, throws with the log and the command that reproduces it. */
export async function checkSeed(options: SimOptions): Promise<SimResult> {
  const result = await simulate(options);
  if (result.broken !== undefined) {
    const { seed, ticks, isDry } = options;
    const dry = isDry === true ? ' NODEQOS_SIM_DRY=1' : '';
    const again = `NODEQOS_SIM_SEED=${seed} NODEQOS_SIM_TICKS=${ticks}${dry} npx vitest run test/simulation/simulation`;
    throw new Error(`seed ${seed}: ${result.broken}\nagain: ${again}`);
  }
  return result;
}
