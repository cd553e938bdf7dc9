"""Wrong designs for exercise 29.1, as edits of the reference solution.

`tests/labs/test_lab29.py` has mistakes in the designs of `right.py`.
"""

from grading.authoring.answers import edit

edit(
    "29.1",
    misconception="always proposes its own value",
    rejected_by="decides_without_faults",
    replace=[("max(reported)[1] if reported else self.own_value", "self.own_value")],
)

edit(
    "29.1",
    misconception="never answers",
    rejected_by="decides_without_faults",
    replace=[('self.on_timer("retry")', "pass")],
)

edit(
    "29.1",
    misconception="decides a value that nobody proposed",
    rejected_by="decides_without_faults",
    replace=[("= source, value", "= source, 'Ana'")],
)

edit(
    "29.1",
    misconception="times out before a round trip ends",
    rejected_by="decides_without_faults",
    replace=[("100, 200", "5")],
)

edit(
    "29.1",
    misconception="never retries",
    rejected_by="decides_among_competitors",
    replace=[('self.set_timer("retry", 100, 200)', "pass")],
)

edit(
    "29.1",
    misconception="retries at once after a rejection",
    rejected_by="decides_among_competitors",
    replace=[
        (
            "                self.round = max(self.round, promised[0])",
            "                self.round = max(self.round, promised[0])\n"
            "                if self.ballot and self.decision is None and promised > self.ballot:\n"
            "                    self.on_timer('retry')",
        )
    ],
)

edit(
    "29.1",
    misconception="two servers are always a majority",
    rejected_by="decides_among_competitors",
    replace=[("2 * len(servers) > len(self.peers) + 1", "len(servers) >= 2")],
)

edit(
    "29.1",
    misconception="compares an Accept with the last acceptance, not the promise",
    rejected_by="decides_among_competitors",
    replace=[
        (
            "case Prepare(ballot) | Accept(ballot) if ballot < self.promised",
            "case Prepare(ballot) | Accept(ballot) if ballot < (self.promised if isinstance(message, "
            "Prepare) else self.accepted[0] if self.accepted else (0, ''))",
        )
    ],
)

edit(
    "29.1",
    misconception="a promise erases the last acceptance",
    rejected_by="decides_among_competitors",
    replace=[
        (
            "                self.send(source, Promise(ballot, self.accepted))\n",
            "                self.send(source, Promise(ballot, self.accepted))\n"
            "                self.accepted = None\n",
        )
    ],
)

edit(
    "29.1",
    misconception="keeps the value of its first ballot",
    rejected_by="decides_among_competitors",
    replace=[
        (
            "self.value = max(reported)[1] if reported else self.own_value",
            "self.value = self.kept = getattr(self, 'kept', None) or (max(reported)[1] if reported "
            "else self.own_value)",
        )
    ],
)

edit(
    "29.1",
    misconception="adopts the value of the lowest ballot",
    rejected_by="agrees_despite_lost_messages",
    replace=[("max(reported)", "min(reported)")],
)

edit(
    "29.1",
    misconception="adopts the greatest value",
    rejected_by="agrees_despite_lost_messages",
    replace=[("max(reported)", "max(reported, key=lambda r: r[1])")],
)

edit(
    "29.1",
    misconception="counts acceptances of an earlier ballot",
    rejected_by="agrees_despite_lost_messages",
    replace=[("Accepted(ballot) if ballot == self.ballot", "Accepted(ballot) if self.value is not None")],
)

edit(
    "29.1",
    misconception="a retry keeps the old acceptances",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        (
            "self.promises, self.acceptances = {}, set()",
            "self.promises, self.acceptances = {}, getattr(self, 'acceptances', set())",
        ),
        (
            "self.decision is None and self.is_majority(self.acc",
            "self.value and self.decision is None and self.is_majority(self.acc",
        ),
    ],
)

edit(
    "29.1",
    misconception="counts itself without having accepted",
    rejected_by="agrees_despite_lost_messages",
    replace=[("{}, set()", "{}, {self.id}")],
)

