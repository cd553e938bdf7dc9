"""Operate a tour in the browser."""

from playwright.sync_api import Locator, expect

from tests.browser.acts import press

WAIT_MS = 180_000


def advance(tour: Locator) -> str:
    """Press the tour's button, and return the narration that follows."""
    stage = tour.get_attribute("data-stage") or ""
    press(tour.locator(".lk-next"), "Enter")
    expect(tour).not_to_have_attribute("data-stage", stage, timeout=WAIT_MS)
    expect(tour.locator(".lk-next")).to_be_focused()
    tour.locator(".lk-step").dispatch_event("click")  # skips the animation
    return tour.locator(".lk-guide-words").inner_text()
