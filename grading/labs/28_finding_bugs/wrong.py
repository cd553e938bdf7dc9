"""Wrong answers for lab 28, each named after its misconception."""

from grading.authoring.answers import answer, edit

edit(
    "28.1",
    misconception="a timed-out append has failed",
    rejected_by="accepts_linearizable_histories",
    replace=[('op.f == "append"}', 'op.f == "append" and op.returned}')],
)
edit(
    "28.1",
    misconception="a timed-out append has succeeded",
    rejected_by="accepts_linearizable_histories",
    replace=[("op.returned is not None and op.returned <", "(op.returned or op.invoked) <")],
)
edit(
    "28.1",
    misconception="a timed-out append precedes the next operation of its client",
    rejected_by="accepts_linearizable_histories",
    replace=[
        ("if is_before and", "if (is_before or op.client == later.client and op.invoked < later.invoked) and")
    ],
)
edit(
    "28.1",
    misconception="operations take effect in order of response",
    rejected_by="accepts_linearizable_histories",
    replace=[("< later.invoked", "< (later.returned or 0)")],
)
edit(
    "28.1",
    misconception="the last read is the longest",
    rejected_by="accepts_linearizable_histories",
    replace=[
        ("max((read.result for read in reads), key=len, default=())", "reads[-1].result if reads else ()")
    ],
)


@answer("28.1", misconception="every history is an anomaly", rejected_by="accepts_linearizable_histories")
def find_anomaly(history):
    return "an anomaly"


edit(
    "28.1",
    misconception="returns False for a valid history",
    rejected_by="accepts_linearizable_histories",
    replace=[("return None", "return False")],
)
edit(
    "28.1",
    misconception="ignores duplicates",
    rejected_by="reports_impossible_lists",
    replace=[(" or longest.count(value) > 1", "")],
)
edit(
    "28.1",
    misconception="ignores invented values",
    rejected_by="reports_impossible_lists",
    replace=[("value not in appends or ", "")],
)
edit(
    "28.1",
    misconception="compares reads as sets",
    rejected_by="reports_impossible_lists",
    replace=[("read.result != longest[:len(read.result)]", "not set(read.result) <= set(longest)")],
)
edit(
    "28.1",
    misconception="ignores the real-time order of appends and later appends",
    rejected_by="reports_real_time_violations",
    replace=[("if is_before and", "if is_before and (op.f, later.f) != ('append', 'append') and")],
)
edit(
    "28.1",
    misconception="ignores the real-time order of appends and later reads",
    rejected_by="reports_real_time_violations",
    replace=[("if is_before and", "if is_before and (op.f, later.f) != ('append', 'read') and")],
)
edit(
    "28.1",
    misconception="ignores the real-time order of reads and later appends",
    rejected_by="reports_real_time_violations",
    replace=[("if is_before and", "if is_before and (op.f, later.f) != ('read', 'append') and")],
)
edit(
    "28.1",
    misconception="ignores the real-time order of reads and later reads",
    rejected_by="reports_real_time_violations",
    replace=[("if is_before and", "if is_before and (op.f, later.f) != ('read', 'read') and")],
)
edit(
    "28.1",
    misconception="orders only the operations of one client",
    rejected_by="reports_real_time_violations",
    replace=[("if is_before and", "if is_before and op.client == later.client and")],
)
edit(
    "28.1",
    misconception="a timed-out append may take effect before its invocation",
    rejected_by="reports_real_time_violations",
    replace=[("if is_before and", "if is_before and later.returned and")],
)
edit(
    "28.1",
    misconception="orders only adjacent places",
    rejected_by="reports_real_time_violations",
    replace=[("place > later_place", "0 < place - later_place <= 1")],
)
edit(
    "28.1",
    misconception="gives up on a long history",
    rejected_by="judges_long_histories",
    replace=[("    reads = [", "    if len(history) > 30:\n        return None\n    reads = [")],
)
edit(
    "28.2",
    misconception="a committed entry is on every disk",
    rejected_by="holds_on_the_correct_server",
    replace=[("< MAJORITY", "< 3")],
)
edit(
    "28.2",
    misconception="the disk of a crashed server does not count",
    rejected_by="holds_on_the_correct_server",
    replace=[("if other.saved_log", "if other.is_up and other.saved_log")],
)


