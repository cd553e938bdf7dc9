"""Predictions and linked figures are widgets where possible, with text and image fallbacks."""

import sys
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

import pytest

from labkit.figures import spacetime
from labkit.figures.cluster_panel.panel import Panel
from labkit.figures.tour import Slides
from labkit.figures.widgets import predict_view
from tests.browser.elections import cluster


@dataclass
class PredictionQuestion:
    """A prediction question that a lab asks before a run."""

    question: str = "How many <leaders>?"
    options: tuple[str, ...] = ("one", "two")
    before: Any = None

    def keep(self, guess: Any) -> None:
        self.before = guess


class TestPrediction:
    def test_without_anywidget_it_is_text(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setitem(sys.modules, "anywidget", None)
        monkeypatch.delitem(sys.modules, "labkit.figures.live", raising=False)
        assert set(predict_view(PredictionQuestion())) == {"text/plain"}

    def test_with_anywidget_it_is_a_widget_and_text(self) -> None:
        bundle = predict_view(PredictionQuestion())
        assert "application/vnd.jupyter.widget-view+json" in bundle
        assert "leaders" in bundle["text/plain"]


class TestInJupyterLab:
    """In JupyterLab, outputs do not reference a widget, because a saved notebook would show an error."""

    @pytest.fixture(autouse=True)
    def page(self, monkeypatch: pytest.MonkeyPatch) -> None:
        shell = SimpleNamespace(get_parent=lambda: {"metadata": {"deletedCells": []}})
        monkeypatch.setattr("IPython.get_ipython", lambda: shell)

    def test_a_question_is_an_html_placeholder_with_its_text(self) -> None:
        bundle = predict_view(PredictionQuestion())
        assert set(bundle) == {"text/html", "text/plain"}
        assert "How many &lt;leaders&gt;?" in bundle["text/html"]
        assert "<br>one<br>two<br>" in bundle["text/html"]

    def test_a_linked_figure_is_a_placeholder_with_a_view_that_needs_no_kernel(self) -> None:
        linked = spacetime(cluster().run(200)).widget()
        bundle, _ = linked._repr_mimebundle_()
        assert set(bundle) == {"text/html", "image/svg+xml", "text/plain"}
        assert f'data-lk-widget="{linked.model_id}"' in bundle["text/html"]
        assert "mount(" in bundle["text/html"]


def test_without_scripts_a_recorded_tour_shows_its_narration_as_text() -> None:
    slides = Slides([Panel(cluster()).look()], "An election\nStep 1. n1 holds <b>")
    static = slides.html().partition("<script")[0]
    assert "<p><b>An election</b></p><p>Step 1. n1 holds &lt;b&gt;</p>" in static


def test_slides_without_a_guide_show_each_steps_picture() -> None:
    state = Panel(cluster()).look()
    pictures = [{"images": ["<svg/>"], "tables": None, "caption": caption} for caption in ("a<b", "second")]
    pictures.insert(1, None)
    static = Slides([state, *({**state, "picture": picture} for picture in pictures)], "An election").still()
    expected = ["An election", "The picture of Step 1", "a&lt;b", "The picture of Step 3", "second"]
    assert sorted(expected, key=static.index) == expected
