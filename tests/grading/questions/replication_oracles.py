"""Test oracles for the questions of labs 01 to 06: retries, clocks, membership, quorums and CRDTs."""

import re
from functools import cache
from itertools import combinations, count, pairwise, product

from tests.grading.questions.printed_page import find, only


def closure(edges):
    """Return the transitive closure of an acyclic relation."""
    pairs = set(edges)
    while longer := {(a, d) for a, b in pairs for c, d in pairs if b == c} - pairs:
        pairs |= longer
    assert all(a != b for a, b in pairs), "the order has a cycle"
    return pairs


def rpc_retries(page):
    arrivals, incarnation = [], 0
    for step, sent, outcome in page.rows():
        if "restarts" in outcome:
            incarnation += 1
        elif "arrives" in outcome:
            arrivals.append((step, incarnation, *find(r"request (\d+): add (\d+)", sent)))
    assert [number for _, _, number, _ in arrivals] == sorted(number for _, _, number, _ in arrivals)
    executions = {
        "no duplicate detection": arrivals,
        "only in memory": {arrival[1:] for arrival in arrivals},
        "atomically": {arrival[2:] for arrival in arrivals},
    }
    return [
        only(sum(each[-1] for each in executed) for words, executed in executions.items() if words in prompt)
        for prompt in page.prompts
    ]


def space_time(page):
    """Return each process's events, the messages by name, and the happened-before relation."""
    (drawing,) = page.drawings
    processes = {"P1": [], "P2": [], "P3": []}
    for centre in sorted(drawing.circles()):
        processes[drawing.label_near((0, centre[1]), r"P\d")].append(drawing.label_near(centre, "[a-z]"))
    messages = {name: (a, b) for name, a, b in re.findall(r"(m\d) from (\w) to (\w)", page.text)}
    drawn = [tuple(drawing.label_near(end, "[a-z]") for end in arrow) for arrow in drawing.arrows()]
    assert sorted(drawn) == sorted(messages.values())
    assert all(tail[0] < head[0] for tail, head in drawing.arrows())
    assert len({event for message in drawn for event in message}) == 2 * len(drawn)
    for name, events in processes.items():
        assert f"{name} has the events {', '.join(events)}." in drawing.description
    lines = list(processes.values())
    return lines, messages, closure([*drawn, *(pair for line in lines for pair in pairwise(line))])


def vector_clocks(page):
    lines, _, before = space_time(page)
    first, second, third = (find(r"event ([a-z])\b", prompt) for prompt in page.prompts)

    @cache
    def longest_chain(event):
        return 1 + max((longest_chain(a) for a, b in before if b == event), default=0)

    return [
        longest_chain(first),
        tuple(sum(e == second or (e, second) in before for e in line) for line in lines),
        {e for line in lines for e in line if e != third and not {(e, third), (third, e)} & before},
    ]


def consistent_cuts(page):
    lines, messages, before = space_time(page)
    consistent = {}
    for lengths in product(*(range(len(line) + 1) for line in lines)):
        cut = {event for line, length in zip(lines, lengths, strict=True) for event in line[:length]}
        if all(a in cut for a, b in before if b in cut):
            consistent[lengths] = cut

    def ending_at(events):
        return tuple(line.index(event) + 1 for line, event in zip(lines, events, strict=True))

    snapshot = consistent[ending_at(find(r"last events are (\w), (\w) and (\w)", page.prompts[1]))]
    wanted = set(find(r"both (\w) and (\w)", page.prompts[2]))
    return [
        {name for name, *events in page.rows() if ending_at(events) in consistent},
        {name for name, (send, receive) in messages.items() if send in snapshot and receive not in snapshot},
        min((lengths for lengths, cut in consistent.items() if wanted <= cut), key=sum),
    ]


def swim_updates(page):
    statuses = ["alive", "suspect", "dead"]
    own = find(r"SWIM group is in incarnation (\d+)", page.text)
    heard = {name: [(int(n), 0)] for name, n in re.findall(r"(n\d) is alive in incarnation (\d+)", page.text)}
    overriding = set()
    for row, about, status, incarnation in page.rows():
        if about == "n1":
            assert incarnation <= own, "only n1 creates its incarnations"
            own += status != "alive" and incarnation == own
            continue
        claim = (incarnation, statuses.index(status))
        if all(claim > earlier for earlier in heard[about]):
            overriding.add(row)
        heard[about].append(claim)
    return [overriding, statuses[max(heard[find(r"status of (n\d)", page.prompts[1])])[1]], own]


