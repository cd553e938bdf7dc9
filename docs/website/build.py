"""The steps of a build: collect the sources, run Sphinx, add the demonstrations and check the result."""

import shutil
import subprocess
import sys
from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from docs.website import ROOT, SiteError, demos, repository
from docs.website.links import broken_links
from docs.website.navigation import lab_folders
from docs.website.notebooks.leaks import leaks
from docs.website.sources import write_sources

MARKER = ".labkit-site"
"""The list of a built website's files. The next build may delete these, and no others."""


def build_site(out: Path, cache: Path, labs: Sequence[str] = (), address: str = "") -> None:
    """Build the website in `out`, with the notebooks of `labs`, or of all labs if it is empty.

    `address` is the repository's public URL, if it has one.

    Raises SiteError or PageError if the build fails. An earlier website in `out` is then left as it was.
    """
    folders, address = lab_folders(labs), repository.checked(address)
    _check_destination(out, cache)
    if find_spec("myst_nb") is None:
        raise SiteError("Sphinx and MyST-NB are not installed. Run `make site`, which installs them.")
    with TemporaryDirectory(prefix="labkit-site-") as work:
        source, site, demonstrations = Path(work, "source"), Path(work, "site"), Path(work, "try")
        demonstrations.mkdir()
        print("Building the demonstrations", flush=True)  # first, so that a missing sandbox is found early
        try:
            demos.build(demonstrations, cache)
        except RuntimeError as error:  # the grader failed, for example because there is no sandbox
            raise SiteError(error) from error
        write_sources(source, folders, cache, address)
        print("Running Sphinx", flush=True)
        _run_sphinx(source, site, Path(work, "doctrees"), address)
        # The pages in content/try/ are in the search index, and the demonstrations take their places.
        shutil.copytree(demonstrations, site / "try", dirs_exist_ok=True)
        if broken := broken_links(site):
            raise SiteError("\n  ".join(["these links are broken:", *broken]))
        print("Searching for solutions, hidden checks and hints", flush=True)
        if leaked := leaks(site):
            raise SiteError("\n  ".join(["this must not be published; reword or remove it:", *leaked]))
        (site / MARKER).write_text("\n".join(_files(site)), encoding="utf-8")
        _check_destination(out, cache)  # files may have been added during the build
        if out.exists():
            shutil.rmtree(out)
        out.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(site, out)


def _check_destination(out: Path, cache: Path) -> None:
    if cache.is_relative_to(out):
        raise SiteError(f"the cache contains solutions, so it must not be inside {out}. Change --cache.")
    if out.exists() and not (out / MARKER).exists() and (out.is_file() or any(out.iterdir())):
        raise SiteError(f"{out} exists and is not an earlier build. Choose a new or empty folder with --out.")
    if (out / MARKER).exists():
        built = {MARKER, *(out / MARKER).read_text(encoding="utf-8").splitlines()}
        if added := [name for name in _files(out) if name not in built]:
            raise SiteError(
                f"a build replaces {out}, which has files that the last build did not write, such as "
                f"{added[0]}. Move them, or choose another folder with --out."
            )


def _files(folder: Path) -> list[str]:
    paths = (path for path in folder.rglob("*") if path.is_symlink() or not path.is_dir())
    return sorted(path.relative_to(folder).as_posix() for path in paths)


def _run_sphinx(source: Path, site: Path, doctrees: Path, address: str) -> None:
    options = ["--quiet", "--fail-on-warning", "--conf-dir", "docs/website", "--doctree-dir", str(doctrees)]
    options += ["--html-define", f"repository={address}"]
    command = [sys.executable, "-m", "sphinx", *options, str(source), str(site)]
    done = subprocess.run(command, cwd=ROOT, stderr=subprocess.PIPE, text=True)
    if done.returncode:
        # The sources have the same relative paths as in the repository.
        raise SiteError("Sphinx reported:\n" + done.stderr.replace(f"{source}/", "").strip())
    (site / "_static/webpack-macros.html").unlink()  # a template that the theme copies with its static files
