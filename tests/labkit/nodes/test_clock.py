"""A handler's ``time`` and ``datetime`` are simulated. Without a clock, a node may only print them."""

import datetime
import sys
import time
import types

import pytest

from labkit import (
    CheckViolation,
    Register,
    System,
    debug,
    linearizable,
    model_check,
    node_harness,
    scenarios,
    simulate,
    verify,
    walks,
)
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.capture.print_capture import output_by_step
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from tests.labkit.testing.protocols import SETUP, Call
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

PROGRAM = """
import dataclasses, datetime, functools, random, secrets, time, uuid
from labkit import message
from tests.labkit.testing.protocols import Call, Store, User

@message
class Note:
    text: object

def dprint(*values):
    if DEBUG:
        print(*values)

DEBUG = True
{top}

class Server(Store):
    {member}
    def on_start(self):
        self.started = self.last = time.time()
        self.is_late = False

    def on_timer(self, name):
        pass

    def on_message(self, source, call):
        {line}
        super().on_message(source, call)
"""
SYSTEM = System.of(1, "Server", client="User", workload=SETUP["workload"], fifo=True)
JUDGE = linearizable(Register())


def source_of(line, top="", member=""):
    return PROGRAM.format(line=line, top=top, member=member)


@pytest.fixture
def own(monkeypatch):
    def load(source):
        module = types.ModuleType("own_store")
        del module.__spec__  # if it is None, Python 3.15 warns about each traceback through the module
        monkeypatch.setitem(sys.modules, module.__name__, module)
        exec(compile(source, "own_store.py", "exec"), vars(module))
        return module

    return load


def lab_program(source):
    loaded = Bundle(sections=(Section("cell 1", source),)).load()
    assert loaded.problems == []
    return LocalProgram(loaded.namespace)


@pytest.fixture(params=["own classes", "a lab's program"])
def program_of(request, own):
    if request.param == "own classes":
        return lambda source: LocalProgram.of(own(source).Server).with_own_values()
    return lab_program


LEASE = "class Lease:\n    clock: object = time.monotonic"
READINGS = {
    "module": ("time.time()",),
    "nanoseconds": ("time.time_ns() / 1e9",),
    "monotonic": ("time.monotonic()",),
    "imported name": ("now()", "from time import perf_counter as now"),
    "import in a function": ("now()", "def now():\n    from time import time\n    return time()"),
    "class attribute": ("self.now()", "", "now = time.time"),
    "static method": ("self.now()", "", "now = staticmethod(time.monotonic)"),
    "default argument": ("now()", "def now(clock=time.time): return clock()"),
    "keyword argument": ("now()", "def now(*, clock=time.time): return clock()"),
    "closure": ("now()", "now = (lambda clock: lambda: clock())(time.time)"),
    "helper object": ("CLOCK.now()", "class Clock:\n    def now(self): return time.time()\nCLOCK = Clock()"),
    "default factory": (
        "Entry().at",
        "@dataclasses.dataclass\nclass Entry:\n    at: float = dataclasses.field(default_factory=time.time)",
    ),
    "default factory of a message": (
        "Sent().at",
        "@message\nclass Sent:\n    at: float = dataclasses.field(default_factory=time.time)",
    ),
    "default of a field": ("Lease().clock()", f"@dataclasses.dataclass\n{LEASE}"),
    "frozen settings": (
        "L.clock()",
        f"@dataclasses.dataclass(frozen=True, slots=True)\n{LEASE}\nL = Lease()",
    ),
    "object in an object": (
        "APP.lease.clock()",
        f"import types\n@dataclasses.dataclass\n{LEASE}\nAPP = types.SimpleNamespace(lease=Lease())",
    ),
    "named tuple": (
        "L.clock()",
        f"import typing\n{LEASE.replace(':', '(typing.NamedTuple):', 1)}\nL = Lease()",
    ),
    "table": ("CLOCKS['wall'][0].time()", "CLOCKS = {'wall': [time]}"),
    "bound method": (
        "now()",
        "class Clock:\n    def now(self): return clock()\nclock = time.time\nnow = Clock().now",
    ),
    "method of an Enum": (
        "Role.LEADER.now()",
        "import enum\nclock = time.time\n"
        "class Role(enum.Enum):\n    LEADER = 1\n    def now(self): return clock()",
    ),
    "datetime": ("datetime.datetime.now().timestamp()",),
    "datetime class": ("D.now(datetime.UTC).timestamp()", "from datetime import datetime as D"),
    "partial": ("now().timestamp()", "now = functools.partial(datetime.datetime.now, tz=datetime.UTC)"),
}


