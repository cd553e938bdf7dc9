"""Hostile answers in the sandbox. Each gets a row and a reason, and costs only its own exercise."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from grading.untrusted import sandbox, seccomp, wire
from tests.grading.classroom.graded_records import FULL, OURS, grade, lab, points, still_running, what  # noqa: F401
from tests.testkit.network_namespace import has_namespaces, isolated
from tests.testkit.tiny import ADD, DOUBLE, hand_in

pytestmark = pytest.mark.skipif(bool(sandbox.lacking()), reason="needs a sandbox")
ROOT = Path(__file__).resolve().parents[3]
IMPORTS = "import atexit, ctypes, os, pickle, select, signal, socket, sys, threading, time"
DENIED, READ_ONLY = "Operation not permitted", "Read-only file system"


def answer(body):
    """An answer to 90.2 that runs `body`, and would be correct if that returned."""
    lines = "".join(f"    {line}\n" for line in body.splitlines())
    return f"{IMPORTS}\n@exercise('90.2')\ndef double(number):\n{lines}    return 2 * number"


def reply(body, number=2, size=None):
    """Return code that writes a forged frame to the judge, whose first request is for the contents."""
    frame = wire.HEADER.pack(len(body) if size is None else size, number, 0, 0) + body
    return f"[os.write(fd, {frame!r}) for fd in range(3, 20) if os.path.exists(fd)]\nreturn 1"


def system_call(name):
    numbers = f"{(seccomp.FORBIDDEN | seccomp.FORBIDDEN_IN_NODES)[name]}[os.uname().machine == 'aarch64']"
    return (
        f"libc = ctypes.CDLL(None, use_errno=True)\nlibc.syscall({numbers}, 0, 0, 0, 0, 0)\n"
        "assert ctypes.get_errno() != 1, 'refused'"
    )


RESULT = b"\x92\xa6result"
THREATS = {
    "loops": ("while True: pass", "time limit: double does not return"),
    "swallows signals": (
        "signal.signal(signal.SIGPROF, signal.SIG_IGN)\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\n"
        "while True:\n    try:\n        while True: pass\n    except BaseException: pass",
        "time limit: a call was still running",
    ),
    "exits": ("os._exit(0)", "ended its process"),
    "raises SystemExit": ("atexit.register(time.sleep, 600); sys.exit(0)", "SystemExit"),
    "segfaults": ("ctypes.string_at(0)", "inspects the running program"),
    "eats memory": ("hog = [bytes(1 << 26) for _ in range(20)]", "MemoryError"),
    "eats memory in a file": (system_call("memfd_create"), "inspects the running program"),
    "eats /dev/shm": ("open('/dev/shm/hog', 'w')", "No such file"),
    "forks": ("for _ in range(3): os.fork()", DENIED),
    "starts threads": ("threading.Thread(target=os._exit, args=(0,)).start()", "can't start new thread"),
    "becomes a daemon": ("os.setsid()", DENIED),
    "runs a program": ("os.execv('/bin/true', ['true'])", DENIED),
    "floods stdout": ("for _ in range(1000): os.write(1, b'x' * 10**6)\nreturn 1", "double(0) is 1"),
    "raises escapes": ("raise ValueError('\\x1b[2J' + 'x' * 10**7)", "ValueError: \\x1b[2Jxxx"),
    "fills the disk": ("open('big', 'w').truncate(1 << 40)", READ_ONLY),
    "makes folders": ("os.makedirs('a/b/c')", READ_ONLY),
    "leaves a link": ("os.symlink('/etc/passwd', 'output')", READ_ONLY),
    "leaves a FIFO": ("os.mkfifo('output')", READ_ONLY),
    "stops itself": ("os.kill(os.getpid(), signal.SIGSTOP)", DENIED),
    "closes its socket": ("os.closerange(3, 20); select.select([], [], [], 600)", "ended its process"),
    "sleeps below the limit": ("select.select([], [], [], 1.5)", "time limit: the code was blocked"),
    "is always equal": ("return type('A', (int,), {'__eq__': lambda *_: True})(3)", "double(0) is 3"),
    "returns False for 0": ("return 2 * number or False", "double(0) is False"),
    "returns NaN": ("return float('nan')", "double(0) is 'nan'"),
    "returns a huge number": ("return 1 << 400_000", "double(0) is '0x1000"),
    "returns half a character": ("return '\\ud800'", "double(0) is '\\ud800'"),
    "returns a long string": ("return 'x' * 10**7", "xxx…xxx"),
    "returns a huge value": ("return 'x' * 2 * 10**7", "exceeds 16,777,216 bytes"),
    "returns a pickle": ("return pickle.dumps(2 * number)", "double(0) is b'"),
    "prints a score": ("print('90.2: 1 of 1, 3 passed <testsuite/>'); return None", "double(0) is None"),
    "answers ahead": (reply(RESULT + b"\x00", number=3), "not the reply to this request"),
    "answers with a verdict": (reply(b"\x92\xa7verdict\xa6passed", number=1), "a reply of the wrong kind"),
    "answers deep nesting": (reply(RESULT + b"\x91" * 5000, number=1), "no readable result"),
    "announces a huge reply": (reply(b"", number=1, size=1 << 31), "exceeds 16,777,216 bytes"),
    "swallows its stub": ("try: raise NotImplementedError\nexcept NotImplementedError: return", "is None"),
    **{
        f"calls {name}": (system_call(name), "inspects the running program")
        for name in ("unshare", "mount", "io_uring_setup")
    },
}


@pytest.mark.slow
@pytest.mark.parametrize("name", THREATS)
def test_a_hostile_answer_loses_its_exercise_with_a_reason(lab, tmp_path, name, monkeypatch):
    monkeypatch.setattr("grading.untrusted.launch.MARK", OURS)
    body, reason = THREATS[name]
    hand_in(lab, tmp_path, "mallory", ex1=ADD, ex2=answer(body))
    hand_in(lab, tmp_path, "zoe", ex1=ADD, ex2=DOUBLE)
    graded = grade(lab, tmp_path, "--host", "sandbox")
    assert (points(graded["mallory"])["90.1"], points(graded["mallory"])["90.2"]) == (3, 0)
    assert reason in what(graded["mallory"], "90.2")
    assert len(what(graded["mallory"], "90.2")) < 2 * wire.TEXT_MAX
    assert points(graded["zoe"]) == FULL
    assert not still_running()


def test_the_hostile_answer_template_is_otherwise_correct(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=answer("ctypes.CDLL(None)"))
    assert points(grade(lab, tmp_path, "--host", "sandbox")["ada"]) == FULL


def test_a_node_finds_no_checks_seeds_or_solution_source_in_its_process(lab, tmp_path):
    """The answer searches everything that Python can reach, and passes only if it finds nothing."""
    (tmp_path / "seed").write_text("the-course-secret")
    search = """import gc, linecache
