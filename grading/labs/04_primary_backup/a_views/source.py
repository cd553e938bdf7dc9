# %% part=views

# %% [markdown]
# # Lab 04a: Failover and the view service
# > n1 confirmed your order and then crashed. n2 takes over. Will you get your book?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: timeouts, retries, unknown outcomes, and persisting state before replying |
# | You will be able to | estimate how many acknowledged writes a failover loses; recognize a split brain in a history; write the rules by which a view service replaces a primary or a backup |

# %% setup
from labkit import check, check_linearizable, exercise, hint, predict, replay
from labkit import reveal, show_source, simulate, spacetime
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Asynchronous replication
# A bookshop stores its orders on two servers.
# The **primary**, n1, executes every request and replies at once.
# Every 100 ms it ships its new writes to the **backup**, n2.
# This is **asynchronous replication**: the reply does not wait for the backup.
# If n1 stops responding, clients switch to n2, which is called a **failover**.
#
# The shipping code is given, and you write the request handler.
# It uses these two messages and the function `apply`.

# %% run
show_source(Request, Reply, apply)

# %% [markdown]
# ### Exercise 4.1: reply first, replicate later

# %% exercise=4.1
@exercise("4.1", into=AsyncStore)               # about 4 lines
def on_request(self, source: NodeId, request: Request) -> None:
    """Execute a client's request and reply without waiting for the backup.

    - Send `source` one Reply with the request's session and number, and the
      result.
    - Append every write that you execute to `self.log`. A write is any request
      other than a "get". You need not detect duplicates.
    - Send nothing else and set no timer. The given "ship" timer replicates the
      log.

    `apply(self.data, request)` executes a request and returns its result.
    """
    # STUB: use apply, self.log, self.send
    # BEGIN SOLUTION
    result = apply(self.data, request)
    if request.f != "get":
        self.log.append(request)
    self.send(source, Reply(request.session, request.number, result))
    # END SOLUTION

# %% check=4.1
check("4.1")

# %% hints=4.1
# - There are three steps: execute, log and reply. Which one depends on the type of the request?
# - `apply` updates the data and returns the result. Log the request itself, unless `request.f` is "get".
# - Write `result = apply(self.data, request)`, then `if request.f != "get": self.log.append(request)`, then `self.send(source, Reply(request.session, request.number, result))`.

# %% [markdown]
# Ann orders one book after another, and n1 crashes at 430 ms.
# Her client times out, retries, and then sends the remaining orders to n2.
# Finally, it reads the list of orders.

# %% predict
predict("4.1", "Which of the orders that n1 acknowledged does n2 have?",
        key="surviving_orders",
        options={"all": "all of them", "most": "all but the last few",
                 "none": "none"})

# %% run
books = [("append", "orders", f"{n} ") for n in range(1, 30)]
run = simulate(AsyncStore, nodes=2, client=FailoverClient, delay_ms=(4, 8),
               workload={"ann": [*books, ("get", "orders")]}, until_ms=1_500,
               script=lambda run: run.at(430, run.crash, "n1"))

# %% chart
orders = list(run.history)[-1].result or ""
acknowledged = [op.value.strip() for op in run.history
                if op.outcome == "ok" and op.returned_us < 440_000]
missing = [n for n in acknowledged if n not in orders.split()]
print("Orders on n2:", orders)
reveal("surviving_orders",
       "all" if not missing else "none" if missing == acknowledged else "most",
       f"Acknowledged but missing: {', '.join(missing) or 'none'}.")

# %% [markdown]
# Orders 24 and 25 are missing, and Ann saw no error.
# n1 acknowledged both of them, but crashed before its next shipment.
# The number of **lost writes** depends on the **replication lag**: how far the backup is behind when the primary fails.

# %% claim solved
assert missing == ["24", "25"] and all(op.outcome == "ok" for op in run.history)

# %% [markdown]
# ## 2. Measure the lost writes
# In the next experiment, three clients write continuously, and n1 crashes at a different time in each run.
# We count the acknowledged writes that n2 does not have.

# %% predict
predict("4.1", "We ship every 100 ms instead of every 400 ms. How many fewer "
        "writes are lost?", key="shorter_interval",
        options={"none": "no fewer", "most": "about 75% fewer",
                 "all": "none are lost"})

