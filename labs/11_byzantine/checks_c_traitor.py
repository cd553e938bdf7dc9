"""Lab 11c, public checks.  The grader reruns them with other seeds, and adds hidden checks."""

from __future__ import annotations

from random import Random

from checks import INVARIANTS, PROGRESS, X, Y, commit, lines, names, order, prepare, primary_of, replica
from checks_b_next_view import change
from given import CHECKPOINT, WINDOW, Checkpoint, Commit, NewView, Prepare, PrePrepare, Seal, Stable, digest

from labkit import (
    CheckViolation,
    Link,
    Requirement,
    System,
    Walk,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import RAISED, Experiment, Unwritten, random_walk, trial

ATTACKS = 200

STABLE_FIELDS = Requirement(
    "a Stable has the sequence number, the digest and the signatures of the matching Checkpoints",
)
IGNORES_OLD = Requirement(
    "a Checkpoint at or below the stable checkpoint is ignored, and not recorded",
    look_at="how you compare its sequence number with self.stable.number, and what runs before that",
)
MARKS = Requirement("self.marks holds exactly the Checkpoints after the stable checkpoint")


# -- 11.8 Forgetting -------------------------------------------------------------------------------


def checkpoint(by, number, state="state"):
    """This replica's Checkpoint."""
    return Checkpoint(number, state, Seal(by, digest((number, state))))


def make_stable(node, number, voters, state="state"):
    """Deliver a quorum of Checkpoints.  n2 may wait for its own, so that must have arrived by the end."""
    for voter in voters:
        node.deliver(voter, checkpoint(voter, number, state))
    got = node.observe()["stable"].number
    expect(
        got == number,
        f"n2 has executed sequence number {number}, and has handled matching Checkpoints for it from "
        f"{', '.join(voters)}, in that order; its stable checkpoint is {got}, expected {number}",
        rule=stable_by_quorum,
    )


@checks(
    "11.8",
    "a checkpoint that the replica has reached is stable exactly when a quorum has sent matching Checkpoints",
    points=3,
    look_at="which Checkpoints you record, keep and count together, and how many you require",
)
def stable_by_quorum(program):
    for count in (4, 7, 5, 6):
        node, enough = replica(program, "Skipping", count=count), program.call("quorum", count)
        voters = ["n2", *(name for name in names(count) if name != "n2")]
        for voter in voters[: enough - 1]:
            node.deliver(voter, checkpoint(voter, CHECKPOINT))
            node.deliver(voter, checkpoint(voter, CHECKPOINT))
        other = voters[enough - 1]
        node.deliver(other, checkpoint(other, CHECKPOINT, "another state"))
        node.deliver(other, checkpoint(other, 2 * CHECKPOINT))
        got = node.observe()["stable"]
        expect(got.number == 0,
               f"the quorum size is {enough} of {count}, and only {enough - 1} distinct replicas sent "
               f"matching Checkpoints for {CHECKPOINT}, but n2's stable checkpoint is {got.number}")  # fmt: skip
        last = voters[enough - 1]
        node.deliver(last, checkpoint(last, CHECKPOINT))
        got = node.observe()["stable"]
        sealed = {seal.by for seal in got.seals}
        expect(
            got.number == CHECKPOINT and len(sealed) >= enough,
            f"{enough} of {count} replicas sent matching Checkpoints for {CHECKPOINT}; self.stable is "
            f"{got}, expected a Stable with that sequence number and their signatures",
            rule=STABLE_FIELDS if got.number else None,
        )
    node, senders, low = replica(program, "Skipping"), {}, 0
    for voter, number, state in (
        ("n1", 10, "false"), ("n3", 20, "b"), ("n3", 10, "a"), ("n4", 20, "b"), ("n4", 10, "a"), ("n2", 10, "a"),
        ("n3", 90, "d"), ("n1", 30, "c"), ("n2", 20, "b"), ("n2", 90, "d"), ("n2", 100, "e"), ("n1", 90, "d"),
        ("n3", 30, "c"),
    ):  # fmt: skip
        node.deliver(voter, checkpoint(voter, number, state))
        senders.setdefault((number, state), []).append(voter)
        got = node.observe()["stable"]
        if len(senders[number, state]) == 3:
            low, seals = number, {checkpoint(by, number, state).seal for by in senders[number, state]}
            expect(
                (got.number, got.digest, set(got.seals)) == (number, state, seals),
                f"the senders of each (sequence number, digest) are {senders}; self.stable is {got}, expected "
                f"sequence number {number}, digest {state!r} and the signatures of those three senders",
                rule=STABLE_FIELDS if got.number == number else None,
            )
        expect(got.number == low,
               f"the senders of each (sequence number, digest) are {senders}; the stable checkpoint is "
               f"{got.number}, expected {low}")  # fmt: skip
    make_stable(replica(program, "Skipping"), CHECKPOINT, ("n1", "n3", "n4", "n2"))


@checks(
    "11.8",
    "exactly the protocol state up to the stable checkpoint is discarded",
    points=3,
    look_at="which entries you keep, and which part of each key is the sequence number",
)
def forgets_the_past(program):
    node = replica(program, "Skipping")
    for number in (CHECKPOINT - 1, CHECKPOINT, CHECKPOINT + 1):
        order(node, X, number)
        for voter in ("n3", "n4"):
            node.deliver(voter, prepare(voter, X, number=number))
        commit(node, "n3", X, number)
    node.deliver("n4", checkpoint("n4", CHECKPOINT + 1))
    make_stable(node, CHECKPOINT, ("n1", "n3", "n2"))
    seen = node.observe()
    for name, numbers in (("orders", dict(seen["orders"])), ("prepared", dict(seen["prepared"])), ("votes", {key[2] for key, _ in seen["votes"]}),
                          ("marks", {key[0] for key, _ in seen["marks"]})):  # fmt: skip
        expect(set(numbers) == {CHECKPOINT + 1},
               f"checkpoint {CHECKPOINT} is stable; self.{name} has sequence numbers {sorted(numbers)}, "
               f"expected [{CHECKPOINT + 1}]")  # fmt: skip
    busy = replica(program, "Skipping")
    for number in range(1, CHECKPOINT + 3):
        order(busy, X, number)
        for voter in ("n3", "n4"):
            busy.deliver(voter, prepare(voter, X, number=number))
            commit(busy, voter, X, number)
    make_stable(busy, CHECKPOINT, ("n1", "n3", "n4"), digest((X,)))
    got = sorted(dict(busy.observe()["prepared"]))
    expect(
        got == [CHECKPOINT + 1, CHECKPOINT + 2],
        f"n2 had executed up to {CHECKPOINT + 2} when checkpoint {CHECKPOINT} became stable; "
        f"self.prepared has {got}, expected [{CHECKPOINT + 1}, {CHECKPOINT + 2}], which a view change "
        "would need",
        look_at="the sequence number up to which you prune",
    )
    node.deliver("n1", checkpoint("n1", CHECKPOINT))
    for voter in names():
        node.deliver(voter, checkpoint(voter, CHECKPOINT - 1, "old"))
    got, marks = node.observe()["stable"], sorted({key[0] for key, _ in node.observe()["marks"]})
    expect(
        isinstance(got, Stable) and got.number == CHECKPOINT,
        f"checkpoint {CHECKPOINT} was stable, but older Checkpoints changed self.stable to {got.number}",
        rule=IGNORES_OLD,
    )
    expect(
        marks == [CHECKPOINT + 1],
        f"late Checkpoints arrived after checkpoint {CHECKPOINT} was stable; self.marks has sequence "
        f"numbers {marks}, expected [{CHECKPOINT + 1}]",
        rule=IGNORES_OLD,
    )
    got = [request.text for request in busy.observe()["book"]]
    expect(
        got == ["x"],
        f"n2 had executed x when checkpoint {CHECKPOINT} became stable; its log is {got}, expected ['x']",
        rule=Requirement("garbage collection does not change the log"),
    )
    node = replica(program, "Skipping")
    for number in (1, CHECKPOINT, CHECKPOINT + 1):
        for view in (0, 1, 2 * CHECKPOINT):
            node.deliver("n3", prepare("n3", X, view, number))
            commit(node, "n3", X, number, view)
    wanted = {key for key, _ in node.observe()["votes"] if key[2] > CHECKPOINT}
    make_stable(node, CHECKPOINT, ("n2", "n3", "n4"))
    got = {key for key, _ in node.observe()["votes"]}
    expect(got == wanted,
           f"n2 had votes from three views, without any pre-prepare, when checkpoint {CHECKPOINT} became "
           f"stable; the keys of self.votes are {sorted(got)}, expected {sorted(wanted)}")  # fmt: skip


def collectable(node):
    """Return the entries that a stable checkpoint prunes, as {attribute: {key: (sequence number, value)}}."""
    seen = node.observe()
    numbers = {"orders": lambda key: key, "prepared": lambda key: key, "votes": lambda key: key[2]}
    return {name: {key: (number(key), value) for key, value in seen[name]} for name, number in numbers.items()}


def prunes_in_any_order(program, count):
    """Fill the window in several views, skip some checkpoints, and compare the state after each Checkpoint."""
    node, draw, enough = replica(program, "Skipping", "n4", count), Random(count), program.call("quorum", count)
    peers, view, low, marks = sorted(set(names(count)) - {"n4"}), 0, 0, {}
    for later, jump in ((None, 2), (1, 1), (None, 4), (2, 3)):
        goal = low + jump * CHECKPOINT
        for number in sorted({low + 1, goal - CHECKPOINT + 1, goal, goal + 1, *draw.sample(range(low + 1, low + WINDOW), 3)}):
            node.deliver(primary_of(view, count), PrePrepare(view, number, X))
            for voter in peers[: draw.choice((1, count, count))]:
                node.deliver(voter, prepare(voter, X, view, number))
            commit(node, peers[0], X, number, view + draw.choice((0, 1)))
        if later:
            view = later
            node.deliver(primary_of(view, count), NewView(view, tuple((by, change(by, view=view)) for by in peers), ()))
        told = [(voter, goal, "state") for voter in peers]
        told += [(peers[0], goal, "false"), (peers[1], goal + CHECKPOINT, "state"), (peers[1], goal - CHECKPOINT, "state")]
        wanted = collectable(node)
        told = draw.sample(told, len(told))
        told.insert(draw.randrange(enough), ("n4", goal, "state"))  # before the others form a quorum
        for voter, number, state in told:
            node.deliver(voter, checkpoint(voter, number, state))
            if number > low:
                marks.setdefault((number, state), set()).add(voter)
                low = number if len(marks[number, state]) >= enough else low
            marks = {key: senders for key, senders in marks.items() if key[0] > low}
            story = f"{voter} sent a Checkpoint for {number}, and the latest one with a quorum of {enough} is {low}"
            seen = node.observe()
            expect(
                seen["stable"].number == low,
                f"{story}; n4's stable checkpoint is {seen['stable'].number}",
                rule=stable_by_quorum,
            )
            got = {key: set(dict(seals)) for key, seals in seen["marks"]}
            expect_equal(got, marks, f"{story}; the senders in self.marks are wrong", rule=MARKS)
            for name, entries in collectable(node).items():
                kept = {key: entry for key, entry in wanted[name].items() if entry[0] > low}
                expect(
                    entries == kept,
                    f"{story}; the keys of self.{name} are {list(entries)}, expected {list(kept)} with their "
                    "values unchanged",
                    rule=forgets_the_past,
                )


@checks(
    "11.8",
    "a stable checkpoint discards all earlier state, however far back, and no later state",
    points=2,
    look_at="which entries you keep",
)
def skips_checkpoints(program):
    node, low = replica(program, "Skipping"), 2 * CHECKPOINT
    for number in range(1, low + 2):
        order(node, X, number)
    node.deliver("n3", prepare("n3", X, number=low + 2, view=1))
    for state in ("state", "another state"):
        node.deliver("n1", checkpoint("n1", CHECKPOINT, state))
    make_stable(node, low, ("n1", "n2", "n4"))
    seen = node.observe()
    told = f"checkpoint {low} became stable, although checkpoint {CHECKPOINT} never did"
    expect(sorted(dict(seen["orders"])) == [low + 1],
           f"{told}; self.orders has sequence numbers {sorted(dict(seen['orders']))}, expected [{low + 1}]")  # fmt: skip
    expect(not seen["marks"], f"{told}; self.marks still has {seen['marks']}")
    expect(low + 2 in {key[2] for key, _ in seen["votes"]},
           f"{told}; n2 discarded n3's Prepare for sequence number {low + 2} in view 1, which it still "
           "needs")  # fmt: skip
    for count in (4, 6):
        prunes_in_any_order(program, count)


@checks("11.8", "protocol state stays bounded while the log grows", points=2, invariants=INVARIANTS)
def stays_small(program):
    def play(run):
        run.run(9_000)
        done = sum(op.outcome == "ok" for op in run.history)
        expect(
            done > 2 * WINDOW,
            f"only {done} of 120 requests completed within 9 s; the window of {WINDOW} sequence numbers must "
            "advance with the stable checkpoint",
            rule=Requirement("requests keep completing after the first window is used up"),
        )
        for name in names():
            seen = run.observe(name)
            for part in ("orders", "prepared", "votes", "marks"):
                expect(len(seen[part]) <= 3 * WINDOW,
                       f"after {done} requests, self.{part} on {name} has {len(seen[part])} entries")  # fmt: skip

    scenarios(program, System.of(4, "TidyReplica", client="Asker", workload=lines(each=60)), play, runs=2, link=Link(delay_ms=(1, 5)))


# -- 11.9 Lying ------------------------------------------------------------------------------------


def among(*honest):
    """Your traitor in the place of the first primary, these beside it, and two clients with a request each."""
    nodes = {"n1": "Traitor"} | {f"n{number}": role for number, role in enumerate(honest, 2)}
    return System.of(nodes, client="Asker", workload=lines(each=1))


HINTS = (
    "whether you send pre-prepares that pass the conditions of exercise 11.2, for requests that a client signed",
    "which request n2 and n3 each get at one sequence number",
    "the Commits that n2 and n3 each need: their senders, view, sequence number and digest",
)


def how_far(run):
    """How far the traitor's orders came in view 0: the place of a hint above, how many took one, and in words."""
    name, took, done = {}, {"n2": {}, "n3": {}}, {"n2": set(), "n3": set()}
    for event in run.trace.of_kind("send", "deliver"):
        said = event.data
        if isinstance(said, PrePrepare) and event.node == "n1":
            name[digest(said.request)] = f"{said.request.client}'s request"
        elif isinstance(said, Prepare) and event.kind == "send" and event.node in took and said.view == 0:
            took[event.node][said.number] = said.digest
        elif isinstance(said, Commit) and event.kind == "deliver" and event.node in took and said.view == 0:
            done[event.node].add((said.number, said.digest))
    orders = [(id, number, what) for id in took for number, what in took[id].items()]
    if not orders:
        return 0, 0, "neither n2 nor n3 accepted a pre-prepare from you"
    apart = [number for number in took["n2"] if took["n3"].get(number, took["n2"][number]) != took["n2"][number]]
    told = [one for one in orders if one[1] in apart[:1]] or orders[:2]
    text = ", and ".join(f"{id} accepted {name.get(what, 'a request')} at sequence number {number}" + (
        "" if not apart else " and received a Commit for it" if (number, what) in done[id] else " but received no Commit for it")
        for id, number, what in told)  # fmt: skip
    return (2 if apart else 1), len(told), text


def expect_divergence(program):
    """Expect the attack to make two of three replicas diverge in some schedule."""
    experiment, best = Experiment(program, among("Gullible", "Gullible")), (0, 0, "")
    for turn in range(ATTACKS):
        world, taken = random_walk(experiment, f"{trial().seed}/{turn}", Walk(steps_max=60))
        broken = world.violation
        best = max(best, how_far(world))
        world.close()
        if broken and broken.is_unwritten:
            raise Unwritten(broken.what)
        expect(not broken or broken.rule != RAISED,
               f"a handler raised an exception: {broken and broken.what}")  # fmt: skip
        if broken:
            trial().evidence.append(f"n2 and n3 executed different requests after {len(taken)} steps")
            return
    expect(
        False,
        f"with three replicas, n2 and n3 did not execute different requests in any of {ATTACKS} schedules. "
        f"In the closest attempt in view 0, {best[-1]}",
        look_at=HINTS[best[0]],
        rule=breaks_three,
    )


@checks("11.9", "with three replicas, the attack makes two correct replicas diverge", points=4)
def breaks_three(program):
    expect_divergence(program)
    try:
        node = node_harness(program, "Traitor", "n1", peers=names()[1:], clients=("c1", "c2"))
        for request in (X, Y):
            node.deliver(request.client, request)
    except CheckViolation as error:
        raise CheckViolation(f"the attack must also run as one of four replicas, but {error.what}") from None


@checks("11.T", "with four replicas, the same attack fails", points=4, invariants=INVARIANTS)
def four_endure_it(program):
    for limits in (Walk(steps_max=90), Walk(steps_max=120, timers=6, demotions=3)):
        walks(program, among("Replica", "Replica", "Replica"), count=200, limits=limits)
    expect_divergence(program)  # withstanding an attack that does not even break three replicas shows nothing


@checks("11.T", "clients make progress despite the attack", points=2, invariants=INVARIANTS)
def clients_go_on(program):
    def play(run):
        run.run(8_000)
        done = [op for op in run.history if op.outcome == "ok"]
        expect(
            len(done) == len(run.history) >= 6,
            f"with your attacker as the first primary, {len(done)} of {len(run.history)} writes "
            "completed within 8 s",
            rule=PROGRESS,
        )

    system = System.of({"n1": "Traitor", **dict.fromkeys(("n2", "n3", "n4"), "TidyReplica")}, client="Asker", workload=lines(each=3))
    scenarios(program, system, play, runs=4, link=Link(delay_ms=(1, 15)))

    def play_long(run):
        def done():
            return sum(op.outcome == "ok" for op in run.history)

        run.run_until(lambda: done() == 2 * each, 30_000)
        expect(
            done() == 2 * each,
            f"with your attacker as the first primary, {done()} of {2 * each} writes completed within 30 s; "
            f"more than {WINDOW} need a stable checkpoint, even if the attacker sends no Checkpoints",
            rule=PROGRESS,
        )

    each = (WINDOW + 2 * CHECKPOINT) // 2
    system = System.of({"n1": "Traitor", **dict.fromkeys(("n2", "n3", "n4"), "TidyReplica")}, client="Asker", workload=lines(each=each))
    scenarios(program, system, play_long, runs=1, link=Link(delay_ms=(1, 15)))
