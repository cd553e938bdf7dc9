"""A question on merging observed-remove sets (Shapiro et al., 2011).

If A adds milk again while B removes it, milk survives the merge: B removed only the tags that it knew.
"""

from collections.abc import Callable

from grading.questions.crdt_steps import REPLICAS, CrdtStep, steps_table
from grading.questions.drafting import Draft, Draw, RuleParagraph, listing, subset
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Part, Question

ELEMENTS = ["eggs", "milk", "rice", "tea"]
_INITIAL_TAGS = (101, 102, 103)
"""The tags of an OR-set's initial elements. Any other add is tagged with the number of its step."""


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
    wants_surviving_add = draw.target([False, True, True, True])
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
            steps_table(run.steps),
        ],
        parts=[local, final],
        data={"initial": initial, "steps": [list(step) for step in run.steps], "asked": asked},
    )


class _OrSetRun:
    """The operations on an OR-set so far, and which of them each replica has observed.

    An add or a remove is identified by the number of its step, which is also the tag of an add.
    """

    def __init__(self, initial: list[str]) -> None:
        self.element_of_tag = dict(zip(_INITIAL_TAGS, initial, strict=True))
        self.tags_removed_by: dict[int, list[int]] = {}
        self.observed = {replica: set(_INITIAL_TAGS) for replica in REPLICAS}
        self.steps: list[CrdtStep] = []

    def add(self, replica: str, element: str) -> None:
        step = self._record_update(replica, "add", element)
        self.element_of_tag[step] = element

    def remove(self, replica: str, element: str) -> None:
        tags = [tag for tag in self.live_tags(replica) if self.element_of_tag[tag] == element]
        step = self._record_update(replica, "remove", element)
        self.tags_removed_by[step] = tags

    def merge(self, replica: str, other: str) -> None:
        self.steps.append(CrdtStep(replica, "merge", other))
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
        self.steps.append(CrdtStep(replica, action, element))
        step = len(self.steps)
        self.observed[replica].add(step)
        return step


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


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_presence_rule(question: Question, is_present: Callable[[list[str]], bool]) -> AnswersByPart:
    """Decide whether each element is in the converged set from its adds and removes, in step order."""
    present = []
    for element in ELEMENTS:
        actions = [action for _, action, argument in question.data["steps"] if argument == element]
        if element in question.data["initial"]:
            actions.insert(0, "add")
        if actions and is_present(actions):
            present.append(element)
    return {"b": present}


def _last_update_wins(question: Question) -> AnswersByPart:
    return _answers_with_presence_rule(question, lambda actions: actions[-1] == "add")


def _remove_is_final(question: Question) -> AnswersByPart:
    return _answers_with_presence_rule(question, lambda actions: "remove" not in actions)


OR_SET_MERGE = Kind(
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
        QuestionCase(
            "an add survives a later, concurrent remove",
            points_lost_by={_last_update_wins: 1, _remove_is_final: 2},
            hard=True,
        ),
        QuestionCase(
            "several adds survive later, concurrent removes",
            points_lost_by={_last_update_wins: 2, _remove_is_final: 2},
            hard=True,
        ),
        QuestionCase(
            "an element is added again after a remove",
            points_lost_by={_last_update_wins: 0, _remove_is_final: 1},
        ),
    ),
)