class TestWithAClock:
    @pytest.mark.parametrize("name", READINGS)
    def test_every_way_to_read_it_gives_the_nodes_time(self, name, program_of):
        expression, *definitions = READINGS[name]
        node = node_harness(
            program_of(source_of(f"self.seen = {expression}", *definitions)), "Server", clients=["c1"]
        )
        node.pass_ms(90_250)
        node.deliver("c1", Call(1))
        assert node.observe()["seen"] == 90.25

    def test_a_librarys_name_for_the_clock_is_simulated_too(self, own):
        server = own(source_of("self.seen = timeit.default_timer()", "import timeit")).Server
        assert simulate(server, 1, **SETUP).observe("n1")["seen"] < 1

    def test_an_own_server_is_simulated_beside_a_loaded_client(self, own):
        server = own(source_of("self.seen = time.time()")).Server
        client = lab_program(source_of("pass", "class Caller(User): ...")).role("Caller")
        assert simulate(server, 1, **SETUP | {"client": client}).observe("n1")["seen"] < 1

    def test_a_stopwatch_never_measures_zero(self, program_of):
        line = "start = time.perf_counter(); self.rate = 1 / (time.perf_counter() - start)"
        node = node_harness(program_of(source_of(line)), "Server", clients=["c1"])
        node.deliver("c1", Call(1))
        assert node.observe()["rate"] == pytest.approx(1e6)

    def test_dates_and_formatted_times_are_simulated_too(self, program_of):
        line = (
            "self.seen = (str(datetime.date.today())[:7], time.strftime('%Y-%m'), time.gmtime().tm_yday, "
            "time.ctime()[-4:], time.strftime('%Y', time.gmtime(1e9)))"
        )
        node = node_harness(program_of(source_of(line)), "Server", clients=["c1"])
        node.pass_ms(40 * 86_400_000)
        node.deliver("c1", Call(1))
        assert node.observe()["seen"] == ("1970-02", "1970-02", 41, "1970", "2001")

    def test_monotonic_time_leaves_out_the_jumps_of_the_clock(self, program_of):
        line = "print(time.monotonic(), time.time())"
        system = System.of(1, "Server", client="User", workload={"c1": [("write", "x", 1)] * 12}, gap_ms=20)
        run = Simulation(program_of(source_of(line)), system)
        run.at(60, lambda: run.set_clock("n1", skew_ms=-5_000)).at(120, run.crash, "n1")
        run.at(120, run.restart, "n1").at(180, lambda: run.set_clock("n1", skew_ms=9_000))
        seen = []
        with output_by_step():
            run.run(1_000)
        for event in run.trace.of_kind("print"):
            monotonic, wall = map(float, event.data.split())
            assert monotonic == event.time_us / 1e6
            seen.append(round(wall - monotonic))
        assert sorted(set(seen), key=seen.index) == [0, -5, 9]

    @pytest.mark.parametrize("skew_ms", [-2_000, 2_000])
    def test_monotonic_clocks_differ_on_machines_with_an_initial_skew(self, skew_ms, own):
        server = own(source_of("self.seen = time.monotonic()")).Server
        run = simulate(server, 1, **SETUP, script=lambda run: run.set_clock("n1", skew_ms=skew_ms))
        assert 2 < run.observe("n1")["seen"] < 2.1

    def test_properties_and_observe_read_the_nodes_clock(self, own):
        member = "age = property(lambda self: time.time() - self.started)"
        member += "\n    def observe(self): return {'now': time.time()}"
        node = node_harness(own(source_of("pass", member=member)).Server, clients=["c1"])
        node.pass_ms(1_500)
        assert node.observe()["age"] == 1.5
        node.deliver("c1", Call(1))
        assert node.observe()["now"] == 1.5

    @pytest.mark.slow
    def test_a_lease_expires_and_the_debugger_repeats_it(self, own):
        module = own(source_of("call = Call(7) if time.time() - self.started > 0.1 else call"))
        run = simulate(module.Server, 1, **SETUP, gap_ms=200)
        assert run.history.operations[-1].result == 7
        assert [step.after for step in debug(run).steps if step.node == "n1"][-1].attributes["value"] == 7
        with pytest.raises(CheckViolation, match="not linearizable"):
            scenarios(module.Server, 1, **SETUP, gap_ms=200, judge=JUDGE)

    def test_the_learners_module_keeps_the_real_clock(self, own):
        module = own(source_of("now(); 1 / 0", "from time import time as now\ndef f():\n    import time"))
        assert "ZeroDivisionError" in simulate(module.Server, 1, **SETUP).violation.what
        assert (module.time, module.now) == (time, time.time)
        assert module.datetime is datetime


