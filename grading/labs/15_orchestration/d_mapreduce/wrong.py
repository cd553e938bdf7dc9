"""Wrong answers for lab 15d, each named after its mistake."""

from grading.authoring.answers import answer


@answer(
    "15.10",
    misconception="starts reduce tasks once all map tasks are running",
    rejected_by="assigns_tasks_in_phases",
)
def assign_task(self, worker):
    maps = [task for task in self.map_tasks if task not in self.completed]
    running = {attempt.task for attempt in self.running.values()}
    idle = [
        task for task in (*maps, *self.reduce_tasks) if task not in running and task not in self.completed
    ]
    return idle[0] if idle else None


@answer("15.10", misconception="runs one task at a time", rejected_by="assigns_tasks_in_phases")
def assign_task(self, worker):
    maps = [task for task in self.map_tasks if task not in self.completed]
    running = {attempt.task for attempt in self.running.values()}
    idle = [task for task in maps or self.reduce_tasks if task not in running and task not in self.completed]
    return idle[0] if idle and not running else None


@answer("15.10", misconception="assigns running tasks again", rejected_by="assigns_tasks_in_phases")
def assign_task(self, worker):
    maps = [task for task in self.map_tasks if task not in self.completed]
    idle = [
        task for task in maps or self.reduce_tasks if task not in self.running and task not in self.completed
    ]
    return idle[0] if idle else None


@answer("15.10", misconception="never returns to the map phase", rejected_by="assigns_in_random_jobs")
def assign_task(self, worker):
    maps = [task for task in self.map_tasks if task not in self.completed]
    if not maps or hasattr(self, "reducing"):
        self.reducing, maps = True, []
    running = {attempt.task for attempt in self.running.values()}
    idle = [task for task in maps or self.reduce_tasks if task not in running and task not in self.completed]
    return idle[0] if idle else None


@answer("15.10", misconception="re-executes only running tasks", rejected_by="matches_sequential_run")
def on_worker_failure(self, worker):
    self.running.pop(worker, None)


@answer("15.10", misconception="re-executes committed reduce tasks", rejected_by="re_executes_lost_work")
def on_worker_failure(self, worker):
    self.running.pop(worker, None)
    for task, attempt in list(self.completed.items()):
        if attempt.worker == worker:
            del self.completed[task]


@answer("15.10", misconception="re-executes all map tasks", rejected_by="re_executes_lost_work")
def on_worker_failure(self, worker):
    self.running.pop(worker, None)
    for task, attempt in list(self.completed.items()):
        if attempt.kind == "map":
            del self.completed[task]


@answer("15.10", misconception="assumes that the worker was busy", rejected_by="re_executes_lost_work")
def on_worker_failure(self, worker):
    self.running.pop(worker)
    for task, attempt in list(self.completed.items()):
        if attempt.worker == worker and attempt.kind == "map":
            del self.completed[task]


@answer("15.10", misconception="forgets only one map task", rejected_by="re_executes_lost_work")
def on_worker_failure(self, worker):
    self.running.pop(worker, None)
    for task, attempt in list(self.completed.items()):
        if attempt.worker == worker and attempt.kind == "map":
            del self.completed[task]
            break


@answer("15.11", misconception="commits every report", rejected_by="matches_in_more_runs")
def on_task_done(self, attempt):
    Coordinator.on_task_done(self, attempt)


@answer("15.11", misconception="accepts a late report of lost output", rejected_by="ignores_stale_reports")
def on_task_done(self, attempt):
    if attempt.task in self.completed and self.running.get(attempt.worker) != attempt:
        return
    self.running.pop(attempt.worker, None)
    if attempt.task not in self.completed:
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)


@answer("15.11", misconception="any report from a busy worker counts", rejected_by="commits_in_random_jobs")
def on_task_done(self, attempt):
    if attempt.worker not in self.running:
        return
    del self.running[attempt.worker]
    if attempt.task not in self.completed:
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)


@answer("15.11", misconception="compares tasks instead of attempts", rejected_by="ignores_stale_reports")
def on_task_done(self, attempt):
    if attempt.worker not in self.running or self.running[attempt.worker].task != attempt.task:
        return
    del self.running[attempt.worker]
    if attempt.task not in self.completed:
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)


@answer("15.11", misconception="commits every running attempt", rejected_by="commits_one_attempt")
def on_task_done(self, attempt):
    if self.running.get(attempt.worker) != attempt:
        return
    del self.running[attempt.worker]
    if attempt not in self.completed.values():
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)


@answer("15.11", misconception="the loser stays in self.running", rejected_by="commits_one_attempt")
def on_task_done(self, attempt):
    if self.running.get(attempt.worker) != attempt or attempt.task in self.completed:
        return
    del self.running[attempt.worker]
    if attempt.task not in self.completed:
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)


