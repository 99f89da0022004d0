"""How many processors this process may use: the default for every number of workers."""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath


def usable_cpus(root: Path = Path("/")) -> int:
    """Return the least of the CPU affinity and the cgroup quotas, which are read below `root`."""
    return min([os.process_cpu_count() or 1, *_quotas(root)])


def _quotas(root: Path) -> Iterator[int]:
    """Yield the quotas of this process's cgroups and of their ancestors, rounded up.

    A container may see its own group at the top of the mount, so missing directories are skipped.
    """
    try:
        lines = os.fsdecode((root / "proc/self/cgroup").read_bytes()).splitlines()
    except OSError:
        return
    for line in lines:
        controllers, _, name = line.partition(":")[2].partition(":")
        if controllers and "cpu" not in controllers.split(","):
            continue
        mount, group = root / "sys/fs/cgroup", PurePosixPath(name.lstrip("/"))
        files = ("cpu.cfs_quota_us", "cpu.cfs_period_us") if controllers else ("cpu.max",)
        for level in (group, *group.parents):
            directory = mount / ("cpu" if controllers else "") / level
            with suppress(OSError, ValueError):  # no quota is `max` in version 2, and -1 in 1
                text = " ".join((directory / file).read_text("ascii") for file in files)
                quota, period = map(int, text.split())
                if quota > 0 and period > 0:
                    yield -(-quota // period)
