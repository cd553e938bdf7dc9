"""Questions for lab 06: merging PN-counters and observed-remove sets (Shapiro et al., 2011).

For exams and practice, ``catalog.py`` calls the generators `counter_merge` and `or_set_merge`. Each draws a
random scenario, and returns a question with parts (a), (b), ... and their worked answers. If the scenario
would make a poor question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam
may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, listing, numbered, subset, vector
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Part, Question

REPLICAS = ["A", "B", "C"]
ELEMENTS = ["eggs", "milk", "rice", "tea"]
_INITIAL_TAGS = (101, 102, 103)
"""The tags of an OR-set's initial elements. Any other add is tagged with the number of its step."""


def _table_row(replica: str, action: str, argument: object) -> list[str]:
    verbs = {"add": "adds", "remove": "removes", "increment": "increments by", "decrement": "decrements by"}
    if action == "merge":
        return [f"{replica} merges the current state of {argument} into its own."]
    return [f"{replica} {verbs[action]} {argument}."]


@dataclass
class _CounterState:
    """One replica's copy of a PN-counter: the vectors P and N, with an entry for each replica."""

    increments: list[int] = field(default_factory=lambda: [0, 0, 0])
    decrements: list[int] = field(default_factory=lambda: [0, 0, 0])

    @property
    def value(self) -> int:
        return sum(self.increments) - sum(self.decrements)

    def update(self, replica: str, action: str, amount: int) -> None:
        entries = self.increments if action == "increment" else self.decrements
        entries[REPLICAS.index(replica)] += amount

    def merged(self, other: _CounterState) -> _CounterState:
        return _CounterState(
            list(map(max, self.increments, other.increments)),
            list(map(max, self.decrements, other.decrements)),
        )


def _value_part(prompt: str, state: _CounterState, intro: str) -> Part:
    notes = [
        f"{intro} P = {tuple(state.increments)} and N = {tuple(state.decrements)}.",
        f"The value is {sum(state.increments)} − {sum(state.decrements)} = {state.value}.",
    ]
    return integer(prompt, state.value, notes)


def counter_merge(draw: Draw) -> Draft | None:
    """Ask for the state of a PN-counter after nine updates and merges."""
    states = {replica: _CounterState() for replica in REPLICAS}
    steps: list[list[Any]] = []  # [replica, action, amount or other replica]
    notes = []
    actions = ["increment"] * 3 + ["decrement"] * 2 + ["merge"] * 3
    for row, action in enumerate(["increment", *draw.shuffled(actions)], 1):
        replica, other = draw.sample(draw.variant_order(REPLICAS), 2)
        if action == "merge":
            merged = states[replica].merged(states[other])
            if merged == states[replica]:
                return None
            states[replica] = merged
            steps.append([replica, action, other])
        else:
            amount = draw.pick(draw.variant_order(range(1, 7)))
            states[replica].update(replica, action, amount)
            steps.append([replica, action, amount])
        state = states[replica]
        notes.append(
            f"Step {row}: {replica} has P = {tuple(state.increments)}, N = {tuple(state.decrements)}."
        )

    asked, final_receiver, final_sender = draw.shuffled(draw.variant_order(REPLICAS))
    asked_state = states[asked]
    final_merge = states[final_receiver].merged(states[final_sender])
    knows_too_little = asked_state.increments.count(0) > 1
    knows_everything = asked_state == asked_state.merged(final_merge)
    merge_is_trivial = final_merge in (states[final_receiver], states[final_sender])
    if knows_too_little or knows_everything or merge_is_trivial:
        return None

    return Draft(
        body=[
            "Replicas A, B and C share a PN-counter. Each keeps two vectors in the order (A, B, C), "
            "initially all 0: P for increments and N for decrements. A merge changes only the replica that "
            "merges.",
            RuleParagraph(
                "A replica adds its own updates to its own entry. A merge takes the maximum of each entry. "
                "The counter's value is the sum of P minus the sum of N."
            ),
            numbered(["step", "event"], (_table_row(*step) for step in steps)),
        ],
        parts=[
            vector(f"What is the vector P at {asked} after step 9?", asked_state.increments, notes),
            _value_part(
                f"What is the counter's value at {asked} after step 9?", asked_state, f"{asked} ends with"
            ),
            _value_part(
                f"After step 9, {final_receiver} merges the state of {final_sender}. "
                f"What is the value at {final_receiver} then?",
                final_merge,
                f"The entry-by-entry maximum of the final states of {final_receiver} and {final_sender} is",
            ),
        ],
        data={"steps": steps, "asked": asked, "final_merge": [final_receiver, final_sender]},
    )


