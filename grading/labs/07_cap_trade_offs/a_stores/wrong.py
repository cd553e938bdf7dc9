"""Lab 07, part a: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 7.1 -------------------------------------------------------------------------------------------


@answer("7.1", misconception="each client counts for itself", rejected_by="values_differ")
def make_workload(clients, keys, each):
    work = {}
    for client in clients:
        calls = [(keys[n // 2 % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"value {n}") if n % 2 else ("read", key) for key, n in calls]
    return work


@answer("7.1", misconception="id and number, glued together", rejected_by="values_differ")
def make_workload(clients, keys, each):
    work = {}
    for client in clients:
        calls = [(keys[n // 2 % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"{client}{n}") if n % 2 else ("read", key) for key, n in calls]
    return work


@answer("7.1", misconception="to each client its own key", rejected_by="everybody_touches_everything")
def make_workload(clients, keys, each):
    work = {}
    for place, client in enumerate(clients):
        key = keys[place % len(keys)]
        work[client] = [("write", key, f"{client}.{n}") if n % 2 else ("read", key) for n in range(each)]
    return work


@answer("7.1", misconception="even calls are reads, and even calls are tea", rejected_by="everybody_touches_everything")
def make_workload(clients, keys, each):
    work = {}
    for client in clients:
        calls = [(keys[n % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"{client}.{n}") if n % 2 else ("read", key) for key, n in calls]
    return work


@answer("7.1", misconception="first write everything, then read it", rejected_by="kinds_are_mixed")
def make_workload(clients, keys, each):
    work = {}
    for client in clients:
        calls = [(keys[n % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"{client}.{n}") if n < each // 2 else ("read", key) for key, n in calls]
    return work


@answer("7.1", misconception="some write and some read", rejected_by="everybody_touches_everything")
def make_workload(clients, keys, each):
    work = {}
    for place, client in enumerate(clients):
        calls = [(keys[n % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"{client}.{n}") if place % 2 else ("read", key) for key, n in calls]
    return work


@answer("7.1", misconception="each counts pairs of calls", rejected_by="calls_have_their_form")
def make_workload(clients, keys, each):
    work = {client: [] for client in clients}
    for client in clients:
        for n in range(each):
            key = keys[n % len(keys)]
            work[client] += [("write", key, f"{client}.{n}"), ("read", key)]
    return work


@answer("7.1", misconception="number and id, glued together", rejected_by="values_differ")
def make_workload(clients, keys, each):
    work = {}
    for client in clients:
        calls = [(keys[n // 2 % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"{n}{client}") if n % 2 else ("read", key) for key, n in calls]
    return work


@answer("7.1", misconception="a hundred numbers are enough for each", rejected_by="values_differ")
def make_workload(clients, keys, each):
    work = {}
    for place, client in enumerate(clients):
        calls = [(keys[n // 2 % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"€{100 * place + n}") if n % 2 else ("read", key) for key, n in calls]
    return work


@answer(
    "7.1",
    misconception="nobody has more than ten clients",
    rejected_by="values_differ",
)
def make_workload(clients, keys, each):
    work = {}
    for place, client in enumerate(clients):
        calls = []
        for n in range(each):
            key = keys[n // 2 % len(keys)]
            calls.append(("read", key) if n % 2 else ("write", key, str(10 * n + place)))
        work[client] = calls
    return work


@answer(
    "7.1",
    misconception="there is time for more than four calls a key",
    rejected_by="everybody_touches_everything",
)
def make_workload(clients, keys, each):
    return {c: [("read", keys[n // 6 % len(keys)]) if n % 2 else ("write", keys[n // 6 % len(keys)], f"{c}.{n}") for n in range(each)] for c in clients}


@answer(
    "7.1",
    misconception="first write each key, then read each",
    rejected_by="kinds_are_mixed",
)
def make_workload(clients, keys, each):
    work = {}
    for c in clients:
        work[c] = []
        for n in range(each):
            key = keys[n % len(keys)]
            work[c].append(("read", key) if n // len(keys) % 2 else ("write", key, f"{c}.{n}"))
    return work


# -- 7.2 -------------------------------------------------------------------------------------------


@answer("7.2", misconception="any level that holds will do", rejected_by="level_of_a_fresh_history")
def level(self):
    if check_sessions(self.history, ("RYW", "MR")):
        return "session"
    if check_causal(self.history):
        return "causal"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_linearizable(self.history, Register()):
        return "linearizable"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer("7.2", misconception="linearizable or eventual", rejected_by="level_of_weaker_histories")
def level(self):
    if check_linearizable(self.history, Register()):
        return "linearizable"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer("7.2", misconception="causal is stronger than sequential", rejected_by="level_of_weaker_histories")
def level(self):
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_causal(self.history):
        return "causal"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_sessions(self.history, ("RYW", "MR")):
        return "session"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer("7.2", misconception="what was not refuted holds", rejected_by="level_with_unknown_verdicts")
def level(self):
    if check_linearizable(self.history, Register()).violation is None:
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH).violation is None:
        return "sequential"
    if check_causal(self.history).violation is None:
        return "causal"
    if check_sessions(self.history, ("RYW", "MR")).violation is None:
        return "session"
    return "eventual" if check_convergence(self.contents).violation is None else "nothing"


@answer("7.2", misconception="a session has all four guarantees", rejected_by="session_is_two_guarantees")
def level(self):
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_causal(self.history):
        return "causal"
    if check_sessions(self.history):
        return "session"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer("7.2", misconception="a session is to read what one wrote", rejected_by="session_is_two_guarantees")
def level(self):
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_causal(self.history):
        return "causal"
    if check_sessions(self.history, ("RYW",)):
        return "session"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer("7.2", misconception="in the end every store converges", rejected_by="level_of_the_weakest")
def level(self):
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_causal(self.history):
        return "causal"
    if check_sessions(self.history, ("RYW", "MR")):
        return "session"
    return "eventual"


@answer("7.2", misconception="replicas that differ are not consistent", rejected_by="level_of_a_fresh_history")
def level(self):
    if not check_convergence(self.contents):
        return "nothing"
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_causal(self.history):
        return "causal"
    return "session" if check_sessions(self.history, ("RYW", "MR")) else "eventual"


# -- 7.3 -------------------------------------------------------------------------------------------


@answer("7.3", misconception="available means that somebody is answered", rejected_by="places_under_a_partition")
def place(self):
    if any(percent >= 90 for _, percent in self.answered):
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    if self.peace_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else '-'}"


@answer("7.3", misconception="on average is good enough", rejected_by="places_under_a_partition")
def place(self):
    shares = [percent for _, percent in self.answered]
    if sum(shares) / len(shares) >= 90:
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    if self.peace_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else '-'}"


@answer("7.3", misconception="who is not available must be consistent", rejected_by="places_under_a_partition")
def place(self):
    partition = "A" if min(percent for _, percent in self.answered) >= 90 else "C"
    if self.peace_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else '-'}"


@answer("7.3", misconception="one run says both", rejected_by="places_in_peace")
def place(self):
    if all(percent >= 90 for _, percent in self.answered):
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    if self.cut_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else '-'}"


@answer("7.3", misconception="what is fast is L", rejected_by="places_in_peace")
def place(self):
    if all(percent >= 90 for _, percent in self.answered):
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else 'C'}"


@answer("7.3", misconception="what is not C is L", rejected_by="places_in_peace")
def place(self):
    if all(percent >= 90 for _, percent in self.answered):
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    return f"P{partition}/E{'C' if self.peace_level == 'linearizable' else 'L'}"


@answer(
    "7.3",
    misconception="a partition has two sides",
    rejected_by="places_under_a_partition",
)
def place(self):
    if self.answered[0][1] >= 90 and self.answered[-1][1] >= 90:
        p = "A"
    else:
        p = "C" if self.cut_level == "linearizable" else "-"
    e = "C" if self.peace_level == "linearizable" else "L" if self.latency_ms < self.trip_ms else "-"
    return f"P{p}/E{e}"


@answer(
    "7.1",
    misconception="calls come in pairs",
    rejected_by="calls_have_their_form",
)
def make_workload(clients, keys, each):
    work = {client: [] for client in clients}
    for client in clients:
        for n in range(each // 2):
            key = keys[n % len(keys)]
            work[client] += [("read", key), ("write", key, f"{client}.{n}")]
    return work


@answer(
    "7.1",
    misconception="a client is called c and a number",
    rejected_by="values_differ",
)
def make_workload(clients, keys, each):
    work = {}
    for client in clients:
        calls = [(keys[n // 2 % len(keys)], n) for n in range(each)]
        work[client] = [("write", key, f"{client[1:]}.{n}") if n % 2 else ("read", key) for key, n in calls]
    return work


@answer(
    "7.1",
    misconception="a client has fewer than a thousand operations",
    rejected_by="values_differ",
)
def make_workload(clients, keys, each):
    return {
        client: [
            ("write", keys[n // 2 % len(keys)], str(1000 * c + n)) if n % 2 else ("read", keys[n // 2 % len(keys)])
            for n in range(each)
        ]
        for c, client in enumerate(clients)
    }


@answer(
    "7.2",
    misconception="a search that ran out of budget shows sequential consistency",
    rejected_by="level_with_unknown_verdicts",
)
def level(self):
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH).verdict != "violation":
        return "sequential"
    if check_causal(self.history):
        return "causal"
    if check_sessions(self.history, ("RYW", "MR")):
        return "session"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer(
    "7.2",
    misconception="an empty history satisfies no model",
    rejected_by="level_of_a_fresh_history",
)
def level(self):
    if not self.history:
        return "nothing"
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_causal(self.history):
        return "causal"
    if check_sessions(self.history, ("RYW", "MR")):
        return "session"
    return "eventual" if check_convergence(self.contents) else "nothing"


@answer(
    "7.3",
    misconception="only the first two sides count",
    rejected_by="places_under_a_partition",
)
def place(self):
    if self.answered[0][1] >= 90 and self.answered[1][1] >= 90:
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    if self.peace_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else '-'}"


@answer(
    "7.2",
    misconception="the session checker needs only the successful operations",
    rejected_by="level_of_weaker_histories",
)
def level(self):
    h = self.history
    tests = [("linearizable", lambda: check_linearizable(h, Register())),
             ("sequential", lambda: check_sequential(h, Register(), budget=SEARCH)),
             ("causal", lambda: check_causal(h)),
             ("session", lambda: check_sessions([op for op in h if op.outcome == "ok"], ("RYW", "MR"))),
             ("eventual", lambda: check_convergence(self.contents))]
    return next((name for name, test in tests if test()), "nothing")
