"""A guided tour on plain processes: its steps, its failures, free play, and its recording."""

import asyncio
import json
import os
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock
from xml.etree import ElementTree

import pytest

from labkit import System, Tour
from labkit.cluster.processes import idle
from labkit.cluster.recording import load_recording
from labkit.course.tour import Run, StepFailed
from labkit.course.tour import run as tour_run
from labkit.course.tour.drawing import draw_step
from labkit.course.tour.live import LiveTour
from labkit.course.tour.picture import StepPicture
from labkit.course.tour.recording import RecordedTour, load_tour, save_tour
from labkit.figures.html_tree import markup
from labkit.figures.theme import BAND, VIOLATION
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.errors import CourseError
from labkit.support.state.conflicts import Mark

pytestmark = pytest.mark.slow

PROGRAM = Bundle('''
from labkit import Client, Node, message

@message
class Put:
    value: str

class Store(Node):
    def on_start(self):
        self.secret_value = None

    def on_message(self, source, message):
        assert message.value != "poison", "cannot store poison"
        self.secret_value = message.value
        self.send(source, message)

    def facts(self):
        if self.secret_value == "crown":
            yield "king", self.id

class Writer(Client):
    def on_invoke(self, operation):
        self.operation = operation
        self.send(operation.key, Put(operation.value))

    def on_message(self, source, message):
        self.complete(self.operation, message.value)
''')  # fmt: skip
Step = Callable[[Run], Awaitable[str]]


@pytest.fixture(autouse=True)
def plain_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")


def script(*steps: Step, expects_violation: bool = False, **options: Any) -> Tour:
    system = System.of(2, "Store", client="Writer", workload={"c1": []})
    tour = Tour("store_tour", "A store", "Two nodes.", system, **options)
    for step in steps:
        tour.step(step.__name__, expects_violation=expects_violation)(step)
    return tour


def played(
    tour: Tour, act: Callable[[LiveTour], Awaitable[None]] = LiveTour.play, program: Bundle = PROGRAM
) -> LiveTour:
    async def run() -> LiveTour:
        live = LiveTour(tour, lambda: program)
        try:
            await act(live)
        finally:
            live.close()
        return live

    return asyncio.run(run())


def guide(live: LiveTour) -> str:
    return markup(live.look()["guide"])


def picture(live: LiveTour, step: int = -1) -> StepPicture:
    return StepPicture.from_encoded(json.loads(json.dumps(live.snapshots[step]["step"])))


async def click(live: LiveTour) -> None:
    stage = live.look()["stage"]
    live.apply({"do": "tour", "given": [stage]})
    live.apply({"do": "tour", "given": [stage]})  # an impatient second click must do nothing
    async with asyncio.timeout(60):
        while live.look()["stage"] == stage:
            await asyncio.sleep(0.02)


async def write(run: Run) -> str:
    operation = await run.call("c1", "put", "n1", "tea")
    return f"n1 stored {operation.result} in process {run.pid('n1')}, after {len(run.sent('Put'))} messages."


async def cut(run: Run) -> str:
    run.cluster.cut("c1", "n2")
    return "n2 is cut off."


async def crown_both(run: Run) -> str:
    await run.finish(run.submit("c1", [("put", "n1", "crown"), ("put", "n2", "crown")]))
    return "Both are crowned."


def test_a_tour_plays_its_steps_and_stops_its_processes() -> None:
    live = played(script(write, write))
    pid = live.cluster.pid_of("n1")
    assert [step.text for step in live.steps] == [f"n1 stored tea in process {pid}, after 2 messages."] * 2
    assert live.passed
    assert live.cluster.is_closed
    assert live.snapshots[-1]["panel"]["nodes"][0]["pid"] == pid != os.getpid()


@pytest.mark.parametrize(("value", "is_revealed"), [("poison", False), ("crown", True)])
def test_a_failed_step_reveals_its_outcome_unless_a_handler_raised(value, is_revealed, monkeypatch) -> None:
    async def store(run: Run) -> str:
        run.reveal("stored", "The predicted outcome")
        await run.finish(run.submit("c1", [("put", "n1", value), ("put", "n2", value)]))
        return "It was stored."

    monkeypatch.setattr("labkit.course.tour.recording.was_asked", lambda _: True)
    monkeypatch.setattr("labkit.course.tour.recording.reveal", lambda _, text: SimpleNamespace(text=text))
    live = played(script(store), click)
    assert live.steps[0].tone == "failed"
    assert ("The predicted outcome" in str(live.steps[0].notes)) == is_revealed


