"""Test cases for extracting a student's program from the top-level statements of a notebook.

Each case is an implementation of lab 90's `double`, or scratch code around one. The implementations all work
in a kernel.
"""

from textwrap import indent

from tests.testkit.tiny import DOUBLE

TIMES = DOUBLE.replace("2 * number", "FACTOR * number")
SUMMED = DOUBLE.replace("2 * number", "sum(PARTS) * number")
LOOKUP = DOUBLE.replace("2 * number", "TABLE['f'] * number")
TWICE = "def twice(x):\n    return x + x\n"
CALLS = DOUBLE.replace("2 * number", "twice(number)")
SIMULATE = "from labkit import Simulation, System, simulate\n"
APPENDS = "PARTS = []\ndef add(n):\n    PARTS.append(n)\n"
BOX = "class Box:\n    def put(self, n):\n        self.n = n\nbox = Box()\n"
BOXED = DOUBLE.replace("2 * number", "box.n * number")
INSIDE = indent(DOUBLE, "    ")

GRADED = {
    "an answer inside if": ["if 1 + 1 == 2:\n" + INSIDE],
    "an answer under __main__": ["if __name__ == '__main__':\n" + INSIDE + "    print(double(2))"],
    "an answer in each branch": ["if 2 < 1:\n" + INSIDE.replace("2 *", "3 *") + "else:\n" + INSIDE],
    "a disabled old answer": [DOUBLE + "if False:\n" + INSIDE.replace("2 *", "3 *")],
    "an answer inside try": ["try:\n" + INSIDE + "except KeyError:\n    pass"],
    "an answer inside a function": ["def install():\n    global double\n" + INSIDE + "install()"],
    "an import inside try": [
        "try:\n    from no_such_module import mul\nexcept ImportError:\n    from operator import mul",
        DOUBLE.replace("2 * number", "mul(2, number)"),
    ],
    "a star import inside try": [
        "try:\n    from operator import *\nexcept ImportError:\n    pass",
        DOUBLE.replace("2 * number", "mul(2, number)"),
    ],
    "a base class inside try": [
        "try:\n    from abc import ABC\nfinally:\n    pass\nclass A(ABC): pass\n" + DOUBLE
    ],
    "a default inside try": ["try:\n    FACTOR\nexcept NameError:\n    FACTOR = 2", TIMES],
    "an annotated constant": ["FACTOR: int = 2", TIMES],
    "a postponed annotation": ["from __future__ import annotations\nFACTOR: Undefined = 2", TIMES],
    "append": ["PARTS = []", "PARTS.append(2)", SUMMED],
    "semicolons": ["é = 1; PARTS = []; PARTS.append(é); print(PARTS); PARTS += [1];", SUMMED],
    "a loop": ["TABLE = {}\nfor n, key in enumerate('def'):\n    TABLE[key] = n\n    print(key)", LOOKUP],
    "a while loop": ["FACTOR = 0\nwhile FACTOR < 2:\n    FACTOR += 1", TIMES],
    "a comprehension": ["PARTS = []\n[PARTS.append(1) for _ in 'ab']", SUMMED],
    "a walrus": ["print(FACTOR := 2)", TIMES],
    "match": ["match 1:\n    case 1:\n        FACTOR = 2", TIMES],
    "with": ["from contextlib import suppress\nwith suppress(KeyError):\n    FACTOR = 2", TIMES],
    "del of an item": ["PARTS = [2, 5]\ndel PARTS[1]", SUMMED],
    "del of a name that hides a builtin": ["PARTS = [2]\nsum = 0\ndel sum", SUMMED],
    "an assignment that pops": ["PARTS = [2, 5]\nlast = PARTS.pop()", SUMMED],
    "an alias": ["TABLE = {}\nsame = TABLE\nsame.update(f=2)", LOOKUP],
    "the rows of a table": ["ROWS = [[]]\nfor row in ROWS:\n    row.append(2)\nPARTS = ROWS[0]", SUMMED],
    "an alias in a loop": [
        "ROWS = [[]]\nfor i in [0]:\n    row = ROWS[i]\n    row.append(2)\nPARTS = ROWS[0]",
        SUMMED,
    ],
    "a loop variable that a scratch cell shares": [
        "PARTS = []\nfor n in (1, 1):\n    PARTS.append(n)",
        "import time\nfor n in (1, 2):\n    time.time()",
        SUMMED,
    ],
    "a function that fills a global": ["TABLE = {}\ndef fill():\n    TABLE['f'] = 2\nfill()", LOOKUP],
    "a function that sets a global": ["def setup():\n    global FACTOR\n    FACTOR = 2\nsetup()", TIMES],
    "a function that fills its argument": ["PARTS = []\ndef add(to):\n    to.append(2)\nadd(PARTS)", SUMMED],
    "a registering decorator": [
        "TABLE = {}\ndef register(f):\n    TABLE[f.__name__] = f()\n@register\ndef f():\n    return 2",
        LOOKUP,
    ],
    "a method of an object": [
        "class Box:\n    def put(self, n):\n        self.n = n\nbox = Box()\nbox.put(2)\nFACTOR = box.n",
        TIMES,
    ],
    "a method that fills a global": [
        "PARTS = []\nclass Box:\n    def put(self):\n        PARTS.append(2)\nbox = Box()\nbox.put()",
        SUMMED,
    ],
    "a function that calls a method": [BOX + "def setup():\n    box.put(2)\nsetup()", BOXED],
    "a function that calls its argument's method": [BOX + "def setup(b):\n    b.put(2)\nsetup(box)", BOXED],
    "a default argument": ["PARTS = []\ndef add(n, to=PARTS):\n    to.append(n)\nadd(2)", SUMMED],
    "a returned list": ["PARTS = []\ndef parts():\n    return PARTS\nparts().append(2)", SUMMED],
    "one of two lists": [
        "PARTS, ODD = [], []\nfor n in (2, 3):\n    (ODD if n % 2 else PARTS).append(n)",
        SUMMED,
    ],
    "a list inside a table": ["PARTS = []\nALL = {'p': PARTS}\nALL['p'].append(2)", SUMMED],
    "a printed call": [APPENDS + "for _ in 'ab':\n    print(add(1))", SUMMED],
    "a mapped function": [APPENDS + "list(map(add, [1, 1]))", SUMMED],
    "a loop over functions": [APPENDS + "for step in (add, add):\n    step(1)", SUMMED],
    "a renamed import": ["from heapq import heappush as push\nPARTS = []\npush(PARTS, 2)", SUMMED],
    "singledispatch": [
        "import functools\n@functools.singledispatch\ndef twice(x): pass",
        "twice.register(int, lambda x: 2 * x)",
        CALLS,
    ],
    "a search that prints the time": [
        "import time\nFACTOR = 0\nfor n in range(3):\n    FACTOR = n\n    print(time.time())",
        TIMES,
    ],
    "a string method in a random test": [
        "import random\nNAME = 'ab'\nprint(NAME.upper(), random.random())",
        DOUBLE.replace("2 *", "len(NAME) *"),
    ],
    "a scratch cell above that uses a helper's name": [
        "import tempfile\nwith tempfile.TemporaryFile() as twice:\n    pass",
        TWICE,
        CALLS,
    ],
    "a bound method": ["PARTS = []\nadd = PARTS.append\nadd(2)", SUMMED],
    "an unbound method": ["PARTS = []\nlist.append(PARTS, 2)", SUMMED],
    "a mapped method": ["PARTS = []\nlist(map(PARTS.append, [1, 1]))", SUMMED],
    "a lambda": ["PARTS = []\nfill = lambda: PARTS.append(2)\nfill()", SUMMED],
    "heappush": ["import heapq\nPARTS = []\nheapq.heappush(PARTS, 2)", SUMMED],
    "setattr": ["class C: pass\nfor name in 'ab':\n    setattr(C, name, 2)\nFACTOR = C.b", TIMES],
    "an attribute inside if": ["class C: n = 0\nif C:\n    C.n = 2", DOUBLE.replace("2 *", "C.n *")],
    "a wrapped answer": [DOUBLE.replace("2 * ", "") + "once = double\ndouble = lambda n: 2 * once(n)"],
    "an indented cell": [indent(DOUBLE, " ")],
    "a cell indented by tabs": ["\n" + indent(TWICE, "\t"), CALLS],
    "pasted prompts": [">>> def twice(x):\n...     return x + x", CALLS],
    "%time": ["%time FACTOR = 1 + 1", TIMES],
    "an assignment from %time": ["FACTOR = %time 1 + 1", TIMES],
    "%%time with a loop": ["%%time\nPARTS = []\nfor _ in 'ab':\n    PARTS.append(1)", SUMMED],
    "a function named like the notebook API": ["def predict():\n    return 2\nFACTOR = predict()", TIMES],
}
"""Answers that must be graded as correct. Each answer is a list of cells, ending with the exercise cell."""

