"""The figures' content in each output format, and the escaping of students' text."""

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from xml.etree import ElementTree

import pytest

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import Register
from labkit.figures import history_figure, spacetime
from labkit.nodes.history import History, Operation
from labkit.nodes.trace import Trace
from tests.labkit.figures.sample_runs import HOSTILE, Done, lost_reply, stale_read, svg_texts, two_leaders


class TestSpaceTime:
    def test_the_text_form_shows_the_lost_reply(self) -> None:
        text = spacetime(lost_reply(), title="A reply is lost").text()
        assert text.splitlines()[0] == "A reply is lost"
        assert "4 messages, 1 lost" in text
        (lost,) = [line for line in text.splitlines() if line.endswith("  lost")]
        assert "●" in lost
        assert "✗" in lost
        assert "Done(key='x')" in lost

    def test_a_save_shows_what_was_stored_before_and_after(self) -> None:
        assert "log ('a',)→('a', 'a')" in spacetime(lost_reply()).text()

    def test_the_picture_has_an_arrow_for_each_message_and_a_cross_for_the_lost_one(self) -> None:
        scene = spacetime(lost_reply()).scene
        assert [arrow.fate for arrow in scene.arrows] == ["arrived", "lost", "arrived", "arrived"]
        assert {"n1", "c1", "Put", "Done", "lost"} <= set(svg_texts(spacetime(lost_reply()).svg()))

    def test_a_duplicate_is_a_second_arrow_from_the_same_moment(self) -> None:
        trace = lost_reply()
        trace.rows.append((60_000, "deliver", "c1", "n1", Done("x"), 4))
        *_, first, again = spacetime(trace).scene.arrows
        assert (first.start, again.fate) == (again.start, "again")

    def test_a_crash_is_a_gap_until_the_restart(self) -> None:
        trace = lost_reply()
        trace.rows += [
            (60_000, "crash", "n1", None, None, 0),
            (80_000, "start", "n1", None, None, 2),
        ]
        (span,) = spacetime(trace).scene.spans
        assert (span.kind, span.start, span.end) == ("down", 60, 80)

    def test_a_partition_is_a_band_until_it_heals(self) -> None:
        trace = lost_reply()
        trace.rows += [
            (60_000, "net", "", None, "n1 | c1", 0),
            (80_000, "net", "", None, "healed", 0),
        ]
        (span,) = spacetime(trace).scene.spans
        assert (span.kind, span.text, span.start, span.end) == ("cut", "n1 | c1", 60, 80)

    def test_a_counterexample_is_drawn_by_steps_with_their_differences(self) -> None:
        figure = spacetime(two_leaders())
        assert figure.title == "n1 voted twice"
        assert {"1", "2", "3", "step →", "voted_for = n2", "timer 'election' fires"} <= set(
            svg_texts(figure.svg())
        )
        assert [(arrow.start, arrow.end) for arrow in figure.scene.arrows] == [(0, 1)]

    def test_overlapping_messages_are_labelled_only_where_there_is_space(self) -> None:
        rows = [(0, "send", "n1", "n2", Done("x"), number) for number in range(20)]
        rows += [(9_000, "deliver", "n2", "n1", Done("x"), number) for number in range(20)]
        named = svg_texts(spacetime(Trace(("n1", "n2"), rows)).svg())
        assert 1 <= sum("Done" in text for text in named) - 1 <= 3  # and one in the legend

    def test_long_names_with_different_suffixes_stay_distinguishable(self) -> None:
        names = [f"parcel-accounts{number}" for number in (1, 2)]
        figure = spacetime(Trace(names, [(0, "send", *names, Done("x"), 1)]))
        heads = figure.text().splitlines()[2].split()
        assert len({head for head in heads if "acc" in head or "…" in head}) == 2
        assert len({text for text in svg_texts(figure.svg()) if text.startswith("parce")}) == 2

    def test_a_long_run_is_drawn_only_in_part(self) -> None:
        trace = Trace(("n1", "n2"), [(0, "start", "n1", None, None, 1)])
        trace.rows += [(i * 1000, "send", "n1", "n2", Done("x"), i) for i in range(1, 2000)]
        figure = spacetime(trace)
        assert len(figure.scene.arrows) == 1999
        assert len(figure.svg()) < 500_000

    def test_an_empty_trace_can_be_drawn(self) -> None:
        figure = spacetime(Trace(("n1",)))
        ElementTree.fromstring(figure.svg())
        assert "0 messages" in figure.text()

    def test_an_object_without_a_trace_is_rejected_with_a_hint(self) -> None:
        with pytest.raises(TypeError, match="Pass a run, a trace or a counterexample"):
            spacetime(3)


