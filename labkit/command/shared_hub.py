"""A Jupyter server extension that adds the course to a hub that other courses share (docs/hub.md).

It runs inside the server because only the server knows its root, which may come from the hub, an option, a
config file or the working directory.
"""

import json
import os
from contextlib import suppress
from html import escape
from pathlib import Path
from typing import Any
from urllib.parse import quote

from jupyter_core.paths import jupyter_runtime_dir
from jupyter_server.base.handlers import JupyterHandler
from jupyter_server.utils import url_path_join
from jupyterlab_server.workspaces_handler import WorkspacesManager
from tornado.web import authenticated

from labkit.command.singleuser import COURSE_URL, first_page, shorten_runtime_folder, update_course
from labkit.course.files.folder import has_record
from labkit.course.files.location import COURSE
from labkit.course.update.notices import Notice
from labkit.support.errors import CourseError

START_WORKSPACE = f"{COURSE}-start"


def course_folder(root: Path) -> Path:
    """Return the path of the student's course folder below the server's `root`, or raise CourseError.

    If the student already has a copy in their home directory that `root` does not contain, link to it.
    """
    home = Path.home().resolve()
    named = os.environ.get("LABKIT_ROOT")
    if named and not os.path.isabs(named):  # each kernel would look for it in its own working directory
        raise CourseError(f"LABKIT_ROOT is {named}. Ask the hub's administrator to make it an absolute path.")
    folder = Path(named).resolve() if named else home / COURSE
    if (folder / "labs").is_relative_to(root):
        return folder

    is_in_home = root.is_relative_to(home) and home != Path("/")  # a container's uid may have no home
    is_personal = is_in_home or os.environ.get("JUPYTERHUB_USER") in root.parts
    if named or not is_personal:
        raise CourseError(
            f"This server shows only {root}, so it cannot open {folder}. Ask the hub's administrator to set "
            f"LABKIT_ROOT to a folder inside {root} that no other student uses."
        )
    if has_record(folder) and not os.path.lexists(root / COURSE):
        (root / COURSE).symlink_to(os.path.relpath(folder, root))
    return root / COURSE


class StudentCourse:
    """The student's copy of the course, and the update messages that they have not seen yet."""

    def __init__(self, root: Path) -> None:
        self.root = root.resolve()
        self.unread: list[Notice] = []

    def update(self) -> Path:
        """Update the course, and return the page to open, relative to the server's root."""
        folder = course_folder(self.root)
        target = folder.resolve()  # the folder may be a link that leads out of the root
        notices = self.unread + [notice for notice in update_course(target) if notice not in self.unread]
        page = first_page(target, notices)
        if page is None:
            raise CourseError(" ".join(notice.text for notice in notices))
        self.unread = notices
        return (folder / page.relative_to(target)).relative_to(self.root)


class CourseHandler(JupyterHandler):
    """Updates the course, which nbgitpuller may just have fetched, and redirects to its first page."""

    def initialize(self, course: StudentCourse, lab_app: Any) -> None:
        self.course = course
        self.lab_app = lab_app

    @authenticated
    def get(self) -> None:
        lab_url = url_path_join(self.base_url, "lab")
        try:
            page = self.course.update()
        except (CourseError, OSError) as error:
            self.finish(
                '<!DOCTYPE html><html lang="en"><title>The course is not available</title>'
                f"<h1>The course is not available</h1><p>{escape(str(error))}</p>"
                f'<p><a href="{escape(lab_url)}">Continue to JupyterLab</a></p></html>'
            )
            return
        self.course.unread = []
        with suppress(OSError):  # on a full disk, the student still gets the file browser
            WorkspacesManager(self.lab_app.workspaces_dir).save(START_WORKSPACE, _workspace_with(page))
        # Cloning also works in a second browser tab, which JupyterLab moves to a new workspace.
        labs = quote(page.parent.as_posix())
        self.redirect(f"{lab_url}/workspaces/{COURSE}/tree/{labs}?clone={START_WORKSPACE}")


def _workspace_with(page: Path) -> str:
    """Return a JupyterLab workspace that shows `page` rendered. The page's own URL would open an editor."""
    tab = f"markdownviewer-widget:{page.as_posix()}"
    data = {tab: {"data": {"path": page.as_posix(), "factory": "Markdown Preview"}}}
    return json.dumps({"data": data, "metadata": {"id": START_WORKSPACE}})


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: Any) -> None:
    if server.config.KernelManager.get("transport") == "ipc":
        shorten_runtime_folder()
        server.kernel_manager.connection_dir = jupyter_runtime_dir()

    course = StudentCourse(Path(server.contents_manager.root_dir))
    arguments = {"course": course, "lab_app": server.extension_manager.extension_points["lab"].app}
    route = url_path_join(server.base_url, COURSE_URL) + "/?"
    server.web_app.add_handlers(".*", [(route, CourseHandler, arguments)])
    try:
        course.update()
    except (CourseError, OSError) as error:
        server.log.warning("The course is not available. %s", error)
