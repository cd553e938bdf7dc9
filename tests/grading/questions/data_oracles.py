"""Test oracles for the questions of labs 12 and 13: sharding, transactions and streams."""

from functools import cache
from itertools import count, pairwise, permutations, product
from math import atan2, tau

from labkit.consistency.isolation import check_isolation
from labkit.nodes.history import Operation
from tests.grading.questions.printed_page import find, only


def hash_ring(page):
    tokens = {position: server for server, position in page.columns(0)}
    keys = dict(page.columns(1))
    joining = find(r"tokens at (\d+) and (\d+)", page.prompts[1])
    assert len({*tokens, *keys.values(), *joining}) == 14, "a key on a token is ambiguous"
    (drawing,) = page.drawings
    (x0, y0), *dots = drawing.circles()
    squares = [((left + right) / 2, y) for left, right, y in drawing.boxes()]
    drawn = {
        round(atan2(x - x0, y0 - y) / tau * 100) % 100: drawing.label_near((x, y), pattern)
        for points, pattern in [(squares, "[ABC]"), (dots, r"k\d")]
        for x, y in points
    }
    assert drawn == tokens | {position: key for key, position in keys.items()}

    def owners(ring):
        return {
            key: next(ring[p % 100] for p in count(start) if p % 100 in ring) for key, start in keys.items()
        }

    asked = find(r"does (\w) own", page.prompts[0])
    leaving, heir = find(r"that (\w) leaves\. Which keys does (\w) own", page.prompts[2])
    before, joined = owners(tokens), owners(tokens | dict.fromkeys(joining, "D"))
    left = owners({position: server for position, server in tokens.items() if server != leaving})
    return [
        {key for key in keys if before[key] == asked},
        {key for key in keys if before[key] != joined[key]},
        {key for key in keys if left[key] == heir},
    ]


@cache
def commit_states():
    """Return every reachable (decision, participant records) state of 2PC with three participants."""
    states, pending = set(), [("undecided", ("no record",) * 3)]
    while pending:
        decision, records = state = pending.pop()
        if state in states:
            continue
        states.add(state)
        if decision == "undecided":
            pending.append(("aborted", records))
            if set(records) == {"prepared"}:
                pending.append(("committed", records))
        for i, record in enumerate(records):
            following = ["prepared"] * (record == "no record") + [decision] * (decision != "undecided")
            pending += [(decision, (*records[:i], new, *records[i + 1 :])) for new in following]
    return states


def two_phase_commit(page):
    table = {name: tuple(records) for name, *records in page.rows()}
    assert set(table.values()) <= {records for _, records in commit_states()}

    def decisions(name, visible):
        return {
            d for d, records in commit_states() if all(records[i - 1] == table[name][i - 1] for i in visible)
        }

    def blocked(*visible):
        return {name for name in table if {"committed", "aborted"} <= decisions(name, visible)}

    return [
        blocked(find(r"P(\d) can reach nobody", page.prompts[0])),
        blocked(*find(r"P(\d) can ask P(\d)", page.prompts[1])),
        {name for name in table if "committed" in decisions(name, (1, 2, 3))},
    ]


def isolation_anomalies(page):
    names = page.tables[0].header[1:]
    steps = [
        (name, *find(r"(\w+) (\w)(\d+)", cell))
        for _, *cells in page.rows()
        for name, cell in zip(names, cells, strict=True)
        if cell
    ]
    writes = [(name, key) for name, verb, key, _ in steps if verb == "write"]
    assert len(set(writes)) == len(writes), "an intermediate version would allow G1b"
    gaps = {("write", "write", 1): "ww", ("write", "read", 0): "wr", ("read", "write", 1): "rw"}
    edges = {}
    for (a, verb, key, version), (b, then, other, later) in permutations(steps, 2):
        if a != b and key == other and (verb, then, later - version) in gaps:
            edges.setdefault((a, b), set()).add(gaps[verb, then, later - version])
    anomalies = {
        ["G1c" if "wr" in kinds else "G0", "G-single", "G2", "G2"][kinds.count("rw")]
        for size in (2, 3)
        for cycle in permutations(names, size)
        for kinds in product(*(edges.get(pair, ()) for pair in pairwise([*cycle, cycle[0]])))
    }

    def possible(execution):
        latest = dict.fromkeys("xyz", 0)
        for _, verb, key, version in execution:
            latest[key] += verb == "write"
            if version != latest[key]:
                return False
        return True

    assert possible(steps)
    serial = any(possible(sorted(steps, key=lambda s: order.index(s[0]))) for order in permutations(names))
    assert serial == (not anomalies)
    final_reads = [("end", "read", key, sum(k == key for _, k in writes)) for key in "xyz"]
    calls = []
    for i, name in enumerate([*names, "end"]):
        done = tuple(
            ("append", key, version) if verb == "write" else ("r", key, tuple(range(1, version + 1)))
            for by, verb, key, version in steps + final_reads
            if by == name
        )
        asked = tuple((f, key, value if f == "append" else None) for f, key, value in done)
        calls.append(Operation(i, name, name, "txn", None, asked, done, "ok", i, 10 + i))
    anomaly = only(anomalies or {"no anomaly"})
    judgement = check_isolation(calls)
    assert judgement if serial else judgement.reason.startswith(f"not serializable: {anomaly}"), judgement
    return [{f"{a} to {b}" for a, b in edges}, anomaly]


def high_watermark(page):
    log = set(range(find(r"its log has (\d+) records", page.text)))
    has = {name: set(range(offset)) for name, offset in page.columns(0)}
    isr, watermarks = set(has), []
    for _, description in page.rows(1):
        if "removes" in description:
            isr.remove(find(r"removes (B\d)", description))
            assert len(isr) + 1 >= find(r"minimum size is (\d)", page.text)
        else:
            name, offset = find(r"(B\d) fetches from offset (\d+)", description)
            assert has[name] <= set(range(offset)) <= log
            has[name] = set(range(offset))
        watermarks.append(sum(all(record in has[name] for name in isr) for record in log))
    successor = find(r"(B\d) becomes the leader", page.prompts[1])
    assert successor in isr
    return [tuple(watermarks), len(log - has[successor])]


def event_time_windows(page):
    bound, lateness = find(r"so far minus (\d+)\..* allowed lateness is (\d+)", page.text)
    events = page.columns()
    start, end = only(find(r"\[(\d+), (\d+)\)", prompt) for prompt in page.prompts[1:])

    def watermark(last):
        return max((time - bound for row, time, _ in events if row <= last), default=-1)

    overdue = {row: watermark(row - 1) - (time // 10 + 1) * 10 for row, time, _ in events}
    assert lateness not in overdue.values(), "systems differ at exactly the allowed lateness"
    dropped = {row for row in overdue if overdue[row] > lateness}
    sums = [
        sum(amount for row, time, amount in events[:last] if start <= time < end and row not in dropped)
        for last, _, _ in events
        if watermark(last) >= end
    ]
    assert sums[0], "an empty window is not published"
    return [dropped, sums[0], sums[-1]]
