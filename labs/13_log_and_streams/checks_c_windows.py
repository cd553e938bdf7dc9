"""Public checks for lab 13c. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

import csv
from collections import Counter

from given_c_windows import (
    BATCH,
    DELAYS,
    EVENING,
    LATENESS_MINUTES,
    PATIENCE_MINUTES,
    VANS,
    Pull,
    Pulled,
    Scan,
    batch_result,
    clock,
    heard,
    morning,
    result,
    windows_of,
    work_of,
)

from labkit import (
    Bounds,
    Link,
    Requirement,
    System,
    Violation,
    calm,
    checks,
    expect,
    expect_equal,
    model_based_test,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import counted, dataset_path, trial

WATERMARKS = "Akidau et al. 2015, sections 1.3 and 2.3"
DEPOTS = ("north", "south", "west")

A_NUMBER = Requirement("watermark always returns a number")
TOTALS = Requirement("a window's total is the sum of the amounts of its events, except those that came too late")
NOT_EARLY = Requirement("a window has no result before the watermark reaches its end")
PUBLISHED = Requirement("a window has a result as soon as the watermark reaches its end", "on_watermark")
FRESH = Requirement("the latest result of a published window is its current total", "what you publish, and when")
ECONOMY = Requirement("after its first result, a window gets at most one correction for each further event")
COUNTED_ONCE = Requirement("the totals match the positions: no event is counted twice or skipped")


class Desk:
    """A listener by hand, and what it has read so far."""

    def __init__(self, program, role, depots=DEPOTS):
        self.node = node_harness(program, role, "t1", peers=depots)
        self.at = dict.fromkeys(depots, 0)

    def hear(self, depot, *scans):
        """The depot has these scans, minutes or (minute, amount), and they are read in one batch."""
        made = tuple(Scan(*scan) if isinstance(scan, tuple) else Scan(scan, 1) for scan in scans)
        self.node.deliver(depot, Pulled(self.at[depot], made))
        self.at[depot] += len(made)

    def sleep(self, depot):
        """The depot has had nothing new for a while."""
        self.node.fire(("idle", depot))

    def saw(self, name):
        """A public attribute of the node; a map as a dict."""
        seen = self.node.observe()[name]
        return dict(seen) if isinstance(seen, tuple) else seen


# -- 13.8 How far the day has come -------------------------------------------------------------------


def watermark_rule(got, before, wanted, has_idle):
    """Return the rule that a watermark has broken if it went from `before` to `got` instead of `wanted`."""
    if not isinstance(got, int | float):
        return A_NUMBER
    if got < before:
        return watermark_never_falls
    return leaves_out_the_idle if has_idle and got < wanted else waits_for_the_slowest


class Day(Desk):
    """Depots that report, fall silent and wake up, and where the watermark must be."""

    def __init__(self, program):
        super().__init__(program, "Listener")
        self.newest, self.asleep, self.mark = dict.fromkeys(DEPOTS, 0), set(), 0

    def expect_after(self, depot, minute):
        """The depot reports a scan of this minute."""
        self.hear(depot, minute)
        self.newest[depot] = max(self.newest[depot], minute)
        self.asleep.discard(depot)
        self._expect(f"{depot} reported an event at minute {minute}")

    def expect_asleep(self, depot):
        """The depot falls silent."""
        self.sleep(depot)
        self.asleep.add(depot)
        self._expect(f"{depot} became idle")

    def _expect(self, last):
        """What the watermark is, and what it must be; while all are idle, it may go on, but not beyond what is known."""
        got, awake = self.saw("mark"), [self.newest[depot] for depot in DEPOTS if depot not in self.asleep]
        known = ", ".join(f"{depot} {minute}{' (idle)' * (depot in self.asleep)}" for depot, minute in self.newest.items())
        if not awake:
            bounded = Requirement("while all depots are idle, the watermark does not pass the latest event time")
            has_fallen = isinstance(got, int | float) and got < self.mark
            good = isinstance(got, int | float) and self.mark <= got <= max(self.mark, *self.newest.values())
            expect(good,
                   f"all depots are idle, and the watermark moved from {self.mark} to {got}; it must not "
                "decrease or pass the latest event time",
                   rule=watermark_never_falls if has_fallen else bounded if got is not None else A_NUMBER)  # fmt: skip
            self.mark = got
            return
        before, self.mark = self.mark, max(self.mark, min(awake) - PATIENCE_MINUTES)
        expect(got == self.mark,
               f"{last}, and the latest event times are {known}. self.patience is {PATIENCE_MINUTES}. The watermark "
            f"was {before} and is now {got}, expected {self.mark}",
               rule=watermark_rule(got, before, self.mark, bool(self.asleep)))  # fmt: skip


class AnyDay:
    """Reports and silence, mixed by chance."""

    def __init__(self, program):
        self.day = Day(program)

    def report(self, draw):
        self.day.expect_after(draw.choice(DEPOTS), max(0, max(self.day.newest.values()) + draw.randint(-25, 15)))

    report_more = report_on = report

    def silence(self, draw):
        depot = draw.choice(DEPOTS)
        if depot not in self.day.asleep:
            self.day.expect_asleep(depot)


@checks("13.8", "the watermark trails the slowest active depot by self.patience", points=2)
def waits_for_the_slowest(program):
    day = Day(program)
    for depot, minute in (("north", 40), ("south", 30), ("west", 20), ("west", 50), ("north", 35), ("south", 90), ("north", 41)):
        day.expect_after(depot, minute)


@checks("13.8", "an idle depot does not hold back the watermark", points=2, look_at="how you use self.idle")
def leaves_out_the_idle(program):
    day = Day(program)
    day.expect_after("north", 40)
    day.expect_after("south", 60)
    day.expect_asleep("west")
    day.expect_after("north", 70)
    day.expect_asleep("north")
    day.expect_after("south", 80)
    desk = Desk(program, "Listener", ("d1", "d2", "d3", "d4", "d10"))
    for depot, minute in (("d2", 9), ("d10", 100), ("d4", 70), ("d1", 120), ("d3", 70)):
        desk.hear(depot, minute)
    for idle, slowest in (("d1", 9), ("d2", 70), ("d3", 70), ("d4", 100)):
        before = desk.saw("mark")
        desk.sleep(idle)
        expect(desk.saw("mark") == slowest - PATIENCE_MINUTES,
               f"the latest event times are {desk.saw('newest')}, and {sorted(desk.saw('idle'))} are idle; the "
            f"watermark is {desk.saw('mark')}, expected {slowest - PATIENCE_MINUTES}",
               rule=watermark_rule(desk.saw("mark"), before, slowest - PATIENCE_MINUTES, True))  # fmt: skip


@checks("13.8", "the watermark never decreases", points=2, look_at="how you use self.mark")
def watermark_never_falls(program):
    day = Day(program)
    day.expect_asleep("west")
    for depot, minute in (("north", 60), ("south", 70), ("west", 10), ("west", 30), ("north", 80), ("west", 90)):
        day.expect_after(depot, minute)
    for depot in DEPOTS:
        day.expect_asleep(depot)
    day.expect_after("south", 75)
    late, last = Desk(program, "LateListener", ("north",)), 0
    for minute, wanted in ((50, 95), (130, 110), (120, 110)):
        before = late.saw("mark")
        late.hear("north", minute)
        got = late.saw("mark")
        expect(got == wanted,
               "t1 started with self.mark = 95 and self.patience = 20, and the latest event time is "
            f"{max(minute, last)}; the watermark is {got}, expected {wanted}",
               look_at="where you get the previous watermark and the patience from",
               rule=watermark_rule(got, before, wanted, False))  # fmt: skip
        last = max(minute, last)
    model_based_test(program, AnyDay, nodes=10, longest=20)


# -- 13.9 The hour closes ----------------------------------------------------------------------------


class Hours(Desk):
    """One depot that reports, and what must have been said about each window.  The node's own watermark counts."""

    def __init__(self, program):
        super().__init__(program, "Tally", ("north",))
        self.counted, self.said, self.late = Counter(), {}, Counter()

    def expect_after(self, *scans):
        """A batch of these scans, as (minute, amount), is read."""
        before, new = self.saw("mark"), Counter()
        for minute, amount in scans:
            for window in windows_of(minute):
                if before - window > LATENESS_MINUTES:
                    self.late[window] += amount
                else:
                    self.counted[window] += amount
                    new[window] += 1
        self.hear("north", *scans)
        mark, published = self.saw("mark"), self.saw("published")
        came = " and ".join(f"{counted(amount, 'parcel')} at minute {minute}" for minute, amount in scans)
        told = f"a batch with {came} arrived; the watermark was {before} and is now {mark}. "
        got = {window: amount for window, amount in sorted(self.saw("too_late").items()) if amount}
        expect(got == self.late,
               f"{told}self.lateness is {LATENESS_MINUTES}; too_late is {got}, "
               f"expected {dict(sorted(self.late.items()))}", rule=counts_the_too_late)  # fmt: skip
        windows = self.saw("windows")
        for window, total in sorted(windows.items()):
            expect(total == self.counted[window],
                   f"{told}windows[{window}] is {total}, expected {self.counted[window]}", rule=TOTALS)  # fmt: skip
        for window in sorted(self.counted | self.late):
            is_lost = window <= mark and self.counted[window] and window not in windows and not published.get(window)
            expect(not is_lost, f"{told}windows[{window}] is missing, expected {self.counted[window]}", rule=TOTALS)
            self._expect_words(window, published.get(window, ()), new[window], mark, told)
        self.said = published

    def _expect_words(self, window, words, scans, mark, told):
        """What was said about a window: its total, once it is over; and once more at most for each late scan."""
        known, total = self.said.get(window, ()), self.counted[window]
        about = f"{told}published[{window}] is {words or 'missing'}"
        if window > mark:
            expect(not words, f"{about}, but the watermark has not reached the end of this window", rule=NOT_EARLY)
        elif total:
            expect(words,
                   f"{about}, but the watermark has reached the end of this window, whose total is {total}",
                   rule=PUBLISHED)  # fmt: skip
            expect(words[-1] == total, f"{about}, but the latest result should be {total}", rule=FRESH)
            most = len(known) + scans if known else max(1, scans)
            expect(len(words) <= most,
                   f"{about}, which is too many results: it was {known or 'missing'} before, and the batch "
                f"had {counted(scans, 'scan')} for this window",
                   rule=ECONOMY)  # fmt: skip


