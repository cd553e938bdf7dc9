"""Test oracles for the questions of labs 07 to 11: consistency models, consensus and sessions."""

from functools import cache
from itertools import combinations, permutations, product

from labkit.consistency.causal import check_causal
from labkit.consistency.linearizability.check import check_linearizable
from labkit.consistency.models import KeyValue
from labkit.consistency.sequential import check_sequential
from labkit.nodes.history import Operation
from tests.grading.questions.printed_page import find, only
from tests.grading.questions.replication_oracles import closure


def drawn_history(drawing):
    """Read a figure's operations as (start, end, client, verb, register, value), sorted by start time."""
    history = []
    for left, right, y in drawing.boxes():
        start, end = (drawing.label_near((x, 0), r"\d+") for x in (left, right))
        client, label = (
            drawing.label_near((0, y), r"c\d"),
            drawing.label_near(((left + right) / 2, y), ".*=.*"),
        )
        assert f"{client}: {label} from time {start} to {end}." in drawing.description
        history.append((start, end, client, *find(r"(\w+) (\w)=(\d+)", label)))
    assert not {op[0] for op in history} & {op[1] for op in history}, "bars that touch are ambiguous"
    return sorted(history)


def has_legal_order(history, required, order=()):
    """Return whether `order` can be extended to a total order in which reads return the latest write.

    For each pair (a, b) in `required`, a must come before b.
    """
    remaining = [op for op in history if op not in order]
    state = {op[4]: op[5] for op in order if op[3] == "write"}
    return not remaining or any(
        has_legal_order(history, required, (*order, op))
        for op in remaining
        if not any((other, op) in required for other in remaining)
        and (op[3] == "write" or state.get(op[4], 0) == op[5])
    )


def strongest_model(history):
    real_time = {(a, b) for a, b in permutations(history, 2) if a[1] < b[0]}
    program = {(a, b) for a, b in combinations(history, 2) if a[2] == b[2]}
    assert program <= real_time, "a client runs one operation at a time"
    initial = [(-2, -1, "initial", "write", register, 0) for register in "xy"]
    writes = initial + [op for op in history if op[3] == "write"]
    source = {op: only(w for w in writes if w[4:] == op[4:]) for op in history if op[3] == "read"}
    assert not any(pair in real_time for pair in source.items()), "a read returns a value from the future"
    causal = closure([*program, *((w, read) for read, w in source.items()), *product(initial, history)])
    holds = {
        "linearizable": has_legal_order(history, real_time),
        "sequential": has_legal_order(history, program),
        "causal": not any(
            other[4] == read[4] and (write, other) in causal and (other, read) in causal
            for read, write in source.items()
            for other in writes
        ),
    }
    calls = [
        Operation(i, client, client, "put", key, value, None, "ok", start, end)
        if verb == "write"
        else Operation(i, client, client, "get", key, None, value or None, "ok", start, end)
        for i, (start, end, client, verb, key, value) in enumerate(history)
    ]
    for model, judgement in [
        ("linearizable", check_linearizable(calls, KeyValue())),
        ("sequential", check_sequential(calls, KeyValue())),
        ("causal", check_causal(calls)),
        ("causal", check_causal(calls, converging=True)),
    ]:
        assert judgement.verdict == ("ok" if holds[model] else "violation"), judgement
    return next((model for model in holds if holds[model]), "none of these")


def consistency_models(page):
    drawings = {drawing.label_near((0, 0), r"H\d"): drawing for drawing in page.drawings}
    return [strongest_model(drawn_history(drawings[find(r"(H\d)", prompt)])) for prompt in page.prompts]


def paxos_proposer(page):
    promised = {name: 0 if ballot == "none" else ballot for name, ballot, _, _ in page.rows()}
    votes = {name: (ballot, value) for name, _, ballot, value in page.rows() if ballot != "none"}
    new_ballot, own = find(r"starts ballot (\d+)\. It proposes its own value, (\w+),", page.text)
    delayed = find(r"Accept for ballot (\d+) with the value (\w+)", page.prompts[2])
    assert new_ballot > max(promised.values())
    assert all(promised[name] >= ballot for name, (ballot, _) in votes.items())
    proposals = {*votes.values(), delayed}
    assert len(dict(proposals)) == len(proposals), "a ballot has one value"
    for ballot, value in proposals:
        prepared = [name for name in promised if promised[name] >= ballot]
        assert any(
            max((votes[a] for a in quorum if a in votes and votes[a][0] < ballot), default=(0, value))[1]
            == value
            or any(a in votes and votes[a][0] >= ballot for a in quorum)
            for quorum in combinations(prepared, 3)
        ), f"no quorum can have let ballot {ballot} propose {value}"

    def proposal(quorum):
        return max((votes[name] for name in quorum if name in votes), default=(0, own))[1]

    return [
        proposal(find(r"from (A\d), (A\d) and (A\d)\.", page.prompts[0])),
        {proposal(quorum) for quorum in combinations(promised, 3)},
        {name for name in promised if not promised[name] > delayed[0]},
    ]


