"""``labkit serve``, as a student and Redis's clients see it."""

import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
import redis

from grading.authoring.bugs import read_bugs
from grading.content.course import open_lab
from labkit.__main__ import main
from labkit.cluster.host.machine import start_time
from labkit.command.serve.gateway import CONNECTIONS_MAX
from tests.testkit.project_folders import python, student_folder
from tests.testkit.served_stores import eventually, leader, serving, solved, unique_values
from tests.testkit.terminal import finish, terminal

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("lab", "options", "launcher"),
    [
        *((lab, [], "subprocess") for lab in ("10", "24", "26")),
        ("26", ["--own-raft"], "subprocess"),
        pytest.param("25", [], "ray", marks=pytest.mark.ray),
    ],
)
def test_a_reference_store_stays_linearizable_when_its_leader_is_killed(lab, options, launcher, tmp_path):
    folder = solved(tmp_path, lab)
    if options:
        solved(tmp_path, "25")
    with serving(folder, lab, *options, launcher=launcher) as served, served.client() as client:
        with unique_values(served, appends=lab != "10") as progress:
            progress(1000)
            name, pid = leader(client, "g1" if lab == "26" else "")
            if lab == "26":
                assert b"g2" in client.execute_command("JOIN", "g2")
            os.kill(pid, signal.SIGKILL)
            progress()
            eventually(lambda: f"{name} crashed: process {pid} was killed" in served.output)
            client.pipeline(transaction=False).execute_command("RESTART", name).execute(raise_on_error=False)
            if lab == "26":
                assert b"g1" not in client.execute_command("LEAVE", "g1")
            progress()
        pids = [server["pid"] for server in client.info().values()]
        client.shutdown()
        assert served.process.wait(120) == 0
        assert "yes: linearizable" in served.output
        assert "Traceback" not in served.output
        assert not any(map(start_time, pids))
        assert not Path(served.socket).exists()
    assert main(["check-history", str(folder / f"history-{lab}-1.jsonl"), "--model", "kv"]) == 0


def test_a_stored_bug_gives_an_explained_violation(tmp_path, capsys):
    lab = open_lab("25")
    bug = next(bug for bug in read_bugs(lab) if "answer a get from its own state" in bug.misconception)
    folder = student_folder(lab, tmp_path, bug.program(lab).source)
    with serving(folder, "25") as served, served.client() as client:
        client.set("x", "old")
        assert {client.get("x") for _ in range(32)} == {b"old"}
        client.execute_command("ISOLATE", leader(client)[0])
        client.set("x", "new")
        assert b"old" in {client.get("x") for _ in range(16)}
        assert served.finish() == 1
        assert main(["check-history", str(folder / "history-25-1.jsonl"), "--model", "kv"]) == 1
        assert capsys.readouterr().out in served.output
        assert re.search(r"get\(\) = 'old'.*cannot be ordered", served.output)


@pytest.mark.parametrize(
    ("lab", "line", "fault", "report"),
    [
        (
            "25",
            "self.waiting[command.client] = command.sequence",
            "; 1 / (command.key != 'x')",
            "ZeroDivisionError.*\n  raft.py, line",
        ),
        ("25", "self.commit_index = 0", "; raise NotImplementedError", "NotImplemented.*\n  raft.py, line"),
        ("25", "self.commit_index = 0", "; [][0]", "IndexError.*\n  raft.py, line"),
        (
            "25",
            "self.waiting[command.client] = command.sequence",
            "\n        while command.key == 'x': pass",
            "did not return.*\n  raft.py, line",
        ),
        (
            "10",
            "self.end(reply.result)",
            "; any(0 for _ in iter(int, 1))",
            "did not return.*\n  exercise 10.3",
        ),
    ],
)
def test_a_faulty_handler_ends_the_command_with_its_line(lab, line, fault, report, tmp_path):
    with serving(solved(tmp_path, lab, (line, line + fault)), lab) as served:
        if "Ready." in served.output:
            with served.client(retry=None) as client, pytest.raises(redis.RedisError):
                client.set("x", "1")
        assert served.process.wait(120) == 1
        assert re.search(report, served.output)


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    with serving(solved(tmp_path_factory.mktemp("course"), "25"), "25") as served:
        yield served
        assert served.finish() == 0


