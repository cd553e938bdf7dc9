"""Tell a reader where to get the course: from the repository's address, or else from their instructor."""

import re

from docs.website import SiteError

ADDRESS = re.compile(r"https://[a-z0-9][a-z0-9.-]*(?::\d+)?(?:/[\w.~-]+)+", re.ASCII | re.IGNORECASE)
"""An address that is safe in a link and in a shell command. It cannot contain a user name or a password."""
PAGE_OF_REPOSITORY = re.compile(r"https://[^/]+/[^/]+/.+/(?:tree|blob|src/branch)/")
"""Matches an address from a browser that shows a branch or a file. Git cannot clone it."""
PLACEHOLDER = "git+URL"
EXPLANATION = "`URL` is the address of this repository."
"""The sentence with which a page explains PLACEHOLDER."""
ASK_FOR_ADDRESS = "`URL` is the address of the course's repository; ask your instructor for it."

INSTRUCTIONS = "<!-- How to get the course; see repository.py. -->"
CLONE = """\
Clone [the repository]({address}). You need Python 3.14 or newer, Git and `make`.

```
git clone {address} labkit
cd labkit
make lab
```"""
ASK_FOR_COURSE = """\
Ask your instructor for the course: this website has no downloads. In a clone of its repository, with
Python 3.14 or newer and `make`, run:

```
make lab
```"""


def checked(address: str) -> str:
    """Return `address` without a final slash. It may be empty. Raises SiteError if it cannot be published."""
    address = address.strip()
    if address and not ADDRESS.fullmatch(address.removesuffix("/")):
        # The message does not repeat the address, which may contain a token.
        raise SiteError(
            "the repository's address must look like https://example.org/owner/name, "
            "with no user name, password, query or spaces."
        )
    if PAGE_OF_REPOSITORY.match(address):
        raise SiteError(f"{address} is a page in a repository. Remove the branch and the file's path.")
    return address.removesuffix("/")


def filled_in(page: str, address: str) -> str:
    """Put `address` into a page's Markdown. If it is empty, refer the reader to their instructor."""
    if not address:
        return page.replace(INSTRUCTIONS, ASK_FOR_COURSE).replace(EXPLANATION, ASK_FOR_ADDRESS)
    page = page.replace(INSTRUCTIONS, CLONE.format(address=address))
    return re.sub(f"{re.escape(EXPLANATION)} ?", "", page).replace(PLACEHOLDER, f"git+{address}")
