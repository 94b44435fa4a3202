import { type AnyCommand, defineCommand } from '#agent/cli/console/command.ts';
import { EXIT } from '#agent/exit.ts';
import { bashCompletion } from './bash.ts';
import { commandTree } from './command-tree.ts';
import { fishCompletion } from './fish.ts';
import { zshCompletion } from './zsh.ts';

const SCRIPTS = { bash: bashCompletion, zsh: zshCompletion, fish: fishCompletion };

/** `nodeqos completion` prints the scripts that the Debian package installs, for users who installed nodeqos in another way. */
export function completionCommand(allCommands: () => Promise<readonly AnyCommand[]>): AnyCommand {
  return defineCommand({
    signature: 'completion <shell>',
    summary: 'Print the completion script for bash, zsh or fish',
    positionals: {
      shell: {
        choices: ['bash', 'zsh', 'fish'],
        demandOption: true,
        describe: 'The shell that will load the script',
      },
    },
    options: {},
    run: async ({ shell }, io) => {
      io.out(SCRIPTS[shell](commandTree(await allCommands())));
      return EXIT.ok;
    },
  });
}