ONLY_PRINTED = {
    "print": ("print(time.time(), call)",),
    "helper": ("dprint(time.time(), call)",),
    "helper that is switched off": ("dprint(time.time(), call)", "DEBUG = False"),
    "formatted first": ("stamp = datetime.datetime.now().isoformat(); dprint(f'[{stamp}] {call}')",),
    "kept in an attribute": ("dprint(int(time.time() - self.last)); self.last = time.time()",),
    "rate since the start": ("dprint(1 / (time.time() - self.started))",),
    "rate by a stopwatch": ("start = time.perf_counter(); dprint(1 / (time.perf_counter() - start))",),
    "start before the run": ("dprint(time.time() - START)", "START = time.time()"),
    "printed only if slow": ("time.time() - self.last > 1 and dprint('slow')",),
}
PRINTED_AMID_RANDOMNESS = {
    "timer": "self.set_timer('t', random.uniform(1, 2))",
    "unique ids": "self.storage.save(id=uuid.uuid4().hex)",
    "coin": "self.storage.save(coin=secrets.choice('ab'))",
    "rare event": "secrets.randbelow(20) or self.storage.save(rare=True)",
}
DEPENDENT = {
    "saved": ("self.storage.save(at=time.time())",),
    "saved as text": ("self.storage.save(at=time.strftime('%H:%M'))",),
    "saved beside a unique id": ("self.storage.save(tag=(time.time(), uuid.uuid4().hex))",),
    "timer": ("self.set_timer('t', time.time() % 7)",),
    "lease": ("time.time() - self.started > 3_600 and self.storage.save(is_expired=True)",),
    "deadline from before the run": ("time.time() > END and self.storage.sync()", "END = time.time() + 5"),
    "called like a logger": ("self.info(time.time())", "", "def info(self, at): self.storage.save(at=at)"),
    "stored, and used by the next step": ("self.storage.save(at=self.last); self.last = time.time()",),
    "flag for the next step": ("self.is_late and self.storage.sync(); self.is_late = time.time() > 5",),
    "order of two readings": ("time.time() > self.last and self.storage.sync(); self.last = time.time()",),
    "beside a random timer": ("self.set_timer('t', random.uniform(1, 2)); self.storage.save(a=time.time())",),
}


def explore_in_a_lab(explore, source):
    options = {"count": 3} if explore is walks else {}
    check = Check("1.1", "a title", lambda program: explore(program, SYSTEM, judge=JUDGE, **options))
    return run_check(check, lab_program(source))


@pytest.fixture(autouse=True)
def _few_schedules(monkeypatch):
    monkeypatch.setattr("labkit.testing.seeded_runs.search_fallback.SCHEDULES_FOR_CLOCK", 3)


