import { allCommands } from '../agent/program.ts';
import { type CommandDescription, commandTree } from '../agent/tools/completion/command-tree.ts';

/** The program's commands and options, from which man pages, completions and reference tables are generated. */
export const COMMAND_TREE: readonly CommandDescription[] = commandTree(await allCommands());