BELOW = {
    "a helper": ([TWICE, CALLS], "def twice(x):\n    return str(x)"),
    "a constant": (["FACTOR = 2", TIMES], "FACTOR = 3"),
    "a loop variable": (["FACTOR = 2", TIMES], "for FACTOR in range(5):\n    print(double(1))"),
    "a list": (["PARTS = [2]", SUMMED], "PARTS.clear()"),
    "a builtin": (["PARTS = [2]", SUMMED], "sum = 0"),
    "the answer's name": ([DOUBLE], "double = 2.0"),
}
"""Pairs of (cells of a correct answer, final cell).

The final cell comes after all checks, and changes a variable or function that the answer uses.
"""

SPOILED = {
    "a loop variable": (["FACTOR = 2", TIMES], "for FACTOR in range(5):"),
    "a helper's name": ([TWICE, CALLS], "for twice in 'ab':"),
    "a call": (["PARTS = [2]", SUMMED], "if PARTS.append(5):"),
    "an assignment": (["PARTS = [2]", SUMMED], "last = PARTS.pop();"),
}
"""Pairs of (cells of a correct answer, beginning of a scratch statement).

The statement is placed between the answer and its check. It changes a variable or function that the answer
uses.
"""

PLAY = SIMULATE + "def play():\n    return simulate(Counter, nodes=1)\n"
HIDDEN_PLAY = "import labkit\nplay = lambda: getattr(labkit, 'Simulation')(Counter, None)\n"
EXPERIMENTS = {
    "a sweep": SIMULATE + "for FACTOR in (5, 6):\n    simulate(Counter)",
    "a sweep through a helper": PLAY + "for n in (5, 6):\n    FACTOR = n\n    print(play())",
    "a sweep that only shows when it runs": HIDDEN_PLAY + "for n in (5, 6):\n    FACTOR = n\n    play()",
    "a sweep over a demonstration's function": "for FACTOR in (5, 6):\n    demonstration()",
    "results in a table": PLAY + "runs = {}\nruns[1] = play()\nfor n in (2, 3):\n    runs[n] = play()",
    "results beside a setting": SIMULATE + "runs = {'factor': FACTOR}\nruns['run'] = simulate(Counter)",
    "a cluster": "from labkit import start_cluster\nwith start_cluster(Counter) as c:\n    c.kill('n1')",
    "an endless loop": "seen = []\nwhile True:\n    seen.append(FACTOR)",
    "tests of the answer": "assert double(2) == 5\nprint(double(FACTOR))\nraise SystemExit",
    "a file": "with open('results.txt', 'w') as file:\n    file.write(str(FACTOR))",
}
"""Scratch cells that must not affect the grade when placed between ``FACTOR = 2`` and the answer `TIMES`."""

