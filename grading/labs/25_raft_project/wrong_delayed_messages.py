"""Lab 25: bugs that need a message from a leader's earlier term to arrive when it leads again."""

from grading.authoring.answers import bug

bug(
    "25.2",
    misconception="once a follower has replied in this term, its replies need no check of the term",
    rejected_by="late_messages",
    edits={
        "reference": [
            (
                "case _ if message.term < self.current_term:",
                "case _ if message.term < self.current_term and not (\n"
                "                isinstance(message, AppendEntriesReply)\n"
                "                and 0 < self.match_index.get(source, 0) < message.match_index <= "
                "self.last_index\n"
                "            ):",
            )
        ],
        "unusual": [
            (
                '                if self.role == "leader" and message.term == self.term:',
                '                if self.role == "leader" and (\n'
                "                    message.term == self.term\n"
                "                    or 0 < self.progress[source].match < message.match_index <= "
                "self.last_index()\n"
                "                ):",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="a reply with the expected request id counts, whichever term it is from",
    rejected_by="late_messages",
    edits={
        "stop_and_wait": [
            ("InstallSnapshotReply() if message.term == self.term:", "InstallSnapshotReply():")
        ],
    },
)
bug(
    "25.4",
    misconception="a reply with the expected request id counts, whichever term it is from",
    rejected_by="no_stale_reads",
    edits={
        "read_index": [
            (
                "                    self.on_follower_reply(source, message)\n",
                "                    self.on_follower_reply(source, message)\n"
                '                elif self.role == "leader" and message.request_id == self.request_id:\n'
                "                    self.echoed[source] = message.request_id\n"
                "                    self.advance()\n",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="a snapshot from the current leader needs no check of its term",
    rejected_by="late_snapshots",
    edits={
        "reference": [
            (
                "if request.term < self.current_term:\n            self.send(source, InstallS",
                "if request.term < self.current_term and source != self.leader_id:\n"
                "            self.send(source, InstallS",
            )
        ],
        "stop_and_wait": [
            (
                "if request.term < self.term:\n            return InstallS",
                "if request.term < self.term and request.leader_id != self.leader:\n"
                "            return InstallS",
            )
        ],
        "read_index": [
            (
                "            case AppendEntries() | InstallSnapshot() if message.term < self.term:",
                "            case AppendEntries() | InstallSnapshot() if message.term < self.term and (\n"
                "                isinstance(message, AppendEntries) or source != self.leader_id\n"
                "            ):",
            )
        ],
    },
)
