"""The website's three demonstrations, which work without a kernel, and the README's pictures."""

import hashlib
import shutil
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from docs.website.demos import cap, classroom, raft
from docs.website.demos.layout import ROOT

DEMOS = {
    "cap": (cap.write, ["labs/07_*/explorer", "datasets"]),
    "raft": (raft.write, ["labs/09_*", "grading/labs/09_*", "grading/content"]),
    "classroom": (classroom.write, ["grading/[a-km-z]*", "grading/lms"]),
}
"""Each demonstration's writer, and the folders that it depends on besides the kit and this package."""


def build(folder: Path, cache: Path) -> None:
    """Write each demonstration to ``folder/NAME/``. It is generated only if `cache` has no current copy."""
    for name, (write, sources) in DEMOS.items():
        cached = cache / "demos" / f"{name}-{_digest(['labkit', 'docs/website/demos', *sources])}"
        if not cached.is_dir():
            cached.parent.mkdir(parents=True, exist_ok=True)
            # An interrupted build must not leave half a demonstration in the cache.
            with TemporaryDirectory(dir=cached.parent) as temporary:
                (draft := Path(temporary, name)).mkdir()
                write(draft)
                if not cached.is_dir():  # a concurrent build may have finished first
                    draft.rename(cached)
        shutil.copytree(cached, folder / name, dirs_exist_ok=True)


def _digest(folders: Iterable[str]) -> str:
    """Hash the files in the folders that match these patterns, except notebooks and hidden files."""
    digest = hashlib.sha256()
    for path in sorted(path for pattern in folders for path in ROOT.glob(f"{pattern}/**/*")):
        name = path.relative_to(ROOT).as_posix()
        if path.is_file() and path.suffix not in (".pyc", ".ipynb") and "/." not in name:
            digest.update(name.encode() + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:16]
