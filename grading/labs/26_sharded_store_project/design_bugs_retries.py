"""Lab 26, milestone 5: further wrong answers of a coordinator that retries a transaction internally.

tests/labs/test_lab26_design_bugs.py runs them.
"""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="a timeout that is in the log behind the last vote turns the commit into an abort",
    rejected_by="transactions_under_faults",
    edits={
        "internal_retries": [
            (
                "case Timeout(id, attempt) if self.is_current(id, attempt):\n                self.abort(id)",
                "case Timeout(id, attempt):\n"
                "                if self.is_current(id, attempt):\n"
                "                    self.abort(id)\n"
                "                for (other, group), old in self.decisions.items():\n"
                "                    if other == id and old.attempt == attempt:\n"
                "                        self.decisions[other, group] = Abort(id, attempt, self.group)",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="an abort's acknowledgement counts for a later commit",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            (
                "if decision is not None and decision.attempt == acknowledge.attempt:",
                "if decision and (isinstance(decision, Commit) or decision.attempt == acknowledge.attempt):",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a prepare of any other attempt replaces the held one",
    rejected_by="conflicts",
    edits={"internal_retries": [("held.attempt < prepare.attempt", "held.attempt != prepare.attempt")]},
)
bug(
    "26.5",
    misconception="the latest abort to arrive is remembered, not the highest",
    rejected_by="transactions_across_moves",
    edits={"internal_retries": [("max(decision.attempt, self.aborted.get(id, (0, 0)))", "decision.attempt")]},
)
bug(
    "26.5",
    misconception="an abort is remembered only if it found locks",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "            self.aborted[id] = max(",
                "            if held is not None:\n                self.aborted[id] = max(",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="an abort releases only its own attempt, though it replaces earlier aborts",
    rejected_by="transactions_across_moves",
    edits={"internal_retries": [("held.attempt <= decision.attempt", "held.attempt == decision.attempt")]},
)
bug(
    "26.5",
    misconception="only the coordinator records the result",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "                self.record(key, id[0], decision.reply)",
                "                if decision.coordinator == self.group:\n"
                "                    self.record(key, id[0], decision.reply)\n"
                "            self.aborted[id] = (held.attempt[0], 10**6)",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a commit overwrites a newer reply",
    rejected_by="late_commit_messages",
    edits={
        "internal_retries": [
            ("if client not in sessions or sessions[client].sequence < reply.sequence:", "if True:")
        ]
    },
)
bug(
    "26.5",
    misconception="a new configuration drops attempts without telling participants",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "            self.abort(id)\n            del",
                "            self.finish(Abort(id, self.coordinating[id].attempt, self.group))\n"
                "            del",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a new configuration drops unacknowledged aborts",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "        for id in list(self.coordinating):\n",
                "        self.decisions = {k: d for k, d in self.decisions.items() if isinstance(d,"
                " Commit)}\n"
                "        for id in list(self.coordinating):\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a yes counts during the pause after an abort",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            (
                "if record.is_aborted or vote.participant not in record.waiting:",
                "if vote.participant not in record.waiting:",
            ),
            ("replace(record, values=(), is_aborted=True)", "replace(record, is_aborted=True)"),
        ]
    },
)
bug(
    "26.5",
    misconception="a retry keeps the yes votes of the aborted attempt",
    rejected_by="late_commit_messages",
    edits={
        "internal_retries": [
            ("replace(record, values=(), is_aborted=True)", "replace(record, is_aborted=True)"),
            (
                "                self.begin(self.coordinating.pop(id).transaction, attempt[1] + 1)",
                "                old = self.coordinating.pop(id)\n"
                "                self.begin(old.transaction, attempt[1] + 1)\n"
                "                new = self.coordinating.get(id)\n"
                "                if new and not new.is_aborted and self.group not in old.waiting:\n"
                "                    kept = tuple(p for p in old.values if not self.serves(p[0]))\n"
                "                    self.coordinating[id] = replace(new, waiting=old.waiting,"
                " values=new.values + kept)",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="aborts are not repeated after a restart",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "transactions = self.prepared, self.aborted, self.coordinating, self.decisions\n",
                "commits = {k: d for k, d in self.decisions.items() if isinstance(d, Commit)}\n"
                "        transactions = self.prepared, self.aborted, self.coordinating, commits\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a no vote of an earlier attempt turns a pending commit into an abort",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            (
                "        if not self.is_current(vote.id, vote.attempt):\n",
                "        old = self.decisions.get((vote.id, vote.participant))\n"
                "        if old and vote.values is None and vote.attempt < old.attempt:\n"
                "            self.decisions[vote.id, vote.participant] = Abort(vote.id, old.attempt,"
                " self.group)\n"
                "        if not self.is_current(vote.id, vote.attempt):\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a prepared transaction delays the move of only one of its shards in a group",
    rejected_by="transactions_across_moves",
    edits={"internal_retries": [("for key in prepare.keys}", "for key in prepare.keys[:1]}")]},
)
bug(
    "26.5",
    misconception="a group records a result in only one of the transaction's shards",
    rejected_by="transactions_across_moves",
    edits={"internal_retries": [("for key in held.keys:", "for key in held.keys[:1]:")]},
)
bug(
    "26.5",
    misconception="a vote is matched by a counter that restarts in each configuration",
    rejected_by="transactions_across_moves",
    edits={"internal_retries": [("[id].attempt == attempt", "[id].attempt[1] == attempt[1]")]},
)
bug(
    "26.5",
    misconception="an acknowledgement is matched by a counter that restarts in each configuration",
    rejected_by="transactions_across_moves",
    edits={"internal_retries": [("attempt == acknowledge.attempt", "attempt[1] == acknowledge.attempt[1]")]},
)
bug(
    "26.5",
    misconception="a new configuration releases the locks of a transaction whose earlier attempt aborted",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        self.prepared = {i: p for i, p in self.prepared.items() if i not in self.aborted}\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a retry drops the unacknowledged aborts of the previous attempt",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "self.begin(self.coordinating.pop",
                "self.decisions = {k: d for k, d in self.decisions.items() if k[0] != id}\n"
                "                self.begin(self.coordinating.pop",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="attempts never time out, and a yes vote of any attempt in the same configuration counts",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            ("if ticks > TIMEOUT_TICKS:", "if False:"),
            (
                "        if not self.is_current(vote.id, vote.attempt):\n",
                "        known = self.coordinating.get(vote.id)\n"
                "        is_yes = known and vote.values is not None and known.attempt[0] == vote.attempt[0]\n"
                "        if not (is_yes or self.is_current(vote.id, vote.attempt)):\n",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="aborts are repeated every 2 s, and a former coordinator's is matched by its counter alone",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "in self.decisions.items():\n            self.send_to_group(group, decision)\n",
                "in self.decisions.items():\n"
                "            if isinstance(decision, Commit) or self.now_ms % 2_000 < TICK_MS:\n"
                "                self.send_to_group(group, decision)\n",
            ),
            (
                "if held is not None and held.attempt <= decision.attempt:",
                "is_other = held and held.coordinator != decision.coordinator\n"
                "            same_counter = is_other and held.attempt[1] == decision.attempt[1]\n"
                "            if held is not None and (held.attempt <= decision.attempt or same_counter):",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="a late commit overwrites the result of the client's next one-step transaction",
    rejected_by="late_commit_messages",
    edits={
        "internal_retries": [
            (
                "        if client not in sessions or sessions[client].sequence < reply.sequence:\n",
                "        last = sessions.get(client)\n"
                "        is_single = last and isinstance(last.result, tuple) and len(last.result) == 1\n"
                "        if last is None or is_single or last.sequence < reply.sequence:\n",
            )
        ]
    },
)