edit(
    "29.1",
    misconception="keeps the old ballot if the value is the same",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        (
            "ballot, (ballot, value)",
            "ballot, (self.accepted if self.accepted and self.accepted[1] == value else (ballot, value))",
        )
    ],
)

edit(
    "29.1",
    misconception="answers with a value that is only accepted",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        (
            "            case Propose(value) if",
            "            case Propose() if self.accepted and self.client is None:\n"
            "                self.send(source, Decided(self.accepted[1]))\n"
            "            case Propose(value) if",
        )
    ],
)

edit(
    "29.1",
    misconception="decides its own acceptor's value",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        ("self.decision = self.value", "self.decision = self.accepted[1] if self.accepted else self.value")
    ],
)

edit(
    "29.1",
    misconception="decides if a majority reports one value from different ballots",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        (
            "            self.send_to_all(Accept(",
            "            if len(reported) == len(self.promises) and len({r[1] for r in reported}) == "
            "1:\n"
            "                self.decision = self.value\n"
            "            self.send_to_all(Accept(",
        )
    ],
)

edit(
    "29.1",
    misconception="waits for all servers",
    rejected_by="terminates_after_lost_messages",
    replace=[("2 * len(servers) > len(self.peers) + 1", "len(servers) > len(self.peers)")],
)

edit(
    "29.1",
    misconception="tolerates only one failure",
    rejected_by="terminates_after_lost_messages",
    replace=[("2 * len(servers) > len(self.peers) + 1", "len(servers) >= len(self.peers)")],
)

edit(
    "29.1",
    misconception="sends the decision only once",
    rejected_by="terminates_after_lost_messages",
    replace=[("self.send(source, Decided(self.decision))", "pass")],
)

edit(
    "29.1",
    misconception="gives up after four ballots",
    rejected_by="terminates_after_lost_messages",
    replace=[
        (
            '        self.set_timer("retry", 100',
            '        self.tries = getattr(self, "tries", 0) + 1\n'
            '        if self.tries < 4: self.set_timer("retry", 100',
        )
    ],
)

edit(
    "29.1",
    misconception="does not save the promise",
    rejected_by="agrees_despite_crashes",
    replace=[("                self.storage.save(promised=ballot)\n", "")],
)

edit(
    "29.1",
    misconception="does not save the promise that an Accept implies",
    rejected_by="agrees_despite_crashes",
    replace=[("promised=ballot, accepted", "accepted")],
)

edit(
    "29.1",
    misconception="accepts before saving",
    rejected_by="agrees_despite_crashes",
    replace=[
        (
            "                self.storage.save(promised=ballot, accepted=self.accepted)\n"
            "                self.send(source, Accepted(ballot))\n",
            "                self.send(source, Accepted(ballot))\n"
            "                self.storage.save(promised=ballot, accepted=self.accepted)\n",
        )
    ],
)

edit(
    "29.1",
    misconception="saves the ballot and the value separately",
    rejected_by="agrees_despite_crashes",
    replace=[
        (
            "                self.storage.save(promised=ballot, accepted=self.accepted)\n",
            "                self.storage.save(promised=ballot, ab=ballot)\n"
            "                self.storage.save(av=value)\n",
        ),
        (
            'self.storage.get("accepted")',
            '(self.storage.get("ab"), self.storage.get("av")) if self.storage.get("av") else None',
        ),
    ],
)

edit(
    "29.1",
    misconception="erases the last acceptance from the disk at boot",
    rejected_by="agrees_despite_crashes",
    replace=[
        (
            '        self.round = self.storage.get("round", 0)\n',
            '        self.round = self.storage.get("round", 0)\n        self.storage.save(accepted=None)\n',
        )
    ],
)

