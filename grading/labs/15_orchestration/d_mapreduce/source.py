# %% part=mapreduce

# %% [markdown]
# # Lab 15d: MapReduce
# > A worker crashes after it has finished all its tasks. Does the job care?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: crashes and duplicate messages |
# | You will be able to | coordinate a batch job across failing workers; commit each output file exactly once; mitigate stragglers with backup tasks; compare MapReduce with Spark and Ray |
# | Read first | Dean & Ghemawat 2004, *MapReduce*, section 3 |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime, start_cluster
from labkit import hand_in
from given_d_job import *
from given_d_mapreduce import *

# %% [markdown]
# ## 1. Map, shuffle and reduce
# The ticket shop wants to count the words in its customers' reviews, and has too many reviews for one machine.
# (This notebook uses a small generated sample.)
#
# In **MapReduce**, the programmer writes two functions.
# *Map* turns each input record into (key, value) pairs, such as (word, 1).
# The framework groups the pairs by key, and *reduce* combines the values of each key, here by adding them.
#
# The framework also divides the job into tasks, which a *coordinator* hands out to *workers*:
#
# 1. Each of 12 **map tasks** reads one *split* of the input and counts its words. It divides the counts into 4 partitions by a hash of the word, and keeps them *on its own worker*.
# 2. In the **shuffle**, each of 4 **reduce tasks** fetches its partition from every map task's worker.
# 3. The reduce task adds up the counts and writes them to a *reliable file store*.
#
# The diagram shows a job with one task of each kind, without heartbeats and the rename's acknowledgement.
# The reduce task writes its file in *blocks* (`BLOCKS_PER_FILE` is 2, but only one is drawn); section 3 explains the final rename.

# %% run
import demos
import plots
from diagram_notes import JOB_LABELS, job_notes

spacetime(demos.smallest_job(), title="One map task and one reduce task",
          notes=job_notes, labels=JOB_LABELS)

# %% claim
assert "stay on w1" in output
assert "shuffle" in output

# %% [markdown]
# Our first coordinator runs each task once.
# We crash w1 just after the last map task completes.
# In the timeline, M stands for a map task and R for a reduce task, and a task is *committed* once the coordinator has accepted its output.

# %% predict
predict("15.10", "w1 crashes during the shuffle. How many of the four reduce "
                 "tasks finish?", key="blocked_reducers",
        options=["0", "1", "2", "3", "4"])

# %% run
def crash_in_shuffle(run):
    run.run(1).run_until(
        lambda: len(run.observe(COORDINATOR)["completed"]) == 12, 2_000)
    run.crash("w1")

run = demos.job(NaiveCoordinator, crash_in_shuffle)
view = run.observe(COORDINATOR)
display(reveal("blocked_reducers", str(len(view["completed"]) - 12)))
plots.timeline(view, "A crash without re-execution", until_ms=2_000)

# %% [markdown]
# Every reduce task needs a partition from every map task, and w1 took its map output with it.
# Three reduce tasks wait forever, and no worker is free to start the fourth.
#
# ## 2. Re-execution
# MapReduce does not replicate map output.
# Tasks are deterministic and their input is still there, so it recovers by **re-execution**.
# Each execution of a task is a **task attempt**.
#
# The given code declares a worker failed when its heartbeats stop, or when their incarnation number shows that it has restarted.
# It also keeps reduce attempts informed of where each map output is.
# A reduce attempt whose input is lost aborts, so that its worker is free to recompute that input.

# %% claim
assert len(view["completed"]) == 12
assert view["finished_ms"] is None

# %% run
show_source(Attempt, Coordinator.on_heartbeat)

# %% [markdown]
# ### Exercise 15.10: assign and re-execute tasks

