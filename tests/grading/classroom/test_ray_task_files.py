"""The files that are sent to a Ray task."""

from grading.classroom import ray_workers
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location
from grading.classroom.reading.unread_files import other_files, unread_flag


def test_a_ray_task_sees_the_same_unread_work_as_a_local_run(tmp_path):
    here, there = tmp_path / "ada" / "lab", tmp_path / "task" / "lab"
    (here / "final").mkdir(parents=True)
    there.mkdir(parents=True)
    for name in ("a.ipynb", "a.ipynb.json", "final/a.ipynb", "data.json", "b.tar.gz"):
        (here / name).write_text("{}")
    for name, content in ray_workers._files(Location("ada", "lab", "90", here)).items():
        (there.parent / name).write_bytes(content)
    assert unread_flag(there) == unread_flag(here)
    assert unread_flag(there).startswith("a.ipynb.json, b.tar.gz, final was not read")
    assert other_files(there) == other_files(here) == ["a.ipynb.json", "b.tar.gz", "data.json", "final"]
    assert fingerprints.of_files(there) == fingerprints.of_files(here)


def test_a_project_in_a_folder_named_like_another_lab_keeps_its_python_files(tmp_path):
    folder = tmp_path / "01_final"
    folder.mkdir()
    empty = fingerprints.of_files(folder)
    (folder / "raft.py").write_text("x = 1")
    files = ray_workers._files(Location("ada", "25_raft_project", "25", folder))
    assert files["01_final/raft.py"] == b"x = 1"
    assert fingerprints.of_files(folder, "25_raft_project") != empty
    assert fingerprints.of_files(folder, "09_raft") == empty
