"""In any ordinary style, a right program passes and a broken one fails, wherever its nodes run.

The cheap places get each style alone, and the others get combinations. LABKIT_STYLES_SEED chooses these.
"""

import asyncio
import gc
import importlib
import json
import os
import subprocess
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import cache
from pathlib import Path
from types import ModuleType

import pytest
from jupyter_client.blocking import BlockingKernelClient
from jupyter_client.manager import run_kernel

from grading.untrusted import sandbox
from grading.untrusted.channel import Template
from grading.untrusted.programs import TrustedProgram, remote_program
from labkit import model_check, scenarios, simulate, start_cluster, walks
from labkit.cluster.cluster import Cluster
from labkit.cluster.recording import load_recording
from labkit.course.files.cell_digests import HISTORY_FILE
from labkit.course.update.history import CellHistory, history_text
from labkit.nodes.handles.program import Program
from labkit.nodes.inspection.containers import flatten_state
from labkit.nodes.message import canonical, encode
from labkit.nodes.plain_data.plain_text import words
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, CheckViolation, Undecided
from tests.conformance_hosts.styles import ACKS, LIBRARY, NEW_STATES, NEW_VALUES, REFUSED, VALUES
from tests.conformance_hosts.variants import GIVEN, Variant, combined_styles, single_styles
from tests.testkit.course_files import ROOT

TIMEOUT_S = 600
LAB = "labs/90_lock"
NOTEBOOK = "90_lock.ipynb"
CELL_IDS = ("setup-90", "ex-90-1", "check-90-1")
WORKLOAD = {"c1": (("put", "k", 1), ("put", "k", 2))}
SYSTEM = System.of(2, "Server", client="Caller", workload=WORKLOAD)
RESULTS = [("ok", 1), ("ok", 2)]
TWO_OWNERS = "owner is first 1 and then 2"
"""A part of the only violation that the broken program may have."""

CHECKS = f"""
import gc
from labkit import Bounds, System, Walk, checks, expect, model_check, scenarios, walks

SYSTEM = System.of(2, "Server", client="Caller", workload={WORKLOAD})

@checks("90.1", "one owner in every order")
def searched(program):
    model_check(program, SYSTEM, Bounds(), "two requests")

@checks("90.1", "one owner in random orders")
def walked(program):
    walks(program, SYSTEM, count=2, limits=Walk(steps_max=100, timers=60))

@checks("90.1", "both requests are answered")
def timed(program):
    def play(run):
        run.run(20)
        gc.collect()
        expect([operation.result for operation in run.run(300).history] == [1, 2], "no answer")

    scenarios(program, SYSTEM, play, runs=1)
"""
"""The checks of lab 90."""


def sample(cases: dict, quick: Collection[str] = ()) -> list:
    """Return `cases` as parameters, of which only those named in `quick` run in the default suite."""
    return [
        pytest.param(case, id=name, marks=[] if name in quick else [pytest.mark.slow])
        for name, case in cases.items()
    ]


MIXTURE = Variant(
    ack=ACKS["type parameter"],
    payload=VALUES.get("frozendict", VALUES["frozenset"]),
    timer=VALUES["StrEnum"],
    states=(
        "object sentinel",
        "mutable dataclass",
        "defaultdict with a lambda",
        "struct",
        *(NEW_STATES if sys.version_info >= (3, 15) else ()),
    ),
)
"""The variant of the default suite."""
COMBINATIONS = {"mixture": MIXTURE, **combined_styles(int(os.environ.get("LABKIT_STYLES_SEED", "1")))}
QUICK = {"state: object sentinel", *(f"value: {name}" for name in NEW_VALUES)}

each_style = pytest.mark.parametrize(
    "styles", sample({"mixture": MIXTURE, **single_styles()}, {"mixture", *QUICK})
)
each_combination = pytest.mark.parametrize("styles", sample(COMBINATIONS, quick={"mixture"}))


