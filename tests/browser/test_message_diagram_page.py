"""A short run's diagram in Chromium: its text, its themes and its folded player."""

import base64

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import expect

from labkit import spacetime
from tests.browser.harness import chromium
from tests.labkit.figures.sample_runs import HOSTILE, lost_reply

pytestmark = pytest.mark.browser

BRIGHTNESS = """async url => {
  const image = Object.assign(new Image(), {src: url});
  await image.decode();
  const context = new OffscreenCanvas(image.width, image.height).getContext('2d');
  context.drawImage(image, 0, 0);
  return context.getImageData(4, 40, 1, 1).data[0];
}"""


@pytest.fixture(scope="module")
def page():
    with chromium() as browser:
        yield browser.new_page()


def test_the_player_is_folded_below_the_picture(page):
    page.set_content(spacetime(lost_reply(HOSTILE), labels={"Put": "{0.value}"}).html())
    expect(page.locator(".lk-diagram img")).to_be_visible()
    expect(page.get_by_role("button")).to_have_count(0)
    for _ in range(3):
        page.get_by_text("Explore this run").press("Enter")
    expect(page.get_by_role("button", name="Next event")).to_have_count(1)
    expect(page.locator("img")).to_have_count(1)


@pytest.mark.parametrize(
    ("theme", "system", "media", "brightness"),
    [("dark", "light", "screen", 0x14), ("dark", "dark", "print", 255), ("light", "dark", "screen", 255)],
)
def test_the_picture_follows_the_page_and_prints_on_white(page, theme, system, media, brightness):
    page.emulate_media(media=media, color_scheme=system)
    page.set_content(f'<div data-theme="{theme}">{spacetime(lost_reply()).html()}</div>')
    shot = base64.b64encode(page.locator(".lk-diagram img").screenshot()).decode()
    page.emulate_media(media="screen", color_scheme="light")
    assert page.evaluate(BRIGHTNESS, f"data:image/png;base64,{shot}") == brightness