class _OrSetRun:
    """The operations on an OR-set so far, and which of them each replica has observed.

    An add or a remove is identified by the number of its step, which is also the tag of an add.
    """

    def __init__(self, initial: list[str]) -> None:
        self.element_of_tag = dict(zip(_INITIAL_TAGS, initial, strict=True))
        self.tags_removed_by: dict[int, list[int]] = {}
        self.observed = {replica: set(_INITIAL_TAGS) for replica in REPLICAS}
        self.steps: list[list[str]] = []  # [replica, action, element or other replica]

    def add(self, replica: str, element: str) -> None:
        step = self._record_update(replica, "add", element)
        self.element_of_tag[step] = element

    def remove(self, replica: str, element: str) -> None:
        tags = [tag for tag in self.live_tags(replica) if self.element_of_tag[tag] == element]
        step = self._record_update(replica, "remove", element)
        self.tags_removed_by[step] = tags

    def merge(self, replica: str, other: str) -> None:
        self.steps.append([replica, "merge", other])
        self.observed[replica] |= self.observed[other]

    def live_tags(self, replica: str) -> list[int]:
        """Return the tags whose add the replica has observed, and whose removal it has not."""
        observed = self.observed[replica]
        removed = self.removals(observed)
        return [tag for tag in self.element_of_tag if tag in observed and tag not in removed]

    def removals(self, observed: set[int]) -> dict[int, int]:
        """Map each tag that an observed step has removed to the last such step."""
        removed: dict[int, int] = {}
        for step, tags in self.tags_removed_by.items():
            if step in observed:
                removed |= dict.fromkeys(tags, step)
        return removed

    def _record_update(self, replica: str, action: str, element: str) -> int:
        self.steps.append([replica, action, element])
        step = len(self.steps)
        self.observed[replica].add(step)
        return step


def _members_part(prompt: str, run: _OrSetRun, observed: set[int], intro: str) -> Part:
    """Ask which elements are in the OR-set at a replica that has observed these steps and initial tags."""
    removed = run.removals(observed)
    notes = [intro]
    present = []
    for element in ELEMENTS:
        tags = [tag for tag, added in run.element_of_tag.items() if added == element and tag in observed]
        alive = [tag for tag in tags if tag not in removed]
        if alive:
            present.append(element)
            notes.append(f"The set has {element}: no observed remove covers tag {alive[0]}.")
        elif tags:
            covered = listing(f"step {removed[tag]} removed tag {tag}" for tag in tags)
            notes.append(f"The set lacks {element}: {covered}.")
        else:
            notes.append(f"The set lacks {element}: no add of it has been observed.")
    return subset(prompt, ELEMENTS, present, notes)


def _draw_or_set_run(draw: Draw, elements: list[str], initial: list[str]) -> _OrSetRun | None:
    """Draw eight steps. Return None if one of them would have no effect."""
    run = _OrSetRun(initial)
    for action in draw.shuffled(["add"] * 3 + ["remove"] * 3 + ["merge"] * 2):
        replica, other = draw.sample(draw.variant_order(REPLICAS), 2)
        live_tags = run.live_tags(replica)
        if action == "add":
            run.add(replica, draw.pick(elements))
        elif action == "remove" and live_tags:
            run.remove(replica, run.element_of_tag[draw.pick(live_tags)])
        elif action == "merge" and not run.observed[other] <= run.observed[replica]:
            run.merge(replica, other)
        else:
            return None
    return run


def _has_surviving_add(run: _OrSetRun, final: Part) -> bool:
    """Whether an element is in the converged set, although its last update was a remove."""
    last_action = {element: action for _, action, element in run.steps if action != "merge"}
    return any(last_action.get(element) == "remove" for element in final.answer_text.split(", "))


