"""Describe the results of a step in one row of an examiner's sheet."""

from __future__ import annotations

from collections.abc import Container, Sequence

from grading.oral.wording import changes_of, lines_of
from labkit.diagnosis.step_recorder import RunStep
from labkit.nodes.effect_lines import EffectLine, shortened
from labkit.nodes.formatting import Change, as_words, attribute_of
from labkit.nodes.wording import changes_left_out

MESSAGE_MAX = 120
RESULTS_MAX = 190
"""The room for a row's results. Its most important effect and change are shown even if they need more."""
SIZES = (6, 6), (4, 4), (3, 3), (3, 2), (2, 2), (1, 2), (1, 1)
"""The numbers of effects and of changes to try, until they fit."""


def results_of(step: RunStep, clients: Container[str], attributes: Container[str], value: str) -> list[str]:
    """Return a step's effects in order, its lost messages and its changes. Count what does not fit.

    Replies to `clients` are kept first, as are changes to `attributes` and those that involve `value`.
    """

    def is_reply(line: EffectLine) -> bool:
        return any(peer in clients for peer in line.peers)

    def is_unrelated(change: Change) -> bool:
        involves_value = bool(value) and value in as_words(change)
        return not (involves_value or attribute_of(change[0]) in attributes)

    effects = lines_of(step.intended[: step.cut], MESSAGE_MAX, is_reply)
    state = changes_of(step.state_before, step.state, [value] if value else ())
    changes = sorted(state.listed, key=is_unrelated)
    for effect_count, change_count in SIZES:
        texts = [line.text for line in shortened(effects, effect_count)]
        texts += _fate_of_messages(step, effects)
        texts += _state(changes, change_count, state.hidden)
        if len("; ".join(texts)) <= RESULTS_MAX:
            break
    return texts


def _fate_of_messages(step: RunStep, effects: Sequence[EffectLine]) -> list[str]:
    if all(line.kind != "send" for line in effects):
        return ["sends nothing"]
    receivers: dict[str, dict[str, None]] = {}
    for drop in step.lost:
        receivers.setdefault(type(drop.data).__name__, {})[drop.node] = None
    return [f"its {name} to {', '.join(ids)} is lost" for name, ids in receivers.items()]


def _state(changes: Sequence[Change], limit: int, hidden: int) -> list[str]:
    texts = [as_words(change) for change in changes[:limit]]
    if others := hidden + len(changes[limit:]):
        texts.append(changes_left_out(others))
    return [f"state: {', '.join(texts)}"] if texts else []
