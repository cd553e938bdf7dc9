"""Metamorphic tests of a lab's checks: a correct program must still be judged correct after harmless changes.

This module generates the source code of a variant such as "reference+replies_twice+fast_pings", on which
``python -m grading variant`` and the soak test then run the checks.

A ``Change`` can work in two ways:

- Its `rewrite` wraps the handlers of any design at run time, for example to send each reply twice.
- Its `edits` and `constants` alter the source text of particular designs, for example to set PING_MS to 20.

The lab's own ``variants.py`` lists changes that its specification allows:

    ALLOWED = Allowed(
        classes=["Replica"],
        changes={
            "replies_twice": Change(SendTwice(Messages("Reply"))),
            "fast_pings": Change(constants={"reference": {"PING_MS": 20}}),
        },
    )
"""

import random
import re
import runpy
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from grading.authoring import rewrites
from grading.authoring.answers import Answer
from grading.authoring.edits import EditError, apply_edits
from grading.authoring.programs import REFERENCE, all_checks, bundle_of, designs, is_project, read_program
from grading.authoring.stored import answers_in
from grading.content.course import CourseLab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.errors import CourseError
from labkit.testing.verdicts.check_types import Check

HANDLERS = ("on_start", "on_message", "on_timer")


@dataclass(frozen=True, slots=True)
class Variant:
    """A design and the names of the changes to apply to it."""

    design: str
    changes: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "+".join([self.design, *self.changes])

    @classmethod
    def parse(cls, text: str) -> Variant:
        """The inverse of ``str``."""
        design, *changes = text.split("+")
        return cls(design, tuple(changes))

    def includes(self, other: Variant) -> bool:
        """Whether this variant has the design and all changes of `other`, whose design may be "*"."""
        return other.design in ("*", self.design) and set(other.changes) <= set(self.changes)


class Variants:
    """The variants of a lab's correct programs. A lab without ``variants.py`` allows no changes.

    In a project, the designs are the files in ``programs/``. In a lab with separate exercises,
    they are the reference solutions and each answer in ``right.py``.
    """

    def __init__(self, lab: CourseLab) -> None:
        self.lab = lab
        path = lab.own / "variants.py"
        self.allowed: Allowed = runpy.run_path(str(path))["ALLOWED"] if path.exists() else Allowed()
        self._exercise_answers = {} if is_project(lab) else _right_answers(lab)
        self.designs = list(designs(lab) or self._exercise_answers)
        for name, change in self.allowed.changes.items():
            if unknown := sorted({*change.edits, *change.constants} - {*self.designs}):
                raise CourseError(f"{path}: {name} changes {unknown[0]!r}, which is not a design")

    def applicable_changes(self, design: str) -> list[str]:
        """Return the names of the changes that can be applied to a design."""
        return [name for name, change in self.allowed.changes.items() if change.fits(design)]

    def singles(self) -> Iterator[Variant]:
        """Yield every variant that has one change."""
        return (
            Variant(design, (name,)) for design in self.designs for name in self.applicable_changes(design)
        )

    def random_variant(self, design: str, seed: str) -> Variant:
        """Return a random combination of changes, which depends only on the design and the seed."""
        generator = random.Random(f"{design}/{seed}")
        names = self.applicable_changes(design)
        shuffled = generator.sample(names, len(names))

        # Toss a coin for each change. Changes with the same `group` exclude each other: the last one chosen
        # wins, and the shuffle makes that fair.
        chosen_by_group = {}
        for name in shuffled:
            if generator.random() < 0.5:
                group = self.allowed.changes[name].group or name
                chosen_by_group[group] = name
        return Variant(design, tuple(name for name in names if name in chosen_by_group.values()))

    def checks(self, variant: Variant) -> list[Check]:
        """Return the public and hidden checks that the variant's design can affect."""
        checks = all_checks(self.lab)
        if is_project(self.lab) or variant.design == REFERENCE:  # the design answers the whole lab
            return checks
        exercises = set(self._exercise_answers[variant.design].exercises)
        return [check for check in checks if exercises & self.lab.exercises_of(check.exercise)]

    def checks_allowed_to_fail(self, variant: Variant) -> tuple[str, ...]:
        """Return the names of the checks that may reject the variant. It must pass all others.

        A variant that the lab lists as `costly` is correct but wasteful. It may fail the `cost_checks`, such
        as a limit on the number of messages.
        """
        is_costly = any(variant.includes(Variant.parse(name)) for name in self.allowed.costly)
        return tuple(self.allowed.cost_checks) if is_costly else ()

    def source(self, variant: Variant) -> str:
        """Return a variant of a project's design, as the text of a student's file."""
        changes = self._validated_changes(variant)
        text = read_program(designs(self.lab)[variant.design]).source
        try:
            for change in changes:
                text = change.apply_to_source(variant.design, text)
        except EditError as error:
            raise CourseError(f"lab {self.lab.id}, variant {variant}: {error}") from error
        return text + self._rewriting_code(changes)

    def bundle(self, variant: Variant) -> Bundle:
        """Return a variant as a loadable program, which includes the code that the lab provides."""
        if is_project(self.lab):
            return bundle_of(self.lab, Section(f"{variant.design}.py", self.source(variant)))
        # Outside a project, only rewrites are applied. Edits and constants are ignored.
        code = self._rewriting_code(self._validated_changes(variant))
        bundle = self._exercise_answers[variant.design].bundle(self.lab)
        return replace(bundle, sections=(*bundle.sections, Section("variant", code)))

    def _validated_changes(self, variant: Variant) -> list[Change]:
        if variant.design not in self.designs:
            raise CourseError(f"there is no design {variant.design!r}; use one of {', '.join(self.designs)}")
        fitting = self.applicable_changes(variant.design)
        if unknown := [name for name in variant.changes if name not in fitting]:
            known = ", ".join(fitting) or "none"
            raise CourseError(f"{variant.design} has no change {unknown[0]!r}; its changes are {known}")
        return [self.allowed.changes[name] for name in variant.changes]

    def _rewriting_code(self, changes: Sequence[Change]) -> str:
        """Return the code that applies the changes' rewrites to every handler of the lab's node classes.

        A variant must be a program that a student could hand in, so it cannot import the grader. The code is
        therefore the whole text of ``rewrites.py``, followed by lines such as:

            REWRITES = (ShuffleSends(),)
            Replica.on_start = rewriting(Replica.on_start, REWRITES)
        """
        chosen = tuple(change.rewrite for change in changes if change.rewrite)
        if not chosen:
            return ""
        handlers = [f"{cls}.{handler}" for cls in self.allowed.classes for handler in HANDLERS]
        lines = [f"{handler} = rewriting({handler}, REWRITES)" for handler in handlers]
        library = Path(rewrites.__file__).read_text(encoding="utf-8")
        return "\n".join(["", "", library, "", f"REWRITES = {chosen!r}", *lines, ""])


