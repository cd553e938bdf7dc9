"""The browser test harness: a private JupyterLab server and a headless Chromium.

    with jupyterlab(root) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "01_messages/01_messages.ipynb")
        notebook.run_all()
        notebook.errors(), notebook.foreign_requests, notebook.console_errors
        notebook.screenshots(out)

The server has empty folders for configuration, data and state, so the user's own settings have no effect. It
starts the same way as under ``labkit lab``, so it uses the course settings. JupyterLab may save a notebook at
any time, so always open a copy of the notebook.

The harness only collects observations; the tests make the assertions.
"""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from types import MappingProxyType
from typing import Any
from urllib.parse import quote, urlsplit

from playwright.sync_api import Browser, ConsoleMessage, Page, Playwright, Request, sync_playwright

from tests.testkit.direct_http import fetch

ROOT = Path(__file__).resolve().parents[2]
Settings = Mapping[str, Mapping[str, object]]
DARK: Settings = {"apputils-extension/themes": {"theme": "JupyterLab Dark"}}
WHOLE: Settings = {"notebook-extension/tracker": {"windowingMode": "none"}}
"""JupyterLab settings that render all cells at once, including cells that are out of view."""
TOKEN = "labkit-browser-tests"
READY_S = 60
START = "import sys; from labkit.command.server import Path, start; start(Path(sys.argv[1]), sys.argv[2:])"
PAGE_HEIGHT, PAGE_OVERLAP = 1400, 40
# Returns the distance in pixels from the top of `element` to the end of the last cell, or 1e6 if that cell
# has not been rendered yet.
LEFT_BELOW = """element => {
  const last = jupyterapp.shell.currentWidget.content.widgets.at(-1).node;
  const top = element.getBoundingClientRect().top;
  return last.isConnected ? Math.max(40, last.getBoundingClientRect().bottom - top + 16) : 1e6;
}"""
# Sets window.hasOpenedUrl when JupyterLab has opened the file that the page's address names.
WATCH_URL = """Object.defineProperty(window, "jupyterapp", {configurable: true, set(app) {
  Object.defineProperty(window, "jupyterapp", {value: app, writable: true});
  app.commands.commandExecuted.connect((_, {id, result}) => {
    if (id === "filebrowser:open-path") result.then(() => { window.hasOpenedUrl = true; });
  });
}})"""
# Closes the current notebook, lets pending rendering finish, and returns its kernel's id for OPEN to reuse.
LEAVE = """async () => {
  const old = jupyterapp.shell.currentWidget, {id} = old.context.sessionContext.session.kernel;
  old.dispose();
  for (let n = 0; n < 6; n++) await new Promise(requestAnimationFrame);
  return id;
}"""
OPEN = """async ([path, id]) => {
  await jupyterapp.commands.execute('docmanager:open', {path, kernelPreference: {id}});
}"""
CHROMIUM = shutil.which("chromium-headless-shell") or shutil.which("chromium")
"""The browser's path. The headless shell is preferred because it renders the same pages without a window."""
CHROMIUM_ARGS = [
    *("--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"),
    *("--disable-background-networking", "--disable-component-update", "--disable-sync"),
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    # To speed up short-lived pages, disable V8's optimizing compilers and collect garbage less often.
    "--js-flags=--no-turbofan --no-maglev --no-flush-bytecode"
    " --min-semi-space-size=64 --initial-old-space-size=500",
]
# Disables JupyterLab's loading animations, which slow down the page load on a machine without a GPU.
NO_SPINNERS = ".jp-SpinnerContent, #jupyterlab-splash * { animation: none !important }"
# Harmless console messages from extensions built against older versions of JupyterLab's packages.
KNOWN_CONSOLE = ("Unsatisfied version",)


@dataclass(frozen=True, slots=True)
class Lab:
    """A running JupyterLab server: its URL, the folder that it serves, and its data folder."""

    base: str
    root: Path
    data: Path


