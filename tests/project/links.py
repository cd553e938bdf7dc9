"""Validate the links in Markdown pages."""

import re
from urllib.parse import unquote, urlsplit


def is_valid_link(page, link):
    """A web address is accepted without fetching it. An anchor must name a heading, as on GitHub."""
    url = urlsplit(link)
    if url.scheme:
        return url.scheme in ("http", "https") and bool(url.netloc)
    target = page.parent / unquote(url.path) if url.path else page
    if not (url.fragment and target.is_file()):
        return target.is_file()
    headings = re.findall(r'(?m)^(?:\s*")?#+ (.+?)(?:(?:\\n)?",?)?$', target.read_text())  # also in notebooks
    anchors = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
    return re.sub(r"[^\w-]", "", unquote(url.fragment).lower()) in anchors
