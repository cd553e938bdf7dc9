"""Correct answers for lab 15d that are designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("15.10", variant="random order, and late backups")
def assign_task(self, worker):
    tasks = self.reduce_tasks if set(self.map_tasks) <= self.completed.keys() else self.map_tasks
    idle = set(tasks) - self.completed.keys() - {attempt.task for attempt in self.running.values()}
    return self.random.choice(sorted(idle)) if idle else None


@answer("15.10", variant="random order, and late backups")
def on_worker_failure(self, worker):
    self.running = {other: attempt for other, attempt in self.running.items() if other != worker}
    self.completed = {
        task: attempt
        for task, attempt in self.completed.items()
        if task in self.reduce_tasks or attempt.worker != worker
    }


@answer("15.11", variant="random order, and late backups")
def on_task_done(self, attempt):
    if attempt in self.running.values():
        self.running.pop(attempt.worker)
        if self.completed.setdefault(attempt.task, attempt) == attempt and attempt.task in self.reduce_tasks:
            self.commit(attempt)


@answer("15.12", variant="random order, and late backups")
def pick_backup_task(self, worker):
    kind = "reduce" if all(task in self.completed for task in self.map_tasks) else "map"
    limit_ms = 3 * max(self.durations[kind], default=float("inf"))
    for task in getattr(self, f"{kind}_tasks"):
        attempts = [attempt for attempt in self.running.values() if attempt.task == task]
        if (
            task not in self.completed
            and len(attempts) == 1
            and self.now_ms - attempts[0].started_ms > limit_ms
        ):
            return task
    return None


@answer("15.10", variant="last task first, and the oldest attempt")
def assign_task(self, worker):
    for phase in (self.map_tasks, self.reduce_tasks):
        todo = [task for task in phase if task not in self.completed]
        for task in reversed(todo):
            if all(attempt.task != task for attempt in self.running.values()):
                return task
        if todo:
            break
    return None


@answer("15.12", variant="last task first, and the oldest attempt")
def pick_backup_task(self, worker):
    counts = Counter(attempt.task for attempt in self.running.values())
    todo = set(self.map_tasks) - set(self.completed) or set(self.reduce_tasks) - set(self.completed)
    eligible = [
        attempt for attempt in self.running.values() if attempt.task in todo and counts[attempt.task] == 1
    ]
    if not eligible:
        return None
    oldest = min(eligible, key=lambda attempt: attempt.started_ms)
    known = self.durations[oldest.kind]
    return oldest.task if known and self.now_ms - oldest.started_ms > 2 * sum(known) / len(known) else None


@answer("15.10", variant="a dependency graph")
def assign_task(self, worker):
    inputs = dict.fromkeys(self.reduce_tasks, self.map_tasks) | dict.fromkeys(self.map_tasks, ())
    for attempt in (*self.running.values(), *self.completed.values()):
        inputs.pop(attempt.task, None)
    return next((task for task, needed in inputs.items() if self.completed.keys() >= set(needed)), None)


@answer("15.10", variant="a dependency graph")
def on_worker_failure(self, worker):
    for table, keys in ((self.running, [worker]), (self.completed, self.map_tasks)):
        for key in keys:
            if key in table and table[key].worker == worker:
                del table[key]
