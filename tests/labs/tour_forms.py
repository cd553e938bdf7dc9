"""Type requests into the client form of a lab's tours, and print each one that makes a handler raise.

Run it as ``python -m tests.labs.tour_forms 09``. A process can import the tours of only one lab.
"""

import sys
from collections.abc import Iterator
from itertools import product
from typing import Any

from grading.authoring.tours import program_of, tours_of
from grading.content.course import open_lab
from labkit.course.tour import Tour
from labkit.figures.cluster_panel.client_form import ClientForm
from labkit.figures.cluster_panel.form_rules import FormRules
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.simulator.simulation import Simulation


def fitting(rule: Any) -> Any:
    """Return a value that fits a rule."""
    if isinstance(rule, set):
        return max(rule, key=str)
    if isinstance(rule, list | tuple):
        return tuple(map(fitting, rule))
    return "x" if rule is str else 1


def problems(tour: Tour, program: LocalProgram) -> Iterator[str]:
    clients = [
        name for name in Simulation(program, tour.system).trace.nodes if name not in tour.system.node_ids
    ]
    if not clients:
        return
    client = clients[0]
    form = ClientForm({client: []}, tour.example, FormRules(tour.operations))
    if form.request(client, form.prefilled()[client], []) != tour.example:
        yield "the form does not accept its example"

    calls = set()
    for name, rules in tour.operations.items():
        keys, values = ([str(fitting(rule)), "", "x", "-7", clients[-1]] for rule in rules)
        if not form.request(client, (name, keys[0], values[0]), []):
            yield f"the form accepts no {name}"
        for key, value in [*product(keys[:1], values), *product(keys, values[:1])]:
            calls.add(form.request(client, (name, key, value), []))
    for call in filter(None, calls):
        run = Simulation(program, tour.system).run(1_000)
        run.invoke(client, *call)
        if violation := run.run(2_500).violation:
            yield f"{call}: {violation.what}"


if __name__ == "__main__":
    lab = open_lab(sys.argv[1])
    solved = LocalProgram(program_of(lab).load().namespace)
    for each in tours_of(lab):
        for problem in problems(each, solved):
            print(f"{each.name}: {problem}")
