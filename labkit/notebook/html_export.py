"""Make nbconvert's HTML export readable, with or without "Sanitize HTML output".

nbconvert's own sanitizer shows even headings, images and stylesheets as source text. ``clean_html`` replaces
it, and treats all of a notebook's content alike. The page gets labkit's styles from the installed package.
"""

import re
from typing import Any

from bs4 import BeautifulSoup
from nbconvert.preprocessors import Preprocessor

from labkit.figures.assets import all_stylesheets

TAGS = frozenset(
    {"a", "abbr", "b", "code", "del", "em", "i", "kbd", "mark", "s", "small", "span", "strong", "sub", "sup"}
    | {"blockquote", "br", "details", "div", "figcaption", "figure", "hr", "img", "p", "pre", "summary"}
    | {"h1", "h2", "h3", "h4", "h5", "h6", "dd", "dl", "dt", "li", "ol", "ul"}
    | {"caption", "table", "tbody", "td", "tfoot", "th", "thead", "tr"}
)
ATTRIBUTES = ("alt", "class", "colspan", "hidden", "id", "open", "rowspan", "start", "style", "width")
LAYOUT_PROPERTIES = frozenset(
    {"align-items", "flex-grow", "flex-wrap", "gap", "justify-content"}
    | {"margin", "margin-top", "max-height", "max-width", "min-width", "padding", "padding-left"}
    | {"border-radius", "opacity", "overflow-wrap", "text-overflow", "word-break"}
)
"""The inline styles that listings and ``progress()`` need, beyond the sanitizer's colours and fonts."""
URL_SCHEMES = frozenset({"http", "https", "mailto", "data"})
NOT_CONTENT = ("script", "style", "template", "svg", "button", "select", "textarea")
"""The elements that are removed along with their text. Any other unlisted element leaves its text behind."""
LINK = re.compile(r"https?:|mailto:|[^:]*($|[/?#])", re.IGNORECASE)
"""Matches a link to a website, an email address or a relative path, but not to inline data."""
WIDGET_NOTE = re.compile(r'<style>@keyframes lk-wait [^<]*</style><p style="animation: lk-wait .*?</p>')
"""Matches ``figures.live.NO_CONTROLS``, which says how to repair a widget in JupyterLab."""


class ReadableExport(Preprocessor):
    """Installs the sanitizer and labkit's styles, and removes the advice that needs a running notebook."""

    def preprocess(self, nb: Any, resources: Any) -> tuple[Any, Any]:
        exporter: Any = self.parent
        exporter.register_filter("clean_html", clean_html)
        if exporter.sanitize_html:
            nb.metadata.pop("widgets", None)  # the page would render this state without sanitizing it
            exporter.register_preprocessor(_add_styles, enabled=True)  # the template's own would reset them
        for cell in nb.cells:
            for output in cell.get("outputs", ()):
                if "text/html" in output.get("data", ()):
                    output.data["text/html"] = WIDGET_NOTE.sub("", output.data["text/html"])
        return nb, resources


def _add_styles(nb: Any, resources: Any) -> tuple[Any, Any]:
    styles = resources.setdefault("inlining", {}).setdefault("css", [])
    if all_stylesheets() not in styles:  # both the settings and the server extension name the preprocessor
        styles.append(all_stylesheets())
    return nb, resources


def clean_html(html: str | bytes) -> str:
    """Keep text, formatting, links and images. A browser runs no script in an ``<img>``, even for an SVG.

    >>> clean_html('<h1 onclick="go()">Raft</h1><script>go()</script>')
    '<h1>Raft</h1>'
    """
    soup = BeautifulSoup(html, "html.parser")
    for element in soup.find_all(NOT_CONTENT):
        element.extract()
    return _allowed_part(str(soup))


def _allowed_part(html: str) -> str:
    try:
        from turbohtml.clean import DEFAULT_CSS_PROPERTIES, OnDisallowed, Policy, sanitize
    except ImportError:  # on an Intel Mac, nbconvert is older, and uses bleach, which drops all inline styles
        from bleach import clean  # type: ignore[import-untyped]

        return str(clean(html, tags=TAGS, attributes=_is_allowed, protocols=URL_SCHEMES, strip=True))
    policy = Policy(
        tags=TAGS,
        attributes={"*": frozenset({*ATTRIBUTES, "href", "src"})},
        attribute_predicate=_is_allowed,
        css_properties=DEFAULT_CSS_PROPERTIES | LAYOUT_PROPERTIES,
        url_schemes=URL_SCHEMES,
        on_disallowed_tag=OnDisallowed.STRIP,
    )
    return sanitize(html, policy)


def _is_allowed(tag: str, attribute: str, value: str) -> bool:
    if (tag, attribute) == ("a", "href"):
        return LINK.match(value) is not None
    return (tag, attribute) == ("img", "src") or attribute in ATTRIBUTES
