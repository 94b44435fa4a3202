import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { MIB } from './machine.ts';

export async function withSwap(test: () => Promise<void>): Promise<void> {
  writeFileSync('/swap', Buffer.alloc(32 * MIB), { mode: 0o600 });
  execFileSync('sh', ['-ec', 'mkswap /swap; swapon /swap']);
  try {
    await test();
  } finally {
    execFileSync('swapoff', ['/swap']);
    rmSync('/swap');
  }
}

export function meminfoBytes(key: string): number {
  return Number(new RegExp(`${key}: +(\\d+)`).exec(readFileSync('/proc/meminfo', 'utf8'))?.[1]) * 1024;
}