def view_changes(page):
    running = {(f"n{number}", 0) for number in range(1, 5)}
    primary, backup = ((name, 0) for name in find(r"primary (n\d) and backup (n\d)", page.text))
    acknowledged, changes = True, set()

    def next_view():
        idle = min(running - {primary, backup}, default=None)
        if primary in running:
            return primary, backup if backup in running else idle
        return (backup, idle) if acknowledged and backup in running else (primary, backup)

    for row, description in page.rows():
        name, action = find(r"(n\d) (\w+)", description)
        process = {each for each in running if each[0] == name}
        if action == "acknowledges":
            assert process == {primary}, "only a running primary acknowledges"
            acknowledged = True
        else:
            assert bool(process) == (action == "crashes")
            running ^= process or {(name, row)}
        if next_view() != (primary, backup):
            primary, backup = next_view()
            acknowledged = False
            changes.add(row)
            assert next_view() == (primary, backup), "one event causes at most one view change"
    return [changes, primary[0], backup[0] if backup else "nobody"]


def quorum_reads(page):
    n, w, r = find(r"N = (\d).* W = (\d) and R = (\d)", page.text)
    values = {0: find(r"the value (\w) and tag 0", page.text)}
    received = {f"n{number}": {0} for number in range(1, n + 1)}
    completed = 0
    for tag, value, replicas, outcome in page.rows():
        values[tag] = value
        for replica in replicas.split(", "):
            received[replica].add(tag)
        assert (outcome == "completed") == (len(replicas.split(", ")) >= w)
        completed = tag if outcome == "completed" else completed
    assert completed

    def read(replicas):
        return max(tag for replica in replicas for tag in received[replica])

    def reads(size):
        return {read(replicas) for replicas in combinations(received, size)}

    answers = [{values[tag] for tag in reads(r)}, next(k for k in count(1) if min(reads(k)) >= completed)]
    repaired = re.findall(r"n\d", page.prompts[2])
    assert len(repaired) == r == find(r"R = (\d)", page.prompts[2])
    for replica in repaired:
        received[replica].add(read(repaired))
    return [*answers, {values[tag] for tag in reads(r)}]


def observed_updates(page):
    """Map each replica to the updates that it has observed.

    An update is (step, replica, verb, argument, the steps in its causal past).
    """
    observed = {replica: set() for replica in "ABC"}
    for step, event in page.rows():
        replica, verb = find(r"(\w) (\w+)", event)
        if verb == "merges":
            observed[replica] |= observed[find(r"state of (\w)", event)]
        else:
            past = frozenset(update[0] for update in observed[replica])
            observed[replica].add((step, replica, verb, find(r"(\w+)\.$", event), past))
    return observed


def counter_merge(page):
    observed = observed_updates(page)

    def total(updates, verb, replicas="ABC"):
        return sum(amount for _, by, what, amount, _ in updates if what == verb and by in replicas)

    def value(updates):
        return total(updates, "increments") - total(updates, "decrements")

    assert {find(r"fter step (\d+)", prompt) for prompt in page.prompts} == {len(page.rows())}
    first, second = (observed[find(r" at (\w) after", prompt)] for prompt in page.prompts[:2])
    merging, other, asked = find(
        r"(\w) merges the state of (\w)\. What is the value at (\w)", page.prompts[2]
    )
    observed[merging] = observed[merging] | observed[other]
    return [tuple(total(first, "increments", by) for by in "ABC"), value(second), value(observed[asked])]


def or_set_merge(page):
    observed = observed_updates(page)
    initial = re.findall(r"(\w+) \(tag \d+\)", page.text)

    def elements(updates):
        """Return the OR-set's elements. Each has at least one add operation that no removal has observed."""
        adds = [(0, name) for name in initial] + [(u[0], u[3]) for u in updates if u[2] == "adds"]
        removes = [(name, past | {0}) for _, _, verb, name, past in updates if verb == "removes"]
        return {name for step, name in adds if not any(name == n and step in past for n, past in removes)}

    assert {find(r"fter step (\d+)", prompt) for prompt in page.prompts} == {len(page.rows())}
    asked = find(r" at (\w) after", page.prompts[0])
    return [elements(observed[asked]), elements(set().union(*observed.values()))]
