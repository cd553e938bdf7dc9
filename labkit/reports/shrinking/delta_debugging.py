"""Delete steps from a failing schedule, as long as it still fails. ``shrink`` calls this.

The method is delta debugging (Zeller & Hildebrandt 2002): try to delete each half, then each quarter, and so
on down to single steps. The result is short, but not necessarily the shortest. Here, the failure needs n2's
and n7's restarts:

>>> restarts = [ScheduleStep("start", f"n{number}") for number in range(1, 9)]
>>> def reproduce(schedule):
...     return schedule if {"n2", "n7"} <= {step.node for step in schedule} else None
>>> [step.node for step in delete_steps(reproduce, restarts)]
['n2', 'n7']
"""

from collections.abc import Callable
from dataclasses import replace

from labkit.nodes.handles.schedule_step import ScheduleStep

Reproduce = Callable[[list[ScheduleStep]], list[ScheduleStep] | None]
"""Replays a schedule. It returns the steps that were taken if the failure occurs, and otherwise None.

A replay skips the steps that have become impossible, such as the delivery of a message that is no longer
sent. Deleting one step can therefore remove many.
"""

ATTEMPTS_MAX = 3_000
"""No further pass over the schedule begins after this many attempts to delete a chunk."""
FIRST_BATCH_SIZE = 4
"""The number of client operations that shrinking first tries to delete at once."""


class ReplayBudget:
    """The number of steps that a search may replay. Unlike a time limit, it is the same on every machine."""

    def __init__(self, steps: float) -> None:
        self._steps_left = steps

    @property
    def is_spent(self) -> bool:
        """Whether no further replay may begin."""
        return self._steps_left <= 0

    def limited(self, reproduce: Reproduce) -> Reproduce:
        """Wrap `reproduce`, so that it rejects every candidate once the budget is spent."""

        def reproduce_within_budget(schedule: list[ScheduleStep]) -> list[ScheduleStep] | None:
            if self.is_spent:
                return None
            self._steps_left -= len(schedule)
            return reproduce(schedule)

        return reproduce_within_budget


def delete_steps(reproduce: Reproduce, schedule: list[ScheduleStep]) -> list[ScheduleStep]:
    """Delete client operations, and then ever smaller chunks of steps. Return the remaining steps."""
    schedule = _delete_operations(reproduce, schedule)
    deleter = _ChunkDeleter(reproduce, schedule)
    chunk_size = max(1, len(schedule) // 2)
    while deleter.attempts < ATTEMPTS_MAX:
        length_before = len(deleter.schedule)
        deleter.delete_chunks(chunk_size)
        length = len(deleter.schedule)
        if length == length_before and chunk_size == 1:
            break
        chunk_size = max(1, min(chunk_size, length) // 2)
    return deleter.schedule


class _ChunkDeleter:
    """Holds the shortest failing ``schedule`` so far, and counts the ``attempts`` to shorten it."""

    def __init__(self, reproduce: Reproduce, schedule: list[ScheduleStep]) -> None:
        self.schedule = schedule
        self.attempts = 0
        self._reproduce = reproduce
        self._needed: set[tuple[int, int]] = set()  # the (start, end) of chunks that could not be deleted

    def delete_chunks(self, size: int) -> None:
        """Try to delete each chunk of `size` steps, from the end backwards."""
        end = len(self.schedule)
        while end > 0:
            start = max(0, end - size)
            self._try_to_delete(start, end)
            end = min(start, len(self.schedule))

    def _try_to_delete(self, start: int, end: int) -> None:
        self.attempts += 1
        if (start, end) in self._needed:
            return
        taken = self._reproduce(self.schedule[:start] + self.schedule[end:])
        if taken is not None and len(taken) < len(self.schedule):
            self.schedule = taken
            self._needed.clear()  # it described the previous schedule
        else:
            self._needed.add((start, end))


def _delete_operations(reproduce: Reproduce, schedule: list[ScheduleStep]) -> list[ScheduleStep]:
    """Delete unneeded client operations, and with them the steps that they cause.

    Work backwards in batches that double after a success and halve after a failure. This leaves the same
    operations as deleting them one by one.
    """
    undecided = len(_invocation_indexes(schedule))  # the number of operations, from the first, still to try
    batch_size = FIRST_BATCH_SIZE
    while undecided > 0:
        batch = set(_invocation_indexes(schedule)[max(0, undecided - batch_size) : undecided])
        candidate = [step for index, step in enumerate(schedule) if index not in batch]
        shorter = reproduce(candidate)
        if shorter is not None:
            schedule = shorter
            undecided -= batch_size
            batch_size *= 2
        elif batch_size > 1:
            batch_size //= 2
        else:
            undecided -= 1  # the failure needs this operation
    return schedule


def _invocation_indexes(schedule: list[ScheduleStep]) -> list[int]:
    return [index for index, step in enumerate(schedule) if step.kind == "invoke"]


def delete_crashes_in_handlers(reproduce: Reproduce, schedule: list[ScheduleStep]) -> list[ScheduleStep]:
    """Let each handler that a crash interrupts (``ScheduleStep.cut``) finish, if the failure remains."""
    for index, step in enumerate(schedule):
        if step.cut is not None:
            candidate = [*schedule[:index], replace(step, cut=None), *schedule[index + 1 :]]
            taken = reproduce(candidate)
            if taken is not None and len(taken) == len(schedule):
                schedule = taken
    return schedule