@pytest.mark.parametrize("explore", [model_check, walks])
class TestWithoutAClock:
    @pytest.mark.parametrize("name", ONLY_PRINTED)
    def test_a_printed_time_passes(self, name, explore, own):
        source = source_of(*ONLY_PRINTED[name])
        options = {"count": 3} if explore is walks else {}
        assert explore(own(source).Server, 1, **SETUP, judge=JUDGE, **options)
        verdict = explore_in_a_lab(explore, source)
        assert (verdict.status, verdict.causes) == ("passed", {})
        assert "skipped" not in verdict.evidence

    @pytest.mark.parametrize("name", DEPENDENT)
    def test_behaviour_that_depends_on_the_time_fails_and_names_the_line(self, name, explore, own):
        source = source_of(*DEPENDENT[name])
        with pytest.raises(CheckViolation, match=r"(?s)behaviour depends on the time.*own_store.py, line"):
            explore(own(source).Server, 1, **SETUP, judge=JUDGE)

    @pytest.mark.parametrize("name", DEPENDENT)
    def test_it_fails_a_labs_check_too(self, name, explore):
        def check(program):
            explore(program, SYSTEM, judge=JUDGE)
            walks(program, SYSTEM, count=3)  # a lab never relies on a search alone, which the grader skips

        verdict = run_check(Check("1.1", "a title", check), lab_program(source_of(*DEPENDENT[name])))
        assert verdict.status == "failed"
        assert "depends on the time" in verdict.what

    @pytest.mark.parametrize("attribute", ["is_late", "is_expired"])
    def test_a_condition_cannot_rest_on_the_time(self, attribute, explore, own):
        member = "is_expired = property(lambda self: time.time() - self.started > 5)"
        server = own(source_of("self.is_late = time.time() > 5", member=member)).Server
        with pytest.raises(CheckViolation, match=f"n1's attribute {attribute} depends on the time"):
            explore(server, 1, **SETUP, invariant=lambda run: not run.observe("n1")[attribute])

    def test_nor_can_it_if_only_a_property_reads_the_time(self, explore, own):
        source = source_of("pass", member="is_expired = property(lambda self: time.time() > 5)")
        server = own(source.replace("self.last = time.time()", "0")).Server
        with pytest.raises(CheckViolation, match="n1's attribute is_expired depends on the time"):
            explore(server, 1, **SETUP, invariant=lambda run: not run.observe("n1")["is_expired"])

    def test_a_condition_on_other_attributes_passes(self, explore, own):
        server = own(source_of(*ONLY_PRINTED["kept in an attribute"])).Server
        options = {"count": 3} if explore is walks else {}
        assert explore(server, 1, **SETUP, invariant=lambda run: run.observe("n1")["value"] != 2, **options)

    def test_a_printed_time_hides_no_bug(self, explore, own):
        server = own(source_of("dprint(time.time()); self.value = None")).Server
        with pytest.raises(CheckViolation, match="not linearizable"):
            explore(server, 1, **SETUP, judge=JUDGE)


@pytest.mark.parametrize("name", PRINTED_AMID_RANDOMNESS)
def test_randomness_is_not_taken_for_a_dependence_on_the_time(name):
    source = source_of(f"dprint(time.time()); {PRINTED_AMID_RANDOMNESS[name]}")
    check = Check("1.1", "a title", lambda program: walks(program, SYSTEM, judge=JUDGE, count=60))
    assert run_check(check, lab_program(source)).passed


def test_a_dependence_has_a_shrunk_counterexample_and_names_the_effect():
    verdict = explore_in_a_lab(walks, source_of(*DEPENDENT["lease"]))
    assert [step.step.kind for step in verdict.counterexample.steps] == ["invoke", "deliver"]
    assert verdict.counterexample.setup["kind"] == "schedule"
    assert "is_expired" in verdict.what.partition("If days pass between events:")[2]


def test_a_timed_run_may_read_a_time_stamp_before_walks_that_do_not(own):
    module = own(source_of(*ONLY_PRINTED["kept in an attribute"]))

    def check(program):
        scenarios(program, SYSTEM, runs=1, invariant=lambda run: run.observe("n1")["last"] >= 0)
        walks(program, SYSTEM, count=3, judge=JUDGE)

    assert verify(check, module.Server, module.User)


def test_a_report_shows_only_the_nodes_own_output():
    verdict = explore_in_a_lab(walks, source_of("print(round(time.time()))"))
    assert {line for _, lines in verdict.printed for line in lines} == {"0"}
