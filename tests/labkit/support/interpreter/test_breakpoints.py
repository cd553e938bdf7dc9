"""A breakpoint opens a debugger where somebody can answer it, and is ignored with a warning elsewhere."""

import re
import time

import pytest
from jupyter_client.manager import start_new_kernel

from grading.classroom.examining.flags import BREAKPOINT
from labkit.support.interpreter.breakpoints import ADVICE_WHEN_GRADED, ADVICE_WITHOUT_PROMPT
from labkit.testing.verdicts import watchdog
from tests.grading.classroom.project_submissions import embedded, submit, teacher  # noqa: F401
from tests.grading.untrusted.markers import needs_sandbox
from tests.labkit.course.own_test_folder import PYTEST, lab  # noqa: F401
from tests.labkit.nodes.mirror_commands import CHECK, HAND_IN, save
from tests.testkit.mirror import FILE, NAME, REFERENCE
from tests.testkit.project_folders import python
from tests.testkit.terminal import TIMEOUT_S, finish, terminal
from tests.testkit.tiny import ADD, DOUBLE, copy_course

pytestmark = pytest.mark.slow
PROMPT = r"\(Pdb\) |ipdb> "
FORMS = [
    "breakpoint()",
    "import pdb; pdb.set_trace()",
    "from pdb import set_trace; set_trace()",
    "import pdb; pdb.Pdb().set_trace()",
    "from IPython.core.debugger import set_trace; set_trace()",
    "from IPython.core.debugger import Pdb; Pdb().set_trace()",
]
NEVER_OPENED = [
    "import ipdb; ipdb.set_trace()",
    "import IPython; IPython.embed()",
    "import IPython.display; IPython.embed()",
    "from IPython.terminal.debugger import TerminalPdb; TerminalPdb().set_trace()",
    "import pdb; pdb.post_mortem()",
]
LONGER_THAN_THE_LIMIT_S = watchdog.SAMPLE_PERIOD_S * (watchdog.BLOCKED_SAMPLES_MAX + 3)


def ask(child, command, answer):
    child.expect(PROMPT)
    child.sendline(command)
    child.expect(answer)


def quit_debugger(child):
    """Quit, and assert that the run ends without another prompt, a traceback or a failed check."""
    child.expect(PROMPT)
    child.sendline("q")
    if child.expect(["Quit anyway", "Interrupted|Quitting debugger"]) == 0:  # Python 3.14 asks
        child.sendline("y")
    status, output = finish(child)
    assert not re.search("Traceback|BdbQuit|✗", output), output
    return status


@pytest.mark.parametrize("form", FORMS)
def test_labkit_check_stops_in_the_students_frame_and_can_be_quit(lab, form):
    save(lab, form)
    with terminal(lab.lab.folder, *CHECK) as child:
        child.expect("Node n1 is paused")
        ask(child, "print('total', account.total + 40)", "total 40")
        assert quit_debugger(child) == 130


def test_the_time_limits_are_suspended_and_the_check_continues(lab):
    save(lab, "if 'SEEN' not in os.environ: os.environ['SEEN'] = '1'; breakpoint()", "import os\n")
    with terminal(lab.lab.folder, *CHECK) as child:
        child.expect(PROMPT)
        time.sleep(LONGER_THAN_THE_LIMIT_S)
        child.sendline("c")
        assert finish(child)[0] == 0, child.logfile_read.getvalue()


def test_a_post_mortem_answers_and_can_be_quit(lab):
    save(lab, "try: account.nothing\n    except AttributeError: import pdb; pdb.post_mortem()")
    with terminal(lab.lab.folder, *CHECK) as child:
        ask(child, "print('total', account.total + 40)", "total 40")
        assert quit_debugger(child) == 130


def test_quitting_ends_a_handler_that_catches_everything(lab):
    save(lab, "try: breakpoint(); amount += 0\n    except: pass")
    with terminal(lab.lab.folder, *CHECK) as child:
        assert quit_debugger(child) == 130


