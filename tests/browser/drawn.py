"""Rendering checks for an executed notebook: every output is displayed, and no figure is blank."""

from collections.abc import Iterator

from playwright.sync_api import Page, TimeoutError

INK = 0.01
"""The minimum fraction of an image's pixels that must differ from the background. One axis is enough."""
# Returns a message for each badly rendered output. Marks each figure's largest image with `data-judged`.
FAULTS = """() => {
  const faults = [];
  const judge = (place, shown, data) => {
    const said = /Loading widget|Error (displaying|creating) widget|Javascript Error/i.exec(shown.innerText);
    if (said) return faults.push(`${place} says "${said[0]}"`);
    const {height, right} = shown.getBoundingClientRect();
    if (height < 8 && Object.keys(data).some(type => /widget/.test(type))) faults.push(`${place} is empty`);
    const isPicture = Object.keys(data).some(type => /^image|vegalite/.test(type))
      || [data['text/html'] ?? ''].flat().join('').includes('lk-figure');
    if (!isPicture) return;
    const area = element => element.getBoundingClientRect().width * element.getBoundingClientRect().height;
    const [largest] = [...shown.querySelectorAll('svg, canvas, img')].sort((a, b) => area(b) - area(a));
    const box = largest?.getBoundingClientRect() ?? {width: 0, height: 0};
    if (Math.min(box.width, box.height) < 40)
      faults.push(`${place}: its picture is ${box.width} by ${box.height} pixels`);
    else if (height > 2000) faults.push(`${place}: its picture is endless, ${height} pixels high`);
    else if (box.right > right + 1) faults.push(`${place}: its picture is wider than the page`);
    else if (largest.matches('svg.marks') && !largest.querySelector('.role-mark :is(path, rect, line, text)'))
      faults.push(`${place}: its chart is empty`);
    else largest.setAttribute('data-judged', place);
  };
  document.querySelectorAll('[data-judged]').forEach(element => element.removeAttribute('data-judged'));
  jupyterapp.shell.currentWidget.content.widgets.forEach((cell, number) => {
    const children = cell.outputArea?.node.querySelectorAll(':scope > .jp-OutputArea-child') ?? [];
    children.forEach((shown, at) =>
      judge(`cell ${number} (${cell.model.id})`, shown, cell.model.outputs.get(at)?.data ?? {}));
  });
  return faults;
}"""
# Returns the fraction of an image's pixels that differ from its most frequent colour.
INK_OF = """async url => {
  const image = Object.assign(new Image(), {src: url});
  await image.decode();
  const context = new OffscreenCanvas(image.width, image.height).getContext('2d');
  context.drawImage(image, 0, 0);
  const pixels = new Uint32Array(context.getImageData(0, 0, image.width, image.height).data.buffer);
  const counts = new Map();
  for (let start = 0, end = 0; start < pixels.length; start = end) {
    const colour = pixels[start];
    while (pixels[end] === colour) end++;
    counts.set(colour, (counts.get(colour) ?? 0) + end - start);
  }
  return 1 - Math.max(...counts.values()) / pixels.length;
}"""
# Scrolls to a marked image, waits until it stops moving, and returns its cell's label and its bounding box.
SCROLL_TO = """async number => {
  const picture = document.querySelectorAll('[data-judged]')[number];
  for (let frames = 0; frames < 300; frames++) {
    picture.scrollIntoViewIfNeeded();
    const {x, y, width, height} = picture.getBoundingClientRect();
    await new Promise(done => requestAnimationFrame(() => setTimeout(done)));
    const now = picture.getBoundingClientRect();
    if (now.y === y && now.height === height && now.width === width)
      return [picture.dataset.judged, {x, y, width, height, scale: 1}];
  }
  throw new Error(`${picture.dataset.judged} keeps moving`);
}"""
SET_THEME = "theme => jupyterapp.commands.execute('apputils:change-theme', {theme})"
HAS_THEME = """theme => document.body.dataset.jpThemeName === theme
  && !document.querySelector('#jupyterlab-splash')"""


def set_theme(page: Page, theme: str) -> None:
    """Switch the theme, and wait until the splash screen that covers the page is gone.

    JupyterLab removes the splash 200 ms after each switch, and throws an error if two removals overlap.
    """
    page.evaluate(SET_THEME, theme)
    page.wait_for_function(HAS_THEME, arg=theme)


def faults(page: Page, patience_s: float = 30) -> list[str]:
    """Return the open notebook's rendering problems. Allow up to `patience_s` seconds for rendering."""
    try:
        page.wait_for_function(f"() => ({FAULTS})().length === 0", timeout=patience_s * 1000, polling=100)
    except TimeoutError:
        return page.evaluate(FAULTS)
    return [f"{place}: its picture is blank" for place, share in _ink_of_pictures(page) if share < INK]


def _ink_of_pictures(page: Page) -> Iterator[tuple[str, float]]:
    """Yield the cell label of each marked image, and the fraction of its pixels that are not background.

    This captures images through DevTools, because Playwright's screenshots restyle the whole page twice.
    """
    session = page.context.new_cdp_session(page)
    try:
        for number in range(page.evaluate("document.querySelectorAll('[data-judged]').length")):
            place, clip = page.evaluate(SCROLL_TO, number)
            shot = session.send("Page.captureScreenshot", {"clip": clip, "optimizeForSpeed": True})
            yield place, page.evaluate(INK_OF, f"data:image/png;base64,{shot['data']}")
    finally:
        session.detach()
