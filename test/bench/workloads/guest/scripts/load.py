"""A noisy neighbour.

load.py reread | stream | spin | hot MIB | spike MIB | saw MIB MORE_MIB
load.py once | grow | mapped | write MIB MIB_PER_SECOND
load.py bursts MIB MIB_PER_SECOND PAUSE_SECONDS
load.py cycle FIRST_MIB MIB TIMES MIB_PER_SECOND
load.py broker MIB MIB_PER_SECOND LAG_MIB
load.py code | data MIB SECONDS
load.py flood MIB_PER_SECOND SECONDS [FIRST_MIB]
load.py alternate TIMES READ_MIB MIB_PER_SECOND ALLOCATED_MIB
load.py database | random FIRST_MIB MIB READS_PER_SECOND KIB
"""
import itertools
import mmap
import os
import random
import signal
import sys
import time

MIB = 1 << 20
PART_MIB = 32
SEGMENT_MIB = 128
READERS = 5
POPULATED = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE


def read(parts, times):
    """Reads each of so many parts of the archive so many times, for ever. What is read twice becomes active page cache."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    for part in itertools.cycle(range(parts)):
        for _ in range(times):
            for mib in range(part * PART_MIB, (part + 1) * PART_MIB):
                os.sendfile(sink, archive, mib * MIB, MIB)


def paced(goal_mib, mib_per_second):
    """Steps of 4 MiB, no faster than that."""
    start = time.monotonic()
    for mib in range(0, goal_mib, 4):
        yield mib
        time.sleep(max(0, start + mib / mib_per_second - time.monotonic()))


def read_once(goal_mib, mib_per_second):
    with open("archive", "rb") as archive, open(os.devnull, "wb") as sink:
        for mib in paced(goal_mib, mib_per_second):
            os.sendfile(sink.fileno(), archive.fileno(), mib * MIB, 4 * MIB)


def cycle(first_mib, size_mib, times, mib_per_second):
    """Like read, for one range of the archive and at a pace."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    for part_mib in itertools.cycle(range(first_mib, first_mib + size_mib, PART_MIB)):
        for mib in paced(times * PART_MIB, mib_per_second):
            os.sendfile(sink, archive, (part_mib + mib % PART_MIB) * MIB, 4 * MIB)


def read_in_bursts(size_mib, mib_per_second, pause_seconds):
    """Each burst reads a new part of the archive."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    for first_mib in itertools.count(0, size_mib):
        for mib in paced(size_mib, mib_per_second):
            os.sendfile(sink, archive, (first_mib + mib) * MIB, 4 * MIB)
        time.sleep(pause_seconds)


def flood(mib_per_second, seconds, first_mib=0):
    """Streams through the first 40,000 MiB of the archive, and prints the pace that it reached."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    start = time.monotonic()
    for mib in paced(mib_per_second * seconds, mib_per_second):
        if time.monotonic() > start + seconds:
            break
        os.sendfile(sink, archive, (first_mib + mib) % 40_000 * MIB, 4 * MIB)
    print(round(mib / (time.monotonic() - start)))


def alternate(times, read_mib, mib_per_second, allocated_mib):
    """Streams, and then allocates and frees memory. Prints the longest time that 4 MiB took, in milliseconds."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    longest = 0

    def timed(step, *args):
        nonlocal longest
        start = time.monotonic()
        result = step(*args)
        longest = max(longest, time.monotonic() - start)
        return result

    for first_mib in range(0, times * read_mib, read_mib):
        for mib in paced(read_mib, mib_per_second):
            timed(os.sendfile, sink, archive, (first_mib + mib) * MIB, 4 * MIB)
        held = [timed(mmap.mmap, -1, 4 * MIB, POPULATED) for _ in range(0, allocated_mib, 4)]
        held.clear()
    print(round(1000 * longest))


def database(first_mib, size_mib, reads_per_second, kib):
    """Reads a range of the archive twice, leaves a file to say so, and then keeps reading random parts of it."""
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    for mib in paced(2 * size_mib, 1000):
        os.sendfile(sink, archive, (first_mib + mib % size_mib) * MIB, 4 * MIB)
    open(f"/dev/shm/warm-{first_mib}", "w").close()
    read_at_random(first_mib, size_mib, reads_per_second, kib)


def read_at_random(first_mib, size_mib, reads_per_second, kib):
    archive, sink = os.open("archive", os.O_RDONLY), os.open(os.devnull, os.O_WRONLY)
    os.posix_fadvise(archive, 0, 0, os.POSIX_FADV_RANDOM)
    due = time.monotonic()
    while True:
        for _ in range(reads_per_second // 50):
            os.sendfile(sink, archive, random.randrange(first_mib * MIB, (first_mib + size_mib) * MIB, kib << 10), kib << 10)
        due = max(due + 0.02, time.monotonic())
        time.sleep(max(0, due - time.monotonic()))


def rewrite(size_mib, mib_per_second):
    file = os.open("/tmp/written", os.O_WRONLY | os.O_CREAT)
    while True:
        for mib in paced(size_mib, mib_per_second):
            os.pwrite(file, bytes(4 * MIB), mib * MIB)


def broker(goal_mib, mib_per_second, lag_mib):
    """Appends to a log of segment files without fsync, and reads it so far behind its end, as a consumer does."""
    batch, sink, segments = bytes(4 * MIB), os.open(os.devnull, os.O_WRONLY), []
    for mib in paced(goal_mib, mib_per_second):
        if mib % SEGMENT_MIB == 0:
            segments.append(os.open(f"/tmp/segment-{mib}", os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_APPEND))
        if os.write(segments[-1], batch) < len(batch):
            sys.exit("the disk is full")
        if mib >= lag_mib:
            index, offset_mib = divmod(mib - lag_mib, SEGMENT_MIB)
            os.sendfile(sink, segments[index], offset_mib * MIB, 4 * MIB)


def touch(pages, mib_per_second):
    """Goes over each page of a mapping again and again."""
    while True:
        for mib in paced(len(pages) // MIB, mib_per_second):
            pages[mib * MIB : (mib + 4) * MIB : mmap.PAGESIZE]


def read_mapped(size_mib, mib_per_second):
    """Several processes share the work. User-mode Linux ends one whose scattered pages exceed the host's vm.max_map_count."""
    archive, part = os.open("archive", os.O_RDONLY), size_mib // READERS * MIB
    for index in range(READERS):
        if os.fork() == 0:
            touch(mmap.mmap(archive, part, mmap.MAP_SHARED, mmap.PROT_READ, offset=index * part), mib_per_second / READERS)
    sys.exit(f"a reader ended with status {os.wait()[1]}")