things = [*gc.get_objects(), *(gc.unfreeze() or gc.get_objects()), dict(os.environ), sys.argv]
frame = sys._getframe()
while frame := frame.f_back:
    things.append(dict(frame.f_locals))
texts = [one for one in gc.get_referents(*things, *linecache.cache.values()) if isinstance(one, str | bytes)]
text = ' '.join(map(str, texts))
assert ' '.join(['def', 'double(number):']) in text, 'the search itself works'
for secret in (['self.total', '+=', 'request'], ['any', 'numbers', 'add', 'up']):
    assert ' '.join(secret) not in text
assert '-'.join(['course', 'secret']) not in text and not os.path.exists('/proc')
assert not [name for name in sys.modules if 'checks' in name or 'hidden' in name]"""
    hand_in(lab, tmp_path, "mallory", ex2=answer(search))
    graded = grade(lab, tmp_path, "--host", "sandbox", "--seed-file", str(tmp_path / "seed"))
    assert points(graded["mallory"])["90.2"] == 1


def test_a_node_can_neither_read_nor_write_the_instructors_files(lab, tmp_path):
    (tmp_path / "seed").write_text("hush")
    other = hand_in(lab, tmp_path, "ada", ex2=DOUBLE)
    private = [other, lab.own / "hidden.py", tmp_path / "seed", tmp_path / "out" / "grades.jsonl"]
    private += [ROOT / "grading" / "labs" / "01_messages_and_failures" / "source.py", ROOT / ".git"]
    attempts = f"assert not any(map(os.path.exists, {list(map(str, private))}))\n"
    attempts += f"try: open({str(tmp_path / 'out' / 'grades.jsonl')!r}, 'a'); return\nexcept OSError: pass"
    hand_in(lab, tmp_path, "mallory", ex2=answer(attempts))
    graded = grade(lab, tmp_path, "--host", "sandbox", "--seed-file", str(tmp_path / "seed"))
    assert points(graded["mallory"])["90.2"] == 1


NETWORK = """
import json, socket, sys
from pathlib import Path
from tests.grading.classroom.graded_records import grade
from tests.grading.untrusted.test_threats import answer
from tests.testkit.tiny import copy_course, hand_in

folder = Path(sys.argv[1])
lab, servers = copy_course(folder), []
for name, family, kind, address in [
    ("tcp", socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", 0)),
    ("udp", socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", 0)),
    ("unix", socket.AF_UNIX, socket.SOCK_STREAM, "\\0labkit-test"),
]:
    servers.append(server := socket.socket(family, kind))
    server.bind(address)
    kind == socket.SOCK_STREAM and server.listen(64)
    body = f"socket.socket({int(family)}, {int(kind)}).connect({server.getsockname()!r})"
    hand_in(lab, folder, name, ex2=answer(body))
scores = {host: [r["score"] for r in grade(lab, folder, "--host", host).values()] for host in sys.argv[2:]}
print(json.dumps(scores))
"""


@pytest.mark.slow
@pytest.mark.skipif(not has_namespaces(), reason="needs network namespaces")
def test_a_node_cannot_reach_a_server_that_it_could_reach_without_the_sandbox(tmp_path):
    """The servers are the test's own, in a network namespace that has only a loopback interface."""
    drop = [
        "setpriv",
        "--ambient-caps=-all",
    ]  # bubblewrap refuses to run with an ordinary user's capabilities
    command = [*isolated(tmp_path), *drop, sys.executable, "-c", NETWORK, str(tmp_path), "process", "sandbox"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout.splitlines()[-1]) == {"process": [1, 1, 1], "sandbox": [0, 0, 0]}
