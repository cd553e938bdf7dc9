"""Lab 12's figure of a dependency graph."""

from labkit.testing import module_from
from tests.testkit.course_files import ROOT

Graph = module_from(ROOT / "labs/12_transactions/dependency_graph.py", {}).Graph