def test_the_top_level_of_a_module_may_compute_in_the_debugger(lab):
    save(lab, "pass", "breakpoint()\nLAST = 1\n")
    with terminal(lab.lab.folder, *CHECK) as child:
        busy = "clock = __import__('time').process_time; end = clock() + 2.5"
        ask(child, f"!exec({busy!r} '\\nwhile clock() < end: pass', {{}}); print(INITIAL)", "'total': 0")
        assert quit_debugger(child) == 130


@pytest.mark.parametrize("form", FORMS[:3])
def test_a_program_of_one_file_stops_at_its_top_level(lab, form):
    (lab.lab.folder / FILE).write_text(f"{REFERENCE}{form}\n")
    with terminal(lab.lab.folder, *CHECK) as child:
        ask(child, "print(INITIAL)", "'total': 0")
        assert quit_debugger(child) == 130
    assert f"A breakpoint was ignored ({FILE}, line" in python(lab.lab.folder, *HAND_IN).stdout


def test_a_loop_with_a_breakpoint_is_not_left_out(lab):
    loop = "DONE = []\nfor name in 'ab':\n    breakpoint()\n    DONE.append(name)\n"
    program = loop + REFERENCE.replace("account.total + amount", "account.total + amount * len(DONE) // 2")
    (lab.lab.folder / FILE).write_text(program)
    result = python(lab.lab.folder, *HAND_IN)
    assert (result.returncode, "A breakpoint was ignored" in result.stdout) == (0, True), result.stdout


def test_observe_stops_too(tmp_path):
    (tmp_path / "script.py").write_text(
        "from labkit import Node, node_harness, verify\n"
        "class Lone(Node):\n    def observe(self):\n        breakpoint()\n        return {'x': 1}\n"
        "print(verify(lambda program: print(node_harness(program, 'Lone').observe()), Lone))\n"
    )
    with terminal(tmp_path, "script.py") as child:
        ask(child, "print('I am', self.id)", "I am n1")
        ask(child, "c", "'x': 1")


def test_pythonbreakpoint_chooses_the_debugger(lab):
    save(lab, "breakpoint()")
    with terminal(lab.lab.folder, *CHECK, PYTHONBREAKPOINT="0") as child:
        assert finish(child)[0] == 0
    with terminal(lab.lab.folder, *CHECK, PYTHONBREAKPOINT="IPython.core.debugger.set_trace") as child:
        child.expect("ipdb> ")


@pytest.mark.parametrize("options", [[], ["-s"], ["--pdb"]], ids=" ".join)
def test_a_students_own_test_stops_under_pytest(lab, options):
    save(lab, "breakpoint()")
    with terminal(lab.lab.folder, *PYTEST, *options) as child:
        ask(child, "print('amount', amount)", "amount 2")
        ask(child, "c", "is paused")
        ask(child, "print('amount', amount)", "amount 1")
        assert quit_debugger(child) == pytest.ExitCode.INTERRUPTED


@pytest.mark.parametrize("command", [("-m", "pdb", *CHECK), (*PYTEST, "--trace")], ids=["pdb", "pytest"])
def test_an_external_debugger_may_pause_a_handler_for_long(lab, command):
    line = save(lab, "amount += 0").rpartition(" ")[2]
    with terminal(lab.lab.folder, *command) as child:
        ask(child, f"tbreak {lab.lab.folder / 'accounts.py'}:{line}", "Breakpoint 1")
        ask(child, "c", r"added\(\)")
        time.sleep(LONGER_THAN_THE_LIMIT_S)
        ask(child, "c", "1 of 1 passed|1 passed")


@pytest.mark.parametrize("options", [["-x"], ["--seeds", "2"]], ids=" ".join)
def test_a_worker_process_says_where_a_debugger_can_open(lab, options):
    place = save(lab, "breakpoint()")
    with terminal(lab.lab.folder, *CHECK, *options) as child:
        status, output = finish(child)
    assert status == 0
    assert f"A breakpoint was ignored ({place}). {ADVICE_WITHOUT_PROMPT}" in output


@pytest.mark.parametrize("command", [CHECK, PYTEST], ids=["check", "pytest"])
def test_without_a_terminal_the_checks_pass_with_a_warning(lab, command):
    place = save(lab, "breakpoint()")
    done = python(lab.lab.folder, *command)
    assert done.returncode == 0
    assert done.stdout.count(f"A breakpoint was ignored ({place}). {ADVICE_WITHOUT_PROMPT}") == 1


