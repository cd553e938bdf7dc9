"""The commands with which the cluster panel injects faults and sends client requests.

The widget sends a command's name and arguments, and the method ``_do_NAME`` carries it out.
"""

import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.figures.cluster_panel.client_form import ClientForm
from labkit.figures.cluster_panel.presets import cuts_of_ring, groups_of


@dataclass
class Commands:
    """Applies commands to `cluster`, and appends each to `actions` as a line of Python.

    A line refers to the cluster by its variable in the notebook, or by `default_name` if it has none.
    A *preset* is a ready-made partition of `nodes`, such as one that isolates ``leader()``. `link` has the
    values of the sliders that set the delay and loss rate of all links.
    """

    cluster: Any
    nodes: tuple[str, ...]
    form: ClientForm
    leader: Callable[[], str]
    default_name: str
    actions: list[str] = field(default_factory=list)
    link: dict[str, float] = field(default_factory=lambda: {"delay_ms": 10.0, "loss": 0.0})

    @property
    def cuts(self) -> frozenset[tuple[str, str]]:
        """The (source, destination) links that are currently cut."""
        return frozenset(self.cluster.network.cuts)

    def run(self, name: str, arguments: Sequence[Any]) -> None:
        """Run a command, as in ``run("node", ["crash", "n1"])``. Ignore an unknown command."""
        if handler := getattr(self, f"_do_{name}", None):
            handler(*arguments)

    def _do_node(self, action: str, name: str) -> None:
        if action in ("crash", "restart", "pause", "resume") and name in self.cluster.trace.nodes:
            getattr(self.cluster, action)(name)
            self._record(f"{action}({name!r})")

    def _do_link(self, a: str, b: str) -> None:
        """Cycle a link through four states: up, cut both ways, cut from a to b, cut from b to a."""
        forward = (a, b)
        backward = (b, a)
        both = {forward, backward}
        states = [set(), both, {forward}, {backward}]
        current = states.index(both & self.cuts)
        next_state = states[(current + 1) % len(states)]
        self._set_cuts((self.cuts - both) | next_state)

    def _do_heal(self) -> None:
        self._set_cuts(wanted=())

    def _do_preset(self, name: str) -> None:
        if name == "ring":
            self._set_cuts(cuts_of_ring(self.nodes))
        elif name in ("isolate", "split", "bridge"):
            self._set_cuts(wanted=())
            groups = groups_of(name, self.nodes, self.leader())
            self.cluster.partition(*groups)
            self._record("partition(" + ", ".join(map(str, groups)) + ")")

    def _do_tune(self, name: str, value: float) -> None:
        """Apply a slider to all links. A delay becomes a range around the slider's value."""
        if name in self.link:
            self.link[name] = float(value)
            setting = (value * 0.5, value * 1.5) if name == "delay_ms" else value
            self.cluster.set_link(**{name: setting})
            self._record(f"set_link({name}={setting})")

    def _do_invoke(self, client: str, operation: str, key: str, value: str) -> None:
        call = self.form.request(client, (operation, key, value), self.cluster.history.operations)
        if call:
            self.cluster.invoke(client, *call)
            self._record(f"invoke({client!r}, " + ", ".join(map(repr, call)) + ")")

    def _set_cuts(self, wanted: Iterable[tuple[str, str]]) -> None:
        """Cut exactly the `wanted` links. ``heal`` restores all links, so some may need to be cut again."""
        wanted = frozenset(wanted)
        already_cut = self.cuts
        to_restore = already_cut - wanted
        if to_restore:
            self.cluster.heal()
            self._record("heal()")
            already_cut = frozenset()
        for source, destination in sorted(wanted - already_cut):
            self.cluster.cut(source, destination)
            self._record(f"cut({source!r}, {destination!r})")

    def _record(self, call: str) -> None:
        self.actions.append(f"{self._variable_name()}.{call}  # at {self.cluster.now_ms:.0f} ms")

    def _variable_name(self) -> str:
        """Return the name of the notebook variable that holds the cluster, or the default."""
        variables = vars(sys.modules["__main__"]).copy()
        for name, value in variables.items():
            if value is self.cluster and not name.startswith("_"):
                return name
        return self.default_name
