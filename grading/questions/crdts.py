"""Questions for lab 06: merging PN-counters and observed-remove sets (Shapiro et al., 2011)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from grading.questions.drafting import Draft, Draw, Rule, integer, listing, numbered, subset, vector
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Part, Question

REPLICAS = ["A", "B", "C"]
ELEMENTS = ["eggs", "milk", "rice", "tea"]


def _describe(replica: str, action: str, argument: object) -> list[str]:
    verbs = {"add": "adds", "remove": "removes", "increment": "increments by", "decrement": "decrements by"}
    if action == "merge":
        return [f"{replica} merges the current state of {argument} into its own."]
    return [f"{replica} {verbs[action]} {argument}."]


def counter_merge(draw: Draw) -> Draft | None:
    states = {replica: [0] * 6 for replica in REPLICAS}  # three increment entries, then three for decrements
    steps: list[list] = []
    notes = []
    actions = ["increment"] * 3 + ["decrement"] * 2 + ["merge"] * 3
    for row, action in enumerate(["increment", *draw.shuffled(actions)], 1):
        replica, other = draw.sample(draw.order(REPLICAS), 2)
        if action == "merge":
            merged = list(map(max, states[replica], states[other]))
            if merged == states[replica]:
                return None
            states[replica] = merged
            steps.append([replica, action, other])
        else:
            steps.append([replica, action, draw.pick(draw.order(range(1, 7)))])
            states[replica][REPLICAS.index(replica) + 3 * (action == "decrement")] += steps[-1][2]
        notes.append(
            f"Step {row}: {replica} has P = {tuple(states[replica][:3])}, N = {tuple(states[replica][3:])}."
        )
    asked, second, third = draw.shuffled(draw.order(REPLICAS))
    own, both = states[asked], list(map(max, states[second], states[third]))
    everything = list(map(max, own, both))
    if own[:3].count(0) > 1 or own == everything or both in (states[second], states[third]):
        return None

    def value(prompt: str, state: list[int], reason: str) -> Part:
        up, down = sum(state[:3]), sum(state[3:])
        vectors = f"P = {tuple(state[:3])} and N = {tuple(state[3:])}"
        return integer(
            prompt, up - down, [f"{reason} {vectors}.", f"The value is {up} − {down} = {up - down}."]
        )

    return Draft(
        [
            "Replicas A, B and C share a PN-counter. Each keeps two vectors in the order (A, B, C), "
            "initially all 0: P for increments and N for decrements. A merge changes only the replica that "
            "merges.",
            Rule(
                "A replica adds its own updates to its own entry. A merge takes the maximum of each entry. "
                "The counter's value is the sum of P minus the sum of N."
            ),
            numbered(["step", "event"], (_describe(*step) for step in steps)),
        ],
        [
            vector(f"What is the vector P at {asked} after step 9?", own[:3], notes),
            value(f"What is the counter's value at {asked} after step 9?", own, f"{asked} ends with"),
            value(
                f"After step 9, {second} merges the state of {third}. What is the value at {second} then?",
                both,
                f"The entry-by-entry maximum of the final states of {second} and {third} is",
            ),
        ],
        {"steps": steps, "asked": asked, "final_merge": [second, third]},
    )


def _members(
    prompt: str, added: dict[int, str], removed: dict[int, int], known: set[int], intro: str
) -> Part:
    """Build the subquestion that asks which elements are in the OR-set.

    `added` maps each tag to its element, and `removed` maps a tag to the step that deleted it. `known` holds
    the steps and initial tags that the replica has observed.
    """
    notes, present = [intro], []
    for element in ELEMENTS:
        tags = [tag for tag in added if added[tag] == element and tag in known]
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


def or_set_merge(draw: Draw) -> Draft | None:
    elements = draw.order(ELEMENTS)
    initial = sorted(draw.sample(elements, 3), key=elements.index)
    added = dict(zip((101, 102, 103), initial, strict=True))
    known = {replica: set(added) for replica in REPLICAS}
    removes: dict[int, list[int]] = {}
    steps = []

    def removed(observed: set[int]) -> dict[int, int]:
        return {tag: step for step, tags in removes.items() if step in observed for tag in tags}

    for row, action in enumerate(draw.shuffled(["add"] * 3 + ["remove"] * 3 + ["merge"] * 2), 1):
        replica, argument = draw.sample(draw.order(REPLICAS), 2)
        alive = [tag for tag in added if tag in known[replica] and tag not in removed(known[replica])]
        if action == "add":
            argument = added[row] = draw.pick(elements)
        elif action == "remove" and alive:
            argument = added[draw.pick(alive)]
            removes[row] = [tag for tag in alive if added[tag] == argument]
        elif action == "merge" and not known[argument] <= known[replica]:
            known[replica] |= known[argument]
        else:
            return None
        known[replica] |= set() if action == "merge" else {row}
        steps.append([replica, action, argument])
    asked = [replica for replica, action, _ in steps if action == "merge"][-1]
    everything = known["A"] | known["B"] | known["C"]
    seen = listing(sorted(step for step in known[asked] if step <= 8))
    local = _members(
        f"Which elements are in the set at {asked} after step 8?",
        added,
        removed(known[asked]),
        known[asked],
        f"Tag each add with its step number. {asked} has observed the updates of these steps: {seen}.",
    )
    final = _members(
        "After step 8, the replicas merge until they have all converged. Which elements are in the set?",
        added,
        removed(everything),
        everything,
        "Every replica has now observed every update, but a remove covers only the tags that it had "
        "observed.",
    )
    last = {element: action for _, action, element in steps if action != "merge"}
    add_wins = any(last.get(element) == "remove" for element in final.answer_text.split(", "))
    if local.answer == final.answer or add_wins != (draw.case % 4 > 0):
        return None
    return Draft(
        [
            "Replicas A, B and C share an observed-remove set (OR-set). An add takes effect even if the "
            "element is already present. A merge changes only the replica that merges.",
            Rule(
                "Every add creates a new unique tag. A remove deletes the element's tags that its replica "
                "has observed at that moment, and a deleted tag never returns. An element is in the set if "
                "it has a tag that is not deleted. A merge gives the merging replica all adds and removes "
                "that the other has observed."
            ),
            "Initially, every replica holds "
            f"{listing(f'{name} (tag {tag})' for tag, name in added.items() if tag > 8)}.",
            numbered(["step", "event"], (_describe(*step) for step in steps)),
        ],
        [local, final],
        {"initial": initial, "steps": steps, "asked": asked},
    )


def _merging(question: Question, merge: Callable[[int, int, bool], int]) -> dict[str, Any]:
    """Replay the steps with another merge rule.

    `merge` gets the two values of an entry, and whether it is the other replica's own entry.
    """
    states, (second, third) = {replica: [0] * 6 for replica in REPLICAS}, question.data["final_merge"]
    for replica, action, argument in [*question.data["steps"], [second, "merge", third]]:
        if action == "merge":
            entries = zip(states[replica], states[argument], REPLICAS * 2, strict=True)
            states[replica] = [merge(mine, theirs, owner == argument) for mine, theirs, owner in entries]
        else:
            states[replica][REPLICAS.index(replica) + 3 * (action == "decrement")] += argument
    values = {replica: sum(state[:3]) - sum(state[3:]) for replica, state in states.items()}
    asked = question.data["asked"]
    return {"a": states[asked][:3], "b": values[asked], "c": values[second]}


def _converging(question: Question, is_present: Callable[[list[str]], bool]) -> dict[str, Any]:
    """Decide whether each element is in the converged set from its adds and removes, in step order."""
    steps = [[None, "add", element] for element in question.data["initial"]] + question.data["steps"]
    actions = {element: [f for _, f, argument in steps if argument == element] for element in ELEMENTS}
    return {"b": [element for element in ELEMENTS if actions[element] and is_present(actions[element])]}


KINDS = (
    Kind(
        "06",
        counter_merge,
        "Merging PN-counters",
        minutes=5,
        points=3,
        weight=1,
        misconceptions={
            "a merge adds the entries": lambda q: _merging(q, lambda mine, theirs, _: mine + theirs),
            "a merge passes on only the sender's own updates": lambda q: _merging(
                q, lambda mine, theirs, is_own: theirs if is_own else mine
            ),
        },
        cases=(
            Case("an update travels through a third replica", (2.5, 1.5), hard=True),
            Case(
                "every answer depends on an update that travels through a third replica", (1, 2.5), hard=True
            ),
            Case("the same update is merged twice", (2.5, 0)),
        ),
    ),
    Kind(
        "06",
        or_set_merge,
        "Merging OR-sets",
        minutes=6,
        points=4,
        misconceptions={
            "the last update wins": lambda q: _converging(q, lambda actions: actions[-1] == "add"),
            "a remove is final": lambda q: _converging(q, lambda actions: "remove" not in actions),
        },
        cases=(
            Case("an add survives a later, concurrent remove", (1, 2), hard=True),
            Case("several adds survive later, concurrent removes", (2, 2), hard=True),
            Case("an element is added again after a remove", (0, 1)),
        ),
    ),
)