# %% exercise=15.10
@exercise("15.10", into=Coordinator)            # about 5 lines
def assign_task(self, worker: str) -> str | None:
    """Return a task for an idle worker, or None if there is none right now.

    - Safety: no attempt starts unless all of its input is available.
    - Cost: no attempt duplicates work that is in progress, or whose output
      is still available.
    - Progress: a worker stays idle only if these rules leave it no task.

    `self.map_tasks` and `self.reduce_tasks` are tuples of task names.
    `self.running` maps each busy worker to its `Attempt`, and `self.completed`
    maps each complete task to the attempt whose output counts. The caller
    creates the attempt and adds it to `self.running`.
    """
    # STUB: which phase is the job in?
    # BEGIN SOLUTION
    maps = [task for task in self.map_tasks if task not in self.completed]
    running = {attempt.task for attempt in self.running.values()}
    idle = [task for task in maps or self.reduce_tasks
            if task not in running and task not in self.completed]
    return idle[0] if idle else None
    # END SOLUTION

@exercise("15.10", into=Coordinator)            # about 4 lines
def on_worker_failure(self, worker: str) -> None:
    """Recover from the failure of `worker` and the loss of all that it stored.

    - Progress: the job can finish, even if the worker never comes back.
    - Cost: no work that has survived the failure is given up.

    The given code relies on `self.running` to hold exactly the attempts that
    are in progress, and on `self.completed` to hold exactly the committed
    outputs that can still be read. Another worker may be running, or may have
    completed, the same task. A failed worker that comes back is given tasks
    like any other.
    """
    # STUB: what was lost?
    # BEGIN SOLUTION
    self.running.pop(worker, None)
    for task, attempt in list(self.completed.items()):
        if attempt.worker == worker and attempt.kind == "map":
            del self.completed[task]
    # END SOLUTION

# %% check=15.10
check("15.10")

# %% hints=15.10
# - What is the input of each kind of task, and where is its output stored? Can a job that has reached the reduce phase need a map task again?
# - You need no queue and no phase variable: derive what is left to do from the current state. Map output is lost with its worker, but reduce output is in the file store.
# - If any map task is incomplete, consider only map tasks, even if they are all running; otherwise, consider the reduce tasks. Choose one that is neither complete nor running. After a failure, forget the worker's running attempt, if it has one, and every map task that it completed.

# %% [markdown]
# Here is the same crash with your coordinator.

# %% run
run = demos.job(Coordinator, crash_in_shuffle)
print("Correct:", job_output(run.observe(FILE_STORE)) == sequential_count())
plots.timeline(run.observe(COORDINATOR), "A crash with re-execution")

# %% [markdown]
# Once the failure is detected, w1's output is marked *lost*, and the waiting reduce attempts abort and are *discarded*.
# The three lost map tasks run again, and the job finishes.
#
# ## 3. Atomic output commit
# A worker that is declared failed may merely have been paused, so two attempts of one task can both finish.
# An attempt can also crash halfway through writing its output.
# Readers must nevertheless see each output file complete, from exactly one attempt.
#
# Each reduce attempt therefore writes to its own temporary file.
# The coordinator chooses one attempt, and the file store renames that file to the final name in a single step.
# This is the **atomic output commit**.
# For a map task, the commit is just the entry in `self.completed`, which tells reducers where to fetch from.
#
# So far, the coordinator has believed every report:

# %% claim solved
outcomes = [(one.kind, outcome) for one, _, outcome in run.observe(COORDINATOR)["attempts"]]
assert "Correct: True" in output
assert outcomes.count(("map", "lost")) == 3
assert ("reduce", "discarded") in outcomes

# %% run
show_source(Coordinator.on_task_done, Coordinator.commit)

# %% [markdown]
# ### Exercise 15.11: commit one attempt per task

# %% exercise=15.11
@exercise("15.11", into=CommittingCoordinator)  # about 7 lines
def on_task_done(self, attempt: Attempt) -> None:
    """Handle a worker's report that `attempt` has finished.

    Reports can be duplicated, and can arrive after any delay. Several workers
    may be running the same task.

    - Safety: each output file is committed once, and a committed output that
      can still be read is never replaced.
    - Safety: an attempt that was given up with its worker never counts.
    - Progress: a task is complete as soon as these rules allow.

    As in exercise 15.10, `self.running` must hold exactly the attempts that
    are in progress, and `self.completed` the committed ones. An attempt cannot
    be cancelled. `self.commit(attempt)` renames a reduce attempt's file.
    """
    # STUB: which reports may count?
    # BEGIN SOLUTION
    if self.running.get(attempt.worker) != attempt:
        return
    del self.running[attempt.worker]
    if attempt.task not in self.completed:
        self.completed[attempt.task] = attempt
        if attempt.kind == "reduce":
            self.commit(attempt)
    # END SOLUTION