def connected(store):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(store.socket)
    connection.settimeout(30)
    return connection


def test_replies_are_those_of_redis(store):
    with store.client() as client:
        assert client.get("missing") is None
        assert client.set("", "") is True
        assert client.get("") == b""
        assert client.append("bytes", "é") == 2
        assert client.append("bytes", bytes(range(256))) == 258
        assert client.get("bytes") == "é".encode() + bytes(range(256))
        for words, error in [
            (["DEL", "x"], "unknown command 'DEL'.*GET key, SET key value, APPEND"),
            (["SET", "x", "1", "NX"], "wrong number of arguments"),
            (["SET", "x", "." * 20_000], "limit"),
            (["CRASH", "n9"], "n1, n2, n3"),
        ]:
            with pytest.raises(redis.ResponseError, match=error):
                client.execute_command(*words)
    assert "milestone 5" in store.output
    assert Path(store.socket).stat().st_mode & 0o077 == 0


@pytest.mark.skipif(not shutil.which("redis-benchmark"), reason="needs Redis's tools")
def test_the_printed_commands_work(store):
    cli, benchmark = (shlex.split(line) for line in re.findall(r"redis-\w+ -s .*", store.output))
    assert subprocess.check_output([*cli, "append", "cli", "abc"], timeout=60) == b"3\n"
    assert subprocess.check_output(benchmark, timeout=200).count(b"requests per second") == 2


def test_the_printed_python_line_works_without_a_warning(store):
    line = re.search(r"redis\.Redis\(.*\)", store.output)[0]
    script = f"import redis; print({line}.echo('hello'))"
    result = python(Path(store.socket).parent, "-W", "error", "-c", script)
    assert (result.stdout, result.stderr) == ("b'hello'\n", "")


@pytest.mark.skipif(not shutil.which("redis-cli"), reason="needs Redis's tools")
def test_redis_cli_can_pipe_requests(store):
    requests = b"*3\r\n$3\r\nSET\r\n$5\r\npiped\r\n$1\r\n1\r\n" * 2
    output = subprocess.check_output(["redis-cli", "-s", store.socket, "--pipe"], input=requests, timeout=60)
    assert b"errors: 0, replies: 2" in output


def test_quit_closes_only_its_connection(store):
    with store.client() as client, connected(store) as connection:
        client.ping()
        connection.sendall(b"*1\r\n$4\r\nQUIT\r\n*3\r\n$3\r\nSET\r\n$4\r\nlate\r\n$1\r\n1\r\n")
        assert connection.recv(100) == b"+OK\r\n"
        assert connection.recv(100) == b""
        assert client.get("late") is None


def test_a_pipeline_may_be_larger_than_the_buffers(store):
    values = [b"%10000d" % number for number in range(150)]
    with store.client(retry=None, socket_timeout=30) as client:
        pipeline = client.pipeline(transaction=False)
        for value in values:
            pipeline.set("large", value).get("large")
        assert pipeline.execute()[1::2] == values


def test_a_refused_transaction_has_no_effect(store):
    with store.client() as client:
        with pytest.raises(redis.ResponseError, match="transaction=False"):
            client.pipeline().set("refused", "1").execute()
        assert client.get("refused") is None


def test_the_history_survives_a_kill_of_the_command(tmp_path):
    folder = solved(tmp_path, "25")
    with serving(folder, "25") as served, served.client() as client:
        client.set("x", "last")
        served.process.kill()
    assert '"last"' in (folder / "history-25-1.jsonl").read_text()


