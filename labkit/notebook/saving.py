"""The course's Jupyter server extension (docs/jupyter.md).

It removes dead widgets from a notebook on save, points an open notebook at the student's home page, and keeps
the HTML export readable. It also serves the JupyterLab extension that saves a notebook before a check.
"""

from pathlib import Path
from typing import Any

from labkit.course.files.widget_state import drop_dead_widgets
from labkit.course.study import home_link

LAB_EXTENSIONS = Path(__file__).with_name("labextensions")
EXPORT_PREPROCESSOR = "labkit.notebook.html_export.ReadableExport"


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _link_jupyter_server_extension(server: Any) -> None:
    """Add the JupyterLab extension, before JupyterLab or Jupyter Notebook reads its search path."""
    for point in server.extension_manager.extension_points.values():
        if hasattr(point.app, "labextensions_path"):
            point.app.labextensions_path = [*point.app.labextensions_path, str(LAB_EXTENSIONS)]


def _load_jupyter_server_extension(server: Any) -> None:
    """Register the hooks. Assigning to ``pre_save_hook`` would replace the user's own hook."""
    server.contents_manager.register_pre_save_hook(drop_dead_widgets)
    home_link.install(server.contents_manager)
    # A shared hub does not read labkit's other settings. This list is lazy: it extends any inherited one.
    server.config.HTMLExporter.preprocessors.append(EXPORT_PREPROCESSOR)
