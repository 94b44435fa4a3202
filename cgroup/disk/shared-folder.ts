import { constants, type Stats } from 'node:fs';

/** Whether its group or everybody may write to a folder. */
export function isWritableByOthers({ mode }: Stats): boolean {
  return (mode & (constants.S_IWGRP | constants.S_IWOTH)) !== 0;
}

/** Whether somebody other than this user and root could have put a link there, to have nodeqos write where they cannot. */
export function isSharedFolder(folder: Stats): boolean {
  return isWritableByOthers(folder) || (folder.uid !== 0 && folder.uid !== process.geteuid?.());
}

/** The flag for opening a file in this folder for writing: an administrator's own links are followed, no others. */
export function linkFlag(folder: Stats): number {
  return isSharedFolder(folder) ? constants.O_NOFOLLOW : 0;
}
