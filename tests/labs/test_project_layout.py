"""Labs 24 to 27 keep their checks and support code in packages, and only given code at the top."""

import re
from graphlib import TopologicalSorter

import pytest

from labkit.course.files.folder import uses_labkit
from labkit.course.files.lab import load_lab
from tests.testkit.course_files import ROOT

pytestmark = pytest.mark.parametrize("id", ["24", "25", "26", "27"])


def test_the_only_code_at_the_top_of_a_lab_is_given_code(id):
    lab = load_lab(id, ROOT)
    assert sorted(lab.folder.glob("*.py")) == lab.files("given")
    assert uses_labkit(lab.folder)


def test_given_files_do_not_import_each_other_in_a_cycle(id):
    imports = {
        path.stem: re.findall(r"(?m)^ *(?:from|import) (given\w*)", path.read_text(encoding="utf-8"))
        for path in load_lab(id, ROOT).files("given")
    }
    assert sorted(TopologicalSorter(imports).static_order()) == sorted(imports)
