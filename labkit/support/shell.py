"""Information about the running notebook: its IPython shell, its current cell and its file."""

import os
import sys
from pathlib import Path
from typing import Any

PATH_KEY = "labkit_notebook"
"""The key of the notebook's path in a request's metadata. Unlike Jupyter's variable, it follows a rename."""


def notebook_shell() -> Any:
    """Return the IPython shell, or None outside a notebook or IPython console."""
    ipython = sys.modules.get("IPython")
    return ipython.get_ipython() if ipython else None


def request_metadata(shell: Any) -> dict[str, Any]:
    """Return what the front end sent with the executing cell."""
    return shell.get_parent().get("metadata", {}) if hasattr(shell, "get_parent") else {}


def cell_id(shell: Any) -> str:
    """Return the id of the executing cell, or "" if the front end does not send cell ids."""
    return request_metadata(shell).get("cellId") or ""


def notebook_file(shell: Any) -> Path | None:
    """Return the notebook's path as reported by Jupyter or VS Code, or None if unknown or missing."""
    name = reported_path(shell)
    return Path(name) if name.endswith(".ipynb") and Path(name).exists() else None


def reported_path(shell: Any) -> str:
    """Return the notebook's path, or "". With a remote kernel, it is a path on the editor's machine."""
    if path := request_metadata(shell).get(PATH_KEY):
        return os.path.expanduser(str(path))
    return shell.user_ns.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", "")


def in_vs_code() -> bool:
    """Return whether this code runs in a notebook or a terminal of VS Code."""
    shell = notebook_shell()
    if shell is None:
        return os.environ.get("TERM_PROGRAM") == "vscode"
    return cell_id(shell).startswith("vscode-notebook-cell:") or "__vsc_ipynb_file__" in shell.user_ns
