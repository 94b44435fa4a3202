import { raceBesideKubelet } from './kubelet/main.ts';
import { raceStandalone } from './standalone/main.ts';

/** `npm run bench:race -- [standalone] [options]`; gives the exit status. */
export async function main(args: readonly string[]): Promise<number> {
  return await (args[0] === 'standalone' ? raceStandalone(args.slice(1)) : raceBesideKubelet(args));
}
