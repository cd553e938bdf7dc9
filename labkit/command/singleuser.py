"""``labkit-singleuser``: update a student's course folder, then run JupyterHub's single-user server.

This command replaces ``jupyterhub-singleuser`` in ``c.Spawner.cmd``, so it runs as the student (docs/hub.md).
"""

from __future__ import annotations

import os
import re
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from urllib.parse import quote

from labkit.command.open import checked_update, course_source
from labkit.command.server import (
    ENVIRONMENT,
    SETTINGS,
    add_to_workspace,
    continued_notebook,
    prepare_start_page,
)
from labkit.command.update import files
from labkit.command.update.notices import Notice
from labkit.notebook.course.folder import has_record
from labkit.notebook.course.lab import COURSE, CourseError
from labkit.notebook.course.minimum_kit import kit_problem

UPDATES_PAGE = "course-updates.md"
RUNTIME_BYTES_MAX = 107 - len("/kernel-00000000-0000-0000-0000-000000000000-ipc-10")
"""The longest runtime folder path that keeps kernel socket paths within Linux's limit of 107 bytes."""


def main() -> int:
    """Run the server until the hub stops it."""
    if "JUPYTERHUB_SERVICE_URL" not in os.environ or find_spec("jupyterhub") is None:
        print(
            "labkit-singleuser must be started by JupyterHub, in an environment that has the jupyterhub "
            "package (see docs/hub.md). To open the course yourself, run: labkit lab",
            file=sys.stderr,
        )
        return 2
    page = prepare(Path.home() / COURSE)
    root = root_for(page, os.environ.get("JUPYTERHUB_ROOT_DIR", ""))
    os.environ.update(ENVIRONMENT, JUPYTERHUB_ROOT_DIR=str(root))
    os.environ["JUPYTERHUB_DEFAULT_URL"] = f"/lab/tree/{quote(page.relative_to(root).as_posix())}"
    os.environ["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    shorten_runtime_folder()
    add_to_workspace(page.relative_to(root).as_posix(), without=continued_notebook(page.parent, root))

    from jupyter_core.paths import SYSTEM_CONFIG_PATH
    from jupyterhub.singleuser import main as serve

    SYSTEM_CONFIG_PATH.append(str(SETTINGS))  # last on the path, so that the user's settings override ours
    # Use a non-login shell in terminals. A login shell reads /etc/profile, which resets PATH.
    shell = f"--ServerApp.terminado_settings=shell_command={os.environ.get('SHELL') or '/bin/sh'}"
    has_own = any(word.startswith("--ServerApp.terminado_settings") for word in sys.argv)
    serve([*([] if has_own else [shell]), *sys.argv[1:]])
    return 0


def shorten_runtime_folder() -> None:
    """Switch to a short, private runtime folder if the default would make Unix socket paths too long."""
    from jupyter_core.paths import jupyter_runtime_dir

    if len(os.fsencode(jupyter_runtime_dir())) > RUNTIME_BYTES_MAX:
        os.environ["JUPYTER_RUNTIME_DIR"] = tempfile.mkdtemp(prefix="jupyter-", dir="/tmp")


def prepare(folder: Path) -> Path:
    """Create or update the student's copy of the course in `folder`, and return the page to open first.

    The server starts even if the update fails, because the student may need the server to free disk space.
    """
    notices: list[Notice] = []
    try:
        for notice in checked_update(course_source(), folder):
            notices.append(notice)  # one at a time, to keep the notices that precede an error
        if problem := kit_problem(folder):
            notices.append(Notice(problem))
    except CourseError as error:
        notices.append(Notice(str(error)))
    except OSError as error:
        notices.append(
            Notice(f"The course cannot be written to {folder} ({error.strerror}). Tell your instructor.")
        )
    for notice in notices:
        print(notice.text, file=sys.stderr, flush=True)
    labs = folder / "labs"
    if has_record(folder):
        with suppress(OSError):
            folder.chmod(0o700)  # the home directory may be readable by other students
        start_page = prepare_start_page(labs)
        with suppress(OSError):
            if notices:
                files.write(labs / UPDATES_PAGE, _page(notices, start_page))
            return labs / (start_page if all(notice.routine for notice in notices) else UPDATES_PAGE)
        # The updates page could not be written. Open the course anyway, so that the student can read their
        # work and use a terminal.
        if os.path.isfile(labs / start_page):
            return labs / start_page
    page = Path(tempfile.mkdtemp(prefix="labkit-"), UPDATES_PAGE)
    page.write_bytes(_page(notices, start_page=""))
    return page


def root_for(page: Path, configured: str) -> Path:
    """Return the server's root folder.

    `configured` is the hub's ``notebook_dir`` setting. Use that folder if it contains `page`. Otherwise use
    the page's parent folder.
    """
    root = Path(configured).expanduser()
    return root if configured and page.is_relative_to(root) else page.parent


def _page(notices: Sequence[Notice], start_page: str) -> bytes:
    """Render the notices as a Markdown page, escaping any Markdown syntax in their text."""
    items = ["- " + re.sub(r"([\\`*_<>\[\]&~])", r"\\\1", " ".join(one.text.split())) for one in notices]
    title = f"Course update of {time.strftime('%Y-%m-%d')}" if start_page else "The course is not available"
    end = f"[Continue to the course]({start_page})" if start_page else "Files saved here will be lost."
    return "\n".join([f"# {title}", "", *items, "", end, ""]).encode(errors="replace")
