"""The course map agrees with the notebooks, and the syllabi follow it."""

import re

import pytest

from grading.authoring.course_map import (
    BEGIN,
    BEGIN_ELECTIVES,
    END,
    course_map,
    elective_table,
    hours,
    write_map,
)
from labkit.course.files.lab import load_lab
from labkit.course.files.notebook_file import read_notebook
from labkit.course.files.prerequisites import ancestors, read_listing
from labkit.course.program.answers import earlier_labs
from labkit.support.errors import CourseError
from tests.labs.routes import PAGE, ROOT, description

FOLDERS = {path.name[:2]: path for path in sorted(ROOT.glob("labs/[0-9][0-9]_*"))}
LISTINGS = {id: read_listing(folder) for id, folder in FOLDERS.items()}
OPTIONAL = {
    "07": {"04", "06"},
    "14": {"12"},
    "15": {"04", "10"},
    "16": {"06"},
    "17": {"12"},
    "23": {"10"},
    "25": {"09", "10"},
    "27": {"07"},
}
"""Labs that a notebook calls helpful or unnecessary, or whose runs it replaces with recordings."""


def test_the_page_has_the_current_map():
    assert course_map(ROOT) in PAGE, "run python -m grading build"
    assert elective_table(ROOT) in PAGE.partition("## Routes")[2], "run python -m grading build"


def test_the_tree_links_each_lab_and_shows_all_its_prerequisites():
    items = re.findall(r"(?m)^( *)- \[(\d\d) .+\]\((\S+)\)(?: \(also needs (.+)\))?$", course_map(ROOT))
    assert sorted(item[1] for item in items) == [
        id for id, one in LISTINGS.items() if one.group != "elective"
    ]
    path = []
    for indent, id, link, others in items:
        path = [*path[: len(indent) // 2], id]
        assert ROOT / "labs" / link == min(FOLDERS[id].glob("*.ipynb"))
        assert {*path[-2:-1], *filter(None, others.split(", "))} == set(LISTINGS[id].requires)


def test_both_parts_are_regenerated_and_the_tree_has_only_required_electives(tmp_path):
    listings = {"01_needed": "", "02_optional": "", "03_basic": 'group = "core"\nrequires = ["01"]'}
    for name, listing in listings.items():
        folder = tmp_path / "labs" / name
        folder.mkdir(parents=True)
        (folder / f"{name}.ipynb").touch()
        (folder / "lab.toml").write_text(f'title = "{name[3:]}"\n{listing}')
    page = tmp_path / "labs" / "README.md"
    page.write_text(f"{BEGIN}\nstale\n{END}\n## Routes\n{BEGIN_ELECTIVES}\nstale\n{END}\nThe end.")
    write_map(tmp_path)
    before, after = page.read_text(encoding="utf-8").split("## Routes")
    names = r"needed|optional|basic|stale|The end"
    assert re.findall(names, before) == ["needed", "basic", "basic"]
    assert re.findall(names, after) == ["needed", "optional", "The end"]


@pytest.mark.parametrize("id", FOLDERS)
def test_the_prerequisites_are_those_that_the_notebooks_name(id):
    headers = "\n".join(read_notebook(path)[0].source for path in FOLDERS[id].glob("*.ipynb"))
    rows = re.sub(r"\]\(.*?\)", "", " ".join(re.findall(r"\| You need \|.*", headers)))
    named = {*re.findall(r"\b(\d\d)[a-g]?\b", rows), *earlier_labs(load_lab(id, ROOT).given_source)}
    direct = {one for choice in LISTINGS[id].choices for one in choice}
    assert direct <= named
    assert named - {id} - direct - ancestors(LISTINGS, direct) == OPTIONAL.get(id, set())
    assert hours(FOLDERS[id]) > 0


def test_hours_are_read_in_each_notation():
    assert [hours(FOLDERS[id]) for id in ("06", "07", "08", "13", "25")] == [5, 3.5, 5, 5.5, 18.5]


def test_the_readmes_state_the_current_total_hours():
    total = 10 * round(sum(map(hours, FOLDERS.values())) / 10)
    core = 5 * round(sum(hours(FOLDERS[id]) for id, one in LISTINGS.items() if one.group == "core") / 5)
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    assert f"About {total} hours of work, {core} of them in the core" in readme
    assert f"about {total} hours" in description("Everything")


@pytest.mark.parametrize("plan", ["With projects", "Without projects"])
def test_a_syllabus_fills_14_weeks_in_the_order_of_the_prerequisites(plan):
    section = (ROOT / "docs/syllabus.md").read_text(encoding="utf-8").split(f"## {plan}")[1].split("##")[0]
    weeks, taken, total = [], [], 0
    for first, last, labs, stated in re.findall(r"\| (\d+)(?: to (\d+))? \| .* \| (.*) \| (.*) \|", section):
        weeks += range(int(first), int(last or first) + 1)
        total += float(stated)
        assert float(stated) == sum(hours(FOLDERS[id]) for id in labs.split(", "))
        for id in labs.split(", "):
            assert LISTINGS[id].is_ready(taken), id
            taken.append(id)
    assert weeks == list(range(1, 15))
    route = description(f"A semester {plan.lower()}")
    assert f"about {5 * round(total / 5)} hours.** Labs {', '.join(taken[:-1])} and {taken[-1]}." in route


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ('requires = ["02"]', "no such lab"),
        ('requires = ["01"]', "cycle: 01 -> 01"),
        ("requires = [4]", "lists of strings"),
        ('group = "extra"', "group must be"),
        ("require = []", "'require'"),
        ("title =", "lab.toml is invalid"),
    ],
)
def test_a_mistake_in_a_listing_is_named(tmp_path, text, cause):
    folder = tmp_path / "labs" / "01_lab"
    folder.mkdir(parents=True)
    (folder / "01_lab.ipynb").touch()
    (folder / "lab.toml").write_text(text)
    with pytest.raises(CourseError, match=cause):
        course_map(tmp_path)