class AnyHours:
    """Scans that come in time, late and too late, mixed by chance."""

    def __init__(self, program):
        self.hours = Hours(program)

    def in_time(self, draw):
        self._hear(draw, -PATIENCE_MINUTES, 20)

    def late(self, draw):
        self._hear(draw, -110, 0)

    more_late = late

    def just_over(self, _draw):
        """The watermark reaches the end of the next window, and no more."""
        self.hours.expect_after((self.hours.saw("mark") // 30 * 30 + 30 + PATIENCE_MINUTES, 1))

    def after_a_break(self, draw):
        self._hear(draw, 40, 80)

    def _hear(self, draw, least, most):
        newest = self.hours.saw("mark") + PATIENCE_MINUTES
        scans = [(max(0, newest + draw.randint(least, most)), draw.randint(1, 9)) for _ in range(draw.randint(1, 3))]
        self.hours.expect_after(*scans)


@checks("13.9", "a window is published once, when the watermark reaches its end", points=2)
def publishes_when_it_is_over(program):
    hours = Hours(program)
    for scans in (((10, 2), (25, 3)), ((31, 4),), ((34, 1),), ((35, 1),), ((50, 1), (58, 5)), ((70, 1),), ((71, 2),), ((160, 3),), ((161, 3),)):
        hours.expect_after(*scans)
    desk = Desk(program, "Tally", ("north",))
    desk.hear("north", (70, 1), (40, 0))
    wanted = {window: (total,) for window, total in desk.saw("windows").items() if window <= desk.saw("mark")}
    expect(wanted.items() <= desk.saw("published").items(),
           f"windows is {desk.saw('windows')} and the watermark is {desk.saw('mark')}; published is "
        f"{desk.saw('published')}, expected {wanted}",
           rule=PUBLISHED)  # fmt: skip


@checks("13.9", "a late event triggers a correction", points=2, source=WATERMARKS)
def corrects_for_the_late(program):
    hours = Hours(program)
    for scans in (((10, 2), (40, 3)), ((65, 1),), ((50, 4),), ((55, 5), (56, 6)), ((65, 1),), ((31, 1),)):
        hours.expect_after(*scans)
    hours = Hours(program)
    for scans in (((100, 1),), ((80, 2),), ((81, 3), (85, 1))):
        hours.expect_after(*scans)
    hours.expect_after((82, 4), (140, 1))  # one batch corrects a window and makes it final
    hours.expect_after((200, 1), (110, 2))
    late = Desk(program, "LateTally", ("north",))
    late.hear("north", (88, 2))
    windows, published = late.saw("windows"), late.saw("published")
    what = (
        "t1 started at watermark 95 with a published total of 7 in window 90 and a total of 4 in "
        "window 120; then 2 parcels at minute 88 arrived"
    )
    expect(windows in ({90: 9, 120: 6}, {120: 6}),
           f"{what}. windows is {windows}, expected { ({90: 9, 120: 6}) }",
           look_at="any totals that you keep outside self.windows", rule=TOTALS)  # fmt: skip
    expect_equal(
        published,
        {90: (5, 7, 9)},
        f"{what}. published is wrong",
        look_at="any record of published windows that you keep outside self.published",
    )


@checks("13.9", "too_late counts an event exactly when the watermark is more than self.lateness past the window's end",
        points=3)  # fmt: skip
def counts_the_too_late(program):
    hours = Hours(program)
    for scans in (((10, 2), (40, 3)), ((85, 1),), ((41, 4),), ((86, 1),), ((42, 5),), ((26, 5), (27, 6)), ((200, 1),), ((26, 1),), ((110, 1),)):
        hours.expect_after(*scans)
    late = Desk(program, "LateTally", ("north",))
    late.hear("north", (25, 3))
    got = {window: amount for window, amount in late.saw("too_late").items() if amount}, late.saw("published").get(60)
    expect(got == ({30: 3}, (3,)),
           "t1 has watermark 95 and self.lateness = 40, and 3 parcels at minute 25 arrived; too_late is "
        f"{got[0]} and published[60] is {got[1]}, expected {{30: 3}} and (3,)",
           look_at="where you get the allowed lateness from, and the event's other window")  # fmt: skip
    model_based_test(program, AnyHours, nodes=15, longest=15)


# -- 13.10 As if nothing had happened ------------------------------------------------------------------

KEPT = ("mark", "positions", "newest", "windows", "published", "too_late")


class Night:
    """A tally that crashes, and depots that answer what it asks for."""

    def __init__(self, program, depots=DEPOTS[:2]):
        self.program, self.depots, self.lists = program, depots, {depot: [] for depot in depots}
        self.node = node_harness(program, "SafeTally", "t1", peers=depots)

    def read(self, depot, *scans):
        """The depot has these scans, too, as (minute, amount), and answers what the node asked for."""
        self.lists[depot] += scans
        offset = self.node.sent_to(depot, Pull).offset
        scans = tuple(Scan(*scan) for scan in self.lists[depot][offset:][:BATCH])
        self.disk_before, before = dict(self.node.storage), self.moment()
        self.node.deliver(depot, Pulled(offset, scans))
        self.moments = before, self.moment()

    def crash_in_between(self, saves_done):
        """It crashed while it handled the last message, after so many of its saves."""
        saves = [effect[1] for effect in self.node.effects if effect[0] == "save"]
        disk = self.disk_before
        for fields in saves[:saves_done]:
            disk = disk | fields
        self.node = node_harness(self.program, "SafeTally", "t1", peers=self.depots, storage=disk)

    def seen(self, name):
        """A public attribute; maps without what is empty."""
        value = self.node.observe()[name]
        return {key: one for key, one in sorted(value) if one} if isinstance(value, tuple) else value

    def moment(self):
        """All that a snapshot has."""
        return {name: self.seen(name) for name in KEPT}

    def expect_one_moment(self):
        """After a crash in the middle of a batch, it is what it was before that, or after."""
        got = self.moment()
        if got not in self.moments:
            before, after = self.moments
            new = ", ".join(name for name in KEPT if before[name] != after[name] and got[name] == after[name]) or "nothing"
            old = ", ".join(name for name in KEPT if before[name] != after[name] and got[name] != after[name])
            expect(
                False,
                f"t1 crashed during a batch and restored an inconsistent state: {new} from after the "
                f"batch, but {old} from before it",
            )

    def expect_back(self):
        """After a crash and a restart, it is what it was."""
        before = self.moment()
        self.node.restart()
        for name, wanted in before.items():
            got = self.seen(name)
            expect(got == wanted,
                   f"{name} was {wanted} before the crash, but is {got} after the restart",
                   rule=comes_back, look_at=f"how snapshot saves `{name}`, and how restore reads it")  # fmt: skip

    def expect_whole(self, after):
        """What it has counted fits what it has read."""
        positions = dict(self.node.observe()["positions"])
        read = [scan for depot in self.depots for scan in self.lists[depot][: positions.get(depot, 0)]]
        got, wanted = result(self.node.observe()), batch_result(read)
        where = " and ".join(f"{offset} scans from {depot}" for depot, offset in positions.items())
        expect_equal(
            got,
            wanted,
            f"{after}. According to its positions, t1 has read {where}; its totals are wrong",
            rule=COUNTED_ONCE,
        )


class AnyNight:
    """Reports, silence and crashes, mixed by chance."""

    def __init__(self, program):
        self.night = Night(program)

    def report(self, draw):
        newest = max((minute for scans in self.night.lists.values() for minute, _ in scans), default=0)
        new = [(max(0, newest + draw.randint(-60, 20)), draw.randint(1, 9)) for _ in range(draw.randint(1, 3))]
        self.night.read(draw.choice(self.night.depots), *new)
        self.night.expect_whole("t1 processed a batch")

    report_more = report_on = report

    def silence(self, draw):
        timer = ("idle", draw.choice(self.night.depots))
        if timer in self.night.node.timers:
            self.night.node.fire(timer)
            self.night.expect_whole("a depot became idle")

    def crash(self, _draw):
        self.night.expect_back()

    def crash_while_it_reads(self, draw):
        self.report(draw)
        self.night.crash_in_between(draw.randint(0, 2))
        self.night.expect_one_moment()
        self.night.expect_whole("t1 crashed during a batch")


@checks("13.10", "a restart restores the state of the last checkpoint", points=2)
def comes_back(program):
    night = Night(program)
    expect(night.seen("mark") == 0,
           f"on the first start there is no checkpoint; mark is {night.seen('mark')}, expected 0",
           rule=Requirement("on the first start, restore leaves the state as it is"))  # fmt: skip
    night.expect_back()
    for depot, *scans in (("north", (10, 2), (70, 1)), ("south", (20, 3), (80, 1)), ("north", (150, 1)), ("south", (150, 4)), ("south", (15, 5))):
        night.read(depot, *scans)
        night.expect_back()
    night.node.fire(("idle", "south"))
    night.expect_back()
    night.node.fire(("idle", "south"))
    for depot, minute in (("north", 200), ("south", 160)):
        night.read(depot, (minute, 1))
    night.expect_back()
    night = Night(program, DEPOTS)
    for depot, *scans in (("north", (40, 2), (70, 1)), ("south", (75, 1)), ("west", (66, 1)), ("north", (50, 4)), ("south", (51, 1))):
        night.read(depot, *scans)
        night.expect_back()
    night.node.fire(("idle", "west"))  # the watermark advances, although no position changes
    night.expect_back()
    night.expect_back()


@checks("13.10", "a crash at any point leaves a consistent checkpoint", points=3,
        look_at="what is on disk after each call of self.storage.save")  # fmt: skip
def keeps_one_moment(program):
    for saves_done in range(4):
        night = Night(program)
        night.read("north", (70, 1))
        night.read("south", (80, 2))
        night.crash_in_between(saves_done)
        night.expect_one_moment()
        night.expect_whole("t1 crashed during a batch")
    for saves_done in range(1, len(KEPT)):
        night = Night(program, DEPOTS[:1])
        night.read("north", (10, 1), (70, 1))
        night.read("north", (5, 2), (50, 3), (100, 4))  # changes every part of the state
        night.crash_in_between(saves_done)
        night.expect_one_moment()
    model_based_test(program, AnyNight, nodes=12, longest=20)


# -- Part W: the stream and the batch --------------------------------------------------------------------

MEMBERS = {"t1": "SafeTally", "north": "Depot", "south": "Depot"}


def same_as_batch(run):
    """Once all is read, the last word on each window, with what came too late for it, must be the batch's total."""
    lists, view = {depot: run.observe(depot).get("scans") for depot in VANS}, run.observe("t1")
    positions = dict(view.get("positions", ()))
    if any(not scans or positions.get(depot) != len(scans) for depot, scans in lists.items()):
        return None
    wanted = batch_result((scan.minute, scan.amount) for scans in lists.values() for scan in scans)
    got = result(view)
    odd = next((window for window in sorted(got.keys() | wanted) if got.get(window) != wanted.get(window)), None)
    what = (
        f"all events have been read; for the window ending at {clock(odd or 0)}, the latest result plus "
        f"too_late is {got.get(odd, 0)}, but the batch total is {wanted.get(odd, 0)}"
    )
    return None if odd is None else Violation("the streaming result equals the batch result", what)


def power_cuts(scans_of):
    """Plays a morning with scans drawn by `scans_of`, some delays, a tally that crashes all the time, and a broken line."""

    def play(run):
        draw = seeded_random(run.seed)
        reports = heard(scans_of(draw), draw.choice(sorted(DELAYS)), draw.random())
        for at, depot, minute, amount in (*reports, *((250, depot, EVENING, 0) for depot in VANS)):
            run.at(2 * at, run.invoke, VANS[depot], "report", depot, ((minute, amount),))
        run.at(draw.randrange(50, 150), run.isolate, draw.choice(sorted(VANS))).at(350, run.heal)
        for time_ms in range(20, 600, 40):
            if draw.random() < 0.7:
                run.at(time_ms, run.crash_within, "t1", draw.randrange(6))
            else:
                run.at(time_ms, run.crash, "t1")
            run.at(time_ms + 30, run.restart, "t1")
        run.run(620)
        calm(run)
        run.run_until(lambda: is_over(run), 6_000)
        expect(is_over(run),
               "5 s after the last fault, t1 has not read all events, or its watermark is not advancing",
               rule=Requirement("the tally catches up once the faults have ended"))  # fmt: skip

    return play


def is_over(run):
    """Has the tally seen the evening of both depots?"""
    return run.observe("t1").get("mark", 0) > EVENING / 2


def cafe_orders(_draw):
    """The café's orders as (minute, cents)."""
    with dataset_path("cafe_orders").open(encoding="utf-8", newline="") as file:
        return [(int(row["minute"]), int(row["price_cents"])) for row in csv.DictReader(file)]


@checks("13.W", "no event is lost or counted twice under model checking", points=3)
def same_in_any_order(program):
    reports = [(0, "north", 10, 1), (0, "south", 95, 2), (0, "south", 20, 4)]
    small = System.of(MEMBERS, client="Van", workload=work_of(reports, size=2))
    model_check(program, small, Bounds(restarts=1, cuts=True, states_max=trial().count(20_000)), "three scans")


@checks("13.W", "the streaming result equals the batch result despite crashes", points=4)
def same_as_the_batch(program):
    vans = System.of(MEMBERS, client="Van", workload=dict.fromkeys(VANS.values(), ()))
    link = Link(delay_ms=(1, 8), loss=0.05, duplication=0.1)
    for scans_of, runs in ((lambda draw: morning(draw.random(), 40), 50), (cafe_orders, 5)):
        scenarios(program, vans, power_cuts(scans_of), runs=runs, link=link, judge=same_as_batch, needs=("restart",))