# %% chart
import pandas
from labkit.figures import sweep
from measurements import crash_run

frame = pandas.DataFrame([crash_run(ms, seed) for ms in (25, 50, 100, 200, 400)
                          for seed in range(12)])
mean = frame.groupby("interval (ms)").mean()
estimate = [{"interval (ms)": ms, "lost writes": n}
            for ms, n in mean.estimate.items()]
display(sweep(frame, "interval (ms)", "lost writes", theory=estimate,
              title="Lost writes by shipping interval"))
saved = 1 - mean["lost writes"][100] / max(mean["lost writes"][400], 1)
reveal("shorter_interval",
       "all" if saved == 1 else "most" if saved > 0.5 else "none",
       f"On average, {saved:.0%} fewer writes were lost.")

# %% [markdown]
# The solid line is the median of twelve crashes, the band spans the best and the worst case, and the dotted line is an estimate.
# On average, the crash comes halfway between two shipments, so about half an interval's worth of writes is lost.
# The loss is therefore roughly proportional to the interval.
# A crash just after a shipment loses little or nothing, but even the shortest interval loses writes on average.
# To rule out the loss, the primary must wait for the backup *before* it replies.
# That is **synchronous replication**, which you build in part b.

# %% claim solved
assert 0.65 < saved < 0.85 and frame["lost writes"].min() == 0 < mean["lost writes"][25]
assert all(0.7 < ratio < 1.4 for ratio in mean["lost writes"] / mean.estimate)

# %% [markdown]
# ## 3. Failover without a crash
# ### Linearizability
# We want a replicated store to behave like a single server. Before the next failure, let us make that precise.
# A **history** shows what the clients saw: one bar for each operation, from its request to its response.
# It is **linearizable** (Herlihy and Wing 1990) if we can choose one instant inside each bar, its **linearization point**, so that a single server that executed the operations at those instants would return the same results.
#
# In the next three histories, the store holds one value, initially 0. Ann writes 1, and Bob and Cy each read once.

# %% run
from small_histories import INVERSION, OVERLAPPING_WRITE, STALE_READ, draw

draw(OVERLAPPING_WRITE)

# %% claim
assert "Linearizable" in output

# %% [markdown]
# The numbered dots are linearization points: Bob reads 0, the write takes effect, and Cy reads 1.
# A read that overlaps a write may return either the old or the new value.
#
# Now the write completes before Cy starts, but Cy reads 0.

# %% run
draw(STALE_READ)

# %% claim
assert "Not linearizable" in output

# %% [markdown]
# Every instant of Ann's bar comes before every instant of Cy's, so no choice of points explains this **stale read**.
# A read must reflect every write that completed before the read started.
#
# Is that rule enough? Let both reads overlap the write again, but let Bob read 1, and Cy afterwards read 0. Try to place the three points.

# %% run
draw(INVERSION)

# %% claim
assert "Not linearizable" in output

# %% [markdown]
# Bob's result puts the write's point before the end of his read, and Cy's result puts it after the start of hers. It cannot be in both places.
# Once any read has returned the new value, no read that starts later may return the old one, even while the write is still in progress.
#
# ### A failed link
# A client cannot tell a crashed primary from one that it merely cannot reach.
# In the next run, no server crashes, but the link from Ann to n1 fails for about half a second.
# Bob's link keeps working.
# Both clients append to the same list and then read it.

# %% predict
predict("4.3", "Ann's client gives up on n1, but Bob's does not. "
        "What happens to their list?", key="shared_list",
        options={"complete": "n2 has every entry",
                 "diverged": "there are two lists, both incomplete",
                 "blocked": "one client has to wait"})

# %% run
from diagram_notes import missed_entries
from labkit import KeyValue, history_figure

team = {who: [("append", "list", f"{who[0]}{n} ") for n in range(1, 15)]
             + [("get", "list")] for who in ("ann", "bob")}
run = simulate(
    AsyncStore, nodes=2, client=FailoverClient, workload=team,
    script=lambda run: run.at(40, run.cut, "ann", "n1").at(600, run.heal),
    delay_ms=(10, 18))
verdict = check_linearizable(run.history, KeyValue())
history_figure(run, verdict, highlight=missed_entries(run.history, verdict))

