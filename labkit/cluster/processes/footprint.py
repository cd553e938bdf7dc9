"""The memory and threads that a cluster's processes need, and the error if they do not fit.

The sizes are private memory, measured with the labs' programs (docs/machines.md).
"""

from dataclasses import dataclass

from labkit.cluster.processes.limits import MEGABYTE, free_bytes, free_threads, worker_count
from labkit.cluster.processes.process import ClusterError


@dataclass(frozen=True)
class Footprint:
    """An amount of memory and a number of threads. Each process counts as at least one thread."""

    megabytes: int
    threads: int

    def __add__(self, other: Footprint) -> Footprint:
        return Footprint(self.megabytes + other.megabytes, self.threads + other.threads)

    def __mul__(self, count: int) -> Footprint:
        return Footprint(self.megabytes * count, self.threads * count)

    def fits(self) -> bool:
        """Whether this much is free now."""
        return self.megabytes * MEGABYTE <= free_bytes() and self.threads <= free_threads()

    def require(self, subject: str, alternative: str = "") -> None:
        """Raise ClusterError unless this much is free. `subject` begins the message.

        Without an `alternative` to offer, swap space counts too: a slow start is better than none.
        """
        if (free := free_bytes(with_swap=not alternative) // MEGABYTE) < self.megabytes:
            shortage = f"{self.megabytes} MB of memory, but only {free} MB are free"
        elif (free := free_threads()) < self.threads:
            shortage = (
                f"{self.threads} threads, but the limit on processes and threads "
                f"(ulimit -u or pids.max) leaves only {free}"
            )
        else:
            return
        raise ClusterError(
            f"{subject} needs about {shortage}. Shut down other notebooks' kernels to free more.",
            alternative=alternative,
        )


NOTHING = Footprint(0, 0)
PLAIN_NODE = Footprint(20, 2)
RAY_NODE = Footprint(50, 25)
RAY_TASK = Footprint(100, 25)
RAY_SERVICES = Footprint(160, 110)
"""Ray's own processes, and its client in this process."""
LARGE_PROGRAM = Footprint(150, 0)
"""A node grows by up to this much if its program imports libraries such as pandas and Altair."""

MARGIN = Footprint(40, 8)
"""Every new cluster must leave this much free, for its trace."""
HEADROOM = Footprint(300, 48)
"""Ray is chosen automatically only if it leaves this much free, for a check, a chart or a second cluster."""


def ray_task_count(reserved: Footprint = NOTHING) -> int:
    """Return how many Ray tasks can run at once here, beside `reserved` processes that have yet to start."""
    return worker_count(
        RAY_TASK.megabytes * MEGABYTE,
        RAY_TASK.threads,
        reserved_bytes=reserved.megabytes * MEGABYTE,
        reserved_threads=reserved.threads,
    )