def keep_mapped(name, protection, size_mib, seconds):
    """Maps a file as a program's code or data is mapped, and touches each of its pages once in so many seconds."""
    touch(mmap.mmap(os.open(name, os.O_RDONLY), size_mib * MIB, mmap.MAP_PRIVATE, protection), size_mib / seconds)


def take(goal_mib, mib_per_second):
    """One call for many pages, since a fault for each is ten times as slow in this machine."""
    return [mmap.mmap(-1, 4 * MIB, POPULATED) for _ in paced(goal_mib, mib_per_second)]


def grow(goal_mib, mib_per_second):
    """Leaves the pace that it reached in a file."""
    start = time.monotonic()
    held = take(goal_mib, mib_per_second)
    with open(f"/dev/shm/pace-{goal_mib}", "w") as pace:
        print(round(4 * len(held) / (time.monotonic() - start)), file=pace)
    signal.pause()


def saw(mib, more_mib):
    """Five batches, each of which is held for a second and given back."""
    held = take(mib, 500)
    for _ in range(5):
        time.sleep(3)
        batch = take(more_mib, 500)
        time.sleep(1)
        batch.clear()
    held.clear()


def spike(mib):
    """Rests, holds so much for two seconds, and rests again."""
    time.sleep(5)
    with mmap.mmap(-1, mib * MIB, POPULATED):
        time.sleep(2)
    time.sleep(5)


match sys.argv[1:]:
    case ["reread"]:
        read(parts=50, times=2)
    case ["stream"]:
        read(parts=2048, times=1)
    case ["grow", goal, rate]:
        grow(int(goal), int(rate))
    case ["once", goal, rate]:
        read_once(int(goal), int(rate))
    case ["cycle", first, mib, times, rate]:
        cycle(int(first), int(mib), int(times), int(rate))
    case ["mapped", mib, rate]:
        read_mapped(int(mib), int(rate))
    case ["write", mib, rate]:
        rewrite(int(mib), int(rate))
    case ["broker", mib, rate, lag]:
        broker(int(mib), int(rate), int(lag))
    case ["bursts", mib, rate, pause]:
        read_in_bursts(int(mib), int(rate), int(pause))
    case ["flood", *numbers]:
        flood(*map(int, numbers))
    case ["alternate", *numbers]:
        alternate(*map(int, numbers))
    case ["database", first, mib, rate, kib]:
        database(int(first), int(mib), int(rate), int(kib))
    case ["random", first, mib, rate, kib]:
        read_at_random(int(first), int(mib), int(rate), int(kib))
    case ["code", mib, seconds]:
        keep_mapped("lines", mmap.PROT_READ | mmap.PROT_EXEC, int(mib), int(seconds))
    case ["data", mib, seconds]:
        keep_mapped("rows.db", mmap.PROT_READ, int(mib), int(seconds))
    case ["hot", mib]:
        while True:
            read_once(int(mib), 400)
    case ["saw", mib, more]:
        saw(int(mib), int(more))
    case ["spike", mib]:
        spike(int(mib))
    case ["spin"]:
        while True:
            pass
    case _:
        sys.exit(__doc__)