# %% check=15.11
check("15.11")

# %% hints=15.11
# - A map attempt finishes, its worker crashes, and only then does the report arrive. What would reducers find at that location?
# - There are two separate tests: whether this attempt is still running, and whether its task is already complete. Compare whole attempts, not their workers or tasks.
# - Ignore the report unless this very attempt is its worker's running one. Otherwise, free the worker. If the task is not complete yet, record the attempt, and commit its file if it is a reduce attempt.

# %% [markdown]
# ## 4. Stragglers
# A **straggler** is an attempt that takes far longer than the others, for example on a machine with a failing disk.
# Its worker sends heartbeats, so it is never declared failed.

# %% predict
predict("15.12", "One of four workers is ten times slower. How much longer "
                 "does the job take?", key="straggler_cost",
        options={"little": "less than twice as long",
                 "several": "two to eight times as long",
                 "ten": "about ten times as long"})

# %% run
normal, slow = (demos.job(NaiveCoordinator, slow=name).observe(COORDINATOR)
                for name in ("", "w2"))
ratio = slow["finished_ms"] / normal["finished_ms"]
display(reveal("straggler_cost",
               "little" if ratio < 2 else "several" if ratio < 8 else "ten",
               f"It takes {ratio:.1f} times as long."))
plots.timeline(slow, "A slow worker, without backup tasks")

# %% [markdown]
# Each phase ends with its slowest task, and three workers sit idle meanwhile.
# The remedy is to give an idle worker a **backup task**, a second attempt of a task that is still running.
# Hadoop and Spark call this **speculative execution**.
# Your commit rule already makes it safe: the first attempt to finish wins.
#
# ### Exercise 15.12: back up stragglers
# You get the requirements, and the policy is up to you.

# %% claim
assert 2 < ratio < 8

