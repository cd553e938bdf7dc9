"""The panel controls a cluster of real processes on Ray, with the mouse and with only the keyboard.

Each test waits for the processes to make progress, never for a fixed time.
"""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import Locator

from tests.browser.acts import evaluate, output_of, wait_for, walk_to, write_notebook
from tests.browser.harness import Notebook, chromium, jupyterlab, open_notebook

pytestmark = [pytest.mark.browser, pytest.mark.ray]

SETUP = """
from elections import Asker, Elected
from labkit.cluster import Cluster
from labkit import panel
from labkit.nodes.system import System

system = System.of(3, "Elected", client="Asker", workload={"c1": [("put", "x", "first")]})
cluster = Cluster(Elected, system, time_scale=3)

def leaders():
    return [id for id, seen in cluster.observations().items() if seen.get("role") == "leader"]

def lost(source, destination):
    return any(e.kind == "drop" and (e.peer, e.node) == (source, destination) for e in cluster.trace)
"""


@pytest.fixture(scope="module")
def notebook(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Notebook]:
    folder = tmp_path_factory.mktemp("live")
    shutil.copy(Path(__file__).parent / "elections.py", folder)
    write_notebook(folder / "live.ipynb", SETUP, "panel(cluster)")
    with jupyterlab(folder) as lab, chromium() as browser:
        opened = open_notebook(browser, lab, "live.ipynb")
        assert opened.run_all(), opened.errors()
        yield opened
        evaluate(opened, "cluster.close()")
        opened.close()


def by_mouse(target: Locator) -> None:
    target.click()


def by_keyboard(target: Locator) -> None:
    """Use only Tab and Enter, starting from the panel's first focusable element."""
    walk_to(target.locator("xpath=ancestor::*[contains(@class, 'lk-panel')]//*[@tabindex='0']").first, target)
    target.page.keyboard.press("Enter")


@pytest.mark.parametrize("use", [by_mouse, by_keyboard])
def test_the_panel_controls_real_processes(notebook: Notebook, use: Callable[[Locator], None]) -> None:
    panel = output_of(notebook, 1)

    def push(name: str) -> None:
        use(panel.get_by_role("button", name=name))

    def until(code: str) -> None:
        wait_for(notebook, f"bool({code})", "True")

    until("len(leaders()) == 1")
    leader = evaluate(notebook, "leaders()[0]").strip("'")
    one, other = sorted([leader, "n2" if leader == "n1" else "n1"])
    push(f"link {one} to {other}")
    panel.get_by_role("button", name=f"link {one} to {other}: cut").wait_for()
    until(f"lost('{one}', '{other}') or lost('{other}', '{one}')")
    push("Heal every link")
    until("not cluster.network.cuts")

    push("Crash n3")
    until("not cluster.is_up('n3') and not cluster.observe('n3')")
    push("Restart n3")
    until("cluster.observe('n3')")

    until("len(leaders()) == 1")
    push("Isolate the leader")
    until("len(cluster.network.cuts) == 4 and len(leaders()) == 2")
    push("Heal every link")
    until("len(leaders()) == 1")

    panel.get_by_label("value", exact=True).fill(use.__name__)
    push("Send")
    until(f"[op.outcome for op in cluster.history if op.value == '{use.__name__}'] == ['ok']")
    panel.get_by_text(f"put('x', '{use.__name__}') → 'done'").wait_for()