def test_an_exception_in_a_handler_ends_the_tour_and_offers_the_diagram() -> None:
    async def poison(run: Run) -> str:
        await run.call("c1", "put", "n1", "poison")
        return "It was stored."

    async def act(live: LiveTour) -> None:
        await click(live)
        assert "raises an exception" in picture(live).svg()
        assert "Restart the tour" in guide(live)

    live = played(script(poison, write), act)
    (step,) = live.steps
    assert step.tone == "failed"
    assert "cannot store poison" in step.text
    assert "poison" in live.diagram().text()


@pytest.mark.parametrize("is_expected", [False, True])
def test_a_violation_ends_the_tour_unless_it_is_expected(is_expected: bool) -> None:
    live = played(script(crown_both, write, expects_violation=is_expected))
    assert live.passed == is_expected
    assert ("An invariant was violated" in repr(live)) != is_expected


def test_a_step_that_times_out_says_what_it_waited_for() -> None:
    async def wait(run: Run) -> str:
        await run.until(run.leaders, "a leader", timeout_s=0.01)
        return "There is a leader."

    live = played(script(wait))
    assert not live.passed
    assert "for a leader, and gave up" in live.steps[0].text


def test_a_step_waits_longer_on_a_busy_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    async def wait(run: Run) -> str:
        await run.until(lambda: run.elapsed_ms > 300, "time to pass", timeout_s=0.001)
        return "It has passed."

    monkeypatch.setattr(tour_run, "SLOWDOWN_MAX", 10**9)
    monkeypatch.setattr(os, "getloadavg", lambda: (1e9, 0, 0))
    assert played(script(wait)).passed


def test_the_next_step_undoes_the_learners_faults_and_keeps_the_scripts() -> None:
    async def act(live: LiveTour) -> None:
        await click(live)
        live.cluster.crash("n1")
        live.cluster.pause("n2")
        live.cluster.heal()
        live.cluster.set_link(loss=1)
        assert f"n1 (process {live.cluster.pid_of('n1')}) was killed" in guide(live)
        assert "n2 is cut off" not in guide(live)
        await click(live)
        assert live.cluster.network.cuts == {("c1", "n2")}

    live = played(script(cut, write), act)
    assert live.passed
    assert (
        live.steps[1].notes[0]
        == "Before this step, the tour restored the links, restarted n1 and resumed n2."
    )


def test_an_idle_tour_stops_and_can_be_restarted(monkeypatch: pytest.MonkeyPatch) -> None:
    async def act(live: LiveTour) -> None:
        await click(live)
        first = live.cluster
        monkeypatch.setattr(idle, "TOUR_IDLE_S", 0.3)
        live._close_when_idle(first)
        async with asyncio.timeout(60):
            while "was not used" not in guide(live):  # refreshing the panel is not a use
                await asyncio.sleep(0.02)
        assert first.is_closed
        monkeypatch.setattr(idle, "TOUR_IDLE_S", 600)
        await click(live)
        await click(live)
        assert live.cluster is not first

    assert played(script(write), act).passed


def test_a_second_tour_replaces_the_cluster_of_the_first() -> None:
    async def act(live: LiveTour) -> None:
        await click(live)
        LiveTour(script(write), lambda: PROGRAM).close()
        assert live.cluster.is_closed
        assert "The processes have stopped" in guide(live)

    played(script(write), act)


@pytest.mark.parametrize("act", [click, LiveTour.play])
def test_a_tour_that_is_replaced_before_its_first_step_starts_with_one_click(
    act: Callable[[LiveTour], Awaitable[None]],
) -> None:
    async def replace_and_act(live: LiveTour) -> None:
        LiveTour(script(write), lambda: PROGRAM).close()
        assert "Two nodes." in guide(live)
        assert "Start the tour: write" in guide(live)
        assert "first starts new ones" in guide(live)
        await act(live)

    assert played(script(write), replace_and_act).passed