# %% [markdown]
# Ann's long bar is the operation during which her client fails over to n2.
#
# The verdict at the top of the figure comes from a checker that searches for linearization points.
# It finds none here, so it reduces the history to a *minimal counterexample*, a few operations that contradict each other, and highlights them.
# Here those are the two final reads, each of which lacks appends that had already completed:

# %% claim solved
assert "not linearizable" in output and output.count("[get lacks ") == 2
assert [op.f for op in verdict.violation.core] == ["get", "get"]
slowest = max(run.history, key=lambda op: op.returned_us - op.invoked_us)
assert slowest.client == "ann" and slowest.returned_us - slowest.invoked_us > 240_000

# %% run
lists = {op.client: (op.result or "").split()
         for op in run.history if op.f == "get"}
for client, entries in lists.items():
    print(f"{client} reads", *entries)
complete = any(len(entries) == 28 for entries in lists.values())
display(
    reveal("shared_list",
           "blocked" if len(lists) < 2 else "complete" if complete else "diverged"))

# %% [markdown]
# Ann appended a1 to a14, and Bob appended b1 to b14.
# Bob's list lacks everything that Ann wrote after her link failed, and Ann's list lacks some of Bob's entries.
# This is a **split brain**: two servers act as primary at the same time, and their states diverge.
# It happened because each client decided for itself which server was the primary.

# %% claim solved
assert [entry for entry in lists["bob"] if entry[0] == "a"] == ["a1"]
assert 0 < sum(entry[0] == "b" for entry in lists["ann"]) < 14

# %% [markdown]
# ## 4. The view service
# To avoid this disagreement, we let a single node decide: the **view service**, `vs`.
# It publishes a sequence of numbered **views**, each of which names a primary and at most one backup.
# Any other servers are **idle**.
# Every server sends a heartbeat, `Ping`, every 50 ms, and gets the current view in return.
# Clients find the primary by asking for the view with a `GetView` message.
#
# Here is a scripted run of the protocol that you are about to implement.

# %% run
from diagram_notes import roles
from diagrams import is_key_message, view_change

scripted = view_change()
spacetime(scripted, show=is_key_message,
          title="A view change (scripted run)", notes=roles,
          nodes=("n1", "vs", "n2"))

# %% claim
assert "view 1: primary n1" in output
assert "view 2: primary n1," in output and "backup n2" in output
assert "view 3: primary n2" in output
assert "Not shown: 10 messages" in spacetime(scripted, show=is_key_message).svg()

# %% [markdown]
# The labels on the line of `vs` name each new view, its primary and any backup. View 0 is empty.
# A server's line is tinted while it considers itself the primary.
# n1 pings first and becomes the primary of view 1.
# n2 becomes its backup in view 2, and keeps pinging; the diagram omits those pings until the next view.
# Then n1 crashes.
# When the service has not heard from n1 for about 200 ms, it promotes n2 in view 3, and n2 learns this from the reply to its next ping.

# %% claim
views = [e.data["view"] for e in scripted.trace.of_kind("save") if "view" in e.data]
assert views == [View(1, ("n1", 1), None), View(2, ("n1", 1), ("n2", 1)), View(3, ("n2", 1), None)]
assert scripted.observe("n2")["settled"] == 3

# %% run
show_source(Ping, View, ViewReply)

# %% [markdown]
# The service first needs a **failure detector**, the class `Watch`.
# A timer ticks every 50 ms, and `self.silent` counts the ticks since each server's last ping.
# After four silent ticks (`DEAD_TICKS`), the server is considered dead.
# A timeout can be wrong, because a slow server looks just like a crashed one, so "dead" below always means "suspected to be dead".
#
# Our servers keep their data in memory, so a server that restarts comes back empty.
# The service must notice this even if the restart is faster than the timeout.
# So each server keeps one counter on disk, increments it at every start, and includes it in its pings.
# This is its **incarnation number**, called `life` in the code.
# A `Member` is one incarnation of a server: `("n1", 2)` is n1 after its first restart.

# %% run
show_source(Watch.on_ping, Watch.on_timer)

# %% [markdown]
# The service will use this detector to choose each view.
# Make a prediction now; section 5 tests it.

