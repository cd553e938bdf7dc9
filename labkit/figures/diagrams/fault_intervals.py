"""Collect the faults that history figures and charts shade, such as "n1 is down" from 120 ms to 300 ms.

`source` is a run, a cluster or a history.
"""

from typing import Any

from labkit.figures.diagrams.reading import scene_of
from labkit.figures.diagrams.scene import NETWORK
from labkit.nodes.history import Annotation, History


def faults_of(source: Any) -> list[Annotation]:
    """Return the fault intervals: the history's annotations, plus crashes and pauses from the trace.

    Faults with the same start and end are merged into one annotation.
    """
    annotations = getattr(history_in(source), "annotations", [])
    # If there are annotations, they already describe the network's faults.
    traced = _faults_in_trace(source, with_network=not annotations)

    texts_by_interval: dict[tuple[int, int | None], list[str]] = {}
    for fault in [*annotations, *traced]:
        texts_by_interval.setdefault((fault.start_us, fault.end_us), []).append(fault.text)
    merged = [Annotation(*interval, ", ".join(texts)) for interval, texts in texts_by_interval.items()]
    return sorted(merged, key=lambda fault: fault.start_us)


def _faults_in_trace(source: Any, *, with_network: bool) -> list[Annotation]:
    if getattr(source, "trace", None) is None:
        return []
    faults = []
    for span in scene_of(source).spans:
        is_node_fault = span.node != NETWORK
        has_duration = span.start != span.end
        if is_node_fault or (with_network and has_duration):
            faults.append(Annotation(round(span.start * 1000), round(span.end * 1000), span.text))
    return faults


def titled(title: str, source: Any) -> str:
    """Return a figure's title, with a warning if the run stopped at its limit of events."""
    is_cut_off = getattr(history_in(source), "is_cut_off", False)
    return f"{title} (incomplete: the run stopped at its limit of events)" if is_cut_off else title


def history_in(source: Any) -> Any:
    """Return the history of `source`, or None if it has none."""
    return source if isinstance(source, History) else getattr(source, "history", None)
