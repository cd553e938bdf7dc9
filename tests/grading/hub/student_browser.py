"""A simulated student who uses the test JupyterHub (see private_machine.py) through Chromium."""

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.grading.hub.private_machine import Machine

URL = "http://127.0.0.1:8000"
TIMEOUT_MS = 300_000
EXECUTE = """async code => {
  const kernel = jupyterapp.shell.currentWidget.sessionContext.session.kernel;
  const {content} = await kernel.requestExecute({code, user_expressions: {r: 'RESULT'}}).done;
  return content.status === 'ok' ? content.user_expressions.r : content;
}"""
TYPE = """async line => {
  const terminal = await jupyterapp.serviceManager.terminals.startNew();
  let text = '';
  await new Promise(done => {
    terminal.messageReceived.connect((_, message) => {
      if (message.type === 'stdout' && (text += message.content.join('')).includes('END 2')) done();
    });
    terminal.send({type: 'stdin', content: [line + '; echo END $((1 + 1))\\r']});
  });
  return text;
}"""
EDIT = """sources => {
  for (const cell of jupyterapp.shell.currentWidget.content.model.cells)
    if (cell.id in sources) cell.sharedModel.setSource(sources[cell.id]);
}"""
START_CELL = """source => {
  const notebook = jupyterapp.shell.currentWidget.content;
  notebook.model.sharedModel.insertCell(0, {cell_type: 'code', source});
  notebook.activeCellIndex = 0;
  notebook.deselectAll();
  window.running = jupyterapp.commands.execute('notebook:run-cell').catch(() => null);
  return notebook.scrollToItem(0);
}"""
FINISH_CELL = """async () => {
  await running;
  const model = jupyterapp.shell.currentWidget.content.model;
  const {outputs} = model.cells.get(0).toJSON();
  model.sharedModel.deleteCell(0);
  return outputs.map(output => [output.text ?? output.evalue ?? ''].flat().join('')).join('');
}"""
NO_AUTOSAVE = """async () => {
  const id = 'docmanager:toggle-autosave';
  if (jupyterapp.commands.isToggled(id)) await jupyterapp.commands.execute(id);
}"""
"""Disables autosave: if an autosave overlaps an explicit save, JupyterLab asks before overwriting."""
FETCH = """async ([method, path]) => {
  const xsrf = document.cookie.match(/_xsrf=([^;]+)/)[1];
  return (await fetch(path, {method, headers: {'X-XSRFToken': xsrf}})).status;
}"""


@contextmanager
def chromium_on(machine: Machine, folder: Path) -> Iterator[object]:
    """Launch Chromium in the machine's network namespace, where it can reach only the hub."""
    from tests.browser.harness import CHROMIUM, chromium

    script = folder / "chromium"
    command = ["nsenter", f"--target={machine.init}", "--net", CHROMIUM]
    script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    script.chmod(0o700)
    with chromium(script) as browser:
        yield browser


class Student:
    """One student's browser session.

    Slow steps have separate start and finish methods, so that several students can run them concurrently.
    """

    def __init__(self, browser, name: str, password: str, url: str = URL) -> None:
        self.name, self.password, self.url = name, password, url
        self.page = browser.new_context(
            viewport={"width": 1280, "height": 900}, ignore_https_errors=True
        ).new_page()
        self.page.set_default_timeout(TIMEOUT_MS)

    def log_in(self, path: str = "") -> None:
        self.page.goto(self.url + path)
        self.page.fill("#username_input", self.name)
        self.page.fill("#password_input", self.password)
        self.page.click("#login_submit", no_wait_after=True)

    def start_server(self) -> None:
        self.page.goto(f"{self.url}/hub/spawn", wait_until="commit")

    def first_page(self) -> str:
        """Wait for JupyterLab to load, and return the text of its initial Markdown page."""
        viewer = self.page.locator(".jp-MarkdownViewer:visible")
        viewer.locator("h1").wait_for()
        self._call("async () => { await jupyterapp.restored }")
        return viewer.inner_text()

    def _call(self, function: str, argument: object = None):
        """Call a JavaScript function in the page, with a timeout in case an unexpected dialog blocks it."""
        late = f"new Promise((_, fail) => setTimeout(() => fail(Error('timed out')), {TIMEOUT_MS}))"
        return self.page.evaluate(f"value => Promise.race([({function})(value), {late}])", argument)

    def open(self, path: str) -> None:
        from tests.browser.harness import Lab, Notebook

        self._call(NO_AUTOSAVE)
        self.page.wait_for_function("() => !jupyterapp.commands.isToggled('docmanager:toggle-autosave')")
        self._call("async path => { await jupyterapp.commands.execute('docmanager:open', {path}) }", path)
        self.page.wait_for_function(
            """path => { const widget = jupyterapp.shell.currentWidget;
                 return widget.context?.path === path
                   && widget.sessionContext.session?.kernel?.status === 'idle' }""",
            arg=path,
        )
        self.notebook = Notebook(self.page, Lab(self.url, Path(), Path()), path)

    def edit(self, sources: dict[str, str]) -> None:
        self._call(EDIT, sources)

    def start_run_all(self) -> None:
        self._call("() => { window.running = jupyterapp.commands.execute('notebook:run-all-cells') }")

    def finish_run_all(self) -> str:
        """Wait for Run All to finish, assert that no cell failed, and return all outputs as JSON."""
        self._call("() => { window.ran = null; running.then(ok => { window.ran = {ok} }) }")
        self.page.wait_for_function("() => window.ran", polling=500)
        assert self.notebook.errors() == []
        assert self._call("() => ran.ok")
        return json.dumps([cell.get("outputs") for cell in self.notebook.cells()], ensure_ascii=False)

    def start_cell(self, source: str) -> None:
        """Run a new cell at the top of the open notebook."""
        self.page.wait_for_function(
            """() => { const kernel = jupyterapp.shell.currentWidget.sessionContext.session?.kernel;
                 return kernel?.status === 'idle' && kernel.connectionStatus === 'connected' }"""
        )
        self._call(START_CELL, source)

    def finish_cell(self) -> str:
        """Wait for the cell created by ``start_cell`` to finish, delete it, and return its text output."""
        return self._call(FINISH_CELL)

    def run_cell(self, source: str) -> str:
        self.start_cell(source)
        return self.finish_cell()

    def save(self) -> None:
        self._call("() => jupyterapp.shell.currentWidget.context.save()")

    def evaluate(self, expression: str, before: str = ""):
        """Evaluate an expression in the open notebook's kernel. The result must be JSON-serializable."""
        code = f"{before}\nRESULT = __import__('json').dumps({expression}).encode().hex()"
        reply = self._call(EXECUTE, code)
        assert reply["status"] == "ok", reply
        return json.loads(bytes.fromhex(reply["data"]["text/plain"].strip("'")))

    def terminal(self, line: str) -> str:
        return self._call(TYPE, line)

    def status_of(self, path: str, method: str = "GET") -> int:
        return self._call(FETCH, [method, path])