# %% predict
predict("4.3", "The primary and the backup are both dead, and n3 is idle. "
        "Which server becomes primary?", key="both_dead",
        options={"idle": "n3", "nobody": "none",
                 "last": "the one that died last"})

# %% [markdown]
# ### Exercise 4.2: detect failures
# Suppose that `("n1", 2)` pings, and then a delayed ping from `("n1", 1)` arrives. Neither has been silent for long. Which of them can still be running?

# %% exercise=4.2
@exercise("4.2", into=Watch)                    # about 3 lines
def is_alive(self, member: Member) -> bool:
    """Return whether the view service considers `member` alive.

    - A member is dead if it has been silent for DEAD_TICKS ticks or more.
    - It is also dead if a later incarnation of the same server has ever
      pinged. Messages can be reordered, so an old incarnation's ping may
      arrive last.
    - Otherwise, it is alive.

    `member` is a pair (server id, incarnation). `self.silent` maps every
    member that has ever pinged, including this one, to the number of ticks
    since its last ping.
    """
    # STUB: self.silent shows who has pinged
    # BEGIN SOLUTION
    node, life = member
    newest = max(other_life for other, other_life in self.silent
                 if other == node)
    return life == newest and self.silent[member] < DEAD_TICKS
    # END SOLUTION

# %% check=4.2
check("4.2")

# %% hints=4.2
# - There are two kinds of evidence that a member is dead. Which one needs no timeout?
# - Unpack the member with `node, life = member`, and find the highest incarnation of that node among the keys of `self.silent`.
# - Compute `newest = max(n for other, n in self.silent if other == node)`, then return `life == newest and self.silent[member] < DEAD_TICKS`.

# %% [markdown]
# ## 5. Choosing the next view
# A view change must preserve one invariant: **the primary has every acknowledged write**.
# Before the first view there is no data, so any server will do.
# After that, the primary replicates only to its backup.

# %% [markdown]
# ### Exercise 4.3: choose the next view
# This exercise gives you the requirements and leaves the design to you.
# Your method belongs to `Seating`, the part of the view service that assigns the two roles.
#
# Suppose that view 2 has the primary n1 and the backup n2, and that n3 is idle.
# What is view 3 if only n2 dies? If only n1 dies? If n1 restarts at once, so that its second incarnation is alive?

