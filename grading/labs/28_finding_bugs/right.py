"""Right answers for lab 28, designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("28.1", variant="a named rule for each kind of pair")
def find_anomaly(history):
    appends = {op.value: op for op in history if op.f == "append"}
    reads = [op for op in history if op.f == "read" and op.returned is not None]

    def before(one, other):
        return one.returned is not None and one.returned < other.invoked

    for read in reads:
        index = {value: i for i, value in enumerate(read.result)}
        if len(index) < len(read.result) or not index.keys() <= appends.keys():
            return "a duplicate or an invented value"
        for other in reads:
            if any(a != b for a, b in zip(read.result, other.result, strict=False)):
                return "incompatible orders"
            if before(read, other) and len(other.result) < len(read.result):
                return "the list got shorter"
        for value, append in appends.items():
            if before(append, read) and value not in index:
                return "a lost append"
            if before(read, append) and value in index:
                return "a value from the future"
            if any(before(append, appends[v]) for v in read.result[: index.get(value)]):
                return "reordered appends"
    return None


@answer("28.1", variant="a cycle in a dependency graph")
def find_anomaly(history):
    from graphlib import CycleError, TopologicalSorter

    appends = {op.value: op.invoked for op in history if op.f == "append"}
    graph = TopologicalSorter()
    for op in history:
        graph.add(op.invoked, *(one.invoked for one in history if one.returned and one.returned < op.invoked))
        if op.result is None:
            continue
        if not set(op.result) <= set(appends):
            return "an invented value"
        chain = [appends[value] for value in op.result] + [op.invoked]
        for index in range(1, len(chain)):
            graph.add(chain[index], chain[index - 1])
        for value in set(appends) - set(op.result):
            graph.add(appends[value], op.invoked)
    try:
        graph.prepare()
    except CycleError:
        return "a cycle"
    return None


@answer("28.2", variant="memory equals disk, and committed prefixes agree")
def find_violation(servers):
    for one in servers:
        if one.log != one.saved_log:
            return "unsaved entries"
        for other in servers:
            both = min(one.commit, other.commit)
            if one.log[:both] != other.log[:both]:
                return "disagreement"
    return None


@answer("28.2", variant="log matching within a view, and a saved committed prefix")
def find_violation(servers):
    for one in servers:
        if one.commit > len(one.saved_log):
            return "a committed entry is not saved"
        for other in servers:
            differ = any(a != b for a, b in zip(one.log, other.log, strict=False))
            if differ and one.normal_view == other.normal_view:
                return "two logs of one view differ"
    return None


@answer("28.2", variant="every possible view change keeps the committed entries")
def find_violation(servers):
    for absent in servers:
        quorum = [server for server in servers if server.id != absent.id]
        best = max(quorum, key=lambda server: (server.normal_view, len(server.saved_log)))
        if any(best.saved_log[: one.commit] != one.log[: one.commit] for one in servers):
            return f"a view change without {absent.id} loses an entry"
    return None


@answer("28.3", variant="independent random steps")
def nemesis(seed):
    rng = Random(seed)
    steps = []
    for _ in range(140):
        one, other = rng.sample(SERVERS, 2)
        client = rng.choice(CLIENTS)
        operations = [("append", client), ("append", client), ("read", client)]
        faults = [("crash", one), ("partition", one), ("partition", one, client), ("cut", one, other)]
        steps.append(rng.choice(operations + faults + [("restart", one), ("heal",)] * 2))
        steps.append(("wait", rng.choice([10, 50, 100, 400])))
    steps += [("restart", server) for server in SERVERS]
    return [*steps, ("heal",), ("wait", 2000), ("read", "c1"), ("wait", 500)]


@answer("28.3", variant="a moving partition, with lists as steps and fractional waits")
def nemesis(seed):
    rng = Random(seed)
    steps = []
    for _ in range(10):
        steps += [["heal"], ["partition", rng.choice(SERVERS), rng.choice(CLIENTS)]]
        steps += [[rng.choice(["append", "read"]), client] for client in CLIENTS]
        steps.append(["wait", rng.uniform(100, 1200)])
    return tuple(steps)


@answer("28.3", variant="rolling crashes, from the seeded global generator")
def nemesis(seed):
    import random

    random.seed(seed)
    steps = []
    for server in random.choices(SERVERS, k=12):
        steps += [("crash", server), ("append", "c1"), ("read", "c2")]
        steps += [("wait", random.randint(100, 900)), ("restart", server)]
    return steps


@answer("28.3", variant="cuts, reboots and late messages during operations")
def nemesis(seed):
    rng = Random(seed)
    steps = []
    for _ in range(25):
        one, other = rng.sample(SERVERS, 2)
        faults = [
            [("heal",), ("partition", one)],
            [("heal",), ("partition", one, rng.choice(CLIENTS))],
            [("crash", one), ("restart", one)],
            [("cut", one, other)],
            [("release",), (rng.choice(["hold", "copy"]), one, other, rng.choice(["Prepare", "StartView"]))],
        ]
        steps += [("append", rng.choice(CLIENTS)), ("wait", rng.choice([5, 15, 25])), *rng.choice(faults)]
        steps += [("read", rng.choice(CLIENTS)), ("wait", rng.choice([20, 500, 900]))]
    return steps


@answer("28.4", variant="one backup never gets the entry")
def schedule_for_d():
    steps = [("cut", "n1", "n3"), ("append", "c2"), ("wait", 50), ("partition", "n1")]
    return [*steps, ("crash", "n2"), ("restart", "n2"), ("read", "c2"), ("wait", 900)]


@answer("28.5", variant="both clients lengthen the old log with reads")
def schedule_for_h():
    steps = [("partition", "n2", "n3"), ("read", "c1"), ("read", "c2"), ("wait", 1100)]
    steps += [("crash", "n1"), ("heal",), ("append", "c1"), ("wait", 100)]
    return [*steps, ("crash", "n2"), ("restart", "n1"), ("wait", 1000), ("read", "c1"), ("wait", 500)]


@answer("28.6", variant="a restart resets the commit number, in exactly 25 steps")
def schedule_for_i():
    steps = [("partition", "n1"), ("copy", "n2", "n3", StartView), ("wait", 1000)]
    steps += [("append", "c1"), ("wait", 500), ("crash", "n2"), ("crash", "n3"), ("restart", "n3")]
    steps += [("release",), ("heal",), ("wait", 1000), ("read", "c1")]
    return steps + [("wait", 50)] * 13


@answer("28.4", variant="extends the worked example of a failover")
def schedule_for_d():
    reboots = [("crash", "n2"), ("crash", "n3"), ("restart", "n1"), ("restart", "n3")]
    return [*failover, ("append", "c1"), ("wait", 100), *reboots, ("read", "c2"), ("wait", 990)]


@answer("28.5", variant="extends the worked example of a stale read")
def schedule_for_h():
    steps = stale_read
    steps += [("read", "c1"), ("wait", 1100), ("heal",), ("crash", "n2")]
    return [*steps, ("wait", 800), ("read", "c2"), ("wait", 400)]
