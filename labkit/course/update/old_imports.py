"""Write the migration of old imports (``labkit.loading.renamed``) into the learner's cells and own files.

A kernel or pytest runs these directly, so migrating them on load is not enough. An update also migrates the
imports of the modules that labs 24 to 27 have moved into packages. Only an update can do that, because it
knows whether a file such as ``scorecard.py`` came with the lab or is the learner's own.
"""

import json
import os
from collections.abc import Callable, Container, Iterator, Mapping
from pathlib import Path
from typing import Any

from labkit.loading.renamed import RENAMED, with_renames

RENAMED_IN_LABS = {
    "cap": "support.cap",
    "checks.KeyValueModel": "checks.limits.KeyValueModel",
    "checks_driver": "checks.driver",
    "demos_a_locks": "support.lock_demos",
    "demos_b_caching": "support.caching_demos",
    "demos_c_file_system": "support.file_system_demos",
    "failover": "support.failover",
    "failover_chart": "support.failover_chart",
    "normal_case": "support.normal_case",
    "plots_a_locks": "support.lock_plots",
    "plots_b_caching": "support.caching_plots",
    "plots_c_replicas": "support.file_system_plots",
    "run_charts": "support.run_charts",
    "scorecard": "support.scorecard",
    "traces": "support.traces",
    "under_load": "support.under_load",
}
"""The current name of everything that a released notebook imported from its lab, and that has moved."""


def renames_for(lab: str, released: Container[str], is_learners: Callable[[str], bool]) -> dict[str, str]:
    """Return the renames that apply in the folder `lab`, such as "labs/25_raft_project".

    `released` has the names of the new release's files. ``is_learners(name)`` says whether the learner has a
    file of their own with that name.
    """
    renames = dict(RENAMED)
    for old, new in RENAMED_IN_LABS.items():
        package, module = new.split(".")[:2]
        old_file = f"{lab}/{old.partition('.')[0]}.py"
        if f"{lab}/{package}/{module}.py" in released and not is_learners(old_file):
            renames[old] = new
    return renames


def migrated_cell(raw: dict[str, Any], renames: Mapping[str, str]) -> dict[str, Any]:
    """Return a cell's JSON with current imports."""
    if raw.get("cell_type") != "code":
        return raw
    source = "".join(raw["source"])
    migrated = with_renames(source, renames)
    return raw if migrated == source else raw | {"source": migrated.splitlines(keepends=True)}


def migrated_file(content: bytes, renames: Mapping[str, str]) -> bytes:
    """Return a Python file's content with current imports. Its encoding and line endings are kept."""
    source = content.decode(errors="surrogateescape")
    return with_renames(source, renames).encode(errors="surrogateescape")


def migrated_notebook(content: bytes, renames: Mapping[str, str]) -> bytes:
    """Return a notebook's content with current imports. A file that is no notebook is returned as it is."""
    try:
        notebook = json.loads(content)
        cells = [migrated_cell(raw, renames) for raw in notebook["cells"]]
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return content
    if cells == notebook["cells"]:
        return content
    return f"{json.dumps(notebook | {'cells': cells}, indent=1)}\n".encode()


def code_files(lab_folder: Path) -> Iterator[Path]:
    """Yield the modules and notebooks in a lab's folder, except in hidden folders and Python environments."""
    for parent, folders, names in os.walk(lab_folder):
        if "pyvenv.cfg" in names or "conda-meta" in folders:
            folders.clear()
            continue
        folders[:] = sorted(name for name in folders if not name.startswith("."))
        paths = (Path(parent, name) for name in sorted(names) if name.endswith((".py", ".ipynb")))
        yield from filter(os.path.isfile, paths)
