"""Find the inputs that keep arriving at a server, and change nothing there."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from labkit.diagnosis.conditions import Condition
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.wording import NO_EFFECT, Wording
from labkit.state.text import cut, readable

REPEATS_MIN = 3
CONDITION_MAX = 110
SHORT = Wording(message=partial(readable, limit=80), value=partial(readable, limit=40))


@dataclass(frozen=True)
class Ignored:
    """The `steps` in which one server got equal inputs, each with the same `result` and no new state."""

    steps: Sequence[RunStep]
    result: str

    @property
    def last(self) -> RunStep:
        """The latest of the steps."""
        return self.steps[-1]

    def last_conditions(self, evaluated: Sequence[Condition]) -> list[Condition]:
        """Return the last two distinct conditions of those that the `last` step `evaluated`.

        The very last one is often in a helper, such as the one that sends a reply.
        """
        own = [condition for condition in evaluated if condition.is_in_apply or not self.last.applied]
        return list(dict.fromkeys(reversed(own)))[:2][::-1]

    def lines(self, evaluated: Sequence[Condition]) -> list[str]:
        """Describe the input, and below it the last conditions."""
        count = f"{len(self.steps):,} times, last in step {self.last.number}"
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
        Ignored(group, result)
        for (_, result), group in groups.items()
        if len(group) >= REPEATS_MIN and group[-REPEATS_MIN].time_us >= since_us
    ]


def changes_nothing(step: RunStep) -> bool:
    """Whether a step handles one input, and at most sends messages, sets timers or counts a tick."""
    is_whole = step.cut is None and step.input.kind != "start" and len(step.applied) <= 1
    if step.is_background or step.changes_state or not is_whole:
        return False
    return all(effect.kind in ("apply", "send", "set_timer", "cancel_timer") for effect in step.effects)


def _result(step: RunStep) -> str:
    sent = dict.fromkeys(type(effect.data).__name__ for effect in step.effects if effect.kind == "send")
    if sent:
        return f"sends {', '.join(sent)}, changes no state"
    if not step.keeps_state:
        return "sends nothing, changes only numbers"
    if any(effect.kind != "apply" for effect in step.effects):
        return "sends nothing, changes no state"
    return NO_EFFECT