edit(
    "29.1",
    misconception="does not propose again after a restart",
    rejected_by="terminates_after_crashes",
    replace=[
        ("= source, value", "= source, value\n                self.storage.save(client=source)"),
        (
            "        self.ballot = self.value = None\n",
            "        self.ballot = self.value = None\n        self.client = self.storage.get('client')\n",
        ),
    ],
)

edit(
    "29.1",
    misconception="drops a promise that is not used in time",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        ("save(promised=ballot)\n", "save(promised=ballot)\n                self.set_timer('expire', 900)\n"),
        (
            "    def on_timer(self, name):\n",
            "    def on_timer(self, name):\n"
            "        if name == 'expire':\n"
            "            self.promised = self.accepted[0] if self.accepted else (0, '')\n"
            "            return\n",
        ),
    ],
)

edit(
    "29.1",
    misconception="calls its own acceptor, and decides that acceptor's value",
    rejected_by="agrees_despite_lost_messages",
    replace=[
        (
            "    def is_majority(",
            "    def send(self, node, message):\n"
            "        (self.on_message if node == self.id else super().send)(node, message)\n\n"
            "    def is_majority(",
        ),
        ("self.decision = self.value", "self.decision = self.accepted[1] if self.accepted else self.value"),
    ],
)

edit(
    "29.1",
    misconception="restores the promised ballot as that of its last acceptance",
    rejected_by="agrees_despite_crashes",
    replace=[
        (
            'self.storage.get("accepted")',
            'self.storage.get("accepted") and (self.promised, self.storage.get("accepted")[1])',
        )
    ],
)

edit(
    "29.1",
    misconception="calls its own acceptor last, and does not save its promise to itself",
    rejected_by="agrees_despite_crashes",
    replace=[
        (
            "    def is_majority(",
            "    def send(self, node, message):\n"
            "        (self.on_message if node == self.id else super().send)(node, message)\n\n"
            "    def is_majority(",
        ),
        ("(self.id, *self.peers)", "(*self.peers, self.id)"),
        ("self.storage.save(promised=ballot)", "if source != self.id: self.storage.save(promised=ballot)"),
    ],
)

edit(
    "29.1",
    misconception="deletes its last acceptance once it knows the decision",
    rejected_by="agrees_despite_crashes",
    replace=[('self.cancel_timer("retry")', 'self.cancel_timer("retry"); self.storage.save(accepted=None)')],
)

edit(
    "29.1",
    misconception="orders the reported acceptances by their round alone",
    rejected_by="agrees_despite_lost_messages",
    replace=[("max(reported)", "max(reported, key=lambda r: r[0][0])")],
)

edit(
    "29.1",
    misconception="does not save a new ballot for the same value",
    rejected_by="agrees_despite_crashes",
    replace=[
        (
            "                self.storage.save(promised=ballot, accepted=self.accepted)\n",
            "                saved = self.storage.get('accepted')\n"
            "                kept = saved if saved and saved[1] == value else self.accepted\n"
            "                self.storage.save(promised=ballot, accepted=kept)\n",
        )
    ],
)

edit(
    "29.1",
    misconception="stops sending to a peer that has ignored twenty requests",
    rejected_by="terminates_after_lost_messages",
    replace=[
        ("self.ballot = self.value = None\n", "self.ballot = self.value = None\n        self.ignored = {}\n"),
        (
            "            self.send(server, message)\n",
            "            self.ignored[server] = self.ignored.get(server, 0) + 1\n"
            "            if self.ignored[server] <= 20:\n"
            "                self.send(server, message)\n",
        ),
        ("        match message:\n", "        self.ignored[source] = 0\n        match message:\n"),
    ],
)

edit(
    "29.1",
    misconception="ignores low ballots, so a server that is far behind does not catch up",
    rejected_by="terminates_after_lost_messages",
    replace=[("self.send(source, Nack(self.promised))", "pass")],
)

edit(
    "29.1",
    misconception="lengthens its timeout without limit",
    rejected_by="terminates_after_lost_messages",
    replace=[("100, 200", "100 + 20 * self.round, 200 + 20 * self.round")],
)
