import { type CommandDescription, commandTree } from '../agent/cli/completion/command-tree.ts';
import { allCommands } from '../agent/cli/program.ts';

/** The program's commands and options, from which man pages, completions and reference tables are generated. */
export const COMMAND_TREE: readonly CommandDescription[] = commandTree(await allCommands());