@dataclass
class Notebook:
    """An open notebook, with the requests and errors that its page has produced."""

    page: Page
    lab: Lab
    path: str
    foreign_requests: list[str] = field(default_factory=list)
    console_errors: list[str] = field(default_factory=list)

    def turn_to(self, path: str) -> Notebook:
        """Open another notebook in this page. Do not run its cells: the previous kernel is reused."""
        kernel = self.page.evaluate(LEAVE)
        self.path = path
        self.foreign_requests.clear()
        self.console_errors.clear()
        self.page.evaluate(OPEN, [path, kernel])
        self._settle()
        return self

    def run_all(self, timeout_s: float = 300) -> bool:
        """Run all cells. Return False if an exception in a cell stopped the run."""
        self.page.set_default_timeout(timeout_s * 1000)
        ran = self.page.evaluate("() => jupyterapp.commands.execute('notebook:run-all-cells')")
        self._settle()
        return bool(ran)

    def cells(self) -> list[dict[str, Any]]:
        """Return the cells as they would be saved now, including outputs."""
        # Playwright transfers one string much faster than a large object.
        saved = self.page.evaluate("() => JSON.stringify(jupyterapp.shell.currentWidget.content.model)")
        return json.loads(saved)["cells"]

    def errors(self) -> list[str]:
        """Return one line, with the cell number, for each error output or text on stderr."""
        found = []
        for number, cell in enumerate(self.cells()):
            for output in cell.get("outputs", []):
                if output["output_type"] == "error":
                    found.append(f"cell {number}: {output['ename']}: {output['evalue']}")
                elif output.get("name") == "stderr":
                    found.append(f"cell {number}: on stderr: {_text(output['text'])}")
        return found

    def screenshots(self, folder: Path, stem: str = "") -> list[Path]:
        """Take screenshots of the whole notebook, one page at a time."""
        folder.mkdir(parents=True, exist_ok=True)
        scroller = self.page.locator(".jp-NotebookPanel:visible .jp-WindowedPanel-outer").first
        self.page.evaluate("() => document.activeElement?.blur()")
        box = scroller.bounding_box()
        assert box is not None, "the notebook is not on the page"
        pictures: list[Path] = []
        left = box["height"] + 1  # the notebook's remaining height, from the top of the page
        while left > box["height"]:
            top = len(pictures) * (box["height"] - PAGE_OVERLAP)
            scroller.evaluate("(element, top) => { element.scrollTop = top }", top)
            self._settle()
            left = scroller.evaluate(LEFT_BELOW)
            pictures.append(folder / f"{stem or Path(self.path).stem}-{len(pictures) + 1:02}.png")
            clip = box | {"height": min(left, box["height"])}
            self.page.screenshot(path=pictures[-1], clip=clip)
        return pictures

    def close(self) -> None:
        """Close the page and shut down its kernel, which would otherwise keep running."""
        self.page.close()
        for kernel in _call(self.lab, "GET", "/api/kernels"):
            _call(self.lab, "DELETE", f"/api/kernels/{kernel['id']}")

    def _settle(self) -> None:
        """Wait until the kernel is idle, fonts and images have loaded, and two frames have been rendered."""
        self.page.wait_for_function(
            "() => jupyterapp.shell.currentWidget.sessionContext.session?.kernel?.status === 'idle'"
        )
        self.page.evaluate(
            """async () => {
                 await document.fonts.ready;
                 await Promise.all([...document.images].map(i => i.decode().catch(() => null)));
                 for (let n = 0; n < 2; n++) await new Promise(requestAnimationFrame);
               }"""
        )

    def _on_request(self, request: Request) -> None:
        url = urlsplit(request.url)
        if url.scheme in ("http", "https", "ws", "wss") and url.netloc != urlsplit(self.lab.base).netloc:
            self.foreign_requests.append(request.url)

    def _on_console(self, message: ConsoleMessage) -> None:
        if message.type == "error" and not any(known in message.text for known in KNOWN_CONSOLE):
            self.console_errors.append(message.text)


def _text(lines: str | list[str]) -> str:
    return lines if isinstance(lines, str) else "".join(lines)


def _call(lab: Lab, method: str, path: str) -> Any:
    """Send a request to the server's REST API. Return the JSON response, or None if it is empty."""
    request = urllib.request.Request(lab.base + path, method=method)
    request.add_header("Authorization", f"token {TOKEN}")
    body = fetch(request, timeout_s=30)
    return json.loads(body) if body else None


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def _environment(home: Path, settings: Settings) -> dict[str, str]:
    """Return environment variables that make the server use `settings` and ignore the user's own files."""
    folders = {
        "JUPYTER_CONFIG_DIR": home / "config",
        "JUPYTER_DATA_DIR": home / "data",
        "JUPYTER_RUNTIME_DIR": home / "runtime",
        "JUPYTERLAB_WORKSPACES_DIR": home / "workspaces",
        "JUPYTERLAB_SETTINGS_DIR": home / "settings",
        "IPYTHONDIR": home / "ipython",
    }
    for folder in folders.values():
        folder.mkdir()
    for plugin, values in settings.items():
        scope = "" if plugin.startswith("@") else "@jupyterlab"
        path = home / "settings" / scope / f"{plugin}.jupyterlab-settings"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(values))
    kept = {name: value for name, value in os.environ.items() if not name.startswith("JUPYTER")}
    paths = {name: str(folder) for name, folder in folders.items()}
    # PYTHONPATH makes the kit importable even if it is not installed.
    return kept | paths | {"PYTHONPATH": str(ROOT), "JUPYTER_PREFER_ENV_PATH": "1"}


