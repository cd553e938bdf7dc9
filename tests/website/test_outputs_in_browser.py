"""A notebook's page works in Chromium without a kernel, even if it is opened as a file."""

import re

import pytest
from nbformat.v4 import new_code_cell, new_output
from playwright.sync_api import expect

from docs.website.notebooks.outputs import converted
from tests.browser.harness import chromium

LAB_01 = "labs/01_messages_and_failures/01_messages_and_failures.html"


@pytest.fixture(scope="module")
def page(built_site):
    with chromium() as browser:
        page = browser.new_page()
        page.goto((built_site / LAB_01).as_uri())
        yield page


def test_a_space_time_diagram_can_be_stepped_through(page):
    expect(page.locator(".lk-figure:not([data-live])")).to_have_count(0)
    expect(page.locator(".lk-diagram img").first).to_be_visible()
    page.locator(".lk-explore > summary").first.click()
    diagram = page.locator(".lk-spacetime").first
    diagram.get_by_role("button", name="First event").click()
    first = diagram.locator(".lk-what").inner_text()
    diagram.get_by_role("button", name="Next event").click()
    expect(diagram.locator(".lk-what")).not_to_have_text(first)
    diagram.get_by_role("button", name="Previous event").click()
    expect(diagram.locator(".lk-what")).to_have_text(first)


def test_a_tour_steps_through_its_recording(page, built_site):
    tab = page.context.browser.new_page(reduced_motion="reduce")
    tab.goto((built_site / "labs/00_start_here/00_start_here.html").as_uri())
    tour = tab.locator(".lk-tour")
    expect(tour).to_contain_text("This is a recording")
    for _ in range(4):
        tour.locator(".lk-next").click()
    expect(tour.get_by_role("status")).to_contain_text("there are two leaders")
    expect(tour.locator(".lk-step [data-tone=wrong]")).to_have_count(2)
    assert "Your guess" not in tour.inner_text()
    tab.close()


def test_the_answer_to_a_prediction_is_hidden_until_it_is_opened(page):
    answers = page.get_by_text(re.compile("Outcome:"))
    expect(answers).to_have_count(page.locator(".lk-question").count())
    expect(answers.filter(visible=True)).to_have_count(0)
    page.get_by_text("Show the answer").first.click()
    expect(answers.first).to_be_visible()


@pytest.mark.browser
def test_a_charts_label_is_as_wide_as_in_arial():
    label = '<text font-family="sans-serif" font-size="100px">acknowledged, kept</text>'
    bundle = {"image/svg+xml": f'<svg xmlns="http://www.w3.org/2000/svg">{label}</svg>', "text/plain": "A"}
    (chart,) = converted(new_code_cell(outputs=[new_output("display_data", bundle)]), {})
    with chromium() as browser:
        page = browser.new_page()
        page.goto(re.search(r'src="([^"]*)', chart.content)[1])
        width = page.evaluate(
            "document.fonts.ready.then(() => document.querySelector('text').getBBox().width)"
        )
    assert width == pytest.approx(884, rel=0.04)  # the sum of Arial's advance widths
