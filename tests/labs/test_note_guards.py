"""Guards in the given code, which the notes state as rules: each run is safe only with its guard."""

from types import SimpleNamespace

import pytest

from grading.authoring.notes import Reference, reference_of
from grading.authoring.scripted_run import ScriptedRun
from grading.content.course import open_lab

pytestmark = pytest.mark.slow


def executed_without_a_new_view(program: Reference) -> set[str]:
    """The faulty n2 skips its new-view message. Return what correct replicas execute at number 1."""
    given = SimpleNamespace(**program.namespace)
    replicas = dict.fromkeys(("n1", "n2", "n3", "n4"), "Replica")
    run = ScriptedRun(program, {"c1": "Asker"} | replicas, clients="c1")
    run.send("c1", "n1 n3 n4", given.asked("c1", 1, "x"))
    run.deliver("Request", "c1", "n1 n3 n4")
    run.deliver("PrePrepare", "n1", "n3 n4")
    run.deliver("Prepare", "n3 n4", "n1 n3 n4")
    run.deliver("Commit", "n3 n4", "n1")
    run.fire("n3 n4", "patience")

    other = given.asked("c1", 2, "y")
    run.send("n2", "n3 n4", given.PrePrepare(1, 1, other))
    run.send("n2", "n3 n4", given.Commit(1, 1, given.digest(other)))
    run.deliver("PrePrepare", "n2", "n3 n4")
    run.deliver("Commit", "n2", "n3 n4")
    if run.nodes["n3"].sent_to("n4", given.Prepare).view == 1:
        run.deliver("Prepare", "n3 n4", "n3 n4")
        run.deliver("Commit", "n3 n4", "n3 n4")
    return {request.text for id in ("n1", "n3", "n4") for request in run.state(id)["book"][:1]}


@pytest.mark.lab("11")
def test_a_pbft_backup_votes_only_in_a_view_that_has_started():
    program = reference_of(open_lab("11"))
    assert executed_without_a_new_view(program) == {"x"}
    on_timeout = 'case "patience":\n                self.leave()'
    starts_at_once = program.edited(on_timeout, on_timeout + "; self.is_active, self.orders = True, {}")
    assert executed_without_a_new_view(starts_at_once) == {"x", "y"}


def is_lost_record_acknowledged(program: Reference) -> bool:
    """b1 leads twice, and b3 fetches from it only the first time. b3 then leads, and z is truncated."""
    brokers = dict.fromkeys(("b1", "b2", "b3"), "Broker")
    producers = dict.fromkeys(("c1", "c2"), "Producer")
    run = ScriptedRun(program, brokers | producers | {"ctrl": "Controller"}, clients="c1 c2")

    def replicate(leader: str, followers: str) -> None:
        for _ in range(2):
            run.round_trip("Fetch", "Fetched", followers, leader)

    def depose(leader: str) -> None:
        run.fire("ctrl", ("silence", leader))
        run.deliver("Lead", "ctrl", "b1 b2 b3")

    run.invoke("c1", "produce", "all", "x")
    run.deliver("Produce", "c1", "b1")
    replicate("b1", "b3")
    depose("b1")
    replicate("b2", "b1 b3")
    run.fire("b1")
    run.deliver("Alive", "b1", "ctrl")
    depose("b2")
    run.invoke("c2", "produce", "all", "z")
    run.deliver("Produce", "c2", "b1")
    replicate("b1", "b2")
    depose("b1")
    replicate("b3", "b1 b2")
    assert [run.state(id)["log"] for id in brokers] == [(), (), ()]
    return bool(run.nodes["b1"].all_sent_to("c2"))


@pytest.mark.lab("13")
def test_a_kafka_broker_forgets_its_followers_offsets_in_a_new_epoch():
    program = reference_of(open_lab("13"))
    assert not is_lost_record_acknowledged(program)
    remembers = 'self.offsets = getattr(self, "offsets", {})'
    assert is_lost_record_acknowledged(program.edited("self.offsets: dict[NodeId, int] = {}", remembers))


def current_replicas_after_a_late_clone(program: Reference) -> dict[str, list[bytes]]:
    """An order for version 2 arrives in the lease of version 3. Return each listed replica's records."""
    servers = dict.fromkeys(("cs1", "cs2", "cs3", "cs4"), "Chunkserver")
    run = ScriptedRun(program, {"master": "CloningMaster", "c1": "GfsClient"} | servers, clients="c1")

    def report(live: str) -> None:
        run.fire(live, "report")
        run.deliver("ChunkReport", live, "master")

    def begin_append(record: str, replicas: str) -> None:
        run.invoke("c1", "append", "log", record)
        run.deliver("FindPrimary", "c1", "master")
        run.round_trip("SetVersion", "VersionRecorded", "master", replicas)
        run.deliver("ChunkLease", "master", "cs1")
        run.deliver("PrimaryFound", "master", "c1")

    def finish_append(secondaries: str) -> None:
        run.deliver("RecordAppend", "c1", "cs1")
        run.round_trip("WriteChunk", "ChunkWritten", "cs1", secondaries)
        (result,) = run.deliver("AppendResult", "cs1", "c1")
        assert result.status == "ok"

    report("cs1 cs2 cs3")
    begin_append("A", "cs1 cs2 cs3")
    finish_append("cs2 cs3")
    run.wait(program.namespace["CHUNK_LEASE_MS"])
    report("cs1 cs2 cs4")
    run.fire("master", "clone")
    run.round_trip("SetVersion", "VersionRecorded", "master", "cs1 cs2")
    run.wait(program.namespace["GFS_RETRY_MS"])
    begin_append("B", "cs1 cs2")
    run.deliver("CloneChunk", "master", "cs1")
    if run.nodes["cs1"].all_sent_to("cs4"):
        run.deliver("InstallReplica", "cs1", "cs4")
    finish_append("cs2")

    report("cs1 cs2 cs4")
    run.invoke("c1", "read", "log")
    (found,) = run.round_trip("FindChunks", "ChunksFound", "c1", "master")
    ((handle, listed),) = found.locations
    chunks = {id: dict(run.state(id)["replicas"])[handle].data for id in listed}
    return {id: list(program.call("read_records", (chunk,))) for id, chunk in chunks.items()}


@pytest.mark.lab("27")
def test_a_gfs_chunkserver_clones_only_the_version_in_the_order():
    program = reference_of(open_lab("27"))
    complete = {"cs1": [b"A", b"B"], "cs2": [b"A", b"B"]}
    assert current_replicas_after_a_late_clone(program) == complete
    any_version = program.edited("target) if replica and replica.version == version:", "target) if replica:")
    assert current_replicas_after_a_late_clone(any_version) == complete | {"cs4": [b"A"]}
