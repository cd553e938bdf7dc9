"""Hidden checks for lab 27c: more random cases of the same sizes."""

from __future__ import annotations

from checks.c_file_system.clones import try_random_plans
from checks.c_file_system.primary import try_random_appends
from checks.c_file_system.reader import try_random_files
from checks.c_file_system.system import try_outages
from checks.c_file_system.versions import try_random_versions

from labkit import checks
from labkit.testing import Program


@checks("27.6", "stale replicas are detected under random schedules", points=2)
def chunk_versions_in_random_schedules(program: Program) -> None:
    try_random_versions(program, 25)


@checks("27.7", "acknowledged records survive random schedules", points=2)
def appends_in_random_schedules(program: Program) -> None:
    try_random_appends(program, 25)


@checks("27.8", "random files are read correctly", points=1)
def reader_on_random_files(program: Program) -> None:
    try_random_files(program, 60)


@checks("27.9", "clone plans are correct in random clusters", points=1)
def clones_in_random_clusters(program: Program) -> None:
    try_random_plans(program, 80)


@checks("27.F", "the file system survives further outages", points=2)
def file_system_in_more_outages(program: Program) -> None:
    try_outages(program, 8)
