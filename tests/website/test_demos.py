"""The website's three demonstrations, and its front page's animation."""

import base64
import re
import tempfile
import tomllib
from contextlib import contextmanager
from pathlib import Path

import pytest

from docs.website import demos
from docs.website.demos import classroom, raft
from docs.website.demos.failover import Animation, failover_run
from grading.questions.catalog import KINDS
from grading.untrusted import sandbox
from tests.browser.accessibility import needs_axe, wcag_violations
from tests.browser.harness import chromium
from tests.testkit import cap_explorer
from tests.testkit.course_files import ROOT

ANIMATION = ROOT / "docs/pictures/failover.svg"
widths = pytest.mark.parametrize("width", [1280, 390])


def with_built_pages(test):
    """Run the test on the worker that builds the website, so that both share one cache entry."""
    return pytest.mark.browser(pytest.mark.xdist_group("website")(test))


@pytest.fixture(scope="module")
def built(site_cache, tmp_path_factory):
    if sandbox.lacking():
        pytest.skip("this machine cannot create a sandbox")
    folder = tmp_path_factory.mktemp("try")
    demos.build(folder, site_cache)
    return folder


@contextmanager
def opened(path, width):
    """Open a page. Afterwards, assert that it fits the window, logged no error and loaded only files."""
    with chromium() as browser:
        page, problems = browser.new_page(viewport={"width": width, "height": 800}), []
        page.on("pageerror", lambda error: problems.append(error))
        page.on("console", lambda message: message.type == "error" and problems.append(message.text))
        page.on("request", lambda request: request.url.startswith("http") and problems.append(request.url))
        page.goto(path.as_uri())
        yield page
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        assert problems == []


def button(page, name):
    return page.get_by_role("button", name=name, exact=True)


@with_built_pages
@widths
def test_the_cap_page_says_what_the_live_explorer_says(built, width):
    explorer = cap_explorer.load().cap_explorer()
    with opened(built / "cap/index.html", width) as page:
        for stop in cap_explorer.load("tour").STOPS:
            explorer.perform(*(("tour", "wait") if stop.name == "read" else ("tour",)))
            page.locator(".lk-next, .cx-choice button").last.click()
            assert page.locator(".lk-guide-text").inner_text() == stop.setup
            assert "".join(page.locator(".cx-lesson").all_inner_texts()) == explorer._tour.conclusion
            assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
        button(page, "Back").click()
        assert page.locator(".lk-guide-words b").inner_text().startswith("Step 9 of 10")
        page.locator(".lk-next").click()
        button(page, "Explore on your own").click()
        for name in "Isolate Virginia", "Write in Tokyo", "Write in Virginia":
            button(page, name).click()
        assert page.locator(".lk-guide-text").evaluate("text => text.getBoundingClientRect().top") >= 0
        assert page.locator(".cx-controls button:enabled").all_inner_texts() == ["Heal", "Reset"]
        button(page, "Heal").click()
        assert (
            "The AP store has lost the acknowledged write of €4"
            in page.locator(".lk-guide-text").inner_text()
        )
        verdicts = page.locator("[data-property=Consistency] .cx-verdict").all_inner_texts()
        assert [text[0] for text in verdicts] == ["?", "✕"]
        assert page.locator(".cx-lost").all_text_contents() == ["€4"] * 4
        button(page, "Replay").click()
        assert page.evaluate("document.getAnimations().some(each => each.animationName === 'cx-move')")
        page.locator(".cx-controls").get_by_text("Reset").click()
        assert "Click a link" not in page.locator(".lk-guide-text").inner_text()
        assert page.locator(".cx-map [role=button]").count() == 0
        button(page, "Cut off Asia").press("Enter")  # this disables the button
        assert page.evaluate("document.activeElement.matches('.cx-controls button:enabled')")


@with_built_pages
@pytest.mark.parametrize(
    "clicks",
    [
        {"Read in Amsterdam": "Press Reset"},
        {"Write in Tokyo": "Now read", "Read in Virginia": "Press Reset"},
        {"Cut off Asia": "Now write", "Write in Tokyo": "other side", "Heal": "Press Reset"},
        {"Isolate Tokyo": "Now write", "Read in Tokyo": "Now heal", "Heal": "Press Reset"},
    ],
    ids=lambda clicks: next(iter(clicks)),
)
def test_the_cap_page_prompts_for_the_next_click_and_keeps_the_focus_on_a_button(built, clicks):
    with opened(built / "cap/index.html", 390) as page:
        prompt = page.locator(".cx-prompt:has(+ .cx-controls)")
        first = "start by isolating"
        for name, expected in ({"Skip the tour": first} | clicks | {"Reset": first}).items():
            button(page, name).click()
            assert expected in prompt.inner_text()
            assert "disabled if its result was not recorded" in prompt.inner_text()
            assert page.evaluate("document.activeElement.matches('button:enabled')")