@pytest.fixture(params=["right", "broken"])
def variant(styles: Variant, request: pytest.FixtureRequest) -> Variant:
    return replace(styles, is_broken=request.param == "broken")


def assert_verdict(variant: Variant, failure: str | None) -> None:
    if variant.is_broken:
        assert TWO_OWNERS in (failure or "it passed")
    else:
        assert failure is None


# -- A student's own tests -----------------------------------------------------------------------------------


@pytest.fixture
def script(variant: Variant, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ModuleType]:
    """The program as a student's module."""
    (tmp_path / "own_lock.py").write_text(variant.script())
    (tmp_path / "library.py").write_text(LIBRARY)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("own_lock")
    for name in ("own_lock", "library"):
        sys.modules.pop(name, None)


def failure_of(own_test: Callable[..., object], script: ModuleType, **options: object) -> str | None:
    def has_valid_owner(run: Simulation) -> bool:  # it reads a copy of the node
        return run.observe("n2")["owner"] in (0, 1, 2)

    try:
        own_test(
            script.Server,
            nodes=2,
            client=script.Caller,
            workload=WORKLOAD,
            invariant=has_valid_owner,
            **options,
        )
    except CheckViolation as violation:
        return str(violation)
    return None


@each_style
def test_own_tests(variant: Variant, script: ModuleType) -> None:
    run = simulate(
        script.Server, 2, client=script.Caller, workload=WORKLOAD, script=lambda run: run.at(5, gc.collect)
    )
    assert_verdict(variant, run.violation and run.violation.what)
    assert variant.is_broken or [(one.outcome, one.result) for one in run.history] == RESULTS
    assert_verdict(variant, failure_of(scenarios, script, runs=1))
    assert_verdict(variant, failure_of(walks, script, count=3))
    if variant.is_searchable:
        assert_verdict(variant, failure_of(model_check, script))
    else:
        with pytest.raises(Undecided, match="model checking skipped"):
            failure_of(model_check, script)


# -- A lab's checks, in this process and in the sandbox ------------------------------------------------------


@pytest.fixture(scope="module")
def host() -> Iterator[Template]:
    with Template(in_sandbox=not sandbox.lacking()) as running:
        yield running


@cache
def lab_checks() -> dict[str, Check]:
    namespace: dict = {"__name__": "checks"}
    exec(CHECKS, namespace)
    return {name: namespace[name] for name in ("searched", "walked", "timed")}


def simulated(program: Program) -> dict[str, object]:
    """Run the program with message loss and a restart. Return everything that a check could look at."""
    run = Simulation(program, SYSTEM, seed=1, link=Link(delay_ms=(1, 10), loss=0.2))
    run.at(30, run.crash, "n1").at(40, run.restart, "n1")
    run.run(1_000)
    state = tuple(run.handle("n1").attributes().items()) if not run.violation else ()
    run.close()
    return {
        "violation": run.violation and run.violation.what,
        "results": [(operation.outcome, operation.result) for operation in run.history.operations],
        "trace": run.trace.encoded(),
        "encoded attributes": canonical(encode(state)),
        "printed attributes": words(state),
    }


def on_both_hosts(variant: Variant, host: Template) -> tuple[dict[str, object], dict[str, object]]:
    bundle = variant.bundle()
    here = TrustedProgram(bundle)
    assert here.problems == []
    with closing(remote_program(host, bundle, here.given)) as there:
        return simulated(here), simulated(there)


@each_combination
def test_checks_in_the_sandbox_and_a_search_in_process(variant: Variant, host: Template) -> None:
    bundle = variant.bundle()
    here = TrustedProgram(bundle)
    with closing(remote_program(host, bundle, here.given)) as there:
        programs = {"walked": there, "timed": there} | ({"searched": here} if variant.is_searchable else {})
        for name, program in programs.items():  # the sandbox runs no search
            verdict = run_check(lab_checks()[name], program)
            assert_verdict(variant, None if verdict.passed else verdict.what)
            assert "skipped" not in verdict.evidence


