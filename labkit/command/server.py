"""Start JupyterLab in a course folder for ``labkit lab``, and open the start page.

That is the *home page*, a generated Markdown file with the student's progress and a Continue link. If it
cannot be written, the *course map* (``labs/README.md``) opens instead.
"""

import json
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any
from urllib.parse import quote

from labkit.course.files.folder import HOME_PAGE
from labkit.course.files.minimum_kit import KitMismatch
from labkit.course.study.home_page import write_home_page
from labkit.course.study.overview import labs_in, read_overview
from labkit.support.errors import CourseError
from labkit.support.interpreter.atomic_file import open_atomic

ENVIRONMENT = {
    "PYTHONHASHSEED": "0",  # the same set iteration order in every kernel, so runs can be replayed
    "JUPYTER_PREFER_ENV_PATH": "1",  # prefer this environment's kernel to a user kernel of the same name
    "RAY_USAGE_STATS_ENABLED": "0",
}
FIRST_PAGE = "README.md"
"""The course map, which opens if there is no home page."""
SETTINGS = Path(__file__).with_name("jupyter_settings")
"""A Jupyter config directory that only servers started by labkit read (docs/jupyter.md)."""
ROOT_DIR = "--ServerApp.root_dir"
DEFAULT_URL = "--LabApp.default_url"
DEFAULT_WORKSPACE = "default-37a8.jupyterlab-workspace"
"""JupyterLab's name for the file with the open tabs. The digits are a hash of "default"."""
PRIVATE_KERNELS = (
    "--MultiKernelManager.kernel_manager_class=labkit.command.private_kernels.PrivateKernelManager"
)
ENCRYPTED_KERNELS = "--MappingKernelManager.transport_encryption=auto"
ALIASES = {"--notebook-dir": ROOT_DIR}


def start(labs: Path, options: Sequence[str], page: str = FIRST_PAGE) -> int:
    """Run JupyterLab until it is shut down. On JupyterHub, print which page to open instead."""
    os.environ.pop("TERM_PROGRAM", None)  # the editor is now JupyterLab, even if VS Code's terminal starts it
    if page == FIRST_PAGE:
        page = prepare_start_page(labs)
    if is_on_hub():
        print(f"JupyterLab is already running on this hub: open {labs / page} in its file browser.")
        if page.endswith(".md"):
            print("If it opens as plain text, right-click it and choose Open With > Markdown Preview.")
        return 0

    _require_runtime_folder()
    os.environ.update(ENVIRONMENT)
    scripts = str(Path(sys.executable).parent)
    if scripts not in os.get_exec_path():  # the environment is not activated, but terminals need `labkit`
        os.environ["PATH"] = os.pathsep.join([scripts, *os.get_exec_path()])
    from jupyter_core.paths import SYSTEM_CONFIG_PATH
    from jupyterlab.labapp import LabApp

    # The end of the search path has the lowest priority, so the user's config files win.  JUPYTER_CONFIG_PATH
    # would have the highest priority, and kernels and terminals would inherit it.
    SYSTEM_CONFIG_PATH.append(str(SETTINGS))

    # JupyterLab rejects an option that is given twice, so the user's options replace the defaults.
    overridden = {_option_name(option) for option in options}
    defaults = [argument for argument in arguments(labs, page) if _option_name(argument) not in overridden]
    if page == HOME_PAGE.name and overridden.isdisjoint([ROOT_DIR, DEFAULT_URL]):
        add_to_workspace(page, without=continued_notebook(labs, root=labs))
    LabApp.launch_instance([*defaults, *options])  # type: ignore[no-untyped-call]
    return 0


def is_on_hub() -> bool:
    """Return whether this process runs in a terminal or kernel of a JupyterHub server."""
    return "JUPYTERHUB_API_URL" in os.environ


def prepare_start_page(labs: Path) -> str:
    """Write the home page and return its name. If that fails, say why and return the course map's name."""
    is_labs_folder = labs.name == HOME_PAGE.parent.name
    if not is_labs_folder:
        return FIRST_PAGE
    try:
        write_home_page(labs.parent)
    except KitMismatch:  # the update has said what to do
        return FIRST_PAGE
    except Exception as error:  # the student needs the server to repair a damaged folder
        reason = f"{labs}: {error.strerror}." if isinstance(error, OSError) else error
        print(f"The home page cannot be written, so the course map opens. {reason}", file=sys.stderr)
        return FIRST_PAGE
    return HOME_PAGE.name


def continued_notebook(labs: Path, root: Path) -> str:
    """Return the notebook that the home page's Continue link opens, or "" if there is none.

    The path is relative to the server's `root`.
    """
    with suppress(Exception):  # `prepare_start_page` reports a damaged folder
        if suggested := read_overview(labs_in(labs.parent)).suggested:
            return suggested[0].next_notebook.relative_to(root).as_posix()
    return ""


def add_to_workspace(page: str, without: str = "") -> None:
    """Edit JupyterLab's saved tabs: add the Markdown `page`, and remove the notebook `without`.

    Both edits work around how JupyterLab scrolls:

    - Opening `page` as a new tab would scroll the file list down to its name, past the first labs. Restoring
      a saved tab does not.
    - The page links to a cell in `without`. Such a link scrolls to the cell only in a newly opened notebook,
      because a restored tab in the background has no layout yet.
    """
    from jupyterlab.commands import get_workspaces_dir

    path = Path(get_workspaces_dir(), DEFAULT_WORKSPACE)
    tab = f"markdownviewer-widget:{page}"
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
        empty = {"data": {}, "metadata": {"id": "default"}}
        workspace: dict[str, Any] = json.loads(path.read_bytes()) if path.exists() else empty
        removed = workspace["data"].pop(f"notebook:{without}", None)
        if removed or tab not in workspace["data"]:
            workspace["data"][tab] = {"data": {"path": page, "factory": "Markdown Preview"}}
            with open_atomic(path, "w", encoding="utf-8") as file:
                json.dump(workspace, file)


def arguments(labs: Path, page: str = FIRST_PAGE) -> list[str]:
    """Return JupyterLab's default arguments, for the root folder, the start page and private kernels.

    Add ``--allow-root`` if the current user is root.
    """
    defaults = [f"{ROOT_DIR}={labs}", f"{DEFAULT_URL}=/lab/tree/{quote(page)}"]
    has_unix_sockets = sys.platform != "win32"
    defaults.append(PRIVATE_KERNELS if has_unix_sockets else ENCRYPTED_KERNELS)
    is_root = hasattr(os, "getuid") and os.getuid() == 0
    if is_root:
        defaults.append("--allow-root")
    return defaults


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