@answer("28.2", misconception="every state is a violation", rejected_by="holds_on_the_correct_server")
def find_violation(servers):
    return "a violation"


@answer("28.2", misconception="uncommitted entries agree too", rejected_by="holds_on_the_correct_server")
def find_violation(servers):
    for a in servers:
        for b in servers:
            if a.log[: len(b.log)] != b.log[: len(a.log)]:
                return "a violation"
    return None


@answer("28.2", misconception="views differ by at most ten", rejected_by="holds_on_the_correct_server")
def find_violation(servers):
    for a in servers:
        for b in servers:
            if a.view > b.view + 10:
                return "a violation"
    return None


@answer("28.2", misconception="a later view has a longer log", rejected_by="holds_on_the_correct_server")
def find_violation(servers):
    for a in servers:
        for b in servers:
            if a.normal_view > b.normal_view and len(a.log) < len(b.log):
                return "a violation"
    return None


@answer(
    "28.2",
    misconception="no backup knows of more commits than its primary",
    rejected_by="holds_on_the_correct_server",
)
def find_violation(servers):
    for a in servers:
        for b in servers:
            if b.is_up and b.id == primary_of(a.view) and a.view == b.normal_view and a.commit > b.commit:
                return "a violation"
    return None


@answer(
    "28.2",
    misconception="a server in a later view has every committed entry",
    rejected_by="holds_on_the_correct_server",
)
def find_violation(servers):
    for a in servers:
        for b in servers:
            if b.view > a.view and len(b.log) < a.commit:
                return "a violation"
    return None


@answer(
    "28.2",
    misconception="logs match within a view, even during a view change",
    rejected_by="holds_on_the_correct_server",
)
def find_violation(servers):
    for a in servers:
        for b in servers:
            if a.view == b.view and a.log[: len(b.log)] != b.log[: len(a.log)]:
                return "a violation"
    return None


@answer(
    "28.2",
    misconception="a request has the same index in every log",
    rejected_by="holds_on_the_correct_server",
)
def find_violation(servers):
    for a in servers:
        for b in servers:
            if any(a.log.index(e) != b.log.index(e) for e in a.log if e in b.log):
                return "a violation"
    return None


edit(
    "28.2",
    misconception="counts copies in memory",
    rejected_by="invariant_exposes_d",
    replace=[
        ("other.saved_log", "other.log"),
        ("< MAJORITY", "< MAJORITY and all(one.commit for one in servers)"),
    ],
)
edit(
    "28.2",
    misconception="one disk is enough",
    rejected_by="invariant_exposes_d",
    replace=[("< MAJORITY", "< 1")],
)
edit(
    "28.2",
    misconception="compares only the lengths of logs",
    rejected_by="invariant_exposes_e",
    replace=[("other.saved_log[:server.commit] == committed", "len(other.saved_log) >= server.commit")],
)
edit(
    "28.2",
    misconception="examines only n1",
    rejected_by="invariant_exposes_e",
    replace=[("for server in servers:", "for server in servers[:1]:")],
)


@answer("28.2", misconception="compares only memory and disk", rejected_by="invariant_exposes_e")
def find_violation(servers):
    return "unsaved" if any(one.log != one.saved_log for one in servers) else None


