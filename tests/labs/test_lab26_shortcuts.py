"""Lab 26: a program that bypasses the log or store, or omits the feature under test, fails that check."""

import subprocess
import sys

import pytest

from grading.content.course import ROOT

REFERENCE = (ROOT / "grading/labs/26_sharded_store_project/programs/reference.py").read_text(encoding="utf-8")
UNREPLICATED = """
def start_without_log(self):
    self.configs, self.sessions, self.values = [Config()], {}, {}
    self.log = types.SimpleNamespace(is_leader=True)

def answer_at_once(self, source, message):
    if not isinstance(message, ClientRequest):
        return
    command = message.command
    if isinstance(self, Controller):
        self.apply(0, command)
        return
    result, writes = evaluate(command, {key: self.values.get(key) for key in command.keys})
    self.values.update(writes)
    self.send(source, ClientReply(command.sequence, result))

import types
CLASS.on_start, CLASS.on_message = start_without_log, answer_at_once
"""
NEVER_STARTED = REFERENCE.replace(
    'self.log.start(self)\n        self.set_timer("tick"', 'self.set_timer("tick"'
)
STATIC = REFERENCE.replace("config.number != self.config.number + 1", "self.config.number")
NO_TRANSACTIONS = REFERENCE + "\nShardServer.begin = lambda self, transaction: None\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "check", "cause"),
    [
        (REFERENCE + UNREPLICATED.replace("CLASS", "ShardServer"), "static_costs", "no ShardStore"),
        (REFERENCE + UNREPLICATED.replace("CLASS", "Controller"), "stale_controller", "ReplicatedLog"),
        (NEVER_STARTED, "static_shards", "has not started its log"),
        (STATIC, "latency_during_migration", "shards really move"),
        (NO_TRANSACTIONS, "isolation", "progress"),
    ],
    ids=["no store", "no log", "log not started", "no migration", "no transactions"],
)
def test_a_shortcut_fails(tmp_path, source, check, cause):
    path = tmp_path / "sharded_store.py"
    path.write_text(source, encoding="utf-8")
    command = [sys.executable, "-m", "grading", "project", "try", "26", str(path), "--check", check]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 1
    assert cause in result.stdout
