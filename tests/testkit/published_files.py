"""Write ``grading/teaching/handouts/published_files.txt`` from Git history.

The list is complete, because later versions record a handout's source. If ``fingerprint`` changes, run
``python -m tests.testkit.published_files``.
"""

import subprocess
import textwrap

from grading.teaching.handouts.handout_conflicts import PUBLISHED, PUBLISHED_DIGITS
from grading.teaching.handouts.handout_fingerprints import fingerprint

FIRST, LAST = "142a993", "cc777ccb"
"""The first release with handouts, and the last whose handouts record no source."""


def git(*arguments: str) -> bytes:
    return subprocess.check_output(["git", *arguments])


def main() -> None:
    blobs = {}
    for commit in [FIRST, *git("rev-list", "--first-parent", f"{FIRST}..{LAST}").decode().split()]:
        for line in git("ls-tree", "-r", commit, "labs", "datasets").decode().splitlines():
            _, _, blob, name = line.split(maxsplit=3)
            if "/." not in name:
                blobs[blob] = name
    digests = {fingerprint(name, git("cat-file", "blob", blob)) for blob, name in blobs.items()}
    text = " ".join(digest[:PUBLISHED_DIGITS] for digest in sorted(digests))
    PUBLISHED.write_text(textwrap.fill(text, 110) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
