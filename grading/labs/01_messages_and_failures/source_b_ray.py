# %% part=ray optional

# %% [markdown]
# # Lab 01b: RPC and failures in plain Ray
# > The café moves its tabs to a framework that restarts servers and retries calls. Table 4 is charged twice again.
#
# | | |
# |---|---|
# | Time | about {estimate}, and 15 more for the things to try; optional, and without points |
# | You need | the ideas of lab 01: timeouts, retries and duplicate detection; none of your answers |
# | You will be able to | call a Ray actor; say what a timeout, a restart and a retry guarantee; wait for a quorum; say what labkit adds to Ray |

# %% setup
import os
import signal
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from labkit import hand_in, predict, reveal

# %% [markdown]
# ## 1. Actors and object references
# Ray is a framework that runs Python functions and objects in other processes, on one machine or on many.
# It starts the processes of this course's clusters. Here you use it directly, and meet the problems of lab 01 in a production system.
#
# A Ray program normally begins with `import ray` and `ray.init()`.
# **Use the next cell instead, even if an error message suggests `ray.init()`.**
# It starts a small Ray that listens only on this machine and contacts no other.
# Everything after it is plain Ray, which you can copy into a project of your own.

# %% run
# NBVAL_IGNORE_OUTPUT
from plain_ray import start_ray

ray = start_ray()

# %% [markdown]
# An **actor** is an object that lives in a process of its own. `Tab.remote()` creates one, and returns a handle to it.
# `tab.add.remote(5)` is an RPC that does not wait for its reply.
# It returns an **object reference**, which stands for the future result, and `ray.get` waits for that result.

# %% run
@ray.remote
class Tab:
    def __init__(self):
        self.total = 0

    def add(self, amount):
        self.total += amount
        return self.total

    def read(self):
        return self.total

    def pid(self):
        return os.getpid()

    def hang(self):
        time.sleep(3_600)


tab = Tab.remote()
references = [tab.add.remote(5) for _ in range(3)]
print("Each call returned an", type(references[0]).__name__)
print("Results:", ray.get(references))
print("In another process:", ray.get(tab.pid.remote()) != os.getpid())

# %% claim
assert ray is None or "an ObjectRef\nResults: [5, 10, 15]\nIn another process: True" in output

# %% [markdown]
# The results are 5, 10 and 15. An actor like this one executes one call at a time, and keeps each caller's order unless calls are retried.
#
# An actor's `print` does not appear in this notebook, so return whatever you want to see.
# After you edit a class, create a new actor: the old one keeps the old code.
#
# ## 2. A timeout leaves the outcome unknown
# The signal SIGSTOP freezes a process until it gets SIGCONT, much like a long pause for garbage collection.
# We freeze a new actor, ask it to add 5, and give up after one second.

# %% predict
predict("1.7", "What is the actor's total once it runs again?",
        key="ray_timeout", options=["0", "5", "10"])

# %% run
@contextmanager
def frozen(actor):
    pid = ray.get(actor.pid.remote())
    try:
        os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


tab = Tab.remote()
with frozen(tab):
    try:
        ray.get(tab.add.remote(5), timeout=1)
    except ray.exceptions.GetTimeoutError:
        print("Timed out.")
after_timeout = ray.get(tab.read.remote())
print("Total:", after_timeout)
reveal("ray_timeout", str(after_timeout))

# %% claim
assert ray is None or "Timed out.\nTotal: 5" in output

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The total is 5. The timeout ended your wait, but it did not cancel the call. Interrupting the cell would not cancel it either.
#
# </details>

# %% [markdown]
# In the next cell, the same request is queued behind a call that hangs. After the timeout, `ray.kill` ends the actor.

# %% run
tab = Tab.remote()
ray.get(tab.read.remote())  # wait until the actor has started
tab.hang.remote()
reference = tab.add.remote(5)
try:
    ray.get(reference, timeout=1)
except ray.exceptions.GetTimeoutError:
    print("Timed out.")
finally:
    ray.kill(tab)

try:
    ray.get(reference)
except ray.exceptions.RayActorError:
    print("The actor died without a reply.")

# %% claim
assert ray is None or "Timed out.\nThe actor died without a reply." in output

