"""A Sphinx extension that adapts pages written for GitHub and JupyterLab to the website."""

import re
from pathlib import Path
from typing import Any

from docutils import nodes
from latex2mathml.converter import convert
from sphinx.addnodes import pending_xref
from sphinx.application import Sphinx
from sphinx.search.en import SearchEnglish
from sphinx.transforms import SphinxTransform

from docs.website import OUTPUT_ASSETS, ROOT

ANIMATION = "docs/pictures/failover.svg"
TOUR_ANCHOR = "guided-tour"


def setup(app: Sphinx) -> None:
    app.add_search_language(CourseEnglish)
    app.add_transform(LowercaseLocalAnchors)
    app.connect("config-inited", add_output_assets)
    app.connect("doctree-read", adapt_links)
    app.connect("doctree-read", hide_outputs_from_search)
    app.connect("doctree-read", anchor_first_tour)
    app.connect("doctree-read", inline_animation)
    app.connect("html-page-context", name_folds_by_their_text)
    app.connect("html-page-context", link_output_assets)
    app.add_html_math_renderer("mathml", (write_math, None), (write_math, None))


class CourseEnglish(SearchEnglish):  # type: ignore[misc]  # mypy does not load Sphinx
    """Index a term such as "at-most-once" as a whole too, and keep the stop words that such terms use."""

    stopwords = SearchEnglish.stopwords - {"after", "before", "most", "once", "own"}
    js_splitter_code = r"""
    function splitQuery(query) {
      const words = query.match(/[\p{L}\p{N}_]+/gu) ?? [];
      return [...words, ...(query.match(/[A-Za-z]+(?:-[A-Za-z]+)+/g) ?? [])];
    }
    """

    def split(self, input: str) -> list[str]:
        return [*super().split(input), *re.findall(r"[A-Za-z]+(?:-[A-Za-z]+)+", input)]


class LowercaseLocalAnchors(SphinxTransform):  # type: ignore[misc]  # mypy does not load Sphinx
    """Accept JupyterLab's spelling of a link within a page, such as ``#Routes``."""

    default_priority = 878  # just before MyST resolves these links

    def apply(self, **_options: Any) -> None:
        for link in self.document.findall(nodes.reference):
            if link.get("id_link"):
                link["refuri"] = link["refuri"].lower()


def adapt_links(app: Sphinx, doctree: nodes.document) -> None:
    """Turn links to unpublished files into plain text, and accept JupyterLab's spelling of anchors.

    Source files are not published, because one lab's given code can be the solution of another. A link to a
    file that is not in the repository either is left for Sphinx to report.
    """
    folder = (ROOT / app.env.docname).parent
    for link in list(doctree.findall(pending_xref)):
        path = link["reftarget"].partition("#")[0]
        if link.get("reftargetid") == TOUR_ANCHOR:  # MyST resolves only the anchors of headings
            page = app.builder.get_relative_uri(app.env.docname, link["reftarget"])
            link.replace_self(nodes.reference("", "", *link.children, refuri=f"{page}#{TOUR_ANCHOR}"))
        elif link.get("reftargetid"):
            link["reftargetid"] = re.sub(r"[^\w-]", "", link["reftargetid"].lower())
        elif link["refdomain"] is None and path and (folder / path).exists():
            link.replace_self(nodes.inline("", "", *link[0].children))


def hide_outputs_from_search(_app: Sphinx, doctree: nodes.document) -> None:
    """Keep the labels and data of diagrams out of the search index."""
    for container in doctree.findall(nodes.container):
        if "cell_output" in container["classes"]:
            container["classes"].append("no-search")


def anchor_first_tour(_app: Sphinx, doctree: nodes.document) -> None:
    """Give a page's first guided tour the anchor to which ``recorded-run.html`` links."""
    outputs = (one for one in doctree.findall(nodes.container) if "cell_output" in one["classes"])
    for output in outputs:
        if any('data-lk-view="tour"' in html.astext() for html in output.findall(nodes.raw)):
            output["ids"].append(TOUR_ANCHOR)
            return


def inline_animation(_app: Sphinx, doctree: nodes.document) -> None:
    """Put the animation's SVG into the page, because ``site.js`` cannot pause an ``<img>``."""
    for image in list(doctree.findall(nodes.image)):
        if image["uri"] == ANIMATION:
            svg = (ROOT / ANIMATION).read_text(encoding="utf-8")
            html = f'<span class="animation">{svg}<button type="button" hidden>Pause</button></span>'
            image.replace_self(nodes.raw("", html, format="html"))


def name_folds_by_their_text(
    _app: Sphinx, _page: str, _template: str, context: dict[str, Any], _doctree: Any
) -> None:
    """Remove MyST-NB's label from folded cells, so that their name is their visible text (WCAG 2.5.3)."""
    if "body" in context:
        context["body"] = context["body"].replace(' aria-label="Toggle hidden content"', "")


def add_output_assets(app: Sphinx, config: Any) -> None:
    config.html_static_path.append(str(app.srcdir / OUTPUT_ASSETS))


def link_output_assets(app: Sphinx, page: str, _template: str, _context: Any, _doctree: Any) -> None:
    """Load the outputs' stylesheets and scripts in notebook pages only."""
    if not (app.srcdir / f"{page}.ipynb").exists():
        return
    for path in sorted(Path(app.srcdir, OUTPUT_ASSETS).iterdir()):
        if path.suffix == ".css":
            app.add_css_file(path.name)
        else:
            app.add_js_file(path.name, loading_method="defer")


def write_math(writer: Any, node: nodes.math | nodes.math_block) -> None:
    """Write a formula as MathML, which browsers display without a script or a web font."""
    if isinstance(node, nodes.math_block):
        writer.body.append(f'<div class="formula">{convert(node.astext(), display="block")}</div>')
    else:
        writer.body.append(convert(node.astext()))
    raise nodes.SkipNode