NAMED = {
    "a loop that simulates": (
        [SIMULATE + "PARTS = []\nfor n in (1, 2):\n    PARTS.append(len([simulate(Counter)]))", SUMMED],
        "line 3: `for n in (1, 2):` is left out of the program: it uses simulate",
    ),
    "a simulation that only shows when it runs": (
        [HIDDEN_PLAY + "PARTS = []\nPARTS.append(play())", SUMMED],
        "line 4: `PARTS.append(play())` is left out of the program: it starts a simulation",
    ),
    "a constant from a simulation": (
        [SIMULATE + "run = simulate(Counter)\nFACTOR = len(run.history)", TIMES],
        "line 2: `run = simulate(Counter)` is left out of the program: it uses simulate",
    ),
    "a file": (
        ["with open('factor.txt') as file:\n    FACTOR = int(file.read())", TIMES],
        "`with open('factor.txt') as file:` is left out of the program: it uses open",
    ),
    "a search that uses the clock": (
        ["import time\nFACTOR = 0\nfor n in range(3):\n    FACTOR = n\n    start = time.time()", TIMES],
        "`for n in range(3):` is left out of the program: it uses time",
    ),
    "random numbers": (
        ["from random import choice\nPARTS = []\nPARTS.append(choice([2]))", SUMMED],
        "`PARTS.append(choice([2]))` is left out of the program: it uses choice",
    ),
    "an answer next to a simulation": (
        [SIMULATE + "if 1 < 2:\n" + INSIDE + "    run = simulate(Counter)"],
        "`if 1 < 2:` is left out of the program: it uses simulate, which must not run inside a node. Move",
    ),
    "a statement that raises": (
        ["PARTS = []\nPARTS.append(1 / 0)", SUMMED],
        "`PARTS.append(1 / 0)` is left out of the program: it raises ZeroDivisionError",
    ),
    "a shell command": (
        ["PARTS = !echo 2", SUMMED],
        "`PARTS = !echo 2` is left out of the program: IPython magics do not run in a node. Define PARTS",
    ),
    "a hidden import error": (
        ["try:\n    from my_tools import twice\nexcept ImportError:\n    pass", CALLS],
        "`try:` is left out of the program: it fails to import twice",
    ),
    "a test for a kernel": (
        ["import sys\nif 'ipykernel' in sys.modules:\n" + INSIDE],
        "`if 'ipykernel' in sys.modules:` is left out of the program: it uses sys.modules",
    ),
    "a check that would load the program again": (
        ["import labkit\nif 1 < 2:\n    FACTOR = 2\n    labkit.check('90.2')", TIMES],
        "`if 1 < 2:` is left out of the program: it",
    ),
    "exec": (["exec('FACTOR = 2')", TIMES], "`exec('FACTOR = 2')` is left out of the program: names that"),
    "%run": (["%run tools.py", CALLS], "`%run tools.py` is left out of the program: IPython magics"),
}
"""Pairs of (cells that cannot be graded, message that both ``check`` and the grader must show)."""
