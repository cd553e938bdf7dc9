"""Take screenshots: python -m tests.browser.shoot NOTEBOOK OUTDIR [--run] [--width N] [--dark]

Opens a copy of the notebook, writes one screenshot per page into OUTDIR, and prints the file names. It also
reports failed cells, requests to other hosts and console errors. The notebook runs in a copy of the course.
"""

import argparse
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.browser.course import copy_beside
from tests.browser.harness import DARK, Notebook, chromium, jupyterlab, open_notebook


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(prog="python -m tests.browser.shoot")
    parser.add_argument("notebook", type=Path)
    parser.add_argument("outdir", type=Path)
    parser.add_argument("--run", action="store_true", help="run all cells first")
    parser.add_argument("--width", type=int, default=1280, help="the window width in pixels")
    parser.add_argument("--dark", action="store_true", help="JupyterLab's dark theme")
    parser.add_argument("--timeout-s", type=float, default=300, help="the time limit for running all cells")
    options = parser.parse_args()
    if not options.notebook.is_file():
        parser.error(f"there is no notebook {options.notebook}")
    return options


def complaints(notebook: Notebook) -> list[str]:
    """Return the notebook's cell errors, requests to other hosts and browser console errors."""
    return [
        *notebook.errors(),
        *(f"request to another host: {url}" for url in notebook.foreign_requests),
        *(f"console: {text}" for text in notebook.console_errors),
    ]


def main() -> int:
    """Take the screenshots and print a report. Return 1 if there were problems."""
    options = arguments()
    with TemporaryDirectory(prefix="course-") as folder:
        root, path = copy_beside(options.notebook, Path(folder))
        with jupyterlab(root, DARK if options.dark else {}) as lab, chromium() as browser:
            notebook = open_notebook(browser, lab, path, options.width)
            if options.run:
                notebook.run_all(options.timeout_s)
            for picture in notebook.screenshots(options.outdir, options.notebook.stem):
                print(picture)
            found = complaints(notebook)
            notebook.close()
    print(*found, sep="\n", file=sys.stderr)
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
