"""Open every page of a built website in Chromium, and report what a reader would find broken.

    python -m tests.website.crawl build/site

The website is served from a subdirectory on the loopback interface, and the browser can reach no other host.
"""

import argparse
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from urllib.parse import unquote, urldefrag, urlsplit

from playwright.sync_api import Browser, ConsoleMessage, Page, Request, Response

from tests.browser.harness import chromium

WIDTHS = {"laptop": 1366, "phone": 375}
SUBDIRECTORY = "/courses/labkit/"
# Opens everything that is folded, so that its pictures and its width count too.
INSPECT = """async () => {
  document.querySelectorAll('details').forEach(details => { details.open = true });
  const images = [...document.images];
  images.forEach(image => { image.loading = 'eager' });
  await Promise.allSettled(images.map(image => image.decode()));
  await new Promise(requestAnimationFrame);
  const root = document.documentElement;
  return {
    missing: images.filter(image => !image.naturalWidth).map(image => image.src.slice(0, 200)),
    overflow: root.scrollWidth - root.clientWidth,
    links: [...document.links].map(link => link.href),
    anchors: [...document.querySelectorAll('[id]')].map(element => element.id),
  };
}"""


@contextmanager
def served(site: Path) -> Iterator[str]:
    """Serve `site` from a subdirectory, and yield its URL. Any path outside it gets status 404."""

    class Handler(SimpleHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path.startswith(SUBDIRECTORY):
                self.path = "/" + self.path.removeprefix(SUBDIRECTORY)
                super().do_GET()
            else:
                self.send_error(404)

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), lambda *args: Handler(*args, directory=site)) as server:
        Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}{SUBDIRECTORY}"
        finally:
            server.shutdown()


@contextmanager
def watched_page(browser: Browser, base: str, width: int) -> Iterator[tuple[Page, list[str]]]:
    """Yield a new page, and a list that collects its errors, failed requests and requests outside `base`."""
    problems: list[str] = []

    def on_request(request: Request) -> None:
        if not request.url.startswith((base, "data:", "blob:")):
            problems.append(f"request outside the website: {request.url}")

    def on_response(response: Response) -> None:
        if response.status >= 400:
            problems.append(f"status {response.status}: {response.url}")

    def on_console(message: ConsoleMessage) -> None:
        if message.type == "error":
            problems.append(f"console error: {message.text}")

    with browser.new_context(viewport={"width": width, "height": 800}) as context:
        page = context.new_page()
        page.on("request", on_request)
        page.on("response", on_response)
        page.on("console", on_console)
        page.on("pageerror", lambda error: problems.append(f"uncaught exception: {error.message}"))
        yield page, problems


def crawl(browser: Browser, site: Path, width: int) -> list[str]:
    """Open each page of `site` in a window `width` pixels wide. Return one line for each problem."""
    found, links, anchors = [], {}, {}
    with served(site) as base, watched_page(browser, base, width) as (page, problems):
        for name in pages_of(site):
            page.goto(base + name)
            seen = page.evaluate(INSPECT)
            problems += [f"missing picture: {url}" for url in seen["missing"]]
            if seen["overflow"] > 0:
                problems.append(f"the page is {seen['overflow']} pixels wider than the window")
            found += [f"{name}: {problem}" for problem in problems]
            problems.clear()
            # Unlike the build's check, this one sees the links and anchors that scripts add.
            links[name] = {url for url in seen["links"] if urlsplit(url).netloc == urlsplit(base).netloc}
            anchors[name] = {"", *seen["anchors"]}
    for name, urls in links.items():
        for url in sorted(urls):
            target, anchor = map(unquote, urldefrag(url.removeprefix(base)))
            target = target.partition("?")[0]
            if not (site / target).is_file() or anchor not in anchors.get(target, {anchor}):
                found.append(f"{name}: broken link: {url.removeprefix(base)}")
    return found


def pages_of(site: Path) -> list[str]:
    return sorted(path.relative_to(site).as_posix() for path in site.rglob("*.html"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("site", type=Path, help="the folder of a built website")
    site = parser.parse_args().site
    if not (site / "index.html").is_file():
        parser.error(f"{site} has no index.html. Run `make site` first.")
    with chromium() as browser:
        problems = [
            f"{name}: {line}" for name, width in WIDTHS.items() for line in crawl(browser, site, width)
        ]
    print(
        *problems, f"{len(pages_of(site))} pages at {len(WIDTHS)} widths: {len(problems)} problems", sep="\n"
    )
    sys.exit(bool(problems))


if __name__ == "__main__":
    main()
