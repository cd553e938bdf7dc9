"""Random releases, learner edits and interruptions: an update never loses or scrambles anything.

The model follows each cell by its text, which is unique, so it does not depend on the ids that
the builder and the merge work with.
"""

import copy
import json
import random
import shutil
from contextlib import suppress
from dataclasses import replace
from itertools import count

import nbformat
import pytest

from grading.content.source_cells import SourceCell
from tests.testkit.updates import (
    LAB,
    NOTEBOOK,
    Killed,
    build_release,
    cells,
    editing,
    exercise_cells,
    killed_at_write,
    own_cell,
    run_cell,
    run_update,
    snapshot,
    source,
    sources,
    strip,
    text_cell,
)

GIVEN = f"{LAB}/given.py"


class Author:
    """Makes one release after another."""

    def __init__(self, rng, course):
        self.rng, self.course, self.numbers, self.exercises = rng, course, count(), count(1)
        self.cells = [self.plain(), SourceCell("setup", "", "from given import *", 0)]
        for _ in range(3):
            self.cells += [self.plain() for _ in range(rng.randrange(4))] + self.exercise()
        self.published = set()
        self.publish()

    def words(self):
        return " + ".join(f"w{next(self.numbers)}" for _ in range(4))

    def plain(self):
        return self.rng.choice([text_cell, run_cell])(self.words())

    def exercise(self):
        return exercise_cells(f"1.{next(self.exercises)}", self.words())

    def reword(self, index, completely):
        cell = self.cells[index]
        if cell.kind == "exercise":
            self.cells[index] = exercise_cells(cell.name, self.words())[0]
        elif cell.kind in ("markdown", "run"):
            text = f"# {self.words()}" if completely else f"{cell.text} + w{next(self.numbers)}"
            self.cells[index] = replace(cell, text=text)

    def revise(self):
        rng = self.rng
        for _ in range(rng.randrange(1, 6)):
            at, change = rng.randrange(len(self.cells)), rng.randrange(7)
            is_plain = self.cells[at].kind in ("markdown", "run")
            if change == 0:
                self.cells.insert(at, self.plain())
            elif change == 1 and is_plain:
                self.cells[at:at] = self.exercise()
            elif change == 2 and self.cells[at].kind != "setup":
                del self.cells[at]
            elif change == 3 and is_plain:
                moved = self.cells.pop(at)
                self.cells.insert(rng.randrange(len(self.cells) + 1), moved)
            else:
                self.reword(at, completely=change == 4)
        if rng.random() < 0.2:
            for index in range(len(self.cells)):
                self.reword(index, completely=True)
        self.publish()

    def publish(self):
        build_release(self.course, self.cells)
        (self.course / GIVEN).write_text(f"given {self.rng.randrange(3)}")
        self.published |= set(sources(self.course / NOTEBOOK))


class Learner:
    """Works in a notebook and remembers what they wrote."""

    def __init__(self, rng, folder):
        self.rng, self.folder, self.numbers = rng, folder, count()
        self.deleted, self.own, self.files = set(), [], []

    def work(self):
        with editing(self.folder / NOTEBOOK) as notebook:
            for _ in range(self.rng.randrange(5)):
                self.edit(notebook["cells"], f"mine{next(self.numbers)}")
        if self.rng.random() < 0.2:
            self.files.append(f"my given {next(self.numbers)}".encode())
            (self.folder / GIVEN).write_bytes(self.files[-1])

    def edit(self, mine, text):
        at, change = self.rng.randrange(len(mine)), self.rng.randrange(5)
        cell, metadata = mine[at], [other["metadata"] for other in mine]
        if change == 0:
            mine.insert(at + self.rng.randrange(2), own_cell(text, text))
            self.own.append(text)
        elif change == 1:  # a pasted copy has a new id, but the metadata of the original
            mine.insert(at + 1, copy.deepcopy(cell) | {"id": text, "source": text})
            self.own.append(text)
        elif change == 2 and "mine" not in source(cell) and metadata.count(cell["metadata"]) == 1:
            # If it had a pasted copy, that would count as the same cell in another place.
            self.deleted.add(mine.pop(at)["id"])
        elif source(cell) not in self.own:
            cell["source"] = f"{source(cell)}\n# {text}"


def anchors_above(notebook_cells, text, among):
    ids = [cell["id"] for cell in notebook_cells[: [source(c) for c in notebook_cells].index(text)]]
    return {id for id in ids if id in among}