def _command(root: Path, port: int) -> list[str]:
    return [
        *(sys.executable, "-c", START, str(root), "--no-browser"),
        *("--ServerApp.ip=127.0.0.1", f"--ServerApp.port={port}", "--ServerApp.port_retries=0"),
        *(f"--IdentityProvider.token={TOKEN}", "--LabApp.expose_app_in_browser=True"),
    ]


def _wait_until_ready(lab: Lab, server: subprocess.Popen[bytes], log: Path) -> None:
    deadline = time.monotonic() + READY_S
    while time.monotonic() < deadline and server.poll() is None:
        try:
            _call(lab, "GET", "/api/status")
        except urllib.error.URLError, ConnectionError, TimeoutError:
            time.sleep(0.1)
        else:
            return
    raise RuntimeError(f"JupyterLab did not come up at {lab.base}. Its log:\n{log.read_text()}")


def _end(server: subprocess.Popen[bytes]) -> None:
    """Terminate the server. If it has not exited after 20 s, kill its whole process group."""
    server.terminate()
    try:
        server.wait(20)
    except subprocess.TimeoutExpired:
        os.killpg(server.pid, signal.SIGKILL)
        server.wait()


@contextmanager
def jupyterlab(root: Path, settings: Settings = MappingProxyType({})) -> Iterator[Lab]:
    """Serve `root` with JupyterLab on a free local port until the block ends."""
    with TemporaryDirectory(prefix="jupyter-") as home:
        lab = Lab(f"http://127.0.0.1:{_free_port()}", root, Path(home) / "data")
        log = Path(home) / "server.log"
        with log.open("wb") as output:
            server = subprocess.Popen(
                _command(root, urlsplit(lab.base).port or 0),
                env=_environment(Path(home), settings),
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        try:
            _wait_until_ready(lab, server, log)
            yield lab
        finally:
            _end(server)


class _SharedPlaywright:
    """One Playwright for all open browsers, because a thread cannot start a second one.

    It stops when the last browser closes, because ``asyncio.run`` fails while its event loop runs.
    """

    def __init__(self) -> None:
        self._users = 0

    def __enter__(self) -> Playwright:
        if not self._users:
            self._playwright = sync_playwright().start()
        self._users += 1
        return self._playwright

    def __exit__(self, *_: object) -> None:
        self._users -= 1
        if not self._users:
            self._playwright.stop()


_PLAYWRIGHT = _SharedPlaywright()


@contextmanager
def chromium(executable: str | Path | None = CHROMIUM) -> Iterator[Browser]:
    """Run a headless Chromium that can resolve no host except this machine. Several may be open at once."""
    with _PLAYWRIGHT as playwright:
        browser = playwright.chromium.launch(executable_path=executable, args=CHROMIUM_ARGS)
        try:
            yield browser
        finally:
            browser.close()


def open_first_page(page: Page, lab: Lab) -> None:
    """Open the server's first page, and wait until JupyterLab has finished starting.

    Its last step activates that page again, which would hide a notebook that a quick click has opened.
    """
    page.add_init_script(WATCH_URL)
    page.goto(f"{lab.base}/?token={TOKEN}")
    page.wait_for_function("() => window.hasOpenedUrl")


def open_notebook(browser: Browser, lab: Lab, path: str, width: int = 1280) -> Notebook:
    """Open the notebook at `path`, relative to the server's root, and wait until its kernel is idle."""
    page = browser.new_page(viewport={"width": width, "height": PAGE_HEIGHT})
    page.set_default_timeout(READY_S * 1000)
    notebook = Notebook(page, lab, path)
    page.on("request", notebook._on_request)
    page.on("websocket", lambda socket: notebook._on_request(socket))
    page.on("console", notebook._on_console)
    page.on("pageerror", lambda error: notebook.console_errors.append(str(error)))
    page.goto(f"{lab.base}/doc/tree/{quote(path)}?token={TOKEN}&reset")
    page.wait_for_selector(".jp-NotebookPanel .jp-Notebook .jp-Cell")
    page.add_style_tag(content=NO_SPINNERS)
    notebook._settle()
    return notebook