# %% exercise=4.3
@exercise("4.3", into=Seating)                  # about 12 lines
def next_view(self) -> View:
    """Return the view that should follow `self.view`, or `self.view` to keep
    it.

    - Safety: a new primary must have all the data. In view 0, any member
      qualifies.
    - Stability: a live primary keeps its role. So does a live backup, unless
      it is promoted.
    - Progress: if some live member can be primary, the result has a live
      primary. Its backup is another live member, or None if there is no other.
    - If no live member can be primary, nothing changes, not even the backup.
    - A changed view has the next number, even if both roles change at once.
    - Do not change `self.view`, `self.silent` or `self.acknowledged`. The
      caller decides whether to install the result.

    `self.alive` lists the live members. If several qualify for a role, pick
    any.
    """
    # STUB: who can be primary? and backup?
    # BEGIN SOLUTION
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view  # no live member has the data
    others = [member for member in alive if member != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    is_same = (primary, backup) == (view.primary, view.backup)
    return view if is_same else View(view.number + 1, primary, backup)
    # END SOLUTION

# %% check=4.3
check("4.3")

# %% hints=4.3
# - After view 0, which members have the data? Choose the primary first, and then choose the backup from the remaining live members.
# - In view 0, any live member becomes primary. Later, a live primary stays, and a dead one is replaced by its backup if that is alive. In every other case, return `self.view`. Then keep the backup if it is alive and was not promoted; otherwise take any other live member, or None.
# - Once you have the primary, compute `others = [m for m in self.alive if m != primary]` and `backup = view.backup if view.backup in others else next(iter(others), None)`. Return the old view if both roles are unchanged, and `View(view.number + 1, primary, backup)` otherwise.

# %% [markdown]
# Now test your prediction from section 4, in which the primary and the backup are both dead.
# `Obedient` is a server without data, which only pings and accepts every view.
# The helper `members` lists the nodes of the run: here, three such servers and your `Seating` as the view service.

# %% run
def crash_both(run):
    run.at(220, run.crash, "n1").at(220, run.crash, "n2")

run = simulate(Obedient, nodes=members("Obedient", 3, "Seating"),
               script=crash_both, delay_ms=(5, 5), until_ms=900)
reveal("both_dead", {"n1": "nobody", "n2": "last",
                     "n3": "idle"}[primary_of(run)],
       f"The final view is {run.observe('vs')['view']}.")

# %% [markdown]
# The view still names the two dead servers.
# n3 has no data, so promoting it would silently lose every write.

# %% claim solved
assert run.observe("vs")["view"] == View(2, ("n1", 1), ("n2", 1))

# %% [markdown]
# ## 6. Waiting for the primary's acknowledgement
# So far we have assumed that a backup has the data, but a new backup starts out empty.
# Suppose that view 4 adds n2 as the backup, and the primary n1 crashes before it has copied its state to n2.
# If the service promotes n2, the store comes back with no data.
#
# The primary knows when the copy is complete.
# It then **acknowledges** the view by putting the view's number in its pings, and the service records that number in `self.acknowledged`.

# %% [markdown]
# ### Exercise 4.4: change views only when it is safe

# %% exercise=4.4
@exercise("4.4", into=ViewService)              # about 3 lines
def reconsider(self) -> None:
    """Install `self.next_view()` if that is safe. Called after every ping and
    tick.

    - The primary may change only if the current view has been acknowledged.
      View 0 needs no acknowledgement.
    - A view that keeps the same primary may be installed at any time.
    - Change `self.view` only through `self.install(view)`, which also persists
      it. Installing the current view again has no effect.

    `self.acknowledged` is the number of the latest acknowledged view,
    initially 0.
    """
    # STUB: has the view been acknowledged?
    # BEGIN SOLUTION
    proposed = self.next_view()
    if (proposed.primary == self.view.primary
            or self.acknowledged == self.view.number):
        self.install(proposed)
    # END SOLUTION

# %% check=4.4
check("4.4")

# %% hints=4.4
# - Which change can lose data: a new backup or a new primary?
# - Compare the primaries of the current and the proposed view. The acknowledgement matters only if they differ.
# - With `proposed = self.next_view()`, write `if proposed.primary == self.view.primary or self.acknowledged == self.view.number: self.install(proposed)`. In view 0, both numbers are 0.

# %% [markdown]
# The servers in the next run never acknowledge a view, and the backup crashes.

# %% predict
predict("4.4", "View 2 is (n1, n2), n3 is idle, and no server ever "
        "acknowledges a view. n2 crashes, and a second later so does n1. "
        "What is the final view?", key="two_crashes",
        options={"unchanged": "(n1, n2)", "replaced": "(n1, n3)",
                 "promoted": "(n3, no backup)"})

# %% run
class Silent(Obedient):
    """A server that pings but never acknowledges a view."""
    def on_message(self, source, message):
        pass

def crash_in_turn(run):
    run.at(220, run.crash, "n2").at(1_220, run.crash, "n1")

run = simulate(Silent, nodes=members("Silent", 3), delay_ms=(5, 5),
               until_ms=1_900, script=crash_in_turn)
view = run.observe("vs")["view"]
reveal("two_crashes",
       "promoted" if view.primary == ("n3", 1)
       else "replaced" if view.backup == ("n3", 1) else "unchanged",
       f"The final view is {view}.")

# %% [markdown]
# n3 replaces n2 without an acknowledgement, which is safe because n1 still has the data.
# Waiting would block the service forever, because n1 cannot finish copying its state to a dead backup.
# When n1 crashes too, n3 is not promoted: the service cannot know whether n3 has received the data.

# %% claim solved
assert view == View(3, ("n1", 1), ("n3", 1)) and run.observe("vs")["acknowledged"] == 0

# %% [markdown]
# The [notes on linearizability and the view service](../notes/04_primary_backup.md#Linearizability) state all the rules in one place, and show how to check a history by hand.
#
# ### All together
# This check runs your view service with lost, duplicated and reordered pings, while servers and the service itself crash and restart.

# %% check=4.V
check("4.V")

# %% [markdown]
# ## 7. Break it
# `Seating` is your service without exercise 4.4, so it never waits for an acknowledgement.
# In this run, n2 becomes the backup just before n1 crashes, too late to receive any data.

# %% run
def late_backup(run):
    run.cut("n2", "vs")
    run.at(130, run.heal).at(150, run.crash, "n1")

for service in ("Seating", "ViewService"):
    run = simulate(Silent, nodes=members("Silent", 2, service),
                   script=late_backup, until_ms=900)
    print(f"{service:12} {run.observe('vs')['view']}")

# %% [markdown]
# `Seating` promotes n2, which is empty.
# Your service keeps the dead n1 as primary, so the store stays unavailable until an operator intervenes.
# The data is gone in both cases, but your service never returns a wrong result.
# It gives up **liveness** (requests eventually complete) to preserve **safety** (no response is ever wrong).

# %% claim solved
assert "Seating      View(number=3, primary=('n2', 1), backup=None)" in output
assert run.observe("vs")["view"] == View(2, ("n1", 1), ("n2", 1))

# %% [markdown]
# ## 8. Summary
# With asynchronous replication, a failover loses the writes that the backup has not yet received.
# If clients choose the primary themselves, one failed link can cause a split brain.
# A view service makes that choice for everyone, based on heartbeats and incarnation numbers.
# It promotes only the backup, and only after the primary has acknowledged that the backup is up to date.
#
# | term | meaning |
# |---|---|
# | asynchronous replication | The primary replies without waiting for the backup. |
# | replication lag | How far the backup is behind the primary. |
# | failover | The backup takes over from the primary. |
# | linearizability | Every operation appears to take effect at one instant between its request and its response. |
# | split brain | Two servers act as primary at the same time. |
# | view | A numbered assignment of the primary and backup roles. |
# | incarnation | One run of a server, from a start to the next crash. |

# %% [markdown]
# ### Questions
# 1. The primary n1 is healthy, but its pings are suddenly delayed by 300 ms. What does the service do? Is that a bug?
# 2. In an unacknowledged view, why can the service replace a dead backup but not a dead primary?
# 3. The service wrongly suspects both the primary and the backup at once. What happens when their pings arrive again?
# 4. Why does the service persist the view but keep `silent` in memory?
# 5. After a failover in production, how could you find out whether writes were lost?
#
# <details><summary>Answers</summary>
#
# 1. It promotes the backup. That is not a bug: without a bound on message delay, no failure detector can tell a slow server from a crashed one. The protocol must stay safe after a false suspicion, which is the subject of part b.
# 2. Replacing the backup keeps the primary, which has the data. Replacing the primary would promote a backup that may not have received the data yet.
# 3. The view never changed, and both servers are still in the same incarnation, so no data is lost. If the primary's ping arrives first, the service removes the backup. If the backup's arrives first, the service promotes it, provided that the view was acknowledged. The other server then rejoins as the backup or stays idle.
# 4. If it forgot the view, it could issue the same view number twice with different primaries, or appoint an empty server. It can rebuild `silent` from new pings within a few ticks.
# 5. Compare the new primary's state with the old primary's log, if that survived, or with the clients' records of acknowledged writes.
#
# </details>
#
# ### In production
# - On 21 October 2018, a 43-second network outage made GitHub fail over its databases to the other US coast. A few seconds of writes existed only on the old primaries, and service was degraded for more than 24 hours.
# - MySQL, PostgreSQL and Redis replicate asynchronously by default. MySQL's semisynchronous mode falls back to asynchronous replication after a timeout.
# - The master of the Google File System and Kafka's controller appoint primaries, much like your view service.
#
# ### Going further
# - 15 min: make n1 ship after every tenth write instead of every 100 ms. What does the loss depend on now?
# - 1 h: when the primary and the backup are both dead, let the remaining servers elect the one with the most recent data. What must each server know, and what can still be lost?
# - An evening: run two view services, so that one can fail. Find a run in which they disagree. Would a third one help? (See lab 08.)
#
# ### Reading
# - Alsberg and Day, *A Principle for Resilient Sharing of Distributed Resources* (1976), for primary-backup replication.
# - Ghemawat, Gobioff and Leung, *The Google File System* (2003), sections 2.4 and 3.1, for a master that appoints primaries.
# - GitHub, *October 21 post-incident analysis* (2018), for a failover that went wrong.
#
# In part b, you build servers that replicate synchronously and stay safe when the view service suspects them wrongly.
