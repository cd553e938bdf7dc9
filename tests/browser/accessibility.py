"""Run axe-core's WCAG 2.1 A and AA rules on an HTML output, an open page, or a part of one."""

import os
from collections.abc import Sequence
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Locator, Page

from tests.browser.harness import ROOT

AXE = Path(os.environ.get("LABKIT_AXE", ROOT / "build/tools/node_modules/axe-core/axe.min.js"))
needs_axe = pytest.mark.skipif(not AXE.exists(), reason="needs axe-core, which .ci/run installs")

THEMES = {"light": ("true", "#fff", "#000"), "dark": ("false", "#111", "#fff")}
"""JupyterLab's value of ``data-jp-theme-light``, and its background and text colours."""
WCAG = ("wcag2a", "wcag2aa", "wcag21a", "wcag21aa")
RUN = """async (element, tags) => {
  // Text that is still fading in, such as that of a cell that was just opened, has too little contrast.
  for (const animation of document.getAnimations()) {
    if (animation.effect.getComputedTiming().endTime < Infinity) animation.finish();
  }
  const {violations, passes} = await axe.run(element, {
    runOnly: tags,
    rules: {'label-content-name-mismatch': {enabled: true}, region: {enabled: false}},
    iframes: false,
  });
  if (passes.length === 0) return ['axe looked at nothing'];
  return violations.flatMap(({id, nodes}) => nodes.map(node => `${id}: ${node.html} ${node.failureSummary}`));
}"""
OPEN_DETAILS = "document.querySelectorAll('details').forEach(one => { one.open = true })"
SET_THEME = "(element, value) => { document.body.dataset.jpThemeLight = value }"


def violations(browser: Browser, html: str) -> list[str]:
    """Return the violations of an HTML output in both themes, with every ``<details>`` open."""
    page, found = browser.new_page(), []
    for theme, (is_light, paper, ink) in THEMES.items():
        body = f'<body data-jp-theme-light="{is_light}" style="background: {paper}; color: {ink}">'
        page.set_content(f'<!doctype html><html lang="en">{body}<main>{html}</main>')
        page.evaluate(OPEN_DETAILS)
        found += [f"{theme}: {text}" for text in _judged(page.locator("main"))]
    page.close()
    return found


def violations_in(view: Locator) -> list[str]:
    """Return the violations of a live view in both themes. The view must have its own background."""
    before, found = view.evaluate("() => document.body.dataset.jpThemeLight"), []
    for theme, (is_light, _, _) in THEMES.items():
        view.evaluate(SET_THEME, is_light)
        found += [f"{theme}: {text}" for text in _judged(view)]
    view.evaluate(SET_THEME, before)
    return found


def wcag_violations(page: Page) -> list[str]:
    """Return axe's findings for the page without its frames, after opening every ``<details>``."""
    page.evaluate(OPEN_DETAILS)
    return _judged(page.locator(":root"), WCAG)


def _judged(view: Locator, tags: Sequence[str] = (*WCAG, "best-practice")) -> list[str]:
    if not view.page.evaluate("'axe' in window"):
        view.page.evaluate(AXE.read_text(encoding="utf-8"))
    return list(view.evaluate(RUN, list(tags)))
