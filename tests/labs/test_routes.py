"""Every route in ``labs/README.md`` works with only the answers that are written along it."""

import re
from collections.abc import Iterator

import pytest

from grading.content.course import CourseLab, open_lab
from grading.content.source_cells import Part
from labkit.course.checking.runner import check_bundle
from labkit.course.program.answers import earlier_labs
from labkit.loading.bundle import Bundle
from tests.labs.routes import PAGE, description
from tests.testkit.course_files import NOTEBOOKS

ROUTES = ("15 minutes", "An evening", "The essentials", "Projects", "Everything")


def steps(route: str) -> Iterator[tuple[CourseLab, Part, list[str], list[str]]]:
    """Each notebook on a route, the checks that the learner runs in it, and all exercises solved by then."""
    links = re.findall(
        r"/(\w+\.ipynb)\)( up to exercise [\d.]+\d| without its| and run)?", description(route)
    )
    solved: list[str] = []
    for name, limit in [(name, "") for name in NOTEBOOKS] if route == "Everything" else links:
        lab = open_lab(name[:2])
        part = lab.parts[lab.number_of(name)]
        checks = list(part.of_kind("check"))
        if limit:
            checks = checks[: checks.index(limit.split()[-1]) + 1] if "up to" in limit else []
        solved = [*solved, *(id for id in checks if id in lab.exercises)]
        yield lab, part, checks, solved


def program(lab: CourseLab, solved: list[str]) -> Bundle:
    """The program of a learner who has solved exactly these exercises."""
    earlier = [open_lab(id) for id in earlier_labs(lab.lab.given_source)]
    answers = [lab.solution(id) for id in lab.exercises if id in solved]
    bases = tuple((one.id, program(one, solved)) for one in earlier)
    return Bundle(lab.lab.given_source, (*lab.submitted(), *answers), bases)


@pytest.mark.slow
@pytest.mark.parametrize("route", ROUTES)
def test_a_notebook_uses_only_answers_from_earlier_on_the_route(route: str) -> None:
    found = list(steps(route))
    assert found
    for _, part, _, solved in found:
        code = "\n".join(cell.text for cell in part.cells if cell.is_code)
        used = re.findall(r"\d+\.\d+", " ".join(re.findall(r"use_answers\((.*?)\)", code, flags=re.DOTALL)))
        assert [id for id in used if id not in solved] == [], part.name


@pytest.mark.parametrize("route", ["An evening", pytest.param("The essentials", marks=pytest.mark.slow)])
def test_checks_pass_although_the_route_skips_exercises(route: str) -> None:
    """Run where a route stops in the middle of a notebook, or builds on another lab."""
    passed = []
    for lab, part, checks, solved in steps(route):
        if earlier_labs(lab.lab.given_source) or checks != list(part.of_kind("check")):
            for id in checks:
                report = check_bundle(lab.lab, program(lab, solved), id, budget="soak")
                statuses = {verdict.status for verdict in report.verdicts}
                assert statuses - {"not exercised"} == {"passed"}, str(report)
                passed.append(id)
    assert {"An evening": "1.7", "The essentials": "7.C"}[route] in passed


def test_the_short_route_reaches_the_explorer_before_any_exercise() -> None:
    ((_, part, _, solved),) = steps("15 minutes")
    assert solved == []
    assert "sections 1 and 2" in description("15 minutes")
    end = next(n for n, cell in enumerate(part.cells) if re.search(r"^# ## 3\.", cell.text, re.MULTILINE))
    assert not [cell for cell in part.cells[:end] if cell.kind in ("exercise", "check")]
    assert any("explorer" in cell.text.lower() for cell in part.cells[:end] if cell.kind == "run")


def test_only_the_labs_that_the_page_names_run_code_from_other_labs() -> None:
    labs = map(open_lab, sorted({name[:2] for name in NOTEBOOKS}))
    found = {lab.id: ids for lab in labs if (ids := earlier_labs(lab.lab.given_source))}
    assert found == {"07": ["04", "05", "06"], "10": ["09"], "22": ["10"]}


def test_lab_00_is_the_first_link() -> None:
    assert re.findall(r"\]\(([^)]+)\)", PAGE)[0] == "00_start_here/00_start_here.ipynb"