class TestHistory:
    def test_each_operation_is_a_bar_and_an_unknown_outcome_is_marked(self) -> None:
        words = svg_texts(history_figure(stale_read()).svg())
        assert {"write x 1", "write x 2 ?", "read x → 2", "read x → 1", "n1 | n2"} <= set(words)

    def test_operations_that_cannot_be_linearized_are_marked(self) -> None:
        history = stale_read()
        figure = history_figure(history, check_linearizable(history, Register()))
        assert "cannot be ordered" in svg_texts(figure.svg())
        assert [line[2] for line in figure.text().splitlines()[3:]] == ["!", "!", "!", "✗"]
        assert [row[8] for row in figure.data()["operations"]] == ["core", "core", "core", "stuck"]

    def test_a_linearization_is_drawn_as_numbered_points(self) -> None:
        history = stale_read()
        order = [history.operations[index] for index in (0, 3, 1, 2)]
        figure = history_figure(history, Order(order))
        points = [row[9] for row in figure.data()["operations"]]
        assert [number for number, _ in points] == [1, 3, 4, 2]
        assert {"1", "2", "3", "4"} <= set(svg_texts(figure.svg()))

    @pytest.mark.parametrize("count", [6, 90])
    def test_each_linearization_point_lies_within_its_operation(self, count: int) -> None:
        history = History()
        for number in range(count):
            write = history.invoke("c1", "write", "x", number, time_us=number * 10_000)
            read = history.invoke("c2", "read", "x", time_us=number * 10_000 + 2_000)
            history.ok(write.id, time_us=number * 10_000 + 5_000)
            history.ok(read.id, number, time_us=number * 10_000 + 6_000)
        figure = history_figure(history, check_linearizable(history, Register()))
        rows = figure.data()["operations"]
        assert sorted(row[9][0] for row in rows) == list(range(1, 2 * count + 1))
        assert all(row[1] <= row[9][1] <= row[2] for row in rows)

    def test_fault_periods_are_shaded(self) -> None:
        run = Run(lost_reply(), stale_read())
        run.trace.rows += [(60_000, "crash", "n1", None, None, 0)]
        assert [band[2] for band in history_figure(run).data()["bands"]] == [
            "n1 | n2",
            "n1 is down",
        ]

    def test_a_long_history_is_drawn_in_part(self) -> None:
        history = History()
        for number in range(2000):
            history.ok(history.invoke("c1", "write", "x", number, time_us=number).id, time_us=number)
        figure = history_figure(history)
        assert len(figure.svg()) < 100_000
        assert "... 1880 more" in figure.text()

    def test_an_object_without_a_history_is_rejected(self) -> None:
        with pytest.raises(TypeError, match="Pass a run, a cluster or a History"):
            history_figure(lost_reply())


@dataclass
class Order:
    """A checker's result for a linearizable history."""

    witness: list[Operation]
    violation: None = None
    reason: str = "linearizable"


@dataclass
class Run:
    trace: Trace
    history: History


FIGURES = [spacetime(lost_reply()), spacetime(two_leaders()), history_figure(stale_read())]


class TestBundle:
    @pytest.mark.parametrize("figure", FIGURES)
    def test_every_figure_has_html_svg_and_text_forms(self, figure: object) -> None:
        bundle = figure._repr_mimebundle_()  # type: ignore[attr-defined]
        assert set(bundle) == {"text/html", "image/svg+xml", "text/plain"}
        ElementTree.fromstring(bundle["image/svg+xml"])
        assert str(figure) == bundle["text/plain"]

    def test_equal_runs_give_equal_bytes(self) -> None:
        assert spacetime(lost_reply())._repr_mimebundle_() == spacetime(lost_reply())._repr_mimebundle_()
        assert spacetime(lost_reply()).html() != spacetime(lost_reply("b")).html()

    def test_student_text_is_escaped(self) -> None:
        figure = spacetime(lost_reply(HOSTILE), title=HOSTILE)
        ElementTree.fromstring(figure.svg())
        html = figure.html()
        assert html.count("</script>") == 1
        assert html.endswith("</script>")
        assert "<img src=x" not in html

    def test_the_data_of_the_view_survives_the_escaping(self) -> None:
        html = spacetime(lost_reply(HOSTILE)).html()
        (data,) = re.findall(r"^mount\(\"\w+\", (\{.*\}), \"", html, re.MULTILINE)
        assert HOSTILE in json.loads(data)["arrows"][0][7].encode().decode("unicode_escape")


@pytest.mark.slow
def test_the_package_loads_no_plotting_library() -> None:
    program = "import labkit.figures, sys; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    assert not {"anywidget", "altair", "pandas", "ipywidgets", "vl_convert"} & set(done.stdout.split())
