"""Start JupyterLab in a course folder, and open the course's start page."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryFile
from urllib.parse import quote

from labkit.notebook.course.lab import CourseError

ENVIRONMENT = {
    "PYTHONHASHSEED": "0",  # the same set iteration order in every kernel, so runs can be replayed
    "JUPYTER_PREFER_ENV_PATH": "1",  # prefer this environment's kernel to a user kernel of the same name
    "RAY_USAGE_STATS_ENABLED": "0",
}
FIRST_PAGE = "README.md"
SETTINGS = Path(__file__).with_name("jupyter_settings")
"""A Jupyter config directory that only servers started by labkit read (docs/jupyter.md)."""
ROOT_DIR, DEFAULT_URL = "--ServerApp.root_dir", "--LabApp.default_url"
ALIASES = {"--notebook-dir": ROOT_DIR}


def start(labs: Path, options: Sequence[str], page: str = FIRST_PAGE) -> int:
    """Run JupyterLab until it is shut down. On JupyterHub, print which page to open instead."""
    if "JUPYTERHUB_API_URL" in os.environ:
        print(f"JupyterLab is already running on this hub: open {labs / page} in its file browser.")
        if page == FIRST_PAGE:
            print("If it opens as plain text, right-click it and choose Open With > Markdown Preview.")
        return 0
    _require_runtime_folder()
    os.environ.update(ENVIRONMENT)
    from jupyter_core.paths import SYSTEM_CONFIG_PATH
    from jupyterlab.labapp import LabApp

    # The end of the search path has the lowest priority, so the user's config files win.  JUPYTER_CONFIG_PATH
    # would have the highest priority, and kernels and terminals would inherit it.
    SYSTEM_CONFIG_PATH.append(str(SETTINGS))
    # JupyterLab rejects an option that is given twice, so the user's options replace the defaults.
    given = {_option_name(option) for option in options}
    defaults = [argument for argument in arguments(labs, page) if _option_name(argument) not in given]
    LabApp.launch_instance([*defaults, *options])
    return 0


def arguments(labs: Path, page: str = FIRST_PAGE) -> list[str]:
    """Return JupyterLab's default arguments, which set the root folder and the start page.

    Add ``--allow-root`` if the current user is root.
    """
    is_root = hasattr(os, "getuid") and os.getuid() == 0
    first = [f"{ROOT_DIR}={labs}", f"{DEFAULT_URL}=/lab/tree/{quote(page)}"]
    return [*first, *(["--allow-root"] if is_root else [])]


def _require_runtime_folder() -> None:
    """Raise CourseError if the folder for connection files is not writable, since Jupyter would crash."""
    from jupyter_core.paths import jupyter_runtime_dir

    folder = Path(jupyter_runtime_dir())
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        TemporaryFile(dir=folder).close()
    except OSError as error:
        raise CourseError(
            f"JupyterLab cannot write to {folder} ({error.strerror}). "
            "Give it a writable home folder: HOME=FOLDER labkit lab"
        ) from None


def _option_name(argument: str) -> str:
    name = argument.partition("=")[0]
    return ALIASES.get(name, name)
