"""Imports that change the given code get a warning, and reordered imports get none."""

from __future__ import annotations

import pytest

from labkit.notebook.course import given_edits
from labkit.notebook.course.lab import load_lab
from tests.instructor import write_files

TOP = "import os\nfrom labkit import Node, message\n"
NESTED = "def draw():\n    import json\n    import math\n"
ORIGINAL = TOP + NESTED


@pytest.mark.parametrize("name", ["given.py", "given_b_log.py"])
@pytest.mark.parametrize(
    ("text", "is_edited"),
    [
        (ORIGINAL + "import math", True),
        (ORIGINAL + "from collections import deque", True),
        (ORIGINAL + "from collections import *", True),
        (ORIGINAL + "import os as system", True),
        (ORIGINAL + "try:\n    import heapq\nexcept ImportError:\n    heapq = None", True),
        (ORIGINAL + "if True:\n    import heapq", True),
        (ORIGINAL.replace("import os", "from posixpath import os"), True),
        ("from labkit import message\nfrom labkit import Node\nimport os\n" + NESTED, False),
        (TOP + "def draw():\n    import math, json\n", False),
        (ORIGINAL + "import os", False),
    ],
)
def test_imports_in_a_clone_of_the_course(tmp_path, monkeypatch, name, text, is_edited):
    files = {"given.py": ORIGINAL, "given_b_log.py": ORIGINAL, "checks.py": ""}
    write_files(tmp_path / "installed/labs/90_tiny", files)
    write_files(tmp_path / "clone/labs/90_tiny", files | {name: text})
    monkeypatch.setattr(given_edits, "installed_course", lambda: tmp_path / "installed")
    warnings = given_edits.given_warnings(load_lab("90", tmp_path / "clone"))
    assert [warning.split()[0] for warning in warnings] == ([name] if is_edited else [])
