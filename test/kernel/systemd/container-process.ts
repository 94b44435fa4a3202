import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { until } from '../guest/machine.ts';

/**
 * Takes as many MiB more as each line of the FIFO says, and says when it has them. The memory is the buffer of a dd that
 * waits on a full pipe: the kernel fills it, which is far cheaper here than a page fault for every page.
 */
const HOG = `trap exit TERM; mkfifo /case/orders; exec <>/case/orders >>/case/said; echo ready; held=0
while :; do
  read -r mib || continue
  held=$((held + mib))
  busybox dd if=/dev/zero bs="$mib"M count=1 | { busybox head -c 1 >/dev/null; echo "has $held"; exec sleep 1000000; } &
done`;

/** What the image of the cases runs; the folder of the process is its /case. */
export const HOG_COMMAND = ['/bin/sh', '-c', HOG];

/** A folder of the machine, which is /case in a container. */
export function sharedFolder(name: string): string {
  const folder = `/run/containers/${name}`;
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** The process of a container, which takes memory when it is told. */
export class ContainerProcess {
  readonly #folder: string;
  readonly #orders: number;
  #hasMib = 0;
  #isLeft = false;

  private constructor(folder: string) {
    this.#folder = folder;
    this.#orders = openSync(`${folder}/orders`, 'w');
  }

  /** Waits until it runs. */
  static async in(folder: string): Promise<ContainerProcess> {
    await until(() => said(folder).includes('ready'), `the process of ${folder}`);
    return new ContainerProcess(folder);
  }

  /** Orders memory, and does not wait until it is there. */
  order(mib: number): void {
    this.#hasMib += mib;
    writeSync(this.#orders, `${mib}\n`);
  }

  async grow(mib: number): Promise<void> {
    this.order(mib);
    await until(
      () => said(this.#folder).includes(`has ${this.#hasMib}\n`),
      `${this.#hasMib} MiB in a container`,
    );
  }

  /** Lets go of it, and takes its folder away. */
  leave(): void {
    if (this.#isLeft) return;
    this.#isLeft = true;
    closeSync(this.#orders);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

function said(folder: string): string {
  const file = `${folder}/said`;
  return existsSync(file) ? readFileSync(file, 'utf8') : '';
}
