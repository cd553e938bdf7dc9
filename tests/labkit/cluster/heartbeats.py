"""A running cluster whose nodes send heartbeats."""

from collections.abc import Iterator

import pytest

from labkit.cluster import Cluster
from labkit.nodes.handles.program import LocalProgram
from tests.testkit import cluster_programs as p
from tests.testkit.cluster_runs import make

PROGRAM = LocalProgram(vars(p))


@pytest.fixture
def beats() -> Iterator[Cluster]:
    """A cluster of three nodes that send heartbeats."""
    with make(p.Beat, 3) as cluster:
        yield cluster
