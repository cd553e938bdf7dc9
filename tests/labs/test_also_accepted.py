"""An exercise's optional variations are folded in the cell below it, and its docstring points there."""

import json
from itertools import pairwise
from pathlib import Path

POINTER = 'For optional variations, see "Also accepted" below this cell.'
FOLD = "<details><summary>Also accepted in exercise "


def test_each_pointer_has_its_block_and_each_block_its_pointer() -> None:
    found = 0
    for path in Path(__file__).parents[2].glob("labs/*/*.ipynb"):
        cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
        for above, below in pairwise("".join(cell["source"]) for cell in cells):
            assert (POINTER in above) == below.startswith(FOLD), f"{path.name}: {above[:60]}"
            if POINTER in above:
                exercise = below.removeprefix(FOLD).partition("<")[0]
                assert f'@exercise("{exercise}"' in above
                found += 1
    assert found