@with_built_pages
@widths
def test_the_raft_page_opens_at_the_beginning_and_has_a_caption_for_each_step(built, width):
    captions = tomllib.loads(raft.CAPTIONS.read_text(encoding="utf-8"))["step"]
    with opened(built / "raft/index.html", width) as page:
        text, forward = page.locator(".lk-guide-text"), page.locator("#next")

        def servers():
            return [" ".join(card.split()) for card in page.locator(".log").all_inner_texts()]

        assert not page.locator(".lk-debugger").is_visible()
        assert (text.inner_text(), servers()) == (captions[0]["text"], ["empty log"] * 3)
        places = forward.bounding_box(), page.locator("#diagram").bounding_box()
        assert all(box["y"] + box["height"] <= 800 for box in places)
        for caption in captions[1:]:
            forward.click()
            assert text.inner_text() == caption["text"]
            assert (forward.bounding_box(), page.locator("#diagram").bounding_box()) == places
        logs = [log.removeprefix("Log ") for log in servers()]
        assert logs == ["tea, term 1 committed", "jam, term 2", "jam, term 2 committed"]
        button(page, "Start again").click()
        page.keyboard.press("ArrowRight")
        assert text.inner_text() == captions[1]["text"]
        page.locator("#back").click()  # this disables the button
        assert page.evaluate("document.activeElement.id") == "next"


def test_a_raft_run_that_differs_from_its_captions_is_refused():
    step = {"node": "n1", "event": "n1's timer fires", "servers": {"n1": {"term": 1}}}
    caption = raft.facts(step) | {"text": "n1 starts term 1."}
    assert raft.captioned([step], [caption])[0]["text"] == "n1 starts term 1."
    for run in [step, step], [step | {"event": "n1 crashes"}], [step | {"servers": {"n1": {"term": 2}}}]:
        with pytest.raises(ValueError, match=r"Rewrite raft_captions\.toml"):
            raft.captioned(run, [caption])


@with_built_pages
@widths
def test_the_raft_pages_debugger_shows_a_committed_entry_being_overwritten(built, width):
    with opened(built / "raft/index.html", width) as page:
        button(page, "27: the check fails").click()
        page.get_by_text("Open this step in the students' debugger").click()
        number = page.locator(".lk-number")

        def logs():
            rows = page.locator(".lk-strip", has_text="index").first.locator("tr:has(td)").all_inner_texts()
            return [" ".join(row.split()) for row in rows]

        assert "tea according to n1, but jam according to n3" in page.locator(".lk-verdict").inner_text()
        assert logs() == ["n1 ✗ t1 tea", "n2 t2 jam", "n3 ✗ t2 jam"]
        button(page, "16: n1 commits tea").click()
        assert logs() == ["n1 t1 tea", "n2 t1 tea", "n3"]
        committed = int(number.input_value())
        page.keyboard.press("ArrowRight")
        button(page, "Forward").click()
        assert int(number.input_value()) == committed + 2
        assert page.locator("#story [role=status] b").inner_text().startswith(f"Step {committed + 2} of")
        button(page, "Violation: Go to the violation").click()
        page.locator(".lk-card[aria-label=n2]").get_by_label("Go to the last change of log").click()
        overwritten = number.input_value()
        assert "n2 receives AppendEntries(term=4" in page.locator(".lk-current").inner_text()
        page.get_by_label("Go to the send").click()
        assert number.input_value() != overwritten
        page.get_by_label("Follow this message").click()
        assert number.input_value() == overwritten
        number.fill("999")
        number.press("Enter")
        assert page.locator(".lk-notice").inner_text().startswith("Type a step from 1 to")
        assert number.input_value() == overwritten


@with_built_pages
@widths
def test_each_tab_of_the_classroom_shows_a_page_of_the_grader(built, width):
    texts = {
        "Feedback": "c2's bid of 30 was accepted after c1's bid of 50",
        "Oral sheet": "What can go wrong now?",
        "Examiner's sheet": "Violated property: a closed auction stays closed",
        "Exam": "Student ID:",
        "Answer key": "Marking guidance",
        "Overview": "Class overview",
    }
    with opened(built / "classroom/index.html", width) as page:
        shown = page.frame_locator("section:not([hidden]) iframe")
        shown.get_by_role("link", name="student-07").click()
        shown.get_by_text("60 of 100 points").wait_for()  # 75 points, less 20% for two late days
        for title, text in texts.items():
            button(page, title).click()
            shown.get_by_text(text).first.wait_for()
            assert shown.locator("html").evaluate("root => root.scrollWidth <= root.clientWidth"), title


@with_built_pages
def test_the_sample_overview_has_no_privacy_warning_and_states_its_flag_once(built):
    overview = (built / "classroom/overview.html").read_text(encoding="utf-8")
    assert "publish" not in overview
    assert overview.count("line 35") == 1


@with_built_pages
@pytest.mark.parametrize("name", demos.DEMOS)
def test_a_demonstration_leads_to_the_labs_and_to_the_course(built, name):
    links = re.findall(r'href="([^"]+)"', (built / name / "index.html").read_text(encoding="utf-8"))
    assert {"../../labs/README.html#core", "../../index.html#get-the-course"} <= set(links)


