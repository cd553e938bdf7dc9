"""An interpreter for printed schedule questions, which shares no code with the kit's."""

import copy
import re
from textwrap import dedent
from types import SimpleNamespace

from labkit.course.study.question_format import Listing, Table


class PrintedModel:
    """Runs the listing and the table of nodes in a question's body. A state is (variables, sent messages)."""

    def __init__(self, body, properties):
        table = next(block for block in body if isinstance(block, Table))
        code = next(block for block in body if isinstance(block, Listing)).code
        self.properties = {name: compile(expression, "", "eval") for name, _, expression in properties}
        self.roles = {id: role for role, ids, _ in table.rows for id in ids.split(", ")}
        self.names = {id: id for id in self.roles}
        self.groups = {f"{r}s": [id for id in self.roles if self.roles[id] == r] for r in self.roles.values()}
        variables = {id: {} for id in self.roles}
        for _, ids, assignments in table.rows:
            for id in ids.split(", "):
                exec(assignments, dict(self.names), variables[id])
        self.start = variables, frozenset()
        self.handlers = {}
        for handler in re.split(r"\n(?=\S)", code):
            header, lines = handler.split("\n", 1)
            signature, _, guard = header.removesuffix(":").partition(" if ")
            role, _, event, *parameters = re.findall(r"\w+", signature)
            program = f"if {guard or True}:\n{lines}"
            self.handlers[role, event] = parameters, compile(dedent(program), "", "exec")
            if event[0].isupper():
                self.names[event] = lambda *values, event=event: (event, values)

    def steps(self, state):
        """Return every step as (node, event, sender, values), including those whose condition is false."""
        local = [(id, e, None, ()) for id in self.roles for r, e in self.handlers if r == self.roles[id]]
        return [step for step in local if step[1].islower()] + list(state[1])

    def after(self, state, step):
        assert step in self.steps(state), step
        (variables, messages), (node, event, sender, values) = state, step
        parameters, program = self.handlers[self.roles[node], event]
        sent = set(messages)

        def send(to, message):
            sent.update((id, message[0], node, message[1]) for id in ([to] if isinstance(to, str) else to))

        others = [id for id in self.groups[self.roles[node] + "s"] if id != node]
        scope = {"me": node, "sender": sender, "others": others, "send": send} | self.names | self.groups
        scope |= copy.deepcopy(variables[node]) | dict(zip(parameters, values, strict=True))
        exec(program, scope)
        return variables | {node: {name: scope[name] for name in variables[node]}}, frozenset(sent)

    def violated(self, state):
        nodes = {id: SimpleNamespace(me=id, **variables) for id, variables in state[0].items()}
        scope = nodes | {name: [nodes[id] for id in ids] for name, ids in self.groups.items()}
        return [name for name, expression in self.properties.items() if not eval(expression, scope)]

    def parse(self, line):
        """Read a line of an answer key as a step."""
        if found := re.match(r"\d+\. (\w+) receives (\w+)\((.*?)\) from (\w+)", line):
            return found[1], found[2], found[4], eval(f"tuple([{found[3]}])")
        found = re.match(r"\d+\. (\w+) (?:runs (\w+)|crashes and restarts)", line)
        return found[1], found[2] or "restart", None, ()

    def shortest(self):
        """Return the length of the shortest violation, by a breadth-first search without any reduction."""
        level, seen, length = [self.start], set(), 0
        while level:
            length += 1
            successors = (self.after(state, step) for state in level for step in self.steps(state))
            following = []
            for state in successors:
                if (key := (repr(state[0]), state[1])) not in seen:
                    if self.violated(state):
                        return length
                    seen.add(key)
                    following.append(state)
            level = following
        return None
