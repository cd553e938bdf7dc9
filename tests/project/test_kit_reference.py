"""The two pages of the API reference list each public name, and no internal module."""

import re
from pathlib import Path

import pytest

from grading.authoring.reference import documented_groups, reference

DOCS = Path(__file__).parents[2] / "docs"
PAGES = {name: (DOCS / name).read_text(encoding="utf-8") for name in ("kit.md", "kit_authors.md")}


def listed(page):
    """Yield (module, name) for each section, and for each name in a table of exports."""
    for group in re.split(r"(?m)^## ", page)[1:]:
        yield from (("labkit", name) for name in re.findall(r"(?m)^### (\w+)", group))
        if module := re.search(r"Import these from `(.+)`", group):
            for calls in re.findall(r"(?m)^\| (`.*?`) \|", group):
                yield from ((module[1], name) for name in re.findall(r"(?:^|, )`(\w+)", calls))


def test_the_reference_matches_the_docstrings():
    """``python -m grading build`` generates the reference."""
    assert reference() == PAGES


def test_the_reference_lists_each_public_name_once():
    public = [(group.module, name) for group in documented_groups() for name in group.origins]
    assert sorted(found for page in PAGES.values() for found in listed(page)) == sorted(public)


def test_the_reference_stays_short_enough_to_read():
    assert sum(len(group.origins) for group in documented_groups()) <= 160


def test_the_page_for_students_needs_nothing_from_the_module_for_authors():
    assert {module for module, _ in listed(PAGES["kit.md"])} == {"labkit", "labkit.consistency"}


@pytest.mark.parametrize(
    "call", ["System.of(nodes, ", "sent_to(peer, kind=None)", "handle(id)", "sweep(records"]
)
def test_the_reference_has_class_methods_test_node_methods_inherited_methods_and_charts(call):
    assert f"| `{call}" in PAGES["kit.md"]
