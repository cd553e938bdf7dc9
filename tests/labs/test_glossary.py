"""The glossary agrees with the labs, and reaches the learner. test_readme.py checks its links."""

import json
import re
from functools import cache
from pathlib import Path

import pytest

from tests.labs.glossary import LABS, ROOT, TERMS, TEXT, words
from tests.testkit.updates import lay

IDENTIFIERS = re.findall(r"(?m)^\| (\d\d) \| ([^|]+) \| [^|]+ \|$", TEXT)


@cache
def cells(notebook: Path, cell_type: str) -> str:
    found = json.loads(notebook.read_text(encoding="utf-8"))["cells"]
    return "\n".join("".join(cell["source"]) for cell in found if cell["cell_type"] == cell_type)


def test_every_table_row_is_well_formed_and_every_lab_has_terms() -> None:
    rows = re.findall(r"(?m)^\| (?!term \||lab \|)", TEXT)
    assert len(TERMS) + len(IDENTIFIERS) == len(rows)
    assert {link[:2] for _, _, link in TERMS} == {path.parent.name[:2] for path in LABS.glob("*/*.ipynb")}
    assert [link for _, label, link in TERMS if not Path(link).name.startswith(f"{label}_")] == []


def test_terms_are_unique_and_in_alphabetical_order() -> None:
    terms = [words(term) for term, _, _ in TERMS]
    assert terms == sorted(set(terms))


@pytest.mark.slow
def test_each_linked_notebook_uses_the_term_in_its_prose() -> None:
    """An entry may list several terms, separated by commas. A qualifier in parentheses is not required."""
    missing = [
        (term, label)
        for entry, label, link in TERMS
        for term in re.sub(r" \(.*\)", "", entry).split(", ")
        if f" {words(term)}" not in f" {words(cells(LABS / link, 'markdown'))}"
    ]
    assert missing == []


@pytest.mark.slow
def test_each_identifier_occurs_in_the_code_of_its_lab() -> None:
    missing = []
    for lab, names in IDENTIFIERS:
        code = [path.read_text(encoding="utf-8") for path in LABS.glob(f"{lab}_*/given*.py")]
        code += [cells(path, "code") for path in LABS.glob(f"{lab}_*/*.ipynb")]
        known = set(re.findall(r"\w+", "\n".join(code)))
        missing += [(lab, name) for name in names.replace("`", "").split(", ") if name not in known]
    assert missing == []


@pytest.mark.slow
def test_the_glossary_is_copied_to_a_course_folder_and_linked_from_its_first_page(tmp_path: Path) -> None:
    lay(ROOT, tmp_path)
    assert (tmp_path / "labs" / "GLOSSARY.md").read_text(encoding="utf-8") == TEXT
    assert "](GLOSSARY.md)" in (tmp_path / "labs" / "README.md").read_text(encoding="utf-8")
    assert [link for _, _, link in TERMS if not (tmp_path / "labs" / link).is_file()] == []