edit(
    "28.3",
    misconception="ignores the seed",
    rejected_by="nemesis_exposes_f",
    replace=[("Random(seed)", "Random(1)")],
)
edit(
    "28.3",
    misconception="does not seed its generator",
    rejected_by="nemesis_exposes_f",
    replace=[("Random(seed)", "Random()")],
)
edit(
    "28.3",
    misconception="waits for too long",
    rejected_by="nemesis_exposes_f",
    replace=[('("wait", 2000)', '("wait", 29000)')],
)
edit(
    "28.3",
    misconception="forgets the comma of a tuple",
    rejected_by="nemesis_exposes_f",
    replace=[('("heal",)', '("heal")')],
)
edit(
    "28.3",
    misconception="never reads",
    rejected_by="nemesis_exposes_f",
    replace=[('["append", "read"]', '["append"]'), ('("read", "c1"), ', "")],
)
edit(
    "28.3",
    misconception="never waits for a failover",
    rejected_by="nemesis_exposes_f",
    replace=[("randint(10, 600)", "randint(1, 10)")],
)
edit(
    "28.3",
    misconception="never repairs a fault before the end",
    rejected_by="nemesis_exposes_f",
    replace=[("< 0.8", "< 0")],
)
edit(
    "28.3",
    misconception="lets the system recover after each fault",
    rejected_by="nemesis_exposes_g",
    replace=[("< 0.8", "< 1"), ("steps += repair", 'steps += repair + [("wait", 800)]')],
)
edit(
    "28.4",
    misconception="restarts the primary too",
    rejected_by="schedule_exposes_d",
    replace=[('("restart", "n2"),', '("restart", "n1"), ("restart", "n2"),')],
)
edit(
    "28.4",
    misconception="ends before the read returns",
    rejected_by="schedule_exposes_d",
    replace=[('("read", "c2"), ("wait", 100)', '("read", "c2")')],
)
edit(
    "28.4",
    misconception="loses an append that was never confirmed",
    rejected_by="schedule_exposes_d",
    replace=[
        ('("append", "c1"), ("wait", 100)', '("append", "c1"), ("wait", 1100)'),
        ("steps = [", 'steps = [("cut", "n1", "c1"), '),
    ],
)
edit(
    "28.4",
    misconception="uses 26 steps",
    rejected_by="schedule_exposes_d",
    replace=[('[("wait", 500)]', '[("wait", 500)] * 17')],
)
edit(
    "28.5",
    misconception="the old log is not longer",
    rejected_by="schedule_exposes_h",
    replace=[('("append", "c1"), ("append", "c1")', '("append", "c1")')],
)
edit(
    "28.5",
    misconception="lets the old primary catch up",
    rejected_by="schedule_exposes_h",
    replace=[('("crash", "n2"), ("heal",)', '("heal",), ("wait", 200), ("crash", "n2")')],
)
edit(
    "28.6",
    misconception="the backup has heard of the commit",
    rejected_by="schedule_exposes_i",
    replace=[('("wait", 45)', '("wait", 200)')],
)
edit(
    "28.6",
    misconception="holds the only StartView",
    rejected_by="schedule_exposes_i",
    replace=[('"copy"', '"hold"')],
)
edit(
    "28.6",
    misconception="never releases the duplicate",
    rejected_by="schedule_exposes_i",
    replace=[('[("release",)]', "[]")],
)
edit(
    "28.1",
    misconception="compares only operations that are close in time",
    rejected_by=("judges_random_histories", "judges_further_histories"),
    replace=[("if is_before and", "if is_before and later.invoked - op.returned <= 3 and")],
)
edit(
    "28.1",
    misconception="compares each read only with the previous one",
    rejected_by="judges_small_histories",
    replace=[
        (
            "read.result != longest[:len(read.result)]",
            "any(a != b for a, b in zip(read.result, reads[max(0, reads.index(read) - 1)].result))",
        )
    ],
)
edit(
    "28.1",
    misconception="compares lists as text",
    rejected_by="judges_small_histories",
    replace=[
        (
            "read.result != longest[:len(read.result)]",
            "not ' '.join(longest).startswith(' '.join(read.result))",
        )
    ],
)


@answer(
    "28.2", misconception="a log has a client's requests in order", rejected_by="holds_on_the_correct_server"
)
def find_violation(servers):
    for server in servers:
        numbers = [int(entry[7:]) for entry in server.log if entry.startswith("c1.read")]
        if numbers != sorted(numbers):
            return "out of order"
    return None


@answer("28.3", misconception="fifteen independent steps are enough", rejected_by="nemesis_exposes_f")
def nemesis(seed):
    rng = Random(seed)
    steps = []
    for _ in range(15):
        one, other = rng.sample(SERVERS, 2)
        client = rng.choice(CLIENTS)
        operations = [("append", client), ("append", client), ("read", client)]
        faults = [("crash", one), ("restart", one), ("partition", one), ("cut", one, other), ("heal",)]
        steps += [rng.choice(operations + faults), ("wait", rng.randint(10, 400))]
    steps += [("restart", server) for server in SERVERS]
    return [*steps, ("heal",), ("wait", 1000), ("read", "c1"), ("wait", 500)]
