"""The built website in Chromium, served from a subdirectory."""

import pytest
from playwright.sync_api import expect

from tests.browser.accessibility import needs_axe, wcag_violations
from tests.browser.harness import chromium
from tests.testkit.course_files import ROOT
from tests.website.crawl import WIDTHS, crawl, pages_of, served, watched_page

pytestmark = [pytest.mark.browser, pytest.mark.xdist_group("website")]
LAB_01 = "labs/01_messages_and_failures/01_messages_and_failures.html"


@pytest.fixture(scope="module")
def browser():
    with chromium() as browser:
        yield browser


@pytest.mark.parametrize("device", WIDTHS)
def test_every_page_opens_without_a_problem(browser, built_site, device):
    assert crawl(browser, built_site, WIDTHS[device]) == []


@needs_axe
@pytest.mark.parametrize("device", WIDTHS)
def test_every_page_meets_wcag_2_1_aa(browser, built_site, device):
    found = []
    with served(built_site) as base, watched_page(browser, base, WIDTHS[device]) as (page, _):
        for name in pages_of(built_site):
            page.goto(base + name)
            found += [f"{name}: {violation}" for violation in wcag_violations(page)]
    assert found == []


@needs_axe
@pytest.mark.parametrize(("colour", "rules"), [("#000", []), ("#ccc", ["color-contrast"])])
def test_text_that_fades_in_is_judged_by_its_final_colour(browser, colour, rules):
    style = "@keyframes fade { from { opacity: 0.2 } } details[open] p { animation: fade 1000s }"
    body = f'<details><summary>Code</summary><p style="color: {colour}">Some text</p></details>'
    with browser.new_context() as context:
        page = context.new_page()
        page.set_content(f'<!doctype html><html lang="en"><title>Fade</title><style>{style}</style>{body}')
        assert [violation.partition(":")[0] for violation in wcag_violations(page)] == rules


@pytest.mark.parametrize(
    ("motion", "labels"), [("no-preference", ("Pause", "Play")), ("reduce", ("Play", "Pause"))]
)
def test_the_animation_can_be_paused_and_respects_reduced_motion(browser, built_site, motion, labels):
    with browser.new_context(reduced_motion=motion) as context:
        page = context.new_page()
        page.goto((built_site / "index.html").as_uri())
        for label in labels:
            is_paused = page.locator(".animation svg").evaluate("svg => svg.animationsPaused()")
            assert is_paused == (label == "Play")
            page.get_by_role("button", name=label, exact=True).click()


@pytest.mark.parametrize(
    ("start", "links"),
    [
        ("index.html", ["Partition a network"]),
        ("index.html", ["Try the first lab"]),
        ("labs/README.html", ["CAP explorer"]),
        ("labs/README.html", ["00 Start here", "Play the guided tour"]),
    ],
)
def test_the_first_links_lead_to_a_tour_that_responds(browser, built_site, start, links):
    with served(built_site) as base, watched_page(browser, base, WIDTHS["laptop"]) as (page, _):
        page.goto(base + start)
        for link in links:
            page.locator("main").get_by_role("link", name=link, exact=True).first.click()
        tour = page.get_by_role("button", name="Start the tour")
        expect(tour).to_be_in_viewport()
        tour.click()
        expect(tour).to_have_count(0)


def test_the_website_has_the_manual_the_labs_and_the_demonstrations(built_site):
    manual = {f"docs/{path.stem}.html" for path in ROOT.glob("docs/*.md")}
    demos = {f"try/{name}/index.html" for name in ("cap", "raft", "classroom")}
    course = {"index.html", "labs/README.html", "labs/GLOSSARY.html", LAB_01}
    course.add("labs/notes/01_messages_and_failures.html")
    assert manual | demos | course <= set(pages_of(built_site))


