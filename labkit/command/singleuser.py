"""``labkit-singleuser``: update a student's course folder, then run JupyterHub's single-user server.

This command replaces ``jupyterhub-singleuser`` in ``c.Spawner.cmd``, so it runs as the student (docs/hub.md).
A *dedicated* hub serves only this course, so its servers get the root and the settings of ``labkit lab``. Any
other hub keeps its own, and only gains `HUB_SETTINGS` and the server extension in ``shared_hub.py``.
"""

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
from labkit.course.files.folder import has_record
from labkit.course.files.location import COURSE
from labkit.course.update import files
from labkit.course.update.notices import Notice
from labkit.support.errors import CourseError

HUB_SETTINGS = Path(__file__).with_name("hub_settings")
"""A Jupyter config directory for every hub. It turns off JupyterLab's debugger, for which a kernel would open
a TCP port that any user of the machine can connect to."""
SHARED_HUB_SETTINGS = Path(__file__).with_name("shared_hub_settings")
"""A Jupyter config directory that only enables the course's server extensions."""
COURSE_URL = "/labkit"
"""The address, below a server's own, that updates and opens the course on a shared hub."""
UPDATES_PAGE = "course-updates.md"
RUNTIME_BYTES_MAX = 107 - len("/kernel-00000000-0000-0000-0000-000000000000-ipc-10")
"""The longest runtime folder path that keeps kernel socket paths within Linux's limit of 107 bytes."""
TERMINAL_SETTINGS = "--ServerApp.terminado_settings"
MARKDOWN_SYNTAX = re.compile(r"([\\`*_<>\[\]&~])")


def main() -> int:
    """Run the server until the hub stops it."""
    if "JUPYTERHUB_SERVICE_URL" not in os.environ or find_spec("jupyterhub") is None:
        print(
            "labkit-singleuser must be started by JupyterHub, in an environment that has the jupyterhub "
            "package (see docs/hub.md). To open the course yourself, run: labkit lab",
            file=sys.stderr,
        )
        return 2

    if os.environ.get("LABKIT_DEDICATED_HUB") == "1":
        _serve_dedicated()
    else:
        os.environ.setdefault("JUPYTERHUB_DEFAULT_URL", COURSE_URL)
        # Last on the path, so that `labkit` is found and no other command is replaced.
        os.environ["PATH"] = os.pathsep.join([*os.get_exec_path(), str(Path(sys.executable).parent)])
        _serve(SHARED_HUB_SETTINGS, sys.argv[1:])
    return 0


def _serve_dedicated() -> None:
    page = prepare(Path.home() / COURSE)
    root = root_for(page, os.environ.get("JUPYTERHUB_ROOT_DIR", ""))
    relative_page = page.relative_to(root).as_posix()
    os.environ.update(ENVIRONMENT, JUPYTERHUB_ROOT_DIR=str(root))
    os.environ["JUPYTERHUB_DEFAULT_URL"] = f"/lab/tree/{quote(relative_page)}"
    os.environ["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    shorten_runtime_folder()
    add_to_workspace(relative_page, without=continued_notebook(page.parent, root))

    arguments = sys.argv[1:]
    if not any(word.startswith(TERMINAL_SETTINGS) for word in sys.argv):
        # Use a non-login shell in terminals. A login shell reads /etc/profile, which resets PATH.
        shell = os.environ.get("SHELL") or "/bin/sh"
        arguments.insert(0, f"{TERMINAL_SETTINGS}=shell_command={shell}")
    _serve(SETTINGS, arguments)


def _serve(settings: Path, arguments: list[str]) -> None:
    from jupyter_core.paths import SYSTEM_CONFIG_PATH
    from jupyterhub.singleuser import main as serve

    # Last on the path, so that the user's settings override ours.
    SYSTEM_CONFIG_PATH.extend([str(HUB_SETTINGS), str(settings)])
    serve(arguments)


def shorten_runtime_folder() -> None:
    """Switch to a short, private runtime folder if the default would make Unix socket paths too long."""
    from jupyter_core.paths import jupyter_runtime_dir

    if len(os.fsencode(jupyter_runtime_dir())) > RUNTIME_BYTES_MAX:
        os.environ["JUPYTER_RUNTIME_DIR"] = tempfile.mkdtemp(prefix="jupyter-", dir="/tmp")


def prepare(folder: Path) -> Path:
    """Create or update the student's copy of the course in `folder`, and return the page to open first.

    The server starts even if the update fails, because the student may need the server to free disk space.
    """
    notices = update_course(folder)
    if page := first_page(folder, notices):
        return page

    error_page = Path(tempfile.mkdtemp(prefix="labkit-"), UPDATES_PAGE)
    error_page.write_bytes(_updates_page(notices, start_page=""))
    return error_page


def update_course(folder: Path) -> list[Notice]:
    """Update the course, and return the messages for the student, including any error."""
    notices: list[Notice] = []
    try:
        for notice in checked_update(course_source(), folder):
            notices.append(notice)  # one at a time, to keep the notices that precede an error
    except CourseError as error:
        notices.append(Notice(str(error)))
    except OSError as error:
        notices.append(
            Notice(f"The course cannot be written to {folder} ({error.strerror}). Tell your instructor.")
        )

    for notice in notices:
        print(notice.text, file=sys.stderr, flush=True)
    if has_record(folder):
        with suppress(OSError):
            folder.chmod(0o700)  # the home directory may be readable by other students
    return notices


def first_page(folder: Path, notices: Sequence[Notice]) -> Path | None:
    """Write the start page and the updates page. Return the one to open, or None if neither is available."""
    if not has_record(folder):  # labkit leaves an update record in every copy that it makes
        return None
    labs = folder / "labs"
    start_page = prepare_start_page(labs)
    try:
        if notices:
            files.write(labs / UPDATES_PAGE, _updates_page(notices, start_page))
    except OSError:
        # Open the course anyway, so that the student can read their work and use a terminal.
        return labs / start_page if os.path.isfile(labs / start_page) else None
    if all(notice.routine for notice in notices):
        return labs / start_page
    return labs / UPDATES_PAGE


def root_for(page: Path, configured: str) -> Path:
    """Return the server's root folder on a dedicated hub.

    `configured` is the hub's ``notebook_dir`` setting. Use that folder if it contains `page`. Otherwise use
    the page's parent folder.
    """
    root = Path(configured).expanduser()
    return root if configured and page.is_relative_to(root) else page.parent


def _updates_page(notices: Sequence[Notice], start_page: str) -> bytes:
    """Render the notices as a Markdown page, escaping any Markdown syntax in their text.

    The page links to `start_page`, which is empty if there is no course to open.
    """
    if start_page:
        title = f"Course update of {time.strftime('%Y-%m-%d')}"
        footer = f"[Continue to the course]({start_page})"
    else:
        title = "The course is not available"
        footer = "Files saved here will be lost."
    items = [_list_item(notice.text) for notice in notices]
    return "\n".join([f"# {title}", "", *items, "", footer, ""]).encode(errors="replace")


def _list_item(text: str) -> str:
    single_line = " ".join(text.split())
    return "- " + MARKDOWN_SYNTAX.sub(r"\\\1", single_line)
