"""Ask git which files differ from the commit that the current work is based on."""

from __future__ import annotations

import subprocess
from dataclasses import dataclass
from pathlib import Path

MAIN_BRANCHES = ("origin/HEAD", "origin/main", "main")


@dataclass(frozen=True)
class Changes:
    """The current commit, a description of the base commit, and the paths changed since that base.

    `paths` is None if the base is unknown.
    """

    commit: str
    base: str
    paths: frozenset[str] | None


def changes(root: Path, base: str = "") -> Changes:
    """Compare the working tree with the merge base of HEAD and `base` (by default, the main branch).

    The default base is unknown in an unmodified checkout of origin's main branch. CI uses such a checkout
    after a push. The default base is also unknown on the main branch of a repository without an origin.
    """
    commit = _git(root, "rev-parse", "HEAD") if (root / ".git").exists() else None
    if not commit:
        return Changes("", "unknown, because git or its history is missing", None)
    for name in [base] if base else MAIN_BRANCHES:
        if fork := _git(root, "merge-base", "HEAD", "--end-of-options", name):
            break
    else:
        return Changes(commit, f"unknown, because {base or 'main'} is not in this clone's history", None)
    tracked = _git(root, "diff", "--name-only", "--no-renames", "-z", fork)
    untracked = _git(root, "ls-files", "--others", "--exclude-standard", "-z")
    if tracked is None or untracked is None:
        return Changes(commit, f"unknown, because git could not compare with {name}", None)
    if not base and (not tracked or (name == "main" and fork == commit)):
        return Changes(commit, f"unknown, because this is {name} itself; set BASE=COMMIT", None)
    paths = frozenset(f"{tracked}\0{untracked}".split("\0")) - {""}
    return Changes(commit, f"{fork[:10]}, the merge base with {name}; changed files: {len(paths)}", paths)


def _git(root: Path, *arguments: str) -> str | None:
    """Run git, and return its output, or None if it fails.

    ``safe.directory`` lets git read a clone that belongs to another user, as is common in a container.
    """
    command = ["git", "-c", f"safe.directory={root}", "-C", str(root), *arguments]
    try:
        done = subprocess.run(command, check=True, capture_output=True, text=True, errors="replace")
    except (OSError, subprocess.CalledProcessError):
        return None
    return done.stdout.removesuffix("\n")
