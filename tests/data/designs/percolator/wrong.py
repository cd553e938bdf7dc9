"""Mistakes in sharded_store.py that only a directed scenario rejects reliably.

The format is that of a project's wrong*.py files: this file is parsed, and never imported.
"""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="the last step on a key sets its lock's mode",
    rejected_by="isolation",
    edits={"sharded_store": [('wanted.get(step.key, False) or step.f != "get"', 'step.f != "get"')]},
)
bug(
    "26.5",
    misconception="a read lock expires without asking the primary",
    rejected_by="isolation",
    edits={
        "sharded_store": [
            (
                "            if shard != primary_of(txn) and age >= ASK_TICKS:\n",
                "            if shard != primary_of(txn) and age >= 5 and not any(modes(txn, "
                "shard).values()):\n"
                "                self.route(Resolve(shard, txn, rollback(txn)))\n"
                "            elif shard != primary_of(txn) and age >= ASK_TICKS:\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a one-phase commit waits only for write locks",
    rejected_by="isolation",
    edits={
        "sharded_store": [
            (
                "any(self.conflicts(shard, txn) for shard in shards_of(txn))",
                "any(modes(t, s).get(key) for s in shards_of(txn) for t in "
                'self.books[s]["locks"].values() if t != txn for key in txn.keys)',
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a shard that sees that a transfer is not covered votes without a lock",
    rejected_by="isolation",
    edits={
        "sharded_store": [
            (
                '        self.books[m.shard]["locks"][name_of(m.txn)] = m.txn\n',
                "        here = [step for step in m.txn.steps if modes(Transaction('', 0, (step,)), "
                "m.shard)]\n"
                "        if not all(isinstance(step, Transfer) and shard_of(step.source) == m.shard "
                "!= shard_of(step.target)\n"
                "                   and not evaluate(Transaction('', 0, (step,)), {step.source: "
                "self.store.read(step.source), step.target: None})[0][0] for step in here):\n"
                '            self.books[m.shard]["locks"][name_of(m.txn)] = m.txn\n',
            )
        ]
    },
)
bug(
    "26.5",
    misconception="only write locks move with a shard",
    rejected_by="transactions_across_moves",
    edits={
        "sharded_store": [
            (
                "        return data, freeze(book)\n",
                '        book["locks"] = {n: t for n, t in book["locks"].items() if any(modes(t, '
                "shard).values())}\n"
                "        return data, freeze(book)\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="only commit records move with a shard",
    rejected_by="transactions_across_moves",
    edits={
        "sharded_store": [
            (
                "        return data, freeze(book)\n",
                '        book["records"] = {n: o for n, o in book["records"].items() if '
                "isinstance(o.reply, ClientReply)}\n"
                "        return data, freeze(book)\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="the record of a commit without writes does not move with its shard",
    rejected_by="transactions_across_moves",
    edits={
        "sharded_store": [
            (
                "        return data, freeze(book)\n",
                '        book["records"] = {n: o for n, o in book["records"].items() if o.writes or '
                "isinstance(o.reply, Aborted)}\n"
                "        return data, freeze(book)\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a one-phase commit leaves a record only in the primary shard",
    rejected_by="transactions_across_moves",
    edits={
        "sharded_store": [
            (
                "                self.finish(shard, txn, outcome)\n",
                "                self.finish(shard, txn, outcome)\n"
                "                if shard != primary_of(txn):\n"
                '                    del self.books[shard]["records"][name_of(txn)]\n',
            )
        ]
    },
)