def test_no_source_file_is_published(built_site):
    suffixes = (".py", ".ipynb", ".md", ".toml", ".json", ".doctree", ".pickle")
    assert [path for path in built_site.rglob("*") if path.suffix in (*suffixes, ".whl", ".zip", ".gz")] == []
    assert {path.name for path in built_site.glob("grading/**/*") if path.is_file()} == {"rival_tests.html"}


@pytest.mark.parametrize("device", WIDTHS)
@pytest.mark.parametrize(
    ("term", "target"),
    [
        ("two generals", LAB_01),
        ("bubblewrap", "docs/grading.html"),
        ("at-most-once", LAB_01),
        ("happens-before", "docs/lecturers.html"),
    ],
)
def test_search_leads_to_a_page_with_the_term(browser, built_site, device, term, target):
    with served(built_site) as base, watched_page(browser, base, WIDTHS[device]) as (page, problems):
        page.goto(base + "labs/GLOSSARY.html")
        page.get_by_role("button", name="Search").filter(visible=True).first.click()
        page.keyboard.type(term + "\n")
        page.locator(f'#search-results a[href^="{target}"]').first.click()
        expect(page.locator("article")).to_contain_text(term)
        assert page.url.startswith(base + target)
        assert problems == []


@pytest.mark.parametrize(
    ("name", "demo"),
    [
        ("CAP explorer", "cap"),
        ("Explore the CAP trade-offs", "cap"),
        ("Debug a failing Raft run", "raft"),
        ("Raft debugger", "raft"),
        ("Classroom", "classroom"),
        ("See a class as its instructor", "classroom"),
    ],
)
def test_search_leads_to_a_demonstration_by_its_name(browser, built_site, name, demo):
    with served(built_site) as base, watched_page(browser, base, WIDTHS["laptop"]) as (page, problems):
        page.goto(base + "labs/GLOSSARY.html")
        page.get_by_role("button", name="Search").filter(visible=True).first.click()
        page.keyboard.type(name + "\n")
        first = page.locator("#search-results li").first
        expect(first.locator("a")).to_have_attribute("href", f"try/{demo}/index.html")
        expect(first.locator(".context")).not_to_be_empty()
        first.locator("a").click()
        expect(page.get_by_role("navigation", name="Demonstrations")).to_be_visible()
        assert problems == []


def test_the_menu_on_a_phone_leads_to_a_lab(browser, built_site):
    with served(built_site) as base, watched_page(browser, base, WIDTHS["phone"]) as (page, problems):
        page.goto(base + "index.html")
        for link in ("Labs", "01: Messages and failures"):
            page.get_by_role("button", name="Site navigation").click()
            page.get_by_role("dialog").get_by_role("link", name=link, exact=True).click()
            page.wait_for_load_state()
        expect(page).to_have_url(base + LAB_01)
        assert problems == []


def test_the_crawler_reports_each_kind_of_problem(browser, tmp_path):
    faults = {
        '<a href="none.html">a</a>': "broken link: none.html",
        '<a href="fine.html#none">a</a>': "broken link: fine.html#none",
        '<a href="/fine.html">a</a>': "broken link: http://127.0.0.1",
        '<details><img src="fine.html"></details>': "missing picture",
        '<script src="none.js"></script>': "status 404",
        '<script src="/outside.js"></script>': "request outside the website",
        "<script>console.error('oops')</script>": "console error: oops",
        "<script>throw Error('oops')</script>": "uncaught exception: oops",
        '<p style="width: 500px">a</p>': "wider than the window",
    }
    (tmp_path / "fine.html").write_text('<a id="top" href="fine.html?q=1#top">a</a>')
    for number, html in enumerate(faults):
        (tmp_path / f"{number}.html").write_text(html)
    found = crawl(browser, tmp_path, WIDTHS["phone"])
    for number, problem in enumerate(faults.values()):
        assert [line for line in found if line.startswith(f"{number}.html") and problem in line], problem
    assert [line for line in found if line.startswith("fine.html")] == []