def drawn_logs(page):
    """Return each server's log, read from the figure, as a list of (index, term) pairs."""
    (drawing,) = page.drawings
    logs = {f"S{number}": [] for number in range(1, 6)}
    for left, right, y in sorted(drawing.boxes()):
        entry = tuple(drawing.label_near(((left + right) / 2, height), r"\d+") for height in (0, y))
        logs[drawing.label_near((0, y), r"S\d")].append(entry)
    for name, log in logs.items():
        assert log == list(enumerate(sorted(term for _, term in log), 1))
        assert f"{name}: {', '.join(str(term) for _, term in log)}." in drawing.description
    for one, other in combinations(logs.values(), 2):
        assert all(one[:index] == other[:index] for index, _ in {*one} & {*other}), "Log Matching"
    return logs


def voters(logs, candidate):
    """Return the servers that would vote for `candidate`, according to section 5.4.1 of the Raft paper."""
    index, term = logs[candidate][-1]
    return {s for s, log in logs.items() if term > log[-1][1] or (term == log[-1][1] and index >= len(log))}


def raft_election(page):
    logs = drawn_logs(page)
    winners = {s for s in logs for quorum in combinations(logs, 3) if set(quorum) <= voters(logs, s)}
    leader, follower = find(r"that (S\d) becomes the leader.* log to (S\d)", page.prompts[2])
    assert leader in winners
    sent, stored = [*logs[leader], (len(logs[leader]) + 1, 99)], logs[follower]
    for entry in sent:
        if entry not in stored:
            stored = [*stored[: entry[0] - 1], entry]
    assert leader not in page.options[1], "the last part would give away an answer"
    return [
        voters(logs, find(r"If (S\d)", page.prompts[0])),
        winners - {find(r"other than (S\d)", page.prompts[1])},
        len({*stored} & {*logs[follower]}),
    ]


def raft_commit(page):
    logs = drawn_logs(page)
    leader, term, known = find(r"(S\d) is the leader of term (\d+).* commit index was (\d+)", page.text)
    assert term >= max(log[-1][1] for log in logs.values())
    elected = {name: [entry for entry in log if entry[1] < term] for name, log in logs.items()}
    assert len(voters(elected, leader)) >= 3

    def on_a_majority():
        quorums = list(combinations(logs.values(), 3))
        return [entry for entry in logs[leader] if any(all(entry in log for log in q) for q in quorums)]

    def commit_index():
        index = max([known, *(index for index, created in on_a_majority() if created == term)])
        for name, log in logs.items():
            assert len(voters(logs, name)) < 3 or log[:index] == logs[leader][:index], "Leader Completeness"
        return index

    answers = [max(on_a_majority())[0], commit_index()]
    follower, length = find(
        r"(S\d) stores the leader's entries up to and including index (\d+)", page.prompts[2]
    )
    assert length <= len(logs[leader])
    assert logs[follower][:length] != logs[leader][:length], "the follower learns something new"
    logs[follower] = logs[leader][:length]
    return [*answers, commit_index()]


def client_sessions(page):
    log = page.rows()
    first = {}
    for index, client, number, command in log:
        assert log[first.setdefault((client, number), index) - 1][3] == command
        assert number == 1 or (client, number - 1) in first, "a client sends one command at a time"

    def counter_after(last):
        adds = [log[index - 1][3] for index in first.values() if index <= last and log[index - 1][3] != "get"]
        return find(r"initially (\d+)", page.text) + sum(find(r"add (\d+)", add) for add in adds)

    asked, last = (find(r"entry (\d+)", prompt) for prompt in page.prompts[1:])
    _, client, number, _ = log[asked - 1]
    assert first.get((client, number + 1), asked) >= asked, "an older command returns nothing"
    return [set(first.values()), counter_after(first[client, number]), counter_after(last)]


@cache
def byzantine_sizes(n):
    """Return the maximum number of Byzantine faults for `n` replicas, and the smallest safe quorum size."""

    def overlap(size):
        return len(set(range(size)) & set(range(n - size, n)))

    safe = [(f, size) for f in range(n) for size in range(1, n - f + 1) if overlap(size) > f]
    return min(safe, key=lambda pair: (-pair[0], pair[1]))


def pbft_quorums(page):
    n, f, view, primary = find(
        r"has (\d+) replicas.* f = (\d).* In view (\d+), the primary is (n\d)", page.text
    )
    backup, number, digest = find(r"Backup (n\d) .*? sequence number (\d+) with digest (d\d)", page.text)
    assert n == 3 * f + 1
    prepares = [(row, by, d) for row, by, *slot, d in page.rows() if slot == [view, number]]
    replies = page.columns(1)

    def prepared_after(counted):
        return next(
            last
            for last in range(1, len(page.rows()) + 1)
            if len({by for row, by, d in counted if row <= last and d == digest} - {primary, backup}) + 1
            >= 2 * f
        )

    def vouched_for(last):
        """Return whether the replies up to row `last` prove that a correct replica sent some result."""
        sent = {(by, result) for row, by, result in replies if row <= last}
        liars = {a for (a, _), (b, _) in combinations(sent, 2) if a == b}
        suspects = [set(s) for s in combinations((f"n{i + 1}" for i in range(n)), f) if liars <= set(s)]
        return any(all({by for by, r in sent if r == result} - s for s in suspects) for _, result in sent)

    first_votes = {by: (row, by, d) for row, by, d in reversed(prepares)}.values()
    return [
        only([prepared_after(prepares), prepared_after(first_votes)]),
        next(row for row, _, _ in replies if vouched_for(row)),
        byzantine_sizes(find(r"has (\d+) replicas", page.prompts[2])),
    ]
