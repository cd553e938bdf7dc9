"""The histories that ``labkit serve`` saved keep their verdicts; see ``tests/data/released/README.md``."""

import pytest

from labkit.__main__ import main as labkit
from tests.project.released.folders import releases
from tests.testkit.released_data import RELEASED, unpack


@releases("5002c2c1")
@pytest.mark.parametrize(
    ("student", "status", "verdict"),
    [
        ("ada", 0, "yes: linearizable: 26 operations"),
        ("bob", 1, "no: not linearizable: key 'x': get() = 'old' by c6 cannot be ordered"),
    ],
)
def test_a_served_history_keeps_its_verdict(release, student, status, verdict, tmp_path, capsys):
    unpack(RELEASED / release / "students.tar.xz", tmp_path, f"{student}/labs/25_raft_project")

    assert labkit(["check-history", str(tmp_path / "history-25-1.jsonl"), "--model", "kv"]) == status
    assert capsys.readouterr().out.startswith(verdict)


@releases("59056155")
def test_a_served_history_keeps_its_faults_and_servers(release, tmp_path, capsys):
    unpack(RELEASED / release / "students.tar.xz", tmp_path, "bob/labs/25_raft_project")

    assert labkit(["check-history", str(tmp_path / "history-25-1.jsonl"), "--model", "kv"]) == 1
    assert capsys.readouterr().out.splitlines()[-5:] == [
        "line 7: fault: crash n2",
        "line 8: fault: restart n2",
        "line 11: fault: isolate n1",
        "lines 12 and 13: put('new') on 'x' by c5, answered by n3",
        "lines 14 and 15: get() = 'café' on 'x' by c6, answered by n1",
    ]
