"""Word the steps of a report's diagram.

The *headline* is the broken rule and the description of the failure. It is *about* a state change if it has
the name of the attribute, its new value, or a quoted value that occurs in the change.
"""

from __future__ import annotations

import re
from itertools import groupby

from labkit.nodes import wording
from labkit.nodes.schedule_step import INPUT
from labkit.nodes.trace import ENDS
from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_summary import values_mentioned_in, whole_word_pattern
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import ChangeText, as_words, attribute_of
from labkit.state.text import cut

CHANGES_MAX = 3
WHOLE_MAX = 44
"""A longer change is shown only if the step has no shorter one."""
LINE_MAX = 60
_WORD = re.compile(r"[a-z]{3,}")
_FILLERS = {"and", "false", "for", "from", "has", "last", "next", "none", "not", "pending", "the", "true"}
_STORED_MESSAGE = re.compile(r"the received |(?:\+ )?[A-Z]\w+\(\w+=.{30}")


class Headline:
    """Finds the parts of a step that a failure's headline is about."""

    def __init__(self, example: Counterexample) -> None:
        description = example.what.partition("\n")[0]
        self._words = set(_WORD.findall(f"{example.rule} {description}".lower())) - _FILLERS
        self._values = whole_word_pattern(values_mentioned_in(description))
        self._attributes = dict.fromkeys(re.findall(r"\bself\.(\w+)\b(?!\()", description))

    def changes(self, formatted: FormattedStep) -> list[ChangeText]:
        """Return the step's changes that the headline is about."""
        return [change for change in _news(formatted) if self._is_about(change)]

    def _is_about(self, change: ChangeText) -> bool:
        path, _, new = change
        words = [*_WORD.findall(attribute_of(path)), new.lower()]
        return not self._words.isdisjoint(words) or bool(self._values.search(" ".join(change)))

    def unchanged(self, formatted: FormattedStep) -> list[str]:
        """Name each ``self.attribute`` of the headline, if the step is known to change no state."""
        return [f"{name} is unchanged" for name in self._attributes if keeps_state(formatted)]

    def effects(self, formatted: FormattedStep) -> list[str]:
        """Return the step's uses of timers and of the disk, if the headline mentions those."""
        texts = []
        if self._words & {"timer", "timers", "timeout"}:
            texts += [line.text for line in formatted.effects if line.kind in ("set_timer", "cancel_timer")]
        if any(word.startswith(("disk", "durab", "persist", "save")) for word in self._words):
            kinds = (line.kind for line in formatted.effects if line.kind in ("send", "save", "sync"))
            verbs = [f"{kind}s" for kind, _ in groupby(kinds)]
            is_complete = formatted.results and not any(line.is_gap for line in formatted.effects)
            if "saves" in verbs:
                texts.append(", then ".join(verbs))
            elif is_complete and formatted.changes and formatted.step.kind != "start":
                texts.append("saves nothing")
        return texts


def keeps_state(formatted: FormattedStep) -> bool:
    """Whether a handler ran to its end, and the recorded state shows that it changed nothing."""
    step, results = formatted.step, formatted.results
    if not results or step.kind == "start" or step.cut is not None:
        return False
    return results.hidden_changes == 0 and not (formatted.changes or results.background)


def _news(formatted: FormattedStep) -> list[ChangeText]:
    """Return a step's changes, except those that only store an operation or a long message."""
    return [
        (path, old, new)
        for path, old, new in formatted.changes
        if not (_STORED_MESSAGE.match(new) or any(f"{formatted.step.node}: " in text for text in (old, new)))
    ]


def outcomes(formatted: FormattedStep) -> list[str]:
    """Return the results of the operations that a step ends, and its exception."""
    texts = [line.text for line in formatted.effects if line.kind in (*ENDS, "error")]
    return [re.sub(r"^completes (.*?\) )?with ", "returns ", text) for text in texts]


def caption(formatted: FormattedStep) -> list[str]:
    """Return the lines that any step gets: its input unless an arrow shows that, and how it ends."""
    step = formatted.step
    lines = []
    if formatted.application:
        lines.append(formatted.application)
    elif step.kind == "invoke":
        lines.append(INPUT.call(step.data))
    elif step.kind == "timer":
        lines.append(f"timer {INPUT.value(step.data)}")
    elif step.kind == "start":
        lines += step.stored_values if step.is_first_start else ["restarts"]
    if step.cut is not None:
        lines.append(wording.crashes_after(step.cut))
    return [cut(line, LINE_MAX) for line in lines + outcomes(formatted)]


def callout(formatted: FormattedStep, headline: Headline, claim: str) -> list[str]:
    """Return the lines of a step that the report points at. `claim` is what the invariant says of it."""
    changes = headline.changes(formatted)
    if not (changes or claim or formatted.note or outcomes(formatted)):
        changes = _news(formatted) or list(formatted.changes)
    texts = [as_words(change) for change in changes]
    whole = [text for text in texts if len(text) <= WHOLE_MAX and "…" not in text]
    details = [*(whole[:CHANGES_MAX] or texts[:1]), *headline.effects(formatted), formatted.note]
    if formatted.is_in_excerpt and not formatted.note:  # its messages may have no arrows
        details += [
            wording.sends(line.peers, " ".join(line.label.split()) or line.message)
            for line in formatted.sendings[:1]
            if line.label or not changes
        ]
    lines = [*caption(formatted), claim, *(cut(line, LINE_MAX) for line in details if line not in claim)]
    if formatted.missing_effects_note == wording.NOTHING:
        lines.append("does nothing")
    return [line for line in lines if line] or [cut(text, LINE_MAX) for text in formatted.effect_texts[:2]]
