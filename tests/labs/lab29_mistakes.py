"""Mistakes in the designs of lab 29's ``right.py``, as (name, design, edits)."""

PAXOS = "textbook Paxos"
BACKOFF = "Paxos with random backoff"
ROLES = "Paxos with role objects"
RAFT = "Raft with one entry"
ROTATING = "a rotating coordinator"

MISTAKES = [
    (
        "never adopts a value",
        PAXOS,
        [("self.own_value if highest.vote is None else highest.vote", "self.own_value")],
    ),
    ("adopts any reported value", PAXOS, [("promise: promise.voted", "promise: promise.vote is not None")]),
    (
        "adopts from the last promise only",
        PAXOS,
        [("max(self.promises.values(), key=lambda promise: promise.voted)", "message")],
    ),
    (
        "reports the promised ballot as the vote's",
        PAXOS,
        [
            (
                "Promise(ballot, self.voted, self.vote)",
                "Promise(ballot, self.voted if self.vote is None else ballot, self.vote)",
            )
        ],
    ),
    (
        "accepts despite a promise",
        PAXOS,
        [("Accept(ballot, value) if ballot >= self.promised", "Accept(ballot, value)")],
    ),
    ("promises a lower ballot", PAXOS, [("Prepare(ballot) if ballot >= self.promised", "Prepare(ballot)")]),
    (
        "accepting is no promise",
        PAXOS,
        [
            (
                "self.promised, self.voted, self.vote = ballot, ballot, value",
                "self.voted, self.vote = ballot, value",
            ),
            ("promised=ballot, voted", "voted"),
        ],
    ),
    ("duplicate promises count", PAXOS, [("self.promises[source]", "self.promises[len(self.promises)]")]),
    (
        "duplicate acceptances count",
        PAXOS,
        [("self.accepts.add(source)", "self.accepts.add(len(self.accepts))")],
    ),
    (
        "promises of an earlier ballot count",
        PAXOS,
        [("Promise(ballot) if ballot == self.ballot", "Promise(ballot) if self.ballot")],
    ),
    (
        "acceptances of an earlier ballot count",
        PAXOS,
        [("Accepted(ballot) if ballot == self.ballot and", "Accepted(ballot) if")],
    ),
    (
        "a retry keeps the old promises",
        PAXOS,
        [
            (
                "None\n        self.promises, self.accepts = {}, set()\n        self.to_all",
                "None\n        self.accepts = set()\n        self.to_all",
            )
        ],
    ),
    ("ballots tie", PAXOS, [("(self.round, self.id), None", '(self.round, ""), None')]),
    ("a late promise changes the value", PAXOS, [(" and self.value is None:", ":")]),
    ("replies with its own value", PAXOS, [("self.decision = self.value", "self.decision = self.own_value")]),
    ("the promise is not saved", PAXOS, [("                self.storage.save(promised=ballot)\n", "")]),
    (
        "the vote is not saved",
        PAXOS,
        [
            (
                "                self.storage.save(promised=ballot, voted=ballot, vote=value)\n",
                "                self.storage.save(promised=ballot)\n",
            )
        ],
    ),
    ("the vote's ballot is not restored", PAXOS, [('self.storage.get("voted", (0, ""))', '(0, "")')]),
    ("a ballot is reused after a restart", PAXOS, [("        self.storage.save(round=self.round)\n", "")]),
    (
        "promises before saving",
        PAXOS,
        [
            (
                "                self.storage.save(promised=ballot)\n"
                "                self.send(source, Promise(ballot, self.voted, self.vote))\n",
                "                self.send(source, Promise(ballot, self.voted, self.vote))\n"
                "                self.storage.save(promised=ballot)\n",
            )
        ],
    ),
    (
        "accepts before saving",
        PAXOS,
        [
            (
                "                self.storage.save(promised=ballot, voted=ballot, vote=value)\n"
                "                self.send(source, Accepted(ballot))\n",
                "                self.send(source, Accepted(ballot))\n"
                "                self.storage.save(promised=ballot, voted=ballot, vote=value)\n",
            )
        ],
    ),
    (
        "the majority leaves out the node itself",
        PAXOS,
        [("len(nodes) > (len(self.peers) + 1) // 2", "len(nodes) > len(self.peers) // 2")],
    ),
    (
        "waits for all nodes",
        PAXOS,
        [("len(nodes) > (len(self.peers) + 1) // 2", "len(nodes) > len(self.peers)")],
    ),
    ("no retry", PAXOS, [('self.set_timer("retry", 100, 200)', "pass")]),
    (
        "adopts any reported value, random back-off",
        BACKOFF,
        [("last: last[0])", "last: last[1] is not None)")],
    ),
    (
        "a learner adds up different ballots",
        ROLES,
        [
            ("self.votes[message.number].add", "self.votes[message.value].add"),
            ("len(self.votes[message.number])", "len(self.votes[message.value])"),
        ],
    ),
    ("votes for a candidate that is behind", RAFT, [(" and message.stamp >= self.stamp", "")]),
    (
        "the vote for a leader is not restored",
        RAFT,
        [
            (
                "        self.role, self.own_value, self.decision",
                "        self.voted_for = None\n        self.role, self.own_value, self.decision",
            )
        ],
    ),
    (
        "commits an old term's entry (Figure 8)",
        RAFT,
        [
            (
                "self.stamp, self.value = self.term, self.own_value",
                "self.stamp, self.value = self.stamp or self.term, self.own_value",
            )
        ],
    ),
    ("an old leader is not told", RAFT, [("self.send(source, Stale(self.term))", "pass")]),
    ("the coordinator ignores the stamps", ROTATING, [("max(self.estimates.values())[1]", "self.value")]),
]