def or_set_merge(draw: Draw) -> Draft | None:
    """Ask for the elements of an OR-set at the replica that merged last, and after convergence."""
    elements = draw.variant_order(ELEMENTS)
    initial = sorted(draw.sample(elements, 3), key=elements.index)
    run = _draw_or_set_run(draw, elements, initial)
    if run is None:
        return None

    asked = [replica for replica, action, _ in run.steps if action == "merge"][-1]
    seen = listing(sorted(run.observed[asked].difference(_INITIAL_TAGS)))
    local = _members_part(
        f"Which elements are in the set at {asked} after step 8?",
        run,
        run.observed[asked],
        f"Tag each add with its step number. {asked} has observed the updates of these steps: {seen}.",
    )
    final = _members_part(
        "After step 8, the replicas merge until they have all converged. Which elements are in the set?",
        run,
        run.observed["A"] | run.observed["B"] | run.observed["C"],
        "Every replica has now observed every update, but a remove covers only the tags that it had "
        "observed.",
    )
    wants_surviving_add = draw.answer_selector % 4 > 0  # three questions in four
    if local.answer == final.answer or _has_surviving_add(run, final) != wants_surviving_add:
        return None

    tagged_elements = [f"{run.element_of_tag[tag]} (tag {tag})" for tag in _INITIAL_TAGS]
    return Draft(
        body=[
            "Replicas A, B and C share an observed-remove set (OR-set). An add takes effect even if the "
            "element is already present. A merge changes only the replica that merges.",
            RuleParagraph(
                "Every add creates a new unique tag. A remove deletes the element's tags that its replica "
                "has observed at that moment, and a deleted tag never returns. An element is in the set if "
                "it has a tag that is not deleted. A merge gives the merging replica all adds and removes "
                "that the other has observed."
            ),
            f"Initially, every replica holds {listing(tagged_elements)}.",
            numbered(["step", "event"], (_table_row(*step) for step in run.steps)),
        ],
        parts=[local, final],
        data={"initial": initial, "steps": run.steps, "asked": asked},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _answers_with_merge_rule(question: Question, merge: Callable[[int, int, bool], int]) -> dict[str, Any]:
    """Replay the steps with another merge rule.

    `merge` gets the two values of an entry, and whether it is the other replica's own entry.
    """
    states = {replica: _CounterState() for replica in REPLICAS}
    final_receiver, final_sender = question.data["final_merge"]
    for replica, action, argument in [*question.data["steps"], [final_receiver, "merge", final_sender]]:
        if action == "merge":
            receiver = states[replica]
            sender = states[argument]
            is_senders_entry = [owner == argument for owner in REPLICAS]
            receiver.increments = list(map(merge, receiver.increments, sender.increments, is_senders_entry))
            receiver.decrements = list(map(merge, receiver.decrements, sender.decrements, is_senders_entry))
        else:
            states[replica].update(replica, action, argument)
    asked_state = states[question.data["asked"]]
    return {"a": asked_state.increments, "b": asked_state.value, "c": states[final_receiver].value}


def _merge_adds_entries(question: Question) -> dict[str, Any]:
    return _answers_with_merge_rule(question, lambda mine, theirs, _: mine + theirs)


def _merge_copies_senders_entry(question: Question) -> dict[str, Any]:
    return _answers_with_merge_rule(question, lambda mine, theirs, is_senders: theirs if is_senders else mine)


def _answers_with_presence_rule(
    question: Question, is_present: Callable[[list[str]], bool]
) -> dict[str, Any]:
    """Decide whether each element is in the converged set from its adds and removes, in step order."""
    present = []
    for element in ELEMENTS:
        actions = [action for _, action, argument in question.data["steps"] if argument == element]
        if element in question.data["initial"]:
            actions.insert(0, "add")
        if actions and is_present(actions):
            present.append(element)
    return {"b": present}


def _last_update_wins(question: Question) -> dict[str, Any]:
    return _answers_with_presence_rule(question, lambda actions: actions[-1] == "add")


def _remove_is_final(question: Question) -> dict[str, Any]:
    return _answers_with_presence_rule(question, lambda actions: "remove" not in actions)


# The catalog's entries. A case's `losses` are the points that each misconception must cost, in order.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="06",
        sample=counter_merge,
        title="Merging PN-counters",
        minutes=5,
        points=3,
        weight=1,
        misconceptions={
            "a merge adds the entries": _merge_adds_entries,
            "a merge passes on only the sender's own updates": _merge_copies_senders_entry,
        },
        cases=(
            QuestionCase("an update travels through a third replica", losses=(2.5, 1.5), hard=True),
            QuestionCase(
                "every answer depends on an update that travels through a third replica",
                losses=(1, 2.5),
                hard=True,
            ),
            QuestionCase("the same update is merged twice", losses=(2.5, 0)),
        ),
    ),
    Kind(
        lab="06",
        sample=or_set_merge,
        title="Merging OR-sets",
        minutes=6,
        points=4,
        misconceptions={
            "the last update wins": _last_update_wins,
            "a remove is final": _remove_is_final,
        },
        cases=(
            QuestionCase("an add survives a later, concurrent remove", losses=(1, 2), hard=True),
            QuestionCase("several adds survive later, concurrent removes", losses=(2, 2), hard=True),
            QuestionCase("an element is added again after a remove", losses=(0, 1)),
        ),
    ),
)