@pytest.mark.parametrize(
    ("statement", "top"), [*((form, "") for form in FORMS + NEVER_OPENED), ("pass", "breakpoint()\n")]
)
def test_hand_in_ignores_a_breakpoint_even_in_a_terminal(lab, statement, top):
    place = save(lab, statement, top)
    with terminal(lab.lab.folder, *HAND_IN) as child:
        status, output = finish(child)
    assert status == 0, output
    assert output.count(f"A breakpoint was ignored ({place}). {ADVICE_WHEN_GRADED}") == 1


def test_hand_in_suspends_no_limit_for_an_external_debugger(lab):
    line = save(lab, "amount += 0").rpartition(" ")[2]
    with terminal(lab.lab.folder, "-m", "pdb", *HAND_IN) as child:
        ask(child, f"tbreak accounts.py:{line}", "Breakpoint 1")
        ask(child, "c", r"added\(\)")
        child.expect("KeyboardInterrupt|does not return")  # the watchdog interrupts the prompt


@pytest.mark.parametrize(("statement", "top"), [("input()", ""), ("pass", "input()\n")])
def test_input_fails_instead_of_waiting(lab, statement, top):
    save(lab, statement, top)
    with terminal(lab.lab.folder, *CHECK) as child:
        status, output = finish(child)
    assert (status, "input() blocks" in output) == (1, True)


@pytest.mark.parametrize("host", ["local", "process", pytest.param("sandbox", marks=needs_sandbox)])
def test_the_grader_ignores_a_breakpoint_and_flags_it(teacher, host):
    forms = dict(enumerate(["pass", *FORMS, *NEVER_OPENED]))
    for number, form in forms.items():
        program = REFERENCE.replace("    return Account(", f"    {form}\n    return Account(")
        submit(f"s{number}", {f"{NAME}.ipynb": embedded(teacher.lab, program)})
    teacher.grade("--host", host)
    results = {name: (one["score"], "; ".join(one["flags"])) for name, one in teacher.records().items()}
    score, flags = results.pop("s0")
    assert (score > 0, flags) == (True, "")
    assert results == {f"s{number}": (score, f"91.1, 91.2: {BREAKPOINT}") for number in forms if number}


class Kernel:
    """A real kernel, whose debugger gets the commands that ``run`` is given."""

    def __init__(self, manager, client):
        self._manager, self._client = manager, client

    def run(self, cell, *commands, allow_stdin=True):
        """Return the cell's output. Every command must be asked for, and no more than those."""
        shown, left = [], list(commands)

        def record(message):
            content = message["content"]
            shown.append(content.get("text") or content.get("data", {}).get("text/plain", ""))
            shown.extend(content.get("traceback", ()))

        self._client.execute_interactive(
            cell,
            allow_stdin=allow_stdin,
            timeout=TIMEOUT_S,
            output_hook=record,
            stdin_hook=lambda _: self._answer(left.pop(0)),
        )
        assert left == []
        return "".join(shown)

    def _answer(self, command):
        if command == "press Stop":
            self._manager.interrupt_kernel()
            return
        if command == "wait, then c":
            time.sleep(LONGER_THAN_THE_LIMIT_S)
        self._client.input(command.removeprefix("wait, then "))


@pytest.fixture
def kernel_in(monkeypatch):
    started = []

    def start(folder):
        monkeypatch.delenv("LABKIT_ROOT", raising=False)
        monkeypatch.setenv("LABKIT_BUDGET", "small")
        started.append(start_new_kernel(cwd=str(folder), startup_timeout=TIMEOUT_S))
        kernel = Kernel(*started[-1])
        kernel.run("from labkit import Node, check, exercise, hand_in, simulate\nfrom given import *")
        return kernel

    yield start
    for manager, client in started:
        client.stop_channels()
        manager.shutdown_kernel(now=True)