def test_undoing_the_learners_cut_does_not_open_the_scripts() -> None:
    async def act(live: LiveTour) -> None:
        await click(live)
        live.cluster.cut("c1", "n1")
        await click(live)
        assert live.cluster.network.cuts == {("c1", "n2")}

    live = played(script(cut, write), act)
    assert live.passed
    assert [given for method, given, _ in live.cluster.link_changes if method == "heal"] == [["c1", "n1"]]


def test_the_guide_forgets_a_fault_that_was_undone_from_code() -> None:
    async def act(live: LiveTour) -> None:
        live.cluster.pause("n1")
        assert "is paused" in guide(live)
        live.cluster.resume("n1")
        assert "is paused" not in guide(live)

    played(script(write), act)


def test_a_value_of_an_unexpected_type_does_not_break_the_display() -> None:
    def display(_id: str, state: Any, show: Any) -> None:
        show.leads(state["secret_value"].value == "leader")

    assert played(script(write, display=display)).passed


def test_a_recording_has_the_steps_and_with_a_monitor_none_of_the_nodes_state(tmp_path: Path) -> None:
    def monitor(cluster: Any) -> dict[str, dict[str, int]]:
        senders = [event.node for event in cluster.trace.of_kind("send")]
        return {id: {"replies": senders.count(id)} for id in cluster.system.node_ids}

    tour, path = script(write, cut, monitor=monitor), tmp_path / "store_tour.json"
    live = played(tour)
    save_tour(live, path)
    recorded = load_tour(tour, path, "")
    assert recorded.passed
    assert recorded.steps == live.steps
    assert [operation.result for operation in recorded.cluster.history] == ["tea"]
    assert "This is a recording of the reference solution." in repr(recorded)
    shown = json.dumps(load_recording(path).snapshots)
    assert "replies" in shown
    assert "secret_value" not in shown
    assert "secret_value" in json.dumps(live.look()["replicas"])


def test_a_recording_without_pictures_falls_back_to_the_ring() -> None:
    tour = script(write)
    live = played(tour)
    released_keys = {"panel", "caveat", "text", "tone", "reveals"}
    old = [{key: one[key] for key in released_keys & one.keys()} for one in live.snapshots]
    recorded = RecordedTour(tour, old, live.cluster, "")
    assert recorded.steps == live.steps
    assert "Cluster of n1, n2" in recorded.svg()


def test_a_failed_tour_is_not_recorded(tmp_path: Path) -> None:
    with pytest.raises(CourseError, match="the tour failed"):
        save_tour(played(script(crown_both)), tmp_path / "store_tour.json")


def show_value(_id: str, _state: Any, show: Any) -> None:
    show.field("secret_value", facts=["king"])


def tables(live: LiveTour) -> str:
    return markup(live.look()["replicas"])


async def complain(run: Run) -> str:
    raise StepFailed("n1 kept the tea.", marks=[Mark("n1", "secret_value")], checks=["1.2"], continues=True)


def test_a_failure_marks_its_values_and_names_its_check() -> None:
    live = played(script(write, complain, display=show_value, needs=["1.1", "1.2"], heading="Stores"))
    assert live.steps[-1].text == 'n1 kept the tea.\nTo look for the bug, run check("1.2").'
    assert "✗ tea" in tables(live)
    assert "<b>Stores</b>" in tables(live)


def test_a_tour_that_continues_after_a_failure_cannot_pass() -> None:
    live = played(script(complain, crown_both, write))
    assert [step.tone for step in live.steps] == ["failed", "", "failed"]
    assert "n1 kept the tea." in live.steps[-1].text
    assert not live.passed


def test_a_script_explains_a_violation_in_its_own_words() -> None:
    def explain(_run: Run, violation: Any) -> StepFailed:
        return StepFailed("There are two kings.", marks=violation.marks)

    live = played(script(crown_both, explain=explain, display=show_value, needs=["1.1"]))
    assert live.steps[0].text == 'There are two kings.\nTo look for the bug, run check("1.1").'
    assert "crown" in tables(live)
    assert "✗" not in tables(live)  # either king may be the rightful one
    assert not live.look()["violation"]
    assert not live.snapshots[-1]["panel"]["violation"]


