"""load.py reread | stream | spin | grow MIB MIB_PER_SECOND | spike MIB: a noisy neighbour."""
import itertools
import mmap
import os
import signal
import sys
import time

MIB = 1 << 20
PART_MIB = 32


def read(parts, times):
    """Reads each of so many parts of the archive so many times, for ever. What is read twice becomes active page cache."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    for part in itertools.cycle(range(parts)):
        for _ in range(times):
            for mib in range(part * PART_MIB, (part + 1) * PART_MIB):
                os.sendfile(sink, archive, mib * MIB, MIB)


def grow(goal_mib, mib_per_second):
    """One call for many pages, since a fault for each is ten times as slow in this machine."""
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE
    held, start = [], time.monotonic()
    for mib in range(0, goal_mib, 4):
        held.append(mmap.mmap(-1, 4 * MIB, flags))
        time.sleep(max(0, start + mib / mib_per_second - time.monotonic()))
    signal.pause()


def spike(mib):
    """Rests, holds so much for two seconds, and rests again."""
    time.sleep(5)
    with mmap.mmap(-1, mib * MIB, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE):
        time.sleep(2)
    time.sleep(5)


match sys.argv[1:]:
    case ["reread"]:
        read(parts=50, times=2)
    case ["stream"]:
        read(parts=2048, times=1)
    case ["grow", goal, rate]:
        grow(int(goal), int(rate))
    case ["spike", mib]:
        spike(int(mib))
    case ["spin"]:
        while True:
            pass
    case _:
        sys.exit(__doc__)
