"""Given code for lab 15d: the MapReduce coordinator, which Dean and Ghemawat (2004) call the master."""

from __future__ import annotations

from typing import Any

from given_d_job import (
    COORDINATOR,
    FILE_STORE,
    HEARTBEAT_MS,
    Attempt,
    Heartbeat,
    Rename,
    Renamed,
    RunTask,
    TaskAborted,
    TaskDone,
)

from labkit import Node, NodeId, unwritten

WORKER_TIMEOUT_MS = 400


def job_nodes(coordinator: str, workers: int = 4, slow: str = "") -> dict[str, str]:
    """Return the class name of each node of a job. `slow` names the straggler, if there is one."""
    names = [f"w{number}" for number in range(1, workers + 1)]
    if slow and slow not in names:
        raise ValueError(f"there is no worker {slow!r}; the workers are {', '.join(names)}")
    roles = {name: "SlowWorker" if name == slow else "Worker" for name in names}
    return {COORDINATOR: coordinator, FILE_STORE: "FileStore", **roles}


class Coordinator(Node):
    """Hands out tasks and detects failed workers. It believes every completion report."""

    assign_task = unwritten("15.10")
    on_worker_failure = unwritten("15.10")

    def on_start(self) -> None:
        maps, reduces = self.storage.get("size", (12, 4))
        self.map_tasks = tuple(f"map-{index}" for index in range(maps))
        self.reduce_tasks = tuple(f"reduce-{index}" for index in range(reduces))
        self.running: dict[NodeId, Attempt] = {}
        self.completed: dict[str, Attempt] = {}
        self.durations: dict[str, list[float]] = {"map": [], "reduce": []}
        self.finished_ms: float | None = None
        self._incarnations: dict[NodeId, int] = {}
        self._attempts: list[Attempt] = []
        self._ends: dict[int, tuple[float, str]] = {}
        self._renames: dict[Attempt, bool] = {}

    def observe(self) -> dict[str, Any]:
        """Add `attempts`: each attempt with its end time (None while it runs) and its outcome."""
        attempts = []
        for attempt in self._attempts:
            end_ms, outcome = self._ends.get(attempt.number, (None, "running"))
            if outcome == "committed" and self.completed.get(attempt.task) != attempt:
                outcome = "lost"
            attempts.append((attempt, end_ms, outcome))
        return {**super().observe(), "attempts": attempts}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Heartbeat(incarnation) if self.finished_ms is None:
                self.on_heartbeat(source, incarnation)
            case TaskDone(attempt):
                self.on_report(attempt)
            case TaskAborted(attempt) if self.running.get(source) == attempt:
                self._ends[self.running.pop(source).number] = self.now_ms, "discarded"
            case Renamed(attempt) if self.finished_ms is None:
                self._renames[attempt] = True
                renamed = {one.task for one, is_done in self._renames.items() if is_done}
                if renamed.issuperset(self.reduce_tasks):
                    self.finished_ms = self.now_ms

    def on_heartbeat(self, worker: NodeId, incarnation: int) -> None:
        known = self._incarnations.setdefault(worker, incarnation)
        if incarnation < known:
            return
        if incarnation > known:  # it restarted, perhaps too quickly for the timeout
            self._incarnations[worker] = incarnation
            self.declare_failed(worker)
        self.set_timer(("silent", worker), WORKER_TIMEOUT_MS)
        self.dispatch(worker)

    def on_report(self, attempt: Attempt) -> None:
        was_running = self.running.get(attempt.worker) == attempt
        self.on_task_done(attempt)
        if was_running:
            is_committed = self.completed.get(attempt.task) == attempt
            self._ends[attempt.number] = self.now_ms, "committed" if is_committed else "discarded"
            if is_committed:
                self.durations[attempt.kind].append(self.now_ms - attempt.started_ms)
            self.dispatch(attempt.worker)

    def on_timer(self, name: Any) -> None:
        if name == "rename":
            for attempt in [one for one, is_done in self._renames.items() if not is_done]:
                self.commit(attempt)
        elif self.finished_ms is None:
            self.declare_failed(name[1])

    def declare_failed(self, worker: NodeId) -> None:
        if worker in self.running:
            self._ends[self.running[worker].number] = self.now_ms, "lost"
        self.on_worker_failure(worker)

    def dispatch(self, worker: NodeId) -> None:
        """Give an idle worker a task, or repeat the order for its current attempt."""
        if worker not in self.running:
            if all(task in self.completed for task in self.reduce_tasks):
                return
            task = self.assign_task(worker)
            if task is None:
                task = self.pick_backup_task(worker)
            if task is None:
                return
            if task not in self.map_tasks + self.reduce_tasks:
                raise ValueError(f"{task!r} is not a task; return a name such as 'map-0', or None")
            self.running[worker] = Attempt(task, len(self._attempts) + 1, worker, float(self.now_ms))
            self._attempts.append(self.running[worker])
        attempt = self.running[worker]
        inputs = [self.completed.get(task) for task in self.map_tasks if attempt.kind == "reduce"]
        locations = tuple(one.worker if one else None for one in inputs)
        self.send(worker, RunTask(attempt, len(self.reduce_tasks), locations))

    def commit(self, attempt: Attempt) -> None:
        """Rename a reduce attempt's file. Retries until acknowledged."""
        self._renames[attempt] = False
        self.send(FILE_STORE, Rename(attempt))
        self.set_timer("rename", HEARTBEAT_MS)

    def on_task_done(self, attempt: Attempt) -> None:
        self.running.pop(attempt.worker, None)
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)

    def pick_backup_task(self, worker: NodeId) -> str | None:
        return None


class NaiveCoordinator(Coordinator):
    """Runs each task once, and ignores failures."""

    def assign_task(self, worker: NodeId) -> str | None:
        tasks, started = self.map_tasks + self.reduce_tasks, len(self._attempts)
        if started == len(tasks) or len(self.completed) < len(self.map_tasks) == started:
            return None
        return tasks[started]

    def on_report(self, attempt: Attempt) -> None:
        # Workers repeat reports even without faults. A duplicate must not end the worker's next task.
        if attempt.task not in self.completed:
            super().on_report(attempt)

    def on_worker_failure(self, worker: NodeId) -> None:
        pass


class CommittingCoordinator(Coordinator):
    """Accepts one attempt of each task."""

    on_task_done = unwritten("15.11")


class BackupCoordinator(CommittingCoordinator):
    """Also starts backup attempts for stragglers."""

    pick_backup_task = unwritten("15.12")


class EagerCoordinator(Coordinator):
    """For the checks of 15.10: gives idle workers a second attempt of running tasks, however fast."""

    def pick_backup_task(self, worker: NodeId) -> str | None:
        tasks = [attempt.task for attempt in self.running.values()]
        phase = [task for task in self.map_tasks if task not in self.completed] or self.reduce_tasks
        return next((task for task in phase if tasks.count(task) == 1 and task not in self.completed), None)


class DuplicatingCoordinator(CommittingCoordinator, EagerCoordinator):
    """For the checks of 15.11: duplicates running tasks, and uses your `on_task_done`."""