@pytest.mark.parametrize(
    ("before", "name", "status"), [("Servers", "SIGTERM", 130), ("close_all", "SIGINT", 0)]
)
def test_a_signal_during_start_up_or_cleanup_leaves_no_socket(before, name, status, tmp_path):
    script = f"""
import signal, sys
from labkit.__main__ import main
from labkit.command.serve import main as serve
original = serve.{before}
serve.{before} = lambda *arguments: signal.raise_signal(signal.{name}) or original(*arguments)
serve._welcome = lambda supervisor, _: supervisor.stop()
signal.signal(signal.SIGINT, signal.default_int_handler)
sys.exit(main("serve 25 --socket socket --launcher subprocess".split()))
"""
    folder = solved(tmp_path, "25")
    assert python(folder, "-c", script).returncode == status
    assert not (folder / "socket").exists()
    assert (folder / "history-25-1.jsonl").exists() == (status == 0)


def test_malformed_input_and_excess_connections_affect_no_other_client(store):
    with store.client() as client, ExitStack() as stack:
        client.ping()
        bad = stack.enter_context(connected(store))
        bad.sendall(b"GET / HTTP/1.1\r\n")
        assert bad.recv(100).startswith(b"-ERR Protocol error")
        assert bad.recv(100) == b""
        connections = [stack.enter_context(connected(store)) for _ in range(CONNECTIONS_MAX)]
        assert b"max number of clients" in connections[-1].recv(100)
        assert client.set("x", "1")


def test_requests_time_out_without_a_majority_and_data_survives_restarts(store):
    with store.client() as client:
        client.set("kept", "1")
        for server in client.info():
            client.execute_command("CRASH", server)
        first, second = client.pipeline(transaction=False).append("y", "1").set("y", "2").execute(False)
        assert "outcome is unknown" in str(first)
        assert "not executed" in str(second)
        for server in client.info():
            client.execute_command("RESTART", server)
        assert {client.get("kept") for _ in range(20)} == {b"1"}
        assert client.get("y") is None


def test_a_port_needs_its_password(tmp_path):
    with serving(solved(tmp_path, "24"), "24", "--port", "0") as served:
        port, password = re.search(r"-p (\d+) -a (\w+)", served.output).groups()
        for wrong in (None, "é"):
            with (
                redis.Redis("127.0.0.1", int(port), password=wrong, retry=None) as client,
                pytest.raises(redis.AuthenticationError),
            ):
                client.get("x")
        with redis.Redis("127.0.0.1", int(port), password=password) as client:
            assert client.set("x", "1")
        assert served.finish() == 0


def test_the_prompt_has_the_same_commands(tmp_path):
    with terminal(solved(tmp_path, "24"), "-m", "labkit", "serve", "24", "--launcher", "subprocess") as child:
        for line, reply in [
            ("set x 'é b'", "OK"),
            ("get x", '"é b"'),
            ("get '", "error"),
            ("info", "primary"),
        ]:
            child.expect("> ")
            child.sendline(line)
            child.expect(reply)
        child.sendintr()
        status, output = finish(child)
    assert status == 0
    assert "yes: linearizable: 3 operations" in output
    assert not Path(re.search(r"redis-cli -s (\S+)", output)[1]).parent.exists()


@pytest.mark.parametrize("option", ["--socket", "--history"])
def test_an_existing_file_is_left_alone(option, tmp_path):
    folder = solved(tmp_path, "25")
    program = (folder / "raft.py").read_text()
    result = python(folder, "-m", "labkit", "serve", "25", option, "raft.py")
    assert result.returncode == 2
    assert option in result.stderr
    assert (folder / "raft.py").read_text() == program


def test_a_program_that_never_loads_is_reported_with_its_line(tmp_path):
    script = """
from labkit.__main__ import main
from labkit.course.saved_work import file_targets
file_targets.LOAD_S = 3
raise SystemExit(main("serve 25 --launcher subprocess".split()))
"""
    folder = solved(tmp_path, "25", ("class Raft(", "class Stuck:\n    while True: pass\nclass Raft("))
    result = python(folder, "-c", script)
    assert result.returncode == 2
    assert re.search("still loading.*raft.py, line", result.stderr, re.DOTALL)
