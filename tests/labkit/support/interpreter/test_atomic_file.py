"""A file is replaced completely or not at all, and no temporary file remains."""

from contextlib import suppress

from labkit.support.interpreter.atomic_file import open_atomic


def test_an_interrupted_write_leaves_only_the_old_file(tmp_path):
    path = tmp_path / "new folder" / "grades.csv"
    with open_atomic(path) as file:
        file.write(b"old")
    with suppress(KeyboardInterrupt), open_atomic(path) as file:
        file.write(b"new")
        raise KeyboardInterrupt
    assert [one.read_bytes() for one in path.parent.iterdir()] == [b"old"]


def test_the_target_of_a_link_is_not_overwritten(tmp_path):
    link, target = tmp_path / "link", tmp_path / "target"
    target.write_text("old")
    link.symlink_to(target)
    with open_atomic(link, "w", encoding="utf-8") as file:
        file.write("new")
    assert (link.read_text(), target.read_text()) == ("new", "old")
