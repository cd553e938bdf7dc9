"""The names of the members' logs, and reading a log to its end."""

import re
from types import SimpleNamespace

import pytest

from labkit.cluster import Cluster, members
from labkit.cluster.host import record
from labkit.loading.bundle import Bundle
from labkit.nodes.system import System

ODD_IDS = ["a", "A", "eu/west", "10.0.0.1:80", "aux", "com1", "..", "what?", "n1\n", "é", "x" * 300]
COUNTER = """
from labkit import Node

class Counter(Node):
    def on_start(self):
        self.starts = self.storage.get("starts", ()) + (self.id,)
        self.storage.save(starts=self.starts)
"""


def test_every_id_has_its_own_portable_log_name():
    names = [record.log_name(id) for id in ODD_IDS]
    assert len(set(names)) == len(ODD_IDS)
    assert [name for name in names if not re.fullmatch(r"[a-z0-9]{1,40}\.log", name)] == []
    assert not {"aux.log", "com1.log"}.intersection(names)
    assert record.log_name("n1") == "n1.log"


@pytest.mark.slow
def test_a_node_whose_id_is_not_a_file_name_restarts_from_its_storage():
    with Cluster(Bundle(COUNTER), System.of(["eu/west:1"], "Counter"), launcher="subprocess") as cluster:
        cluster.crash("eu/west:1")
        cluster.restart("eu/west:1")
        assert cluster.observe("eu/west:1")["starts"] == ("eu/west:1",) * 2


@pytest.mark.parametrize("torn", [b"", b"\x96\x01"])
def test_all_rows_of_a_killed_node_are_read_whatever_the_chunk_size(tmp_path, monkeypatch, torn):
    import msgpack

    rows = [(at, "start", "n1", None, b"x" * at, 0, 0) for at in range(12)]
    log = tmp_path / "n1.log"
    log.write_bytes(b"".join(map(msgpack.packb, rows)) + torn)
    for size in range(len(msgpack.packb(rows[-1])), log.stat().st_size + 2):
        monkeypatch.setattr(record, "READ_BYTES", size)
        monkeypatch.setattr("labkit.cluster.members.READ_BYTES", size)
        member = members.LiveMember("n1", "", str(log))
        member.process = SimpleNamespace(read=record.read, end=lambda: None)
        assert member.reap(99) == member.rows == rows