@answer("15.11", misconception="renames map output too", rejected_by="ignores_stale_reports")
def on_task_done(self, attempt):
    if self.running.get(attempt.worker) != attempt:
        return
    del self.running[attempt.worker]
    if attempt.task not in self.completed:
        self.completed[attempt.task] = attempt
        if attempt.kind:
            self.commit(attempt)


@answer("15.12", misconception="backs up every task", rejected_by="backups_pay_off")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    maps = [task for task in self.map_tasks if task not in self.completed]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if attempt.task in self.completed or tasks.count(attempt.task) > 1:
            continue
        if not durations or (attempt.kind == "reduce" and maps):
            continue
        if self.now_ms - attempt.started_ms >= 0:
            return attempt.task
    return None


@answer("15.12", misconception="never backs up a task", rejected_by="backs_up_in_random_jobs")
def pick_backup_task(self, worker):
    return None


@answer("15.12", misconception="backs up only map tasks", rejected_by="backs_up_stragglers")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if attempt.task in self.completed or tasks.count(attempt.task) > 1:
            continue
        if not durations or attempt.kind == "reduce":
            continue
        median_ms = durations[len(durations) // 2]
        if self.now_ms - attempt.started_ms > 1.5 * median_ms:
            return attempt.task
    return None


@answer("15.12", misconception="backs up reduce tasks whose input is lost", rejected_by="backs_up_stragglers")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if attempt.task in self.completed or tasks.count(attempt.task) > 1:
            continue
        if not durations:
            continue
        median_ms = durations[len(durations) // 2]
        if self.now_ms - attempt.started_ms > 1.5 * median_ms:
            return attempt.task
    return None


@answer("15.12", misconception="any number of backups per task", rejected_by="backs_up_stragglers")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    maps = [task for task in self.map_tasks if task not in self.completed]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if attempt.task in self.completed or tasks.count(attempt.task) > 9:
            continue
        if not durations or (attempt.kind == "reduce" and maps):
            continue
        median_ms = durations[len(durations) // 2]
        if self.now_ms - attempt.started_ms > 1.5 * median_ms:
            return attempt.task
    return None


@answer("15.12", misconception="backs up the loser of a race", rejected_by="backs_up_stragglers")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    maps = [task for task in self.map_tasks if task not in self.completed]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if tasks.count(attempt.task) > 1:
            continue
        if not durations or (attempt.kind == "reduce" and maps):
            continue
        median_ms = durations[len(durations) // 2]
        if self.now_ms - attempt.started_ms > 1.5 * median_ms:
            return attempt.task
    return None


@answer("15.12", misconception="a fixed threshold", rejected_by="backs_up_stragglers")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    maps = [task for task in self.map_tasks if task not in self.completed]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if attempt.task in self.completed or tasks.count(attempt.task) > 1:
            continue
        if not durations or (attempt.kind == "reduce" and maps):
            continue
        median_ms = durations[len(durations) // 2]
        if self.now_ms - attempt.started_ms > max(300, median_ms):
            return attempt.task
    return None


@answer(
    "15.10",
    misconception="forgets that another worker completed the failed attempt's task",
    rejected_by="re_executes_lost_work",
)
def on_worker_failure(self, worker):
    lost = self.running.pop(worker, None)
    if lost:
        self.completed.pop(lost.task, None)
    for task, attempt in list(self.completed.items()):
        if attempt.kind == "map" and attempt.worker == worker:
            del self.completed[task]


@answer(
    "15.10",
    misconception="delays reduce tasks until redundant map attempts have ended",
    rejected_by="re_executes_lost_work",
)
def assign_task(self, worker):
    busy = {attempt.task for attempt in self.running.values()}
    todo = [task for task in self.map_tasks if task not in self.completed] or [
        task for task in self.reduce_tasks if task not in self.completed
    ]
    if (
        todo
        and todo[0] in self.reduce_tasks
        and any(attempt.kind == "map" for attempt in self.running.values())
    ):
        return None
    return next((task for task in todo if task not in busy), None)


@answer("15.12", misconception="backs up each task only once", rejected_by="backs_up_stragglers")
def pick_backup_task(self, worker):
    tasks = [attempt.task for attempt in self.running.values()]
    maps_done = all(task in self.completed for task in self.map_tasks)
    for attempt in self.running.values():
        past = self.durations[attempt.kind]
        if attempt.task in self.completed or tasks.count(attempt.task) != 1 or not past:
            continue
        if attempt.kind == "reduce" and not maps_done:
            continue
        backed_up = getattr(self, "backed_up", ())
        if self.now_ms - attempt.started_ms > 1.5 * max(past) and attempt.task not in backed_up:
            self.backed_up = (*backed_up, attempt.task)
            return attempt.task
    return None
