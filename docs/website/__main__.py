"""The command line: ``python -m docs.website``, which ``make site`` runs."""

import argparse
import sys
from pathlib import Path

from docs.website import ROOT, SiteError
from docs.website.build import build_site
from docs.website.notebooks import PageError


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m docs.website", description="Build the course's website.")
    parser.add_argument("labs", nargs="*", metavar="LAB", help="publish only these labs, such as 00 01")
    parser.add_argument(
        "--out", type=Path, default=ROOT / "build/site", help="the folder to write (default: build/site)"
    )
    parser.add_argument(
        "--cache",
        type=Path,
        default=ROOT / "build/site-cache",
        help="the folder for executed notebooks; it contains solutions (default: build/site-cache)",
    )
    parser.add_argument(
        "--repository",
        default="",
        metavar="URL",
        help="the repository's public address; without it, the website says to ask an instructor",
    )
    options = parser.parse_args()
    try:
        build_site(options.out.resolve(), options.cache.resolve(), options.labs, options.repository)
    except (SiteError, PageError) as error:
        sys.exit(f"The website was not built: {error}")
    print(f"Built the website. Open {options.out / 'index.html'}")


if __name__ == "__main__":
    main()
