"""Select the slow tests that ``make check-all`` runs, based on the changed files (see docs/contributing.md).

``python -m tests.selection`` prints each selected lab with the reason. ``make test`` never depends on the
selection: the selection applies only to tests that are marked slow.
"""

from __future__ import annotations

import os
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from tests.changes import Changes, changes
from tests.lab_inputs import ROOT, affected_labs, labs_in, notebooks_in, own_lab

NOTEBOOKS = notebooks_in(ROOT)
ROTATING_LABS = 3
"""The number of unaffected labs that are tested anyway, in case a dependency was missed."""
LIVE_NOTEBOOKS = 6
"""The number of notebooks that are run in the browser, with their clusters on Ray."""
OUTSIDE_THE_ENGINE = ("labkit/cluster/", "labkit/command/", "labkit/figures/", "labkit/notebook/")


@dataclass(frozen=True)
class Selection:
    """The slow tests that one test run includes."""

    changes: Changes
    root: Path = ROOT
    is_full: bool = False

    @cached_property
    def labs(self) -> dict[str, str]:
        """A mapping from each selected lab to the reason for selecting it."""
        every = labs_in(self.root)
        if self.is_full or self.changes.paths is None:
            return dict.fromkeys(every, "FULL=1" if self.is_full else "the base is unknown")
        affected = affected_labs(self.changes.paths, self.root)
        rotating = self.rotate(set(every) - affected.keys(), ROTATING_LABS)
        return dict(sorted((affected | dict.fromkeys(rotating, "in rotation")).items()))

    def rotate(self, names: Iterable[str], count: int) -> set[str]:
        """Return a random sample of `count` names, seeded by the commit hash.

        Return all names if FULL=1 is set or the commit is unknown.
        """
        commit = self.changes.commit
        shuffled = sorted(names, key=lambda name: sha256(f"{commit} {name}".encode()).digest())
        return set(shuffled if self.is_full or not commit else shuffled[:count])

    def has_changed(self, *prefixes: str, apart_from: tuple[str, ...] = ()) -> bool:
        """Return whether any path that starts with one of `prefixes` may have changed.

        Paths that start with a prefix in `apart_from` are ignored.
        """
        if self.is_full or self.changes.paths is None:
            return True
        return any(
            path.startswith(prefixes) and not path.startswith(apart_from) for path in self.changes.paths
        )

    def has_engine_changed(self) -> bool:
        """Return whether the simulator, the model checker or the seeded bugs may have changed."""
        return self.has_changed("labkit/", "tests/bugs/", apart_from=OUTSIDE_THE_ENGINE)

    def live(self, notebooks: Iterable[str]) -> set[str]:
        """Choose a sample of notebooks to run in the browser, giving priority to notebooks of edited labs."""
        edited = set(map(own_lab, self.changes.paths or ()))
        notebooks = set(notebooks)
        first = self.rotate((name for name in notebooks if name[:2] in edited), LIVE_NOTEBOOKS)
        return first | self.rotate(notebooks - first, max(0, LIVE_NOTEBOOKS - len(first)))

    def report(self) -> Iterator[str]:
        """Yield lines that list the selected tests with their reasons, and the labs that are skipped."""
        if self.is_full:
            yield "FULL=1: no test is left out."
            return
        yield f"Base: {self.changes.base}"
        by_reason: dict[str, list[str]] = {}
        for lab, reason in self.labs.items():
            by_reason.setdefault(reason, []).append(lab)
        yield from (f"  long tests of {' '.join(labs)}: {reason}" for reason, labs in by_reason.items())
        yield f"  not selected: {' '.join(sorted(set(labs_in(self.root)) - self.labs.keys())) or 'no lab'}"
        yield f"  run in the browser: {' '.join(sorted(name.split('_')[0] for name in self.live(NOTEBOOKS)))}"
        seeds = "six seeds" if self.has_engine_changed() else "one seed, because the engine is unchanged"
        yield f"  planted bugs: {seeds}"
        yield "make check-all FULL=1 leaves out nothing."


@cache
def selection() -> Selection:
    """Return the test selection for this checkout, based on the Makefile variables BASE and FULL."""
    is_full = os.environ.get("LABKIT_FULL", "") not in ("", "0")
    return Selection(changes(ROOT, os.environ.get("LABKIT_BASE", "")), is_full=is_full)


def selected(is_selected: bool, *values: Any, marks: Iterable[pytest.MarkDecorator] = ()) -> Any:
    """Return a ``pytest.param`` that is marked as slow.

    The test runs only if `is_selected` is true or the test file has changed.
    """
    return pytest.param(
        *values, marks=[pytest.mark.slow, *marks, *([] if is_selected else [pytest.mark.unselected])]
    )


def long(id: str, *more: str, quick: Container[str] = ()) -> Any:
    """Return a ``pytest.param`` for a lab's test. The first two characters of `id` are the lab number.

    For a lab in `quick`, the test always runs. Otherwise it is marked as slow, and runs only if the lab is
    selected.
    """
    if id[:2] in quick:
        return pytest.param(id, *more)
    return selected(id[:2] in selection().labs, id, *more)


if __name__ == "__main__":
    print(*selection().report(), sep="\n")