def assert_merged(before, after, author, learner):
    release = cells(author.course / NOTEBOOK)
    texts = [source(cell) for cell in after]
    # No text of the learner's is lost or duplicated, and no outdated text of the course remains.
    assert sorted(text for text in texts if text not in author.published) == sorted(
        source(cell) for cell in before if source(cell) not in author.published
    )
    assert author.published & set(texts) <= {source(cell) for cell in release}
    assert len(set(texts)) == len(texts)
    # Each released cell is there once and in order, with its text or the learner's version of it.
    by_id = {cell["id"]: cell for cell in after}
    assert len(by_id) == len(after)
    expected = [cell for cell in release if cell["id"] not in learner.deleted]
    ids = {cell["id"] for cell in release}
    assert [cell["id"] for cell in after if cell["id"] in ids] == [cell["id"] for cell in expected]
    edited = {cell["id"]: source(cell) for cell in before if "mine" in source(cell)}
    assert [source(by_id[c["id"]]) for c in expected] == [edited.get(c["id"], source(c)) for c in expected]
    # The learner's own cells stay between the same exercises and checks.
    anchors = {c["id"] for c in before if c["id"] in ids and c["id"].startswith(("ex-", "check-"))}
    for text in learner.own:
        assert anchors_above(after, text, anchors) == anchors_above(before, text, anchors)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(50))
def test_random_releases_edits_and_interruptions(seed, tmp_path):
    rng, course, folder = random.Random(seed), tmp_path / "course", tmp_path / "mine"
    author, learner = Author(rng, course), Learner(rng, folder)
    run_update(course, folder, "1")
    for version in "2345":
        learner.work()
        saved = (folder / NOTEBOOK).read_bytes()
        for _ in range(rng.randrange(1, 3)):  # the learner may skip a release
            author.revise()
        if rng.random() < 0.2:
            (folder / ".labkit" / "course.json").unlink()
        uninterrupted = shutil.copytree(folder, tmp_path / f"uninterrupted{version}")
        run_update(course, uninterrupted, version)

        for _ in range(rng.randrange(3)):
            with suppress(Killed), killed_at_write(rng.randrange(1, 8)):
                run_update(course, folder, version)
        if rng.random() < 0.3:  # an open tab is saved over the update
            run_update(course, folder, version)
            (folder / NOTEBOOK).write_bytes(saved)
        run_update(course, folder, version)

        result = snapshot(folder)
        assert result == snapshot(uninterrupted)
        assert_merged(json.loads(saved)["cells"], cells(folder / NOTEBOOK), author, learner)
        nbformat.validate(json.loads(result[NOTEBOOK]))
        assert saved in result.values(), "the notebook is unchanged or backed up"
        assert all(content in result.values() for content in learner.files[-1:])
        assert run_update(course, folder, version) == []
        assert snapshot(folder) == result


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(15))
@pytest.mark.parametrize("lost", ["ids", "metadata", "both"])
def test_random_releases_after_another_tool_saved_the_notebook(seed, lost, tmp_path):
    """A deleted cell may come back here, and an edited run cell may be kept next to the released one."""
    rng, course, folder = random.Random(seed), tmp_path / "course", tmp_path / "mine"
    author, learner = Author(rng, course), Learner(rng, folder)
    run_update(course, folder, "1")
    learner.work()
    with editing(folder / NOTEBOOK) as notebook:
        strip(notebook, ids=lost != "metadata", metadata=lost != "ids")
    before = sources(folder / NOTEBOOK)
    shutil.rmtree(folder / ".labkit")
    author.revise()

    run_update(course, folder)

    after, release = sources(folder / NOTEBOOK), cells(course / NOTEBOOK)
    assert sorted(text for text in after if text not in author.published) == sorted(
        text for text in before if text not in author.published
    )
    current = [source(cell) for cell in release]
    assert [text for text in after if text in author.published] == [text for text in current if text in after]
    ids = {cell.get("id") for cell in cells(folder / NOTEBOOK)}
    assert {c["id"] for c in release if source(c) not in after and c["id"] not in ids} <= learner.deleted | {
        c["id"] for c in release if any(text.startswith(f"{source(c)}\n# mine") for text in after)
    }
    result = snapshot(folder)
    assert run_update(course, folder) == []
    assert snapshot(folder) == result
