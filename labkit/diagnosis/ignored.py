"""Find the inputs that keep arriving at a server, and change nothing there."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any

from labkit.diagnosis.conditions import Condition
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.wording import NO_EFFECT, Wording
from labkit.state.text import cut, readable

Evaluated = Mapping[int, Sequence[Condition]]
"""The conditions that some steps evaluated, by step number."""

REPEATS_MIN = 3
CONDITION_MAX = 110
SHORT = Wording(message=partial(readable, limit=80), value=partial(readable, limit=40))


@dataclass(frozen=True)
class Ignored:
    """The `steps` in which one server got equal inputs, each with the same `result` and no new state."""

    steps: Sequence[RunStep]
    result: str
    all_steps: Sequence[RunStep]

    @cached_property
    def accepted(self) -> RunStep | None:
        """The latest step in which an input of the same kind had more effect, on any server."""
        return _accepted(self.all_steps, self.last)

    @property
    def last(self) -> RunStep:
        """The latest of the steps."""
        return self.steps[-1]

    @property
    def numbers(self) -> list[int]:
        """The steps whose conditions are needed."""
        return [step.number for step in (self.last, self.accepted) if step]

    @property
    def is_answered(self) -> bool:
        """Whether the server sends something each time."""
        return bool(_sent(self.last))

    def last_conditions(self, evaluated: Evaluated) -> list[Condition]:
        """Return the last condition of the `last` step, after one that may tell more.

        The very last one is often in a helper, such as the one that sends a reply. So the other is the last
        one that had the opposite outcome in the `accepted` step or, without one, the second to last.
        """
        latest: dict[tuple[str, int], Condition] = {}  # in a loop, only the last outcome counts
        for condition in reversed(_conditions(self.last, evaluated)):
            latest.setdefault((condition.file, condition.line), condition)
        own = list(latest.values())
        usual = _conditions(self.accepted, evaluated) if self.accepted else []
        opposite = [found for found in own if found._replace(is_true=not found.is_true) in usual]
        other = opposite[:1] or own[1:2]
        return list(dict.fromkeys(other + own[:1]))

    def lines(self, evaluated: Evaluated, *, is_backup: bool) -> list[str]:
        """Describe the input, and below it the last conditions."""
        count = f"{len(self.steps):,} times, last in step {self.last.number}"
        if is_backup:
            count += f"; {self.last.node} does not lead its group"
        lines = [f"{SHORT.sentence(self.last.input)}: {self.result} ({count})"]
        for file, line, text, is_true, _ in self.last_conditions(evaluated):
            value = "true" if is_true else "false"
            lines.append(f"  {file}, line {line}: `{cut(text, CONDITION_MAX)}` was {value}")
        return lines


def ignored_in(steps: Sequence[RunStep], since_us: int) -> list[Ignored]:
    """Return the inputs that these steps ignore at least REPEATS_MIN times after `since_us`."""
    groups: dict[tuple[Any, str], list[RunStep]] = defaultdict(list)
    for step in filter(changes_nothing, steps):
        timeless_input = step.input._replace(time_us=None, id=0)
        groups[timeless_input, _result(step)].append(step)
    return [
        Ignored(group, result, steps)
        for (_, result), group in groups.items()
        if len(group) >= REPEATS_MIN and group[-REPEATS_MIN].time_us >= since_us
    ]


def _accepted(steps: Sequence[RunStep], ignoring: RunStep) -> RunStep | None:
    for step in reversed(steps):
        if step.input.kind == ignoring.input.kind and step.trigger == ignoring.trigger:
            sends_more = not set(_sent(step)) <= set(_sent(ignoring))
            if len(step.applied) <= 1 and (sends_more or not changes_nothing(step)):
                return step
    return None


def _conditions(step: RunStep, evaluated: Evaluated) -> list[Condition]:
    every = evaluated.get(step.number, ())
    return [condition for condition in every if condition.is_in_apply or not step.applied]


def _sent(step: RunStep) -> list[str]:
    return list(dict.fromkeys(type(effect.data).__name__ for effect in step.effects if effect.kind == "send"))


def changes_nothing(step: RunStep) -> bool:
    """Whether a step handles one input, and at most sends messages, sets timers or counts a tick."""
    is_whole = step.cut is None and step.input.kind != "start" and len(step.applied) <= 1
    kinds = {effect.kind for effect in step.effects}
    if step.is_background or not is_whole or not kinds <= {"apply", "send", "set_timer", "cancel_timer"}:
        return False
    return step.keeps_state or (step.input.kind == "timer" and step.changes_only_numbers)


def _result(step: RunStep) -> str:
    if step.keeps_state and all(effect.kind == "apply" for effect in step.effects):
        return NO_EFFECT
    state = "no state" if step.keeps_state else "only numbers"
    return f"sends {', '.join(_sent(step)) or 'nothing'}, changes {state}"
