"""Find the inputs that keep arriving at a server, and change nothing there.

``stall`` reports them if a run stops making progress. To show why an input is ignored, it quotes the last
conditions that the handler evaluated:

    n1 receives Request('b') from c1: no effect (12 times, last in step 40)
      locks.py, line 18: `request.key not in self.locks` was false
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any

from labkit.nodes.text.wording import NO_EFFECT, Wording
from labkit.reports.diagnosis.stalls.conditions import Condition
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.text import cut, readable

ConditionsByStep = Mapping[int, Sequence[Condition]]
"""The conditions that some steps evaluated, by step number."""

REPEATS_MIN = 3
CONDITION_MAX = 110
"""The number of characters that are quoted of a condition."""
STATELESS_EFFECTS = ("apply", "send", "set_timer", "cancel_timer")
SHORT_WORDING = Wording(message=partial(readable, limit=80), value=partial(readable, limit=40))


@dataclass(frozen=True)
class Ignored:
    """The `steps` in which one server got equal inputs, each with the same `result` and no new state."""

    steps: Sequence[RunStep]
    result: str
    all_steps: Sequence[RunStep]

    @cached_property
    def accepted(self) -> RunStep | None:
        """The latest step in which an input of the same kind had more effect, on any server."""
        return _last_accepted(self.all_steps, self.last)

    @property
    def last(self) -> RunStep:
        """The latest of the steps."""
        return self.steps[-1]

    @property
    def numbers(self) -> list[int]:
        """The numbers of the steps that must be traced for ``last_conditions``."""
        return [step.number for step in (self.last, self.accepted) if step]

    @property
    def is_answered(self) -> bool:
        """Whether the server sends something each time."""
        return bool(_sent_classes(self.last))

    def last_conditions(self, evaluated: ConditionsByStep) -> list[Condition]:
        """Return up to two conditions that show why the input was ignored in the ``last`` step.

        The handler's final condition is always included, but it is often in a helper, such as one that sends
        a reply. So it is preceded by the latest condition that went the other way in the ``accepted`` step.
        If none did, the second to last condition takes that place.
        """
        latest: dict[tuple[str, int], Condition] = {}  # in a loop, only the last outcome counts
        for condition in reversed(_conditions(self.last, evaluated)):
            latest.setdefault((condition.file, condition.line), condition)
        newest_first = list(latest.values())
        final = newest_first[:1]
        second_to_last = newest_first[1:2]

        when_accepted = _conditions(self.accepted, evaluated) if self.accepted else []
        opposite = [condition for condition in newest_first if _negated(condition) in when_accepted]
        deciding = opposite[:1] or second_to_last
        return list(dict.fromkeys(deciding + final))

    def lines(self, evaluated: ConditionsByStep, *, is_backup: bool) -> list[str]:
        """Describe the input, and below it the last conditions."""
        count = f"{len(self.steps):,} times, last in step {self.last.number}"
        if is_backup:
            count += f"; {self.last.node} does not lead its group"
        lines = [f"{SHORT_WORDING.sentence(self.last.visible_event)}: {self.result} ({count})"]
        for file, line, text, is_true, _ in self.last_conditions(evaluated):
            value = "true" if is_true else "false"
            lines.append(f"  {file}, line {line}: `{cut(text, CONDITION_MAX)}` was {value}")
        return lines


def ignored_in(steps: Sequence[RunStep], since_us: int) -> list[Ignored]:
    """Return the inputs that these steps ignore at least REPEATS_MIN times after `since_us`."""
    groups: dict[tuple[Any, str], list[RunStep]] = defaultdict(list)
    for step in filter(changes_nothing, steps):
        timeless_input = step.visible_event._replace(time_us=None, id=0)
        groups[timeless_input, _describe_result(step)].append(step)
    return [
        Ignored(group, result, steps)
        for (_, result), group in groups.items()
        if len(group) >= REPEATS_MIN and group[-REPEATS_MIN].time_us >= since_us
    ]


def _last_accepted(steps: Sequence[RunStep], ignoring: RunStep) -> RunStep | None:
    """Return the latest step with the same kind of input as `ignoring` that changed or sent more."""
    for step in reversed(steps):
        if step.visible_event.kind == ignoring.visible_event.kind and step.trigger == ignoring.trigger:
            sends_more = not set(_sent_classes(step)) <= set(_sent_classes(ignoring))
            has_single_input = len(step.applied) <= 1  # a step may apply a batch of log entries
            if has_single_input and (sends_more or not changes_nothing(step)):
                return step
    return None


def _conditions(step: RunStep, evaluated: ConditionsByStep) -> list[Condition]:
    """Return a step's conditions. If it applies a log entry, only those inside ``apply`` count."""
    conditions = evaluated.get(step.number, ())
    return [condition for condition in conditions if condition.is_in_apply or not step.applied]


def _negated(condition: Condition) -> Condition:
    return condition._replace(is_true=not condition.is_true)


def _sent_classes(step: RunStep) -> list[str]:
    return list(dict.fromkeys(type(effect.data).__name__ for effect in step.effects if effect.kind == "send"))


def changes_nothing(step: RunStep) -> bool:
    """Whether a step handles one input, and at most sends messages or sets timers."""
    is_internal_to_supplied_log = step.is_background
    if is_internal_to_supplied_log or step.crashes:
        return False
    if step.visible_event.kind in ("start", "timer") or len(step.applied) > 1:
        return False
    if any(effect.kind not in STATELESS_EFFECTS for effect in step.effects):
        return False
    return step.keeps_attributes


def _describe_result(step: RunStep) -> str:
    if all(effect.kind == "apply" for effect in step.effects):
        return NO_EFFECT
    messages = ", ".join(_sent_classes(step)) or "nothing"
    return f"sends {messages}, changes no state"
