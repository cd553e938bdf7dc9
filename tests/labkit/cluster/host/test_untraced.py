"""An untraced server's storage stays small, and survives a crash in any write."""

from contextlib import closing

from labkit.cluster.host import untraced
from labkit.cluster.host.untraced import StorageFile


def test_compaction_keeps_the_latest_values(tmp_path, monkeypatch):
    monkeypatch.setattr(untraced, "COMPACTION_BYTES", 100)
    with closing(StorageFile(tmp_path / "n1")) as storage:
        storage.save({"vote": "n2"})
        for term in range(100):
            storage.save({"term": term})
    assert (tmp_path / "n1").stat().st_size < 150
    with closing(StorageFile(tmp_path / "n1")) as storage:
        assert storage.load({}) == {"vote": "n2", "term": 99}


def test_a_partly_written_save_is_lost_as_a_whole(tmp_path):
    path = tmp_path / "n1"
    with closing(StorageFile(path)) as storage:
        storage.save({"term": 1})
        start = path.stat().st_size
        storage.save({"term": 2, "vote": "n2"})
    data = path.read_bytes()
    for end in range(start, len(data)):
        path.write_bytes(data[:end])
        with closing(StorageFile(path)) as storage:
            storage.save({"log": ()})
        with closing(StorageFile(path)) as storage:
            assert storage.load({}) == {"term": 1, "log": ()}