def _right_answers(lab: CourseLab) -> dict[str, Answer]:
    """Name each correct answer by its exercise and its position among that exercise's answers: "27.3-1"."""
    answers = {REFERENCE: Answer(REFERENCE, exercises=(), rejected_by="", sections=())}
    counts: Counter[str] = Counter()
    for path in lab.files("right"):
        for answer in answers_in(lab, path):
            exercise = answer.exercises[0]
            counts[exercise] += 1
            answers[f"{exercise}-{counts[exercise]}"] = answer
    return answers


# -- Declaring the allowed changes -----------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Change:
    """One harmless change of a correct program."""

    rewrite: rewrites.Rewrite | None = None
    """Alters what a node sends and saves, at run time. It therefore fits every design."""
    edits: Mapping[str, Sequence[tuple[str, str]]] = field(default_factory=dict)
    """Replacements in the source code, as {design: [(old text, new text), ...]}."""
    constants: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    """New values of module constants, as {design: {name: value}}."""
    group: str = ""
    """A label for changes that exclude each other. A random variant has at most one of them."""

    def fits(self, design: str) -> bool:
        """Whether this change can be applied to the design."""
        return self.rewrite is not None or design in self.edits or design in self.constants

    def apply_to_source(self, design: str, text: str) -> str:
        """Return the design's source `text` with the edits and constants applied. Raises EditError."""
        if design in self.edits:
            text = apply_edits(text, self.edits[design])
        for name, value in self.constants.get(design, {}).items():
            if not re.search(rf"\b{name}\b", text):
                raise EditError(f"the design has no constant {name}")
            text += f"\n{name} = {value!r}\n"  # overrides the design's own assignment
        return text


@dataclass(frozen=True, slots=True)
class Allowed:
    """The changes that one lab allows."""

    classes: Sequence[str] = ()
    """The names of the node classes that rewrites apply to."""
    changes: Mapping[str, Change] = field(default_factory=dict)
    cost_checks: Sequence[str] = ()
    """The names of the checks that limit a cost, such as the number of messages."""
    costly: Sequence[str] = ()
    """The variants that are correct but wasteful, so that the `cost_checks` may reject them.

    "*+messages_twice" means every design with that change, and with any further changes.
    """
