"""A cluster runs the code and values that the notebook has now, or refuses to start."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from IPython.core.interactiveshell import InteractiveShell

from labkit.cluster import ClusterError, load_recording
from labkit.course.program.current import current_bundle
from tests.labkit.course.shells import Shell
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401

pytestmark = pytest.mark.slow

SETUP = """
from labkit import Node, message, simulate, start_cluster
def probe(role):
    with start_cluster(role, 1, launcher=LAUNCHER) as cluster:
        print(cluster.observe("n1").get("x"))
LAUNCHER = "subprocess"
"""


def node(expression, *members):
    body = "".join(f"    {member}\n" for member in members)
    return f"class K(Node):\n{body}    def on_start(self):\n        self.x = {expression}\n"


K = node("self.Q", "Q = 1")
MODE = "from enum import Enum\nclass Mode(Enum):\n    A = 1\n    B = 2\n"
CONFIG = "from dataclasses import dataclass\n@dataclass\nclass Config:\n    q: int\n"
FILES = {
    "own_sizes.py": "Q = 1\ndef size():\n    def inner(q: int) -> int: return q\n    return inner(Q)\n",
    "own_nodes.py": "from labkit import Node\nimport own_sizes\n" + node("own_sizes.size()"),
    "own_ping.py": "import own_pong\ndef ping(n): return n and 1 + own_pong.pong(n - 1)",
    "own_pong.py": "import own_ping\ndef pong(n): return own_ping.ping(n)",
    "own_messages.py": (
        "from __future__ import annotations\nfrom labkit import message\n"
        "Count = int\n@message\nclass Ping:\n    q: Count"
    ),
    "own_package/__init__.py": "",
    "own_package/relative.py": "def q():\n    from .base import K\n    return K.Q",
    "own_package/base.py": "from labkit import Node\n" + K,
}
SAME = {
    "a class": ([K, "probe(K)"], "1"),
    "an attribute": ([K, "K.Q = 2\nprobe(K)"], "2"),
    "a private attribute": ([node("self._q", "_q = 1"), "setattr(K, '_q', 2)\nprobe(K)"], "2"),
    "a forward reference": (
        [CONFIG + "    next: Config | None = None", node("Config(2).q"), "probe(K)"],
        "2",
    ),
    "undefined annotations": (
        [
            CONFIG + "    next: Undefined = None",
            "import functools\n@functools.cache\ndef f[T: Undefined](q: T) -> Undefined: return q",
            node(
                "f(Config(2).q) + self.R", "@functools.cached_property", "def R(self) -> Undefined: return 1"
            ),
            "probe(K)",
        ],
        "3",
    ),
    "type aliases": (
        [
            "type Json = int | tuple[Json, ...]\ntype Lost = Undefined\ntype Pair[T] = tuple[T, T]",
            "@message\nclass M:\n    a: Json\n    b: Lost\n    c: Pair[int]",
            node("M(2, 0, (0, 0)).a"),
            "probe(K)",
        ],
        "2",
    ),
    "a count and a cycle": (
        [
            "import itertools\nIDS, TURNS = itertools.count(1), itertools.cycle([10, 20])",
            "first = next(IDS), next(TURNS)",
            node("next(IDS) + next(TURNS)"),
            "probe(K)",
        ],
        "22",
    ),
    "a sweep": ([K, "for K.Q in (2, 3):\n    probe(K)"], "2 3"),
    "a global": ([node("Q"), "for Q in (2, 3):\n    probe(K)"], "2 3"),
    "a base": ([K, "class L(K): pass", "K.Q = 2\nprobe(L)"], "2"),
    "an earlier value": (
        ["Q = 1\ndef f(q=Q): return q", node("f() + self.R", "R = Q"), "Q = 5\nprobe(K)"],
        "2",
    ),
    "a redefinition": ([K, "\n\n" + node(2) + "probe(K)\n" + node(3) + "probe(K)"], "2 3"),
    "a new helper": (["def f(): return 1", node("f()"), "def f(): return 2\nprobe(K)"], "2"),
    "a new method": ([K, "def start(self): self.x = 2\nK.on_start = start\nprobe(K)"], "2"),
    "a class in a loop": ([K, "for q in (2, 3):\n    class L(K):\n        Q = q\n    probe(L)"], "2 3"),
    "a class in an earlier loop": (
        [K, "for q in [2]:\n    class L(K): Q = q\n    simulate(L)", "probe(L)"],
        "2",
    ),
    "a factory": (
        [K, "def make(q):\n    class L(K):\n        Q = q\n    return L", "M = make(2)\nprobe(M)"],
        "2",
    ),
    "an object": ([CONFIG, node("C.q"), "for q in (2, 3):\n    C = Config(q)\n    probe(K)"], "2 3"),
    "an object's field": ([CONFIG, "C = Config(1)", node("C.q"), "for C.q in [2]: probe(K)"], "2"),
    "an enum": ([MODE, node("self.M.value", "M = Mode.A"), "K.M = Mode.B\nprobe(K)"], "2"),
    "a used message": (["@message\nclass M:\n    q: int = 2", node("M().q"), "simulate(K)\nprobe(K)"], "2"),
    "decorators": (
        [
            "from functools import cache\n@cache\ndef f(): return A",
            node(
                "f() + self.g() + self.h + self.i()",
                "g = staticmethod(lambda: B)",
                "h = property(lambda self: C)",
                "i = classmethod(lambda cls: D)",
            ),
            "for A, B, C, D in [(1, 2, 3, 4)]: probe(K)",
        ],
        "10",
    ),
    "libraries": (
        [
            "import logging, math, random, re, time\nfrom random import choice\n"
            "ALL = logging.getLogger('k'), re.compile('a'), random.Random(1), time, choice, math.inf\n"
            + node("math.floor(len(ALL)) if ALL else 0"),
            "probe(K)",
        ],
        "6",
    ),
    "the module's logger": (
        ["import logging\nlog = logging.getLogger(__name__)\n" + node("log.debug('up') or 1"), "probe(K)"],
        "1",
    ),
    "magics": (["%config InteractiveShell.cache_size = 50\n" + K + "probe(K)"], "1"),
    "modules": (["from own_nodes import K\nprobe(K)"], "1"),
    "a module's value": (["import own_nodes, own_sizes", "own_sizes.Q = 2\nprobe(own_nodes.K)"], "2"),
    "an imported base": (["import own_nodes\nclass L(own_nodes.K): pass", "probe(L)"], "1"),
    "an imported value": (["from own_sizes import Q\n" + node("Q"), "probe(K)"], "1"),
    "a handler's import": (
        ["def f():\n    import own_sizes\n    return own_sizes.Q", node("f()"), "probe(K)"],
        "1",
    ),
}
EDIT = "from pathlib import Path\nPath('own_sizes.py').write_text('Q = 1\\ndef size(): return 77');"
IMPORTS_LATE = "def f():\n    {}\n    return {}"
SAME |= {
    "an enum in a loop": ([MODE, node("self.M.name", "M = Mode.A"), "for K.M in [Mode.B]: probe(K)"], "B"),
    "a builtin": (["f = min", node("f(1, 2)"), "for f in [max]: probe(K)"], "2"),
    "a function": (["f = lambda: 1", node("f()"), "for f in [lambda: 2]: probe(K)"], "2"),
    "another class": (["class A: q = 1\nclass B: q = 2\nC = A", node("C.q"), "for C in [B]: probe(K)"], "2"),
    "a fraction": (
        ["from fractions import Fraction as F\nQ = F(1)", node("Q.numerator"), "for Q in [F(2)]: probe(K)"],
        "2",
    ),
    "a deletion": ([node("hasattr(self, 'Q')", "Q = 1"), "del K.Q\nprobe(K)"], "False"),
    "an edited file": (["from own_nodes import K", EDIT, "probe(K)"], "1"),
    "a reloaded file": (
        ["import importlib, own_nodes, own_sizes", EDIT, "importlib.reload(own_sizes)\nprobe(own_nodes.K)"],
        "77",
    ),
    "NumPy values": (
        ["import numpy as np\nQ = 1", node("int(Q)"), "for Q in np.array([2, 4]): probe(K)"],
        "2 4",
    ),
    "a local class": (["def run(q):\n    class L(K): Q = q\n    probe(L)", K, "run(2)"], "2"),
    "a package": (["from own_package.base import K\nclass L(K): pass\nprobe(L)"], "1"),
    "a handler's import of a changed module": (
        [
            IMPORTS_LATE.format("import own_sizes", "own_sizes.size()"),
            node("f()"),
            "import own_sizes\nown_sizes.Q = 2\nprobe(K)",
        ],
        "2",
    ),
    "a handler's import from a package": (
        [
            "import own_package",
            IMPORTS_LATE.format("from own_package import relative", "relative.q()"),
            node("own_package and f()"),
            "probe(K)",
        ],
        "1",
    ),
    "a handler's optional import": (
        ["def f():\n    try: import absent\n    except ImportError: return 2", node("f()"), "probe(K)"],
        "2",
    ),
    "a module that a handler changes": (
        ["import own_sizes", node("setattr(own_sizes, 'Q', 2) or own_sizes.size()"), "probe(K)"],
        "2",
    ),
    "modules that import each other": (["import own_ping", node("own_ping.ping(3)"), "probe(K)"], "3"),
    "a computed global name": (["Q = 2", node("globals().get('Q', 1)"), "probe(K)"], "2"),
    "a class in a handler": (
        ["Q = 2\ndef f():\n    class A: q = Q\n    return A.q", node("f()"), "probe(K)"],
        "2",
    ),
    "a recursive cache": (
        [
            "import functools\n@functools.lru_cache(5)\ndef f(n): return n and 2 + f(n - 1)",
            node("f(3) + f.cache_info().maxsize + self.g", "g = functools.cached_property(lambda self: 1)"),
            "probe(K)",
        ],
        "12",
    ),
    "multiple inheritance": (
        [K, "class A(K): Q = 1\nclass B(K): Q = 2\nclass C(A, B): pass", "probe(C)"],
        "1",
    ),
    "a registry of subclasses": (
        [
            "ALL = []\nclass A:\n    def __init_subclass__(cls): ALL.append(cls.q)\nclass B(A): q = 2",
            node("B.q + len(ALL)"),
            "probe(K)",
        ],
        "3",
    ),
    "an enum with attributes": (
        [
            "import enum\nclass E(enum.Enum):\n    A = B = 1, 2\n    def __init__(self, p, q): self.q = q",
            "class F(enum.IntFlag):\n    A = 1\n    B = 2\n    C = 3",
            node("E.B.q + int(F.C | F.A)"),
            "probe(K)",
        ],
        "5",
    ),
    "a compiled class": (
        [
            "from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305 as Cipher",
            node("len(Cipher.generate_key())"),
            "probe(K)",
        ],
        "32",
    ),
    "a table of messages that their method reads": (
        [
            "@message\nclass M:\n    n: int\n    def q(self): return TABLE[self] + len(M.ALL & {self})",
            "TABLE = {M(0): 1}\nM.ALL = {M(0)}",
            node("M(0).q()"),
            "probe(K)",
        ],
        "2",
    ),
    "an enum's alias": (
        ["from enum import Enum\nE = Enum('E', {'A': 1, 'B': 1})", node("E['B'].name"), "probe(K)"],
        "A",
    ),
    "a metaclass": (
        [
            "ALL = []\nclass M(type):\n    def __init__(cls, *_): ALL.append(cls)",
            "class A(metaclass=M): pass",
            node("ALL == [A]"),
            "probe(K)",
        ],
        "True",
    ),
    "the order of attributes": (
        ["class A: z = []; a = 1", node("[name for name in vars(A) if len(name) == 1]"), "probe(K)"],
        "['z', 'a']",
    ),
    "single dispatch": (
        [
            "import functools, typing\nN = typing.NewType('N', int)",
            "@functools.singledispatch\ndef f(x): return 1\n@f.register\ndef _(x: str): return f(0) + N(1)",
            node("f('a')"),
            "probe(K)",
        ],
        "2",
    ),
    "a library's submodule": (
        ["import xml.dom.minidom", node("[xml.dom.minidom.Node.TEXT_NODE for _ in 'a']"), "probe(K)"],
        "[3]",
    ),
    "a struct": (["import struct\nS = struct.Struct('>I')", node("S.size"), "probe(K)"], "4"),
    "keys": (
        [
            "from cryptography.hazmat.primitives.asymmetric import ec, ed25519",
            "KEYS = [ed25519.Ed25519PrivateKey.generate(), ec.generate_private_key(ec.SECP256R1())]",
            "PUBLIC, SIGNED = [key.public_key() for key in KEYS], KEYS[0].sign(b'm')",
            node("PUBLIC[0].verify(SIGNED, b'm') or [key.public_key() for key in KEYS] == PUBLIC"),
            "probe(K)",
        ],
        "True",
    ),
    "logging handlers": (
        [
            "import logging, sys\nfile = logging.FileHandler('own.log', delay=True)",
            "ALL = [logging.StreamHandler(), logging.StreamHandler(sys.stdout), file, logging.NullHandler()]",
            "for one in ALL: one.setLevel(2), one.setFormatter(logging.Formatter('%(name)s'))",
            node("[one.level for one in ALL], ALL[0].format(logging.makeLogRecord({'name': 'k'}))"),
            "probe(K)",
        ],
        "([2, 2, 2, 2], 'k')",
    ),
    "a module's messages": (["import own_messages", node("own_messages.Ping(2).q"), "probe(K)"], "2"),
}


@pytest.fixture(params=["blank", "lab"])
def notebook(request, tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "__main__", sys.modules["__main__"])
    if request.param == "lab":
        shell = request.getfixturevalue("kernel")
    else:
        monkeypatch.chdir(tmp_path)
        monkeypatch.syspath_prepend(tmp_path)
        shell = Shell(monkeypatch)
    Path("own_package").mkdir()
    for name, text in FILES.items():
        Path(name).write_text(text)
    shell.run(SETUP)
    yield shell
    InteractiveShell.clear_instance()
    for name in [name for name in sys.modules if name.startswith("own_")]:
        del sys.modules[name]


def output_of(notebook, cells, capsys):
    for cell in cells:
        notebook.run(cell)
    return " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(("cells", "expected"), SAME.values(), ids=SAME)
def test_the_processes_run_what_the_notebook_has(notebook, capsys, cells, expected):
    assert output_of(notebook, cells, capsys) == expected


LOCK = "import threading\nLOCK = threading.Lock()"
REFUSED = {
    "the global LOCK": [LOCK, "def f(): return LOCK", node("f()")],
    "the global ALL": [LOCK, "ALL = {1: [LOCK]}", node("len(ALL)")],
    "the global DIGEST": ["import hashlib\nDIGEST = hashlib.sha256(b'a')", node("DIGEST.copy().digest()")],
    "the attribute K.lock": [LOCK, node(1, "lock = LOCK")],
    "the variable lock of f": [
        LOCK,
        "def make(lock):\n    def f(): return lock\n    return f\nf = make(LOCK)",
        node("f()"),
    ],
    "a default argument of f": [LOCK, "def f(lock=LOCK): pass", node("f()")],
    "the global Q of own_sizes.py": ["import own_sizes\nown_sizes.Q = (n for n in [1])", node("own_sizes.Q")],
}


@pytest.mark.parametrize(("culprit", "cells"), REFUSED.items(), ids=REFUSED)
def test_a_value_that_cannot_be_pickled_is_named(notebook, capsys, monkeypatch, culprit, cells):
    monkeypatch.setattr("labkit.cluster.cluster.Fleet", lambda *_, **__: pytest.fail("it has started"))
    with pytest.raises(ClusterError, match=f"because {culprit} cannot be sent.*cannot pickle"):
        output_of(notebook, [*cells, "probe(K)"], capsys)


def test_a_lock_that_no_handler_shares_is_accepted(notebook, capsys):
    assert output_of(notebook, [LOCK, node("threading.Lock().acquire()"), "probe(K)"], capsys) == "True"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
def test_a_module_that_fails_to_import_is_named(notebook):
    Path("own_broken.py").write_text("1 / 0")
    notebook.run("def f():\n    import own_broken\n" + node("f()"))
    with pytest.raises(ClusterError, match=r"(?s)not started.*ZeroDivisionError.*own_broken\.py, line 1"):
        notebook.run("probe(K)")


@pytest.mark.parametrize("launcher", ["subprocess", pytest.param("ray", marks=pytest.mark.ray)])
def test_a_restarted_node_gets_the_same_package_without_its_files(tmp_path, launcher):
    (tmp_path / "settings").mkdir()
    (tmp_path / "settings" / "sizes.py").write_text("def size(): return 7")
    script = f"""