@each_combination
def test_a_run_is_the_same_in_process_and_in_the_sandbox(styles: Variant, host: Template) -> None:
    here, there = on_both_hosts(styles, host)
    assert (here["violation"], here["results"]) == (None, RESULTS)
    assert there == here
    assert "labkit_program" not in str(here["printed attributes"])


@pytest.mark.parametrize("use", ["payload", "timer"])
@pytest.mark.parametrize("case", sample(REFUSED, quick={"named tuple"}))
def test_a_value_that_cannot_cross_is_refused_alike_with_a_remedy(
    case: tuple, use: str, host: Template
) -> None:
    style, remedy = case
    here, there = on_both_hosts(Variant(**{use: style}), host)
    assert remedy in str(here["violation"])
    assert there["violation"] == here["violation"]


# -- A notebook, in a kernel and on the command line ---------------------------------------------------------


@pytest.fixture(scope="module")
def course(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Two courses with lab 90. Only the one in which it is a project allows a student's own module."""
    root = tmp_path_factory.mktemp("courses")
    history = CellHistory(CELL_IDS, dict.fromkeys(CELL_IDS, ()))
    for form in ("exercise", "project"):
        (root / form / LAB).mkdir(parents=True)
        (root / form / LAB / "given.py").write_text(GIVEN)
        (root / form / LAB / "checks.py").write_text(CHECKS)
        (root / form / LAB / HISTORY_FILE).write_text(history_text({NOTEBOOK: history}))
    project = {"file": "server.py", "classes": ["Server"], "milestones": ["90.1"]}
    (root / "project" / LAB / "project.json").write_text(json.dumps(project))
    (root / "project" / LAB / "library.py").write_text(LIBRARY)
    return root


@pytest.fixture
def cells(variant: Variant) -> dict[str, str]:
    """The code cells of the notebook, by id."""
    return dict(zip(CELL_IDS, ["from labkit import check", variant.source(), 'check("90.1")'], strict=True))


@pytest.fixture
def notebook(variant: Variant, cells: dict[str, str], course: Path) -> Path:
    path = course / ("project" if variant.has_library else "exercise") / LAB / NOTEBOOK
    saved = [{"id": id, "cell_type": "code", "source": source} for id, source in cells.items()]
    path.write_text(json.dumps({"nbformat": 4, "cells": saved}))
    return path


def environment_for(notebook: Path) -> dict[str, str]:
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("LABKIT_")}
    own = {"JPY_SESSION_NAME": notebook, "LABKIT_ROOT": notebook.parents[2], "PYTHONPATH": ROOT}
    return inherited | {name: str(path) for name, path in own.items()}


@pytest.fixture(scope="module")
def kernel_of() -> Iterator[Callable[[Path], BlockingKernelClient]]:
    """Gives a notebook's kernel, which all variants share."""
    with ExitStack() as kernels:
        yield cache(
            lambda path: kernels.enter_context(run_kernel(cwd=path.parent, env=environment_for(path)))
        )


def output_of(kernel: BlockingKernelClient, id: str, source: str) -> str:
    """Run a cell as JupyterLab does, and return the text that it displays."""
    content = {"code": source, "silent": False, "allow_stdin": False}
    request = kernel.session.msg("execute_request", content, metadata={"cellId": id})
    kernel.shell_channel.send(request)
    text = ""
    while True:
        message = kernel.get_iopub_msg(timeout=TIMEOUT_S)
        if message["parent_header"].get("msg_id") == request["header"]["msg_id"]:
            assert message["msg_type"] != "error", message["content"]
            if message["content"].get("execution_state") == "idle":
                return text
            text += message["content"].get("data", {}).get("text/plain", "")