@needs_axe
@with_built_pages
@pytest.mark.parametrize("width", [1280, 320])
def test_every_page_meets_wcag_and_fits_the_window(built, width):
    with opened(built / "classroom/index.html", width) as page:
        for path in sorted(built.rglob("*.html")):
            page.goto(path.as_uri())
            assert wcag_violations(page) == [], path
            assert page.evaluate("document.documentElement.scrollWidth") <= width, path


CLICKS = {
    "cap": [
        "Start the tour: Read in Singapore",
        "Skip the tour",
        "Cut off Asia",
        "Write in Amsterdam",
        "Read in Tokyo",
        "Heal",
    ],
    "raft": ["Next", "16: n1 commits tea", "26: jam overwrites tea", "Next"],
    "classroom": ["Feedback", "Answer key"],
}


@needs_axe
@with_built_pages
@widths
@pytest.mark.parametrize("name", demos.DEMOS)
def test_a_demonstration_meets_wcag_and_plays_no_animation_after_each_click(built, name, width):
    with opened(built / name / "index.html", width) as page:
        page.emulate_media(reduced_motion="reduce")
        for caption in CLICKS[name]:
            button(page, caption).click()
            assert page.evaluate("document.getAnimations().length") == 0
            assert wcag_violations(page) == [], caption


@with_built_pages
def test_the_oral_sheet_has_three_changes_and_the_exam_only_kinds_that_students_practise(built):
    sheet = (built / "classroom/oral/90/examiner/student-01.html").read_text(encoding="utf-8")
    assert len(set(re.findall(r"Violated property:</strong> ([^<]+)", sheet))) == 3
    exam = (built / "classroom/exam-A.html").read_text(encoding="utf-8")
    titles = re.findall(r"<h2><span>\d+\. ([^<]+)", exam.replace("&#39;", "'"))
    assert len(titles) >= 5
    assert set(titles) <= {kind.title for kind in KINDS.values() if not kind.reasoning}


@with_built_pages
def test_no_page_has_a_path_of_this_machine_or_code_of_the_raft_node(built):
    for path in built.rglob("*.html"):
        text = path.read_text(encoding="utf-8")
        embedded = re.findall(r'(?:;base64,|"picture":")([\w+/=]+)', text)
        text += "".join(base64.b64decode(data).decode() for data in embedded)
        for private in str(ROOT), tempfile.gettempdir() + "/", classroom.SECRET:
            assert private not in text, path
    assert not re.search(r"self\.|\bdef ", (built / "raft/index.html").read_text(encoding="utf-8"))


def test_a_demonstration_is_generated_again_only_if_it_failed_or_its_sources_changed(tmp_path, monkeypatch):
    source, written = tmp_path / "lab" / "store.py", []
    source.parent.mkdir()

    def write(folder: Path) -> None:
        written.append(source.read_text())
        (folder / "index.html").write_text(written[-1])
        if len(written) == 1:
            raise KeyboardInterrupt

    monkeypatch.setattr(demos, "ROOT", tmp_path)
    monkeypatch.setattr(demos, "DEMOS", {"one": (write, ["lab"])})
    source.write_text("old")
    with pytest.raises(KeyboardInterrupt):
        demos.build(tmp_path / "site", tmp_path / "cache")
    for text in "old", "old", "new":
        source.write_text(text)
        demos.build(tmp_path / "site", tmp_path / "cache")
        assert (tmp_path / "site/one/index.html").read_text() == text
    assert written == ["old", "old", "new"]


@pytest.mark.slow
def test_the_animation_is_a_current_run_in_which_a_successor_keeps_every_command():
    run = failover_run()
    assert run.violation is None
    (killed,) = (event.node for event in run.trace.of_kind("crash"))
    first, second = (e.node for e in run.trace.of_kind("fact") if e.data[0][0] == "leader of term")
    assert first == killed != second
    assert run.observe(killed)["book"] == ["x=1", "y=2", "x=3", "z=4", "y=5", "x=6"]
    is_current = ANIMATION.read_text(encoding="utf-8") == Animation(run).svg() + "\n"
    assert is_current, "run python -m docs.website.demos.pictures"
    assert ANIMATION.stat().st_size < 1_000_000


@pytest.mark.browser
def test_the_animation_plays_in_an_image_element(tmp_path):
    (tmp_path / "readme.html").write_text(f'<img src="{ANIMATION.as_uri()}">')
    with opened(tmp_path / "readme.html", 1280) as page:
        nodes = {"x": 8, "y": 50, "width": 340, "height": 300}  # without the progress bar
        before = page.screenshot(clip=nodes)
        page.wait_for_timeout(2500)
        assert page.screenshot(clip=nodes) != before


@pytest.mark.browser
def test_the_animation_shows_only_its_last_frame_if_reduced_motion_is_preferred():
    with chromium() as browser:
        page = browser.new_page(reduced_motion="reduce")
        page.goto(ANIMATION.as_uri())
        before = page.screenshot()
        page.evaluate("document.documentElement.setCurrentTime(8)")
        assert page.screenshot() == before
        assert page.get_by_text("restarts as a follower").filter(visible=True).count() == 1