# %% [markdown]
# The caller sees the same timeout, but this addition never runs. After a timeout, the outcome is **unknown**.
#
# **Try it.** In the cell with `frozen`, add `tab.add.remote(5)` below `print("Timed out.")`, to retry after the timeout. What is the total?
#
# <details><summary>Answer</summary>
#
# It is 10. Ray cannot know that your second call repeats the first, so the actor executes both.
#
# </details>
#
# ## 3. A restart does not restore state
# Ray can recover from a crash by itself, with two options that are both 0 by default:
#
# - With `max_restarts=1`, it replaces an actor's process once if that process dies.
# - With `max_task_retries=-1`, it retries a call that a crash has left unanswered, for as long as the actor can be restarted.
#
# We add 5, wait for the reply, and then kill the process with SIGKILL.

# %% predict
predict("1.7", "What does a read return after the crash?", key="ray_restart",
        options=["0", "5", "an error"])

# %% run
tab = Tab.options(max_restarts=1, max_task_retries=-1).remote()
print("Before the crash:", ray.get(tab.add.remote(5)))
pid = ray.get(tab.pid.remote())
os.kill(pid, signal.SIGKILL)
after_crash = ray.get(tab.read.remote())
print("After the crash:", after_crash)
print("In a new process:", ray.get(tab.pid.remote()) != pid)
reveal("ray_restart", str(after_crash))

# %% claim
assert ray is None or "Before the crash: 5\nAfter the crash: 0\nIn a new process: True" in output

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The read returns 0, and no call raises an error. Ray ran `__init__` again in a new process, so an acknowledged write is lost.
# Only state that the actor has saved outside its process survives, as in lab 01.
#
# </details>
#
# ## 4. Restarts and retries together
# The next actor is the café's till. It keeps its charges in a file, so they survive a crash.
# We make its first process die at the worst moment: after it has written a charge, and before it replies.

# %% predict
predict("1.7", "The client makes one call. How many charges does the file hold?",
        key="ray_retry", options=["0", "1", "2"])

# %% run
class Till:
    def __init__(self, folder):
        self.file = Path(folder, "charges")
        self.file.touch()

    def charges(self):
        return self.file.read_text().splitlines()

    def charge(self, request_id, amount):
        with self.file.open("a") as file:
            file.write(f"{request_id} {amount}\n")
        if not ray.get_runtime_context().was_current_actor_reconstructed:
            os.kill(os.getpid(), signal.SIGKILL)  # only in the first process


def charge_once(till_class, retries=-1):
    actor_class = ray.remote(till_class)  # the same as the decorator @ray.remote
    with tempfile.TemporaryDirectory() as folder:
        till = actor_class.options(max_restarts=1, max_task_retries=retries).remote(folder)
        try:
            ray.get(till.charge.remote("order-1", 5))
        except ray.exceptions.RayActorError:
            print("The call raised RayActorError.")
        return ray.get(till.charges.options(max_task_retries=-1).remote())

# %% run
charges = charge_once(Till)
print(charges)
reveal("ray_retry", str(len(charges)))

# %% claim
assert ray is None or output.startswith("['order-1 5', 'order-1 5']")

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# It holds two. Ray got no reply, so it restarted the actor and sent the call again.
# It cannot know whether the first process had executed the call. With retries, a call that returns has run **at least once**.
#
# </details>

# %% [markdown]
# **Try it.** Turn the retries off, with `charge_once(Till, retries=0)`. What does the client learn, and what does the file hold?
#
# <details><summary>Answer</summary>
#
# The call raises `RayActorError`, although the file holds one charge.
# Without retries, a call runs **at most once**, and an error leaves its outcome unknown.
#
# </details>

# %% [markdown]
# To charge exactly once, keep the retries, and let the server recognize a request id that it has already executed.

# %% run
class DeduplicatingTill(Till):
    def charge(self, request_id, amount):
        executed = [line.split()[0] for line in self.charges()]
        if request_id not in executed:
            super().charge(request_id, amount)


print(charge_once(DeduplicatingTill))

# %% claim
assert ray is None or output.strip() == "['order-1 5']"

