"""Benchmark the debugger on runs of 10,000 steps. Targets: 2 s to open, and under 100 ms per step.

    python tests/benchmarks/bench_debugger.py             CPU time in Python
    python tests/benchmarks/bench_debugger.py --browser   also from key press to redrawn page, in JupyterLab

Each time includes building the widget's next state.
Exits with status 1 if opening or the p99 step is too slow.
"""

import json
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from labkit import Simulation, debug
from labkit.debugger.view import ViewState
from tests.testkit.debugged import PROGRAM, store_system

STEPS, OPEN_S, STEP_S = 10_000, 2.0, 0.1
WORKLOADS = {"mostly gossip": 8, "mostly writes": 2_000}
"""Each workload's writes per client. Gossip makes the logs grow, too."""

TIME_KEY_PRESSES = """async view => {
  const times = [];
  for (let n = 0; n < 40; n++) {
    const start = performance.now();
    view.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowLeft" }));
    await new Promise((done) => new MutationObserver(done).observe(view, { childList: true, subtree: true }));
    await new Promise(requestAnimationFrame);
    times.push(performance.now() - start);
  }
  return times;
}"""


def long_run(writes: int) -> Simulation:
    """A run of STEPS steps."""
    run = Simulation(PROGRAM, store_system(writes=writes))
    return run.run_until(lambda: run.events >= STEPS, 1_000_000)


def cpu_s(act: Callable[[], Any]) -> float:
    start = time.process_time()
    act()
    return time.process_time() - start


def measure(name: str, writes: int) -> bool:
    """Print one workload's table, and return whether it meets the targets."""
    simulated, run = cpu_s(lambda: long_run(writes)), long_run(writes)
    view = ViewState(lambda: debug(run))

    def command(name: str, value: Any = None) -> float:
        return cpu_s(lambda: (view.apply({"name": name, "value": value}), json.dumps(view.look())))

    rows = {"simulate": simulated, "open": command("open")}
    steps = [command("move", -1) for _ in range(100)] + [command("position", n) for n in range(0, STEPS, 100)]
    rows |= {"step, median": statistics.median(steps), "step, p99": statistics.quantiles(steps, n=100)[-1]}
    rows["step, slowest"] = max(steps)  # may include a full garbage collection
    rows["last change of a field"] = cpu_s(lambda: view.debugger.last_change("n1", "log"))
    rows |= {"start a branch": command("run", 1), "step on that branch": command("run", 1)}
    rows |= {"first search": command("search", "c1-7"), "next search": command("search", "c2-7")}
    rows["rerun"] = command("rerun")
    print(f"{name} (longest log: {max(len(run.observe(id)['log']) for id in run.system.node_ids):,})")
    for label, seconds in rows.items():
        print(f"  {label:<24}{seconds * 1000:8.1f} ms  {seconds / simulated:6.2f} × simulation time")
    return rows["open"] <= OPEN_S and rows["step, p99"] <= STEP_S


def measure_in_browser() -> None:
    from tests.browser.acts import output_of, write_notebook
    from tests.browser.harness import chromium, jupyterlab, open_notebook

    with tempfile.TemporaryDirectory() as folder, jupyterlab(Path(folder)) as lab, chromium() as browser:
        source = "from tests.benchmarks.bench_debugger import debug, long_run\ndebug(long_run(2_000))"
        write_notebook(Path(folder, "long.ipynb"), source)
        notebook = open_notebook(browser, lab, "long.ipynb")
        notebook.run_all()
        view = output_of(notebook, 0).locator(".lk-debugger")
        view.wait_for()
        tools = notebook.page.context.new_cdp_session(notebook.page)
        tools.send("Performance.enable")

        def page_cpu_s() -> float:
            metrics = tools.send("Performance.getMetrics")["metrics"]
            return next(metric["value"] for metric in metrics if metric["name"] == "ThreadTime")

        start = page_cpu_s()
        times = view.evaluate(TIME_KEY_PRESSES)
        cpu_ms = 1000 * (page_cpu_s() - start) / len(times)
        print(f"key press to redrawn page: median {statistics.median(times):.0f} ms of wall-clock time")
        print(f"  of which in the page's main thread: {cpu_ms:.0f} ms of CPU time")
        notebook.close()


if __name__ == "__main__":
    results = [measure(name, writes) for name, writes in WORKLOADS.items()]
    if "--browser" in sys.argv:
        measure_in_browser()
    sys.exit(0 if all(results) else 1)