# %% exercise=15.12
@exercise("15.12", into=BackupCoordinator)      # about 10 lines
def pick_backup_task(self, worker: str) -> str | None:
    """Return a task to back up on an idle worker, or None.

    Called whenever `assign_task` returns None.

    - A task is eligible if it is not complete and has exactly one running
      attempt. A reduce task is eligible only while all map tasks are complete.
      Return only eligible tasks.
    - Do not return None if an eligible task has been running for more than
      three times as long as the slowest committed attempt of its kind.
    - For our job of 16 tasks on 4 to 8 workers without failures, start at most
      4 backups, whether or not a worker is slow. If one worker is ten times
      slower, at least halve the job's duration.

    An attempt has been running for `self.now_ms - attempt.started_ms`.
    `self.durations[attempt.kind]` lists the durations, in ms, of the committed
    attempts of that kind, and may be empty.
    """
    # STUB: which attempt is taking unusually long?
    # BEGIN SOLUTION
    tasks = [attempt.task for attempt in self.running.values()]
    maps = [task for task in self.map_tasks if task not in self.completed]
    for attempt in self.running.values():
        durations = sorted(self.durations[attempt.kind])
        if attempt.task in self.completed or tasks.count(attempt.task) > 1:
            continue
        if not durations or (attempt.kind == "reduce" and maps):
            continue
        median_ms = durations[len(durations) // 2]
        if self.now_ms - attempt.started_ms > 1.5 * median_ms:
            return attempt.task
    return None
    # END SOLUTION

# %% check=15.12
check("15.12")

# %% hints=15.12
# - Backing up every running task is wasteful when many workers are idle. How can you tell that an attempt is unusually slow, without knowing in advance how long tasks take?
# - Compare its running time with those of the committed attempts of the same kind. If there are none yet, wait. The loser of an earlier race is still in `self.running`, although its task is complete.
# - Loop over `self.running.values()`, skip the attempts whose tasks are not eligible, and return `attempt.task` if it has run for more than 1.5 times the median of `self.durations[attempt.kind]`.

# %% [markdown]
# Here is the slow worker again, on the same time scale.

# %% run
fast = demos.job(BackupCoordinator, slow="w2").observe(COORDINATOR)
print(f"{fast['finished_ms'] or 0:.0f} ms instead of "
      f"{slow['finished_ms']:.0f} ms, with {len(fast['attempts'])} attempts")
plots.timeline(fast, "A slow worker, with backup tasks",
               until_ms=slow["finished_ms"])

# %% [markdown]
# A little extra work more than halves the duration.
# The job finishes without waiting for the straggler.
#
# ## 5. The whole job
# The next check runs the job with lost, delayed and duplicated messages.
# It pauses one worker, restarts another, and crashes a third during the shuffle.
# Only one attempt of each reduce task may be committed, and the output must equal that of a sequential run.

# %% claim solved
assert fast["finished_ms"] < slow["finished_ms"] / 2
assert len(fast["attempts"]) <= 18
assert [outcome for one, _, outcome in fast["attempts"] if one.worker == "w2"] == ["running"]

# %% check=15.M
check("15.M")

# %% [markdown]
# ## 6. On real processes
# Now the coordinator, the file store and three workers are real processes.
# We kill w1 as soon as it has completed a map task.

# %% cluster recorded=word_count
cluster = start_cluster(BackupCoordinator, job_nodes("BackupCoordinator", 3),
                        delay_ms=(2, 5), recorded="word_count")

def state():
    return cluster.observe(COORDINATOR)

def w1_has_output():
    completed = dict(state().get("completed", ()))
    return any(attempt.worker == "w1" for attempt in completed.values())

await cluster.until(lambda: w1_has_output() or state().get("finished_ms"),
                    timeout_s=60)
cluster.crash("w1")
await cluster.until(lambda: state().get("finished_ms"), timeout_s=60)
final, counts = state(), job_output(cluster.observe(FILE_STORE))
cluster.close()

# %% run
print("Correct:", counts == sequential_count())
plots.timeline(final, "A worker is killed after its first map task")

# %% [markdown]
# The other two workers repeat the work that was lost with w1, and the result is correct.
#
# ## 7. Break it
# `DirectWorker` skips the temporary file, and writes its blocks straight to the output file.
# We look at the output, as a reader would, at the moment that the first output file appears.

# %% claim solved
assert counts == sequential_count()

# %% run
class DirectWorker(Worker):
    def file_for(self, attempt):
        return output_file(attempt)

def show_first_output(worker):
    nodes = job_nodes("NaiveCoordinator", 1) | {"w1": worker.__name__}
    run = simulate(worker, nodes, until_ms=1)
    run.run_until(lambda: job_output(run.observe(FILE_STORE)), 5_000)
    for name, blocks in run.observe(FILE_STORE)["files"].items():
        if name.startswith("output/"):
            print(f"{worker.__name__}: {name} first appears with "
                  f"{len(blocks)} of {BLOCKS_PER_FILE} blocks")

show_first_output(Worker)
show_first_output(DirectWorker)

# %% [markdown]
# Without the rename, a reader can find a file that exists but is incomplete.
# If the worker crashes at that moment, the file stays that way until another attempt overwrites it.

# %% claim
assert "\nDirectWorker: output/reduce-0 first appears with 1 of 2" in output
assert output.startswith("Worker: output/reduce-0 first appears with 2 of 2")

# %% [markdown]
# ## 8. The same job on Ray
# A general task framework has the coordinator built in.
# In Ray, calling a remote function returns references to its future results, and passing those references to another task creates a dependency.
# The shuffle is just the way in which the references are passed.
#
# `demos.with_ray` runs the function on a Ray instance that labkit manages, or tells you that Ray is not available.

# %% run
# NBVAL_IGNORE_OUTPUT
def word_count(ray):
    @ray.remote(num_returns=4)
    def map_task(words):
        partitions = [Counter() for _ in range(4)]
        for word in words:
            partitions[zlib.crc32(word.encode()) % 4][word] += 1
        return partitions

    @ray.remote
    def reduce_task(*partitions):
        return sum(partitions, Counter())

    maps = [map_task.remote(read_split(index)) for index in range(12)]
    reduces = [reduce_task.remote(*[outputs[partition] for outputs in maps])
               for partition in range(4)]
    return sum(ray.get(reduces), Counter())

on_ray = demos.with_ray(word_count)
if on_ray is not None:
    print("Correct:", on_ray == sequential_count())

# %% [markdown]
# Ray remembers which task produced each object, and from which inputs.
# This record is the object's **lineage**.
# If every copy of an object is lost, Ray runs its task again, which generalizes your `on_worker_failure` to any graph of tasks.
#
# | | Hadoop MapReduce | Spark | Ray tasks |
# |---|---|---|---|
# | shape of a job | map, then reduce | a graph of operations on partitioned data | a dynamic graph of function calls |
# | between steps | each job writes its output to a distributed file system, usually HDFS | data can be cached in memory | objects in a distributed object store |
# | lost data | map tasks run again | partitions are recomputed from their lineage | objects are reconstructed from their lineage |
# | stragglers | speculative execution | optional speculative execution | left to the application |
# | output files | an *output committer* publishes one attempt of each task | Hadoop's output committers | left to the application |
#
# Ray retries a task whose worker has crashed, so a task can run more than once.
# Its side effects must be idempotent, or committed atomically as in exercise 15.11.

# %% claim
assert on_ray == sequential_count() or "did not run" in output

# %% [markdown]
# ## 9. Summary
# MapReduce runs each task at least once, and commits each output file exactly once.
# With deterministic tasks, the result is that of a sequential run.
# The same two mechanisms, re-execution and atomic commit, handle crashes, false suspicions and stragglers.
#
# ### Questions
# 1. A map task draws random numbers, and is re-executed after one of the four reducers has fetched its output. What can go wrong?
# 2. Why use many more map tasks than workers?
# 3. One word makes up half of the input, so one reduce task is slow. Does a backup task help?
# 4. The coordinator crashes. What would it have to persist in order to resume the job?
#
# <details><summary>Answers</summary>
#
# 1. That reducer uses the first attempt's output and the others use the second's. The combined result may match no sequential run.
# 2. Fast workers then take more tasks, which balances the load, and the tasks of a failed worker can be spread over all the others.
# 3. No. The backup has the same input and is just as slow. This is *data skew*. Our map tasks avoid it by adding up their own counts first, which the paper calls a *combiner*.
# 4. Very little. The output files show which reduce tasks are committed, and everything else can be recomputed. It must also avoid reusing attempt numbers, because old attempts may still be running.
#
# </details>

# %% [markdown]
# ### In production
# - In Google's sort benchmark, the job took 44% longer without backup tasks. Backups typically added no more than a few percent to the resources used (Dean & Ghemawat 2004, section 3.6).
# - In the paper, the coordinator is called the *master*, and a reduce worker renames its own file. Several attempts may do so, which is harmless if they are deterministic. Ours lets the coordinator choose one.
# - Ray retries a task up to three times by default if its worker process dies (Ray documentation, `max_retries`).
#
# ### Going further
# - 15 min: run `demos.job` with 2 to 8 workers, and plot the duration. Why does it fall in steps?
# - An evening: persist the coordinator's state, and make the job survive its crash.
#
# ### Reading
# - Dean and Ghemawat, *MapReduce: Simplified Data Processing on Large Clusters* (2004).
# - Zaharia et al., *Resilient Distributed Datasets* (2012), for lineage in Spark.
# - Moritz et al., *Ray: A Distributed Framework for Emerging AI Applications* (2018).