# %% [markdown]
# Now the file holds one charge. The request id is saved in the same write as its effect, so a crash cannot separate them.
# This is the [duplicate detection](../notes/01_messages_and_failures.md#Duplicate-detection) of lab 01.
#
# **Try it.** Keep the executed ids in a set, `self.executed`, which `__init__` creates empty. Does that work too?
#
# <details><summary>Answer</summary>
#
# No, the file holds two charges again. The crash that causes the retry also erases the set.
#
# </details>
#
# ## 5. Wait for a quorum
# To survive the loss of a process, keep three replicas of the tab.
# A **quorum write** goes to all three, and succeeds once a majority, two, have acknowledged it.
# `ray.wait` waits until `num_returns` references are ready, and returns those and the rest.
#
# We test a first version with two writes. During the first, one replica is frozen. Before the second, that replica resumes, and the other two are killed.

# %% predict
predict("1.7", "What does the write report when two of the three replicas are dead?",
        key="ray_quorum", options=["ok", "unknown"])

# %% run
def hasty_write(replicas, amount):
    pending = [replica.add.remote(amount) for replica in replicas]
    ready, pending = ray.wait(pending, num_returns=2, timeout=60)
    return "ok" if len(ready) == 2 else "unknown"


def try_faults(write):
    replicas = [Tab.remote() for _ in range(3)]
    pids = ray.get([replica.pid.remote() for replica in replicas])
    with frozen(replicas[0]):
        print("One frozen:", write(replicas, 5))
    for pid in pids[1:]:
        os.kill(pid, signal.SIGKILL)
    outcome = write(replicas, 5)
    print("Two dead:", outcome)
    print("The survivor's total:", ray.get(replicas[0].read.remote()))
    return outcome


hasty_outcome = try_faults(hasty_write)
reveal("ray_quorum", hasty_outcome)

# %% claim
assert ray is None or "One frozen: ok\nTwo dead: ok\nThe survivor's total: 10" in output

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Both writes report "ok". That is right for the first: it did not have to wait for the frozen replica.
# But the second has reached only one replica. For `ray.wait`, **a call that has failed is ready too**, and only `ray.get` tells the difference.
#
# </details>

# %% [markdown]
# A correct quorum write counts acknowledgements.

# %% run
def quorum_write(replicas, amount):
    pending = [replica.add.remote(amount) for replica in replicas]
    acknowledged = 0
    while pending and acknowledged < 2:
        ready, pending = ray.wait(pending, num_returns=1, timeout=60)
        if not ready:
            break  # timed out
        try:
            ray.get(ready)
            acknowledged += 1
        except ray.exceptions.RayActorError:
            pass  # that replica has died
    return "ok" if acknowledged == 2 else "unknown"


quorum_outcome = try_faults(quorum_write)

# %% claim
assert ray is None or "One frozen: ok\nTwo dead: unknown\nThe survivor's total: 10" in output

# %% [markdown]
# The first write is still "ok", and the second is now "unknown".
# It would be wrong to call it failed: the survivor's total is 10, so a reader could see both writes. Lab 05 deals with that reader.
#
# ## 6. What labkit adds
# On Ray, each node and client of `start_cluster` is an actor. Ray starts its process, and carries your commands, such as `observe`.
#
# | | plain Ray | a labkit cluster |
# |---|---|---|
# | communication | calls with results | one-way messages, over the nodes' own TCP connections |
# | network faults | hidden from you where possible | you inject loss, delay, duplication and partitions on any link |
# | a peer's crash | reported as an error | silence, so your protocol needs a timeout |
# | restarts and retries | automatic, if you turn them on | you restart a node, its storage survives, and your protocol retries |
# | evidence | logs | a trace and a history; the same code also runs in a simulator and a model checker |
#
# The nodes' messages bypass Ray for two reasons.
# Ordering, retries and failure detection are what you are here to build, so the network must not supply them.
# And a protocol sends many small messages: in the course's benchmark, an actor call takes about a hundred times the CPU time of a message over a socket.
#
# The last cell stops Ray and all its actors. To experiment again, run the notebook from the top.

# %% run
ray.shutdown()

# %% [markdown]
# ### Reading
# - Ray's documentation: [Actor fault tolerance](https://docs.ray.io/en/latest/ray-core/fault_tolerance/actors.html) and [Actor task execution order](https://docs.ray.io/en/latest/ray-core/actors/task-orders.html).
# - Moritz et al., *Ray: A Distributed Framework for Emerging AI Applications* (2018).