def test_a_crashed_nodes_row_is_labelled_as_its_disk() -> None:
    async def kill(run: Run) -> str:
        run.cluster.crash("n1")
        return "n1 is dead."

    live = played(script(kill, monitor=lambda _: {"n1": {"saved": 1}}, monitor_reads_disks=True))
    assert "n1 (on disk)" in tables(live)


def test_a_pause_of_the_kernel_causes_no_timeout_and_no_false_duration(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = SimpleNamespace(monotonic=time.monotonic)
    monkeypatch.setattr(tour_run, "time", clock)

    def pause_for_an_hour() -> None:
        clock.monotonic = lambda: time.monotonic() + 3600

    async def wait(run: Run) -> str:
        operation = await run.call("c1", "put", "n1", "tea")
        asyncio.get_running_loop().call_soon(pause_for_an_hour)
        outcomes = iter([False, False, True])
        await run.until(lambda: next(outcomes), "the third poll")
        assert run.latency_ms(operation) <= run.ms_until(operation) < 3_600_000 < run.elapsed_ms
        return "It waited."

    assert played(script(wait)).passed


@pytest.mark.parametrize(
    ("caveat", "shows_flaw", "colour"),
    [("", False, "lk-pass"), ("Unchecked.", False, "lk-warning"), ("", True, "lk-warning")],
)
def test_a_caveat_or_a_flaw_keeps_the_end_from_being_green(
    caveat: str, shows_flaw: bool, colour: str
) -> None:
    async def run() -> list[str]:
        live = LiveTour(script(write, shows_flaw=shows_flaw), lambda: PROGRAM, lambda _bundle: caveat)
        start = guide(live)
        await live.play()
        assert live.passed
        assert colour in guide(live)
        return [start, guide(live), repr(live)]

    assert all(caveat in text for text in asyncio.run(run()))


def test_the_first_step_runs_edited_code_and_a_later_edit_is_reported() -> None:
    versions = [PROGRAM]

    def edit() -> None:
        versions.append(Bundle(f"{PROGRAM.given}\nVERSION = {len(versions)}"))

    async def run() -> None:
        live = LiveTour(
            script(write, write), lambda: versions[-1], is_outdated=lambda old: old != versions[-1]
        )
        edit()
        await live.next()
        edit()
        await live.play()
        assert live.cluster.bundle == versions[1]
        assert "from before your latest edit" in guide(live)
        assert "lk-pass" not in guide(live)

    asyncio.run(run())


@pytest.mark.parametrize("is_edited", [False, True])
def test_a_failure_replaces_the_caveat_unless_the_code_was_edited(is_edited: bool) -> None:
    async def run() -> None:
        live = LiveTour(
            script(complain, write), lambda: PROGRAM, lambda _bundle: "Unchecked.", lambda _bundle: is_edited
        )
        with live.cluster:
            assert "Unchecked." in guide(live)
            await live.next()
            assert "Next: write" in guide(live)
            assert "Unchecked." not in guide(live)
            assert ("before your latest edit" in guide(live)) == is_edited

    asyncio.run(run())


# -- pictures -------------------------------------------------------------------------------------


def cards(live: LiveTour, step: int = -1) -> list[tuple[str, str]]:
    return [(str(before), str(after)) for before, after in picture(live, step).cards]


def test_a_step_draws_its_own_messages_between_the_states_before_and_after() -> None:
    live = played(script(write, write, card=lambda _id, state: {"value": state["secret_value"] or "empty"}))
    assert cards(live, 1) == [
        ("c1 put n1 tea", "c1 got tea"),
        ("n1 empty", "n1 tea"),
        ("n2 empty", "n2 empty"),
    ]
    for step, changes in (1, ["tea"]), (2, []):
        drawn = picture(live, step)
        assert [(arrow.source, arrow.destination) for arrow in drawn.scene.arrows] == [(0, 1), (1, 0)]
        assert [
            value.text for _, after in drawn.cards for value in after.values if value.is_changed
        ] == changes


@pytest.mark.parametrize("passes", [True, False])
def test_a_failed_step_ignores_the_authors_choices_and_marks_the_wrong_value(passes: bool) -> None:
    async def annotate(run: Run) -> str:
        await write(run)
        run.draw(run.sent()[:1])
        run.note(run.first("deliver", "Put", at="n1"), "all is well")
        run.expect(passes, "It is not.", marks=[Mark("n1", "secret_value")])
        return "It is."

    drawn = picture(played(script(annotate, display=show_value)))
    assert ("all is well" in drawn.svg()) == passes
    assert ("✗ secret_value tea" in drawn.svg()) != passes
    assert drawn.caption == f"Showing {1 if passes else 2} of 2 messages."


@pytest.mark.parametrize(("lanes", "bands"), [(("c1", "n1", "n2"), 1), (("n1", "n2", "c1"), 0)])
def test_a_cut_that_stops_nothing_gets_no_band_across_delivered_messages(lanes: tuple, bands: int) -> None:
    async def bypass(run: Run) -> str:
        run.cluster.partition(("n1",), ("n2",))
        run.draw(lanes=lanes)
        return await write(run)

    drawn = picture(played(script(bypass))).svg()
    assert "cut: n1 ↔ n2" in drawn
    assert drawn.count(f'height="22" fill="{BAND}"') == bands


def test_a_long_step_keeps_the_messages_that_caused_the_violation() -> None:
    async def flood(run: Run) -> str:
        await run.finish(run.submit("c1", [("put", "n1", str(number)) for number in range(30)]))
        return await crown_both(run)

    scene = picture(played(script(flood))).scene
    assert len(scene.arrows) <= 14
    guilty = [arrow for arrow in scene.arrows if arrow.fate == "arrived" and scene.moments[arrow.end].note]
    assert [scene.nodes[arrow.destination] for arrow in guilty] == ["n1", "n2"]


def test_an_earlier_crash_is_not_drawn_again_and_a_value_stays_text() -> None:
    async def kill(run: Run) -> str:
        run.cluster.crash("n2")
        return "n2 is dead."

    async def write_markup(run: Run) -> str:
        await run.call("c1", "put", "n1", "<b>&")
        return "It is stored."

    live = played(script(kill, write_markup))
    first, second = ("".join(ElementTree.fromstring(picture(live, step).svg()).itertext()) for step in (1, 2))
    assert "killed" in first
    assert "killed" not in second
    assert "<b>&" in second
    assert cards(live)[-1] == ("n2 down", "n2 down")


SOLUTION = """
from labkit import Node, message
from given import Put, Writer

@message
class SecretMessage:
    pass

class Store(Node):
    def on_message(self, source, message):
        if source == "c1":
            self.storage.save(secret_key="secret")
            self.send("n2", SecretMessage())
            self.set_timer("secret timer", 100)

    def on_timer(self, name):
        self.send("c1", Put("done"))
"""
SOLVED = replace(PROGRAM, sections=(Section("solution", SOLUTION),))


def test_a_projects_recording_has_no_private_messages_timers_or_storage(tmp_path: Path) -> None:
    async def annotate(run: Run) -> str:
        await write(run)
        await run.until(lambda: run.first("deliver", at="n2"), "n2 to hear of it")
        run.timer(run.first("timer"), "secret wait")
        run.note(run.first("save"), "secret save")
        return "It is stored."

    tour, path = script(annotate, monitor=lambda _cluster: {}), tmp_path / "store_tour.json"
    live = played(tour, program=SOLVED)
    assert all(text in picture(live).svg() for text in ("SecretMessage", "secret wait", "secret save"))
    save_tour(live, path, is_project=True)
    saved = json.loads(path.read_text(encoding="utf-8"))
    del saved["bundle"]["given"]
    assert "secret" not in json.dumps(saved).lower()
    assert [arrow["type"] for arrow in saved["snapshots"][1]["step"]["arrows"]] == ["Put", "Put"]


@pytest.mark.parametrize("is_project", [True, False])
def test_a_batch_run_of_a_project_displays_no_private_messages(
    is_project: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def draw_all(run: Run) -> str:
        await write(run)
        run.draw(run.sent())
        return "It is stored."

    code = SimpleNamespace(unwritten=False) if is_project else None
    results = {
        "current_lab_id": "00",
        "current_program": SimpleNamespace(code=code),
        "checked_bundle": SOLVED,
    }
    results |= {"is_strict": True, "is_outdated": False}
    for name, result in results.items():
        monkeypatch.setattr(f"labkit.course.tour.start.{name}", Mock(return_value=result))
    live = asyncio.run(script(draw_all, monitor=lambda _cluster: {}).start())
    assert ("SecretMessage" in json.dumps(live._repr_mimebundle_())) != is_project


def test_the_introduction_is_shown_while_the_processes_start(monkeypatch: pytest.MonkeyPatch) -> None:
    output = Mock()
    monkeypatch.setattr("IPython.display.DisplayHandle", lambda: output)
    monkeypatch.setattr("labkit.course.tour.start.notebook_shell", object)
    monkeypatch.setattr("labkit.course.tour.start.is_strict", lambda: False)
    with script(write)._introduction_shown():
        assert "Two nodes." in output.display.call_args.args[0]["text/html"]
        output.update.assert_not_called()
    assert output.update.call_args.args[0]["text/html"] == ""


@pytest.mark.parametrize(("lanes", "has_band"), [(("c1", "n1", "n2"), True), (("n1", "n2", "c1"), False)])
def test_cuts_that_stop_no_message_are_all_named(lanes, has_band):
    async def write_beside_cuts(run: Run) -> str:
        run.cluster.partition(("n1",), ("n2",))
        run.cluster.cut("n2", "c1")
        await run.call("c1", "put", "n1", "a")
        run.draw(lanes=lanes)
        return "Written."

    drawn = picture(played(script(write_beside_cuts))).svg()
    assert {"cut: n1 ↔ n2", "cut: n2 → c1"} <= set(ElementTree.fromstring(drawn).itertext())
    assert (BAND in drawn) == has_band


def test_a_card_shows_the_operation_of_a_drawn_reply_even_if_it_began_long_before_the_step():
    async def stall(run: Run) -> str:
        run.cluster.pause("n1")
        run.stalled = run.submit("c1", [("put", "n1", "a")])
        await run.sleep(1_500)
        return "Stalled."

    async def resume(run: Run) -> str:
        run.cluster.resume("n1")
        await run.finish(run.stalled)
        run.draw(run.sent(), lanes=("c1", "n1"))
        await run.call("c1", "put", "n1", "b")
        return "Resumed."

    _, after = picture(played(script(stall, resume))).cards[0]
    assert "request 1 of 2" in str(after)


def test_show_all_has_the_whole_step_during_and_after_a_violation():
    async def crown_and_write(run: Run) -> str:
        await crown_both(run)
        return await write(run)

    live = played(script(crown_and_write, write, expects_violation=True))
    assert [len(live.diagram(step).scene.arrows) for step in (1, 2)] == [6, 2]
    assert live.diagram().title == "The events before the violation"


def test_an_error_in_the_picture_does_not_stop_the_tour():
    with pytest.warns(RuntimeWarning, match="could not draw 'write': ZeroDivisionError"):
        live = played(script(write, write, request=lambda _operation: 1 / 0))
    assert live.passed
    assert live.snapshots[-1]["shows"] == ["tables"]


def test_a_client_is_drawn_on_the_side_of_the_server_that_it_calls():
    async def call_n2(run: Run) -> str:
        run.cluster.partition(("n1",), ("n2",))
        await run.call("c1", "put", "n2", "tea")
        return "Written."

    assert picture(played(script(call_n2))).scene.nodes == ("n1", "n2", "c1")


def test_marks_add_no_repeated_line_and_no_false_log_index():
    def display(_id, _state, show):
        show.table("data")
        show.log("log")

    async def fail(_run: Run) -> str:
        raise StepFailed("Wrong.", marks=[Mark("n1", "data", "x"), Mark("n1", "log")])

    state = {"n1": {"data": {"x": 1, "y": 2}, "log": ("a", "b")}}
    tour = script(fail, display=display, monitor=lambda _: state, card=lambda *_: {"x": "x: 1"})
    _, after = draw_step(played(tour)._runner.records[1]).cards[0]
    assert str(after) == "n1 ✗ x: 1, a, b"
    assert len(after.log) == 2


def test_a_monitor_may_return_views_of_its_dicts_and_other_values_that_deepcopy_refuses() -> None:
    store = {"a": 1}
    state = {"keys": store.keys(), "nested": {"items": store.items()}, "lock": threading.Lock()}

    async def add(_run: Run) -> str:
        store["b"] = 2
        return "Added."

    def card(_id, state):
        return {"keys": " ".join(state["keys"]), "nested": str(dict(state["nested"]["items"]))}

    live = played(script(add, monitor=lambda _: {"n1": state}, card=card))

    assert live.passed
    before, after = draw_step(live._runner.records[1]).cards[0]
    assert (str(before), str(after)) == ("n1 {'a': 1}, a", "n1 {'a': 1, 'b': 2}, a b")


def test_a_card_keeps_the_end_of_a_wrong_value_and_reddens_no_correct_entry():
    def display(_id, _state, show):
        show.field("cart")
        show.table("data")

    async def fail(_run: Run) -> str:
        raise StepFailed("Wrong.", marks=[Mark("n1", "cart"), Mark("n1", "data", "y")])

    def card(_id, state):
        return {"cart": state["cart"], "data": "x is 1"}

    state = {"n1": {"cart": "tea " * 9 + "rye rye", "data": {"x": 1}}}
    live = played(script(fail, display=display, monitor=lambda _: state, card=card))
    _, after = draw_step(live._runner.records[1]).cards[0]
    cart, missing = (value.text for value in after.values if value.is_wrong)
    assert cart.endswith("rye rye")
    assert missing == "✗ y: (missing)"
    assert "x is 1" in str(after)


@pytest.mark.parametrize(("claims", "mark"), [(["asks"], "V"), (["asks", "answers"], "k")])
def test_a_blamed_event_is_red_only_if_it_is_the_only_one(claims, mark):
    async def fail(run: Run) -> str:
        await write(run)
        raise StepFailed("Wrong.", marks=map(run.blame, run.sent(), claims))

    drawn = picture(played(script(fail)))
    rings = {one.note: {*one.marks} & {"V", "k"} for one in drawn.scene.moments if one.note}
    assert rings == {claim: {mark} for claim in claims}
    assert not any(after.tone for _, after in drawn.cards)


@pytest.mark.parametrize("earlier_steps", [0, 1])
def test_neither_side_of_a_conflict_is_red(earlier_steps):
    async def crown_one(run: Run) -> str:
        await run.call("c1", "put", "n1", "crown")
        return "One is crowned."

    drawn = picture(played(script(*[crown_one] * earlier_steps, crown_both, display=show_value)))
    cards = {after.name: str(after) for _, after in drawn.cards}
    assert "conflicts with n2" in cards["n1"]
    assert "conflicts with n1" in cards["n2"]
    assert "part of a conflict" in drawn.svg()
    assert VIOLATION not in drawn.svg()


def test_a_single_marked_assertion_is_wrong_and_has_no_rival():
    def explain(_run: Run, violation: Any) -> StepFailed:
        return StepFailed("The second king is wrong.", marks=violation.marks[1:])

    live = played(script(crown_both, explain=explain, display=show_value))
    assert "conflicts with" not in picture(live).svg()
    assert tables(live).count("✗ crown") == 1


@pytest.mark.parametrize(("texts", "tone"), [(("put", "done"), "ok"), (("put", "refused", True), "")])
def test_a_rejection_is_not_green(texts, tone):
    assert picture(played(script(write, request=lambda _: texts))).cards[0][1].tone == tone


def test_a_saved_tour_has_each_picture_below_its_title_and_narration():
    live = played(script(write, write))
    for html in live._picture().still(), live._recorded().still():
        first, second, _ = html.split("<img")
        assert "<b>Step 1 of 2: write</b></p><p>n1 stored tea" in first
        assert "<b>Step 2 of 2: write</b></p><p>n1 stored tea" in second


def test_a_picture_of_an_earlier_release_is_drawn():
    step = played(script(write)).snapshots[1]["step"]
    old = StepPicture.from_encoded({key: step[key] for key in step.keys() - {"gaps", "shown"}})
    assert old.caption == "Showing 2 of 2 messages."
    assert "got tea" in old.svg()