@pytest.mark.parametrize("form", FORMS)
def test_check_in_a_notebook_stops_in_a_function_and_in_a_handler(kernel_in, tmp_path, form):
    kernel = kernel_in(copy_course(tmp_path).lab.folder)
    kernel.run(DOUBLE.replace("    return", f"    {form}\n    return"))
    output = kernel.run('check("90.2")', "print('a', type(number).__name__)", "q")
    assert "a int" in output
    assert "exercise" in output.partition("double")[2]  # the listing shows the cell's first line
    assert "stopped while double was running" in output
    kernel.run(re.sub(r"(?m)^( +)(?=self.total \+=)", rf"\1{form}\n\1", ADD))
    output = kernel.run('check("90.1")', "print('I am', self.id)", "q")
    assert "I am n1" in output
    assert "stopped while n1's" in output


@pytest.mark.parametrize("form", FORMS)
def test_a_class_in_a_cell_stops_only_if_the_front_end_allows_input(kernel_in, tmp_path, form):
    kernel = kernel_in(copy_course(tmp_path).lab.folder)
    kernel.run(f"class Lone(Node):\n    def on_start(self):\n        {form}\n        self.x = 1")
    cell = "print('violation:', simulate(Lone, 1).violation)"
    output = kernel.run(cell, "print('I am', self.id)", "wait, then c")
    assert "I am n1" in output
    assert "violation: None" in output
    output = kernel.run(cell, allow_stdin=False)  # as under nbval
    assert "A breakpoint was ignored" in output
    assert "violation: None" in output


def as_displayed(output):
    """Remove the colour codes that a front end interprets. One that was escaped remains as text."""
    return re.sub(r"\x1b\[[0-9;]*m", "", output)


def test_a_traceback_in_a_notebook_shows_the_source_as_written(kernel_in, tmp_path):
    assert '----> 1 print("hi", z)\n' in as_displayed(kernel_in(tmp_path).run('print("hi", z)'))


def test_the_listing_at_a_breakpoint_shows_the_source_as_written(kernel_in, tmp_path):
    kernel = kernel_in(tmp_path)
    lines = ["class Lone(Node):", "    def on_start(self):", "        breakpoint()", '        self.x = "hi"']
    kernel.run("\n".join(lines))
    listing = as_displayed(kernel.run("run = simulate(Lone, 1)", "list", "c"))
    assert [line for line in lines if listing.count(f" {line}\n") != 2] == []  # at the stop, and for `list`


@pytest.mark.parametrize("first_line", ["", "import asyncio; await asyncio.sleep(0)"], ids=["plain", "await"])
def test_stop_at_a_prompt_ends_the_run(kernel_in, tmp_path, first_line):
    kernel = kernel_in(copy_course(tmp_path).lab.folder)
    catches_everything = "try: breakpoint(); self.x = 0\n        except: pass"
    post_mortem = "try: number.nothing\n    except AttributeError: import pdb; pdb.post_mortem()"
    for form in (*FORMS, post_mortem):
        kernel.run(DOUBLE.replace("    return", f"    {form}\n    return"))
        assert "stopped while double was running" in kernel.run(f'{first_line}\ncheck("90.2")', "press Stop")
    cell = f"{first_line}\nprint('violation:', simulate(Lone, 1).violation)"
    for form in (*FORMS, catches_everything):
        kernel.run(f"class Lone(Node):\n    def on_start(self):\n        {form}\n        self.x = 1")
        assert "violation: None" not in kernel.run(cell, "press Stop")
        assert "violation: None" in kernel.run(cell, "c")


def test_a_milestone_strict_mode_and_hand_in_never_stop_in_a_notebook(kernel_in, lab):
    place = save(lab, "breakpoint()")
    kernel = kernel_in(lab.lab.folder)
    assert f"({place}). {ADVICE_WITHOUT_PROMPT}" in kernel.run('report = check("91.1"); print(report)')
    output = kernel.run('hand_in("91", budget="small")')
    assert f"({place}). {ADVICE_WHEN_GRADED}" in output
    assert "2 of 2 pass" in output
    kernel.run("%env LABKIT_STRICT=1")
    assert f"({place}). {ADVICE_WHEN_GRADED}" in kernel.run('print(check("91.1"))')