import shutil
def f():
    from settings.sizes import size
    return size() + Q
Q = 1
with start_cluster(K, 1, launcher={launcher!r}) as cluster:
    Q = 2
    shutil.rmtree("settings")
    cluster.crash("n1")
    cluster.restart("n1")
    print(cluster.storage("n1"), [event.id for event in cluster.trace.of_kind("start")])
"""
    saves = node("self.storage.save(sizes=(*self.storage.get('sizes', ()), f()))")
    (tmp_path / "main.py").write_text(SETUP + saves + script)
    output = subprocess.check_output([sys.executable, "main.py"], cwd=tmp_path, text=True)
    assert output.splitlines()[-1] == "{'sizes': (8, 8)} [1, 2]"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
def test_each_process_has_its_own_global_generators(notebook):
    notebook.run("from random import random\nfrom numpy.random import rand\n" + node("random(), rand()"))
    notebook.run("run = start_cluster(K, 2, until_ms=0, launcher=LAUNCHER)")
    assert notebook.run("len({*run.observe('n1')['x'], *run.observe('n2')['x']})") == "4"


GENERATORS = """
import random, numpy as np
class Dice(random.Random): ...
ALL = [random.Random(), random.Random(1), random.SystemRandom(), Dice(), np.random.default_rng()]
ALL += [np.random.default_rng(1), np.random.RandomState(), np.random.Generator(np.random.Philox())]
draw, PARENT = random.Random().random, np.random.default_rng()
def draws(): return *(float(one.random()) for one in ALL + PARENT.spawn(1)), draw()
"""


def test_each_incarnation_draws_other_numbers_from_a_global_generator(notebook):
    notebook.run(GENERATORS + node("self.storage.save(all=self.storage.get('all', ()) + draws())"))
    notebook.run(
        "with start_cluster(K, 2, launcher=LAUNCHER) as run:\n    run.crash('n1'), run.restart('n1')\n"
        "    drawn = run.storage('n1')['all'] + run.storage('n2')['all']"
    )
    assert notebook.run("len(drawn), len(set(drawn))") == "(30, 30)"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
def test_messages_with_one_name_stay_distinct_and_checked(notebook):
    notebook.run("import own_messages\n@message\nclass Ping:\n    text: str")
    notebook.run(node("Ping('a'), own_messages.Ping(1)") + "        own_messages.Ping('a')")
    notebook.run("run = start_cluster(K, 1, until_ms=0, launcher=LAUNCHER)")
    assert notebook.run("run.observe('n1')['x'] == (Ping('a'), own_messages.Ping(1))") == "True"
    assert "declared as int" in notebook.run("run.violation.what")


def test_a_traceback_names_the_cell_and_the_file(notebook):
    notebook.run("import own_sizes\ndel own_sizes.Q\n" + node("own_sizes.size()"))
    notebook.run("run = start_cluster(K, 1, until_ms=0, launcher=LAUNCHER)")
    text = notebook.run("run.violation.what")
    assert re.search(r"Cell In\[\d+\], line 5, in on_start: self.x = own_sizes.size\(\)", text)
    assert "own_sizes.py, line 4, in size: return inner(Q)" in text


def test_log_lines_are_in_the_trace(notebook):
    notebook.run("import logging\nlog = logging.getLogger('own')\nlog.setLevel('INFO')")
    notebook.run(node("log.info('up'), log.debug('details'), print('done')"))
    notebook.run("run = start_cluster(K, 1, until_ms=0, launcher=LAUNCHER)")
    assert notebook.run("[event.data for event in run.trace.of_kind('print')]") == "['INFO:own:up', 'done']"


def test_display_needs_no_import(notebook):
    notebook.run(node("display(7)") + "run = start_cluster(K, 1, until_ms=0, launcher=LAUNCHER)")
    assert notebook.run("[event.data for event in run.trace.of_kind('print')]") == "['7']"


def test_a_recording_has_no_code_and_opens_on_its_own(notebook):
    notebook.run(MODE + "@message\nclass M:\n    mode: Mode\n    def secret_method(self): pass")
    notebook.run("def secret_function(): return 'secret text'\n" + node("secret_function() and M(Mode.B)"))
    notebook.run("start_cluster(K, 1, until_ms=0, launcher=LAUNCHER).save_recording('run.json')")
    text = Path("run.json").read_text()
    assert "secret" not in text
    assert len(text) < len(json.dumps(json.loads(text)["bundle"]["given"])) + 1_000, "no room for a pickle"
    message = load_recording("run.json").observe("n1")["x"]
    assert (type(message).__name__, message.mode.name, message.mode.value) == ("M", "B", 2)


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
@pytest.mark.parametrize("value", ["logging.getLogger(__name__)", "random.Random()", "time.time()"])
def test_observed_enums_are_the_notebooks_own_even_if_a_value_differs(notebook, value):
    notebook.run(f"import logging, random, time\nV = {value}\n" + MODE + node("V and Mode.A"))
    notebook.run("with start_cluster(K, 1, launcher=LAUNCHER) as run:\n    x = run.observe('n1')['x']")
    assert notebook.run("x is Mode.A") == "True"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
def test_a_cluster_takes_a_dictionary_of_roles(notebook):
    notebook.run(K + "class L(K):\n    Q = 2")
    notebook.run("with start_cluster({'a': K, 'b': L}, launcher=LAUNCHER) as run:\n    b = run.observe('b')")
    assert notebook.run("run.system.node_ids, b['x']") == "(('a', 'b'), 2)"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
def test_other_work_is_not_repeated(notebook, capsys):
    work = (
        f"def work():\n    with open({str(Path('work').resolve())!r}, 'a') as f:\n        return f.write('x')"
    )
    cells = [work, "other = work()\nR = work()", node("self.Q + R"), "K.Q = work()\nprobe(K)"]
    assert output_of(notebook, cells, capsys) == "2"
    assert Path("work").read_text() == "xxx"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
@pytest.mark.parametrize("store_history", [True, False])
def test_failed_cells_do_no_harm(notebook, capsys, store_history):
    notebook.ipython.history_manager.reset()
    for cell in [SETUP, "class K(", "class K(Nod): pass", K, "probe(K)"]:
        capsys.readouterr()
        notebook.ipython.run_cell(cell, store_history=store_history)
    assert capsys.readouterr().out == "1\n"


@pytest.mark.parametrize("notebook", ["blank"], indirect=True)
def test_the_trace_has_the_notebooks_own_messages(notebook):
    notebook.run(
        "@message\nclass M:\n    q: int\n" + node("self.send('n1', M(1))", "def on_message(*_): pass")
    )
    notebook.run("run = start_cluster(K, 1, until_ms=0, launcher=LAUNCHER)")
    assert notebook.run("[event.data for event in run.trace.of_kind('send')] == [M(1)]") == "True"


@pytest.mark.parametrize("notebook", ["lab"], indirect=True)
def test_current_values_stay_out_of_checks(notebook, request, capsys):
    assert output_of(notebook, [K, "for K.Q in [2]: probe(K)"], capsys) == "2"
    assert current_bundle(request.getfixturevalue("tiny").lab).load().namespace["K"].Q == 1


@pytest.mark.parametrize("launcher", ["subprocess", pytest.param("ray", marks=pytest.mark.ray)])
def test_a_script_sweeps_a_value(tmp_path, launcher):
    (tmp_path / "own_sizes.py").write_text(FILES["own_sizes.py"])
    sweep = f"import own_sizes\nLAUNCHER = {launcher!r}\nfor own_sizes.Q in (2, 3):\n    probe(K)\n"
    (tmp_path / "sweep.py").write_text(SETUP + node("own_sizes.size()") + sweep)
    output = subprocess.check_output([sys.executable, tmp_path / "sweep.py"], text=True)
    assert output.splitlines()[-2:] == ["2", "3"]
    assert "!" not in output


def test_a_message_is_sent_although_an_unrelated_module_has_imported_it(tmp_path):
    """cloudpickle looks up a generated ``__init__`` in every module, and the importer is the earlier one."""
    (tmp_path / "wire.py").write_text("from labkit import message\n@message\nclass Ping:\n    n: int")
    script = "import sys, types\nsys.modules['early'] = early = types.ModuleType('early')\n"
    script += "from wire import Ping\nearly.Ping = Ping\n" + node("Ping(7).n") + "\nprobe(K)"
    (tmp_path / "main.py").write_text(SETUP + script)
    output = subprocess.check_output([sys.executable, "main.py"], cwd=tmp_path, text=True)
    assert output.splitlines()[-1] == "7"
