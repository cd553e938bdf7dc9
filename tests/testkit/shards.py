"""Divide the tests that ``make test`` leaves out into shards, to keep a CI run short.

``python -m tests.testkit.shards`` prints the shard that the variables SHARD and FULL choose. It needs only
the standard library, so that ``.ci/run`` can reject a wrong value before it installs anything.
"""

import os
import re
import sys
from collections.abc import Mapping
from hashlib import sha256

from tests.testkit.course_files import NOTEBOOKS, ROOT

COUNT = 6
"""The number of shards. The matrix in ``.github/workflows/test.yml`` lists them all."""
SHARDS = range(1, COUNT + 1)
SHARD_FILE = ROOT / ".ci" / "shard"
WEBSITE = "tests/website/"
PINNED = {
    "03b_membership.ipynb": 5,
    "21a_system_health.ipynb": 5,
    "tests/conformance_hosts/test_styles.py": 2,
    "tests/grading/hub/test_hub_class.py": 2,
    "tests/labkit/cluster/processes/test_ray.py": 4,
    "tests/project/test_shards.py": 2,
    WEBSITE: 5,
}
"""The groups that are moved to another shard than their hash gives, to balance the shards' run times."""

NOTEBOOK = re.compile(r"\b\d\d[a-z]?_\w+\.ipynb")
FOR_ONE_LAB = re.compile(r"\[\d\d[.\]-]")


def group_of(test_id: str) -> str:
    """Return the name of the group of tests that always share a shard with this one.

    - The website's tests are a group, because they share one build and its executed notebooks.
    - The tests of one notebook are a group, because the browser tests open the executed copy.
    - A test whose first parameter is a lab or a milestone is a group by itself, because such tests are long.
    - The other tests of a file are a group, because they share fixtures, such as a browser.
    """
    if test_id.startswith(WEBSITE):
        return WEBSITE
    if (notebook := NOTEBOOK.search(test_id)) and notebook[0] in NOTEBOOKS:
        return notebook[0]
    return test_id if FOR_ONE_LAB.search(test_id) else test_id.partition("::")[0]


def shard_of(test_id: str) -> int:
    """Return a test's shard. It depends only on the test's id, so adding a test moves no other."""
    group = group_of(test_id)
    return PINNED.get(group) or SHARDS[int.from_bytes(sha256(group.encode()).digest()) % COUNT]


def chosen_shard(variables: Mapping[str, str]) -> int | None:
    """Return the shard that SHARD names, or else the one in ``.ci/shard``. Return None if FULL is set.

    Raises ValueError if there is no such shard.
    """
    if variables.get("FULL", "") not in ("", "0"):
        return None
    source = "SHARD" if variables.get("SHARD") else ".ci/shard"
    text = (variables.get("SHARD") or SHARD_FILE.read_text(encoding="utf-8-sig")).strip()
    if not text.isdecimal() or int(text) not in SHARDS:
        raise ValueError(f"{source} must be a number from 1 to {COUNT}, not {text!r}.")
    return int(text)


def main() -> None:
    try:
        print(chosen_shard(os.environ) or "all")
    except ValueError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
