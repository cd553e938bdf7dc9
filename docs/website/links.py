"""Check the links in the built pages, including those that Sphinx does not see: raw HTML and outputs."""

from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

URL_ATTRIBUTES = ("href", "xlink:href", "src", "poster", "action")


class _Page(HTMLParser):
    """The anchors of one HTML file, and its URLs with the tags that have them."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.urls: set[tuple[str, str]] = set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in URL_ATTRIBUTES:
                self.urls.add((tag, value))


def broken_links(site: Path) -> list[str]:
    """Return a line for each URL that would fail if `site` were served from a subdirectory, offline.

    A link that the reader can follow to another host is allowed, and is not fetched.
    """
    site = site.resolve()
    pages = {path: _Page(path) for path in sorted(site.rglob("*.html"))}
    return [
        f"{path.relative_to(site).as_posix()}: {url} {problem}"
        for path, page in pages.items()
        for tag, url in sorted(page.urls)
        if (problem := _problem(site, pages, path, tag, url))
    ]


def _problem(site: Path, pages: dict[Path, _Page], page: Path, tag: str, url: str) -> str | None:
    parts = urlsplit(url)
    if parts.scheme == "data" or (tag == "a" and parts.scheme in ("http", "https", "mailto")):
        return None
    if parts.scheme or parts.netloc:
        return "is not on this website"
    target = (page.parent / unquote(parts.path)).resolve() if parts.path else page
    if parts.path.startswith("/") or not target.is_relative_to(site):
        return "leaves the website's folder"
    if not target.is_file():
        return "does not exist"
    if target in pages and unquote(parts.fragment) not in pages[target].anchors:
        return "has no such anchor"
    return None
