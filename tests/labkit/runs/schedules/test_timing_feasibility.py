"""Whether a schedule is feasible in time, for shrunk timed runs and for handwritten schedules."""

from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.inspection.tracebacks import origin
from labkit.nodes.message import message
from labkit.nodes.node import Client, Node
from labkit.nodes.system import System
from labkit.reports.shrinking.shrink import counterexample, shrink
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.runs.schedules.timing_feasibility import Pace, fits, pace_of
from labkit.runs.simulator.simulation import Simulation


@message
class Hello:
    pass


class Patient(Node):
    """Sends a greeting after 10 ms, and fails if a greeting arrives after its 100 ms timeout."""

    def on_start(self):
        self.soon = self.late = False
        self.set_timer("soon", 10)
        self.set_timer("late", 100)

    def on_timer(self, name):
        assert name == "soon" or self.soon, "100 ms were over before 10 ms"
        setattr(self, name, True)
        if name == "soon":
            self.broadcast(Hello())

    def on_message(self, source, message):
        assert not self.late, "too late"


PROGRAM, SYSTEM = LocalProgram({"Patient": Patient, "Hello": Hello}), System.of(2, "Patient")
PACE = Pace(1_000, 200_000, 0, 0)
SOON, LATE = (ScheduleStep("timer", "n1", None, name) for name in ("soon", "late"))


def is_feasible(*steps, pace=PACE):
    return fits(Experiment(PROGRAM, SYSTEM).replay(steps)[0].trace, pace)


def test_timers_fire_in_deadline_order():
    assert is_feasible(SOON, LATE)
    assert not is_feasible(LATE)
    assert is_feasible(ScheduleStep("start", "n1"), SOON), "a crash ends a timer"


def test_a_message_delay_cannot_exceed_the_observed_maximum():
    greeted = ScheduleStep("deliver", "n2", "n1", Hello())
    other = [ScheduleStep("timer", "n2", None, name) for name in ("soon", "late")]
    assert is_feasible(*other[:1], SOON, LATE, other[1], greeted)
    assert not is_feasible(*other[:1], SOON, LATE, other[1], greeted, pace=Pace(1_000, 50_000, 0, 0))


def test_a_message_on_a_slow_link_has_that_links_delay():
    run = Simulation(PROGRAM, SYSTEM, seed=1)
    run.set_link("n1", "n2", delay_ms=(50, 60))
    run.run(90)
    there, back = ScheduleStep("deliver", "n2", "n1", Hello()), ScheduleStep("deliver", "n1", "n2", Hello())
    greeted = SOON, ScheduleStep("timer", "n2", None, "soon")
    assert not is_feasible(*greeted, there, back, pace=pace_of(run.trace, run.network.channels))
    assert is_feasible(*greeted, back, there, pace=pace_of(run.trace, run.network.channels))
    assert is_feasible(*greeted, there, back, pace=pace_of(run.trace)), "of links, only their run can tell"


class Caller(Client):
    def on_invoke(self, operation):
        self.complete(operation)


def test_a_client_waits_between_two_calls():
    program = LocalProgram({"Patient": Patient, "Caller": Caller, "Hello": Hello})
    system = System.of(1, "Patient", client="Caller", workload={"c1": [("ask",), ("ask",)]}, gap_ms=50)
    pace = pace_of(Simulation(program, system, seed=1).run(400).trace)
    call = ScheduleStep("invoke", "c1", None, ("ask", None, None))

    def could_be(*steps):
        return fits(Experiment(program, system).replay(steps)[0].trace, pace)

    assert could_be(call, SOON, call, LATE)
    assert not could_be(call, call, SOON), "the second call comes after 50 ms, and the timer fires at 10"


def test_the_counterexample_of_a_timed_run_is_feasible_and_keeps_its_exception():
    run = Simulation(PROGRAM, SYSTEM, seed=1, link=Link(delay_ms=(120, 150))).run(400)
    pace, schedule = pace_of(run.trace), schedule_of(run.trace)
    assert "too late" in run.violation.what
    timed = Experiment(PROGRAM, SYSTEM, pace=pace)
    found = counterexample(timed, schedule, run.violation, check="1.1", seed=1)
    assert "too late" in found.what
    assert fits(timed.replay(found.schedule)[0].trace, pace)
    timeless = Experiment(PROGRAM, SYSTEM)
    (other,) = shrink(timeless, schedule, run.violation.rule)
    assert other.data == "late", "any exception is as good as another, if nobody asks for its cause"
    assert len(shrink(timeless, schedule, run.violation.rule, origin(run.violation.what))) > 1