@pytest.mark.slow
@each_combination
def test_a_real_kernel(variant: Variant, cells: dict[str, str], notebook: Path, kernel_of: Callable) -> None:
    kernel = kernel_of(notebook)
    output_of(kernel, "reset", "%reset -f")
    *_, report = [output_of(kernel, id, source) for id, source in cells.items()]
    assert_verdict(variant, None if "all 3 checks passed" in report else report)
    assert ("skipped" in report) == (not variant.is_searchable) or variant.is_broken

    own_test = "model_check" if variant.is_searchable else "walks"
    arguments = f"Server, nodes=2, client=Caller, workload={WORKLOAD}" + ", count=3" * (own_test == "walks")
    report = output_of(kernel, "own", f"import labkit\nbool(labkit.{own_test}({arguments}))")
    assert_verdict(variant, None if report.endswith("True") else report)


@pytest.mark.slow
@each_combination
def test_labkit_check(variant: Variant, notebook: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "labkit", "check", "90.1", "--jobs=1"],
        cwd=notebook.parent,
        env=environment_for(notebook),
        capture_output=True,
        text=True,
        check=False,
    )
    assert_verdict(variant, done.stdout + done.stderr if done.returncode else None)


# -- Real processes ------------------------------------------------------------------------------------------


def finish(cluster: Cluster, variant: Variant) -> None:
    """Run the workload, and then restart n1 if the program is right."""
    asyncio.run(cluster.until(lambda: cluster.violation or (cluster.finished and not variant.is_broken)))
    if not cluster.violation:
        cluster.crash("n1")
        cluster.restart("n1")
        asyncio.run(cluster.until(lambda: cluster.observe("n1") or cluster.violation))
        assert [(one.outcome, one.result) for one in cluster.history.operations] == RESULTS
    assert_verdict(variant, cluster.violation and cluster.violation.what)


CACHED_CLASS = ACKS["cache"]
PICKLABLE = {
    name: replace(styles, ack=ACKS["top level"]) if styles.ack == CACHED_CLASS else styles
    for name, styles in COMBINATIONS.items()
}


@pytest.mark.slow
@pytest.mark.parametrize("variant", [Variant(ack=CACHED_CLASS)], ids=["cache"])
def test_a_cluster_refuses_a_message_class_that_only_a_cache_holds(script: ModuleType) -> None:
    """A process starts with empty caches, so its handler defines the class again."""
    with start_cluster(
        script.Server, 2, client=script.Caller, workload=WORKLOAD, launcher="subprocess"
    ) as run:
        asyncio.run(run.until(lambda: run.violation))
    assert "Define it at the top level" in run.violation.what


@pytest.mark.slow
@pytest.mark.parametrize("styles", sample(PICKLABLE))
def test_own_classes_on_a_cluster(variant: Variant, script: ModuleType) -> None:
    with start_cluster(
        script.Server, 2, client=script.Caller, workload=WORKLOAD, launcher="subprocess"
    ) as run:
        finish(run, variant)
    run.save_recording("run.json")
    assert load_recording("run.json").history.to_lines() == run.history.to_lines()


def compare_with_a_simulation(variant: Variant, launcher: str, folder: Path) -> None:
    """Run the program's source on real processes, and compare its final state with a simulation's."""
    expected = Simulation(TrustedProgram(variant.bundle()), SYSTEM, seed=1)
    expected.run(1_000)
    with Cluster(variant.bundle(), SYSTEM, launcher=launcher) as cluster:
        finish(cluster, variant)
        seen = encode(flatten_state(cluster.observe("n1")))  # the values, and the types of their containers
        assert seen == encode(flatten_state(expected.handle("n1").node.observe()))
        cluster.recording().save(folder / "run.json")
    assert encode(flatten_state(load_recording(folder / "run.json").observe("n1"))) == seen


@pytest.mark.slow
@each_combination
def test_a_labs_program_on_a_cluster(styles: Variant, tmp_path: Path) -> None:
    compare_with_a_simulation(styles, "subprocess", tmp_path)


@pytest.mark.slow
@pytest.mark.ray
def test_a_labs_program_on_ray(tmp_path: Path) -> None:
    variant = replace(MIXTURE, ack=ACKS["namesakes"], payload=VALUES["IntFlag"], attributes=("floats",))
    compare_with_a_simulation(variant, "ray", tmp_path)
