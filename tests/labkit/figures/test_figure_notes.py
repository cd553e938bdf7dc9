"""A figure names its point: notes beside events, captions above narrow bars, and round ticks."""

from typing import Any

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import Register
from labkit.course.study.scripted_runs import scripted
from labkit.figures import history_figure, spacetime
from labkit.figures.diagrams.axis import Axis
from labkit.nodes.history import History, Operation
from labkit.nodes.trace import Event, Trace


def exchange(count: int = 1) -> Trace:
    return scripted(("n1", "n2"), [(7 * number, "n1", "n2", number) for number in range(count)])


def first_arrival(event: Event) -> str | None:
    return "view 3: n2" if (event.kind, event.data) == ("deliver", 0) else None


def test_a_note_is_in_the_image_the_text_and_the_interactive_view() -> None:
    figure = spacetime(exchange(), notes=first_arrival)
    assert ">view 3: n2<" in figure.svg()
    assert "view 3: n2; n2 receives" in figure.text()
    assert figure.data()["notes"] == [(1, 1, "view 3: n2")]


def test_a_note_is_drawn_even_if_there_are_too_many_arrows_for_labels() -> None:
    assert ">view 3: n2<" in spacetime(exchange(100), notes=first_arrival).svg()


def test_an_axis_that_is_not_to_scale_has_round_ticks() -> None:
    rows = [(us, "timer", "n1", None, "tick", 0) for us in (0, 58_000, 128_900, 131_200, 220_600, 431_700)]
    axis = Axis.of(spacetime(Trace(("n1",), rows)).scene)
    labels = [label for _, label in axis.ticks(700)]
    assert axis.is_even
    assert len(labels) >= 4
    assert all(label.endswith("0") for label in labels)


def test_the_axis_of_an_untimed_run_counts_steps() -> None:
    rows = [(None, "timer", "n1", None, "tick", 0)] * 3
    assert spacetime(Trace(("n1",), rows)).data()["unit"] == "step"
    assert spacetime(exchange()).data()["unit"] == "ms"


def stale_read(**options: Any) -> Any:
    """Draw a write and then many reads, so that the bars are too narrow for their labels."""
    calls = [("write", "platform 4", None), *[("read", None, "platform 4")] * 20, ("read", None, None)]
    history = History(
        [
            Operation(
                id=id, client=f"{f}r", process=f"{f}r", f=f, value=value, outcome="ok", result=result,
                invoked=2 * id, returned=2 * id + 1, invoked_us=12_900 * id, returned_us=12_900 * id + 5_300,
            )
            for id, (f, value, result) in enumerate(calls)
        ]
    )  # fmt: skip
    return history_figure(history, check_linearizable(history, Register()), **options)


def test_the_narrow_bars_of_a_violation_have_captions() -> None:
    image = stale_read().svg()
    assert ">read → None: cannot be ordered<" in image
    assert ">write platform 4<" in image


def test_a_highlight_replaces_the_caption_of_the_operation_that_cannot_be_ordered() -> None:
    assert ">stale: cannot be ordered<" in stale_read(highlight={21: "stale"}).svg()


def test_a_short_history_has_round_ticks() -> None:
    labels = [label for _, label in stale_read().data()["ticks"]]
    assert labels == ["0", "50", "100", "150", "200"]
