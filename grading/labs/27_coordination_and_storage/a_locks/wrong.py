"""Wrong answers for lab 27a, each with the check that must reject it."""

from grading.authoring.answers import edit

edit(
    "27.1",
    misconception="the write is unconditional",
    rejected_by="counter_is_atomic",
    replace=[(", read.version)", ")")],
)
edit(
    "27.1",
    misconception="gives up after ten attempts",
    rejected_by="counter_is_atomic",
    replace=[("while True:", "for _ in range(10):")],
)
edit(
    "27.1",
    misconception="a connection loss means failure",
    rejected_by="counter_survives_connection_loss",
    replace=[("call_id == self.call_id", "False")],
)
edit(
    "27.1",
    misconception="a connection loss means success",
    rejected_by="counter_survives_connection_loss",
    replace=[("written.error is None", "written.error != BAD_VERSION")],
)
edit(
    "27.1",
    misconception="only the last writer is recorded",
    rejected_by="counter_survives_connection_loss",
    replace=[("tuple(latest.items())", "((self.id, latest[self.id]),)")],
)
edit(
    "27.1",
    misconception="returns the current value after a lost reply",
    rejected_by="counter_survives_connection_loss",
    replace=[("return result", "return value")],
)
edit(
    "27.1",
    misconception="remembers the last eight calls",
    rejected_by="counter_survives_connection_loss",
    replace=[
        ("latest.get(self.id", "latest.get(self.call_id"),
        ("latest[self.id]", "latest[self.call_id]"),
        ("latest.items())", "latest.items())[-8:]"),
    ],
)
edit(
    "27.1",
    misconception="remembers every call",
    rejected_by="counter_stays_small",
    replace=[("latest.get(self.id", "latest.get(self.call_id"), ("latest[self.id]", "latest[self.call_id]")],
)
edit(
    "27.1",
    misconception="call numbers restart with each session",
    rejected_by="counter_survives_new_sessions",
    replace=[
        ("while True:", "number = self.memory[path] = self.memory.get(path, 0) + 1\n    while True:"),
        ("== self.call_id", "== number"),
        ("(self.call_id,", "(number,"),
    ],
)
edit(
    "27.1",
    misconception="the session identifies the call",
    rejected_by="counter_is_atomic",
    replace=[("== self.call_id", "== self.session"), ("(self.call_id,", "(self.session,")],
)
edit(
    "27.1",
    misconception="a conflict means that the write was already applied",
    rejected_by="counter_in_further_schedules",
    replace=[("written.error is None", "written.error != CONNECTION_LOSS")],
)
edit(
    "27.2",
    misconception="sorts the queue by name",
    rejected_by="lock_is_exclusive_and_fair",
    replace=[(", key=sequence_number", "")],
)
edit(
    "27.2",
    misconception="the children are listed in order",
    rejected_by="lock_is_exclusive_and_fair",
    replace=[("sorted(listing.children, key=sequence_number)", "listing.children")],
)
edit(
    "27.2",
    misconception="remembers one znode for all locks",
    rejected_by="lock_is_exclusive_and_fair",
    replace=[("self.memory[path] =", "self.own ="), ("self.memory.pop(path)", "self.own")],
)
edit(
    "27.2",
    misconception="every waiter watches the holder",
    rejected_by="lock_has_no_herd_effect",
    replace=[("queue[queue.index(own) - 1]", "queue[0]")],
)
edit(
    "27.2",
    misconception="every waiter watches the parent",
    rejected_by="lock_has_no_herd_effect",
    replace=[("GetChildren(path)", "GetChildren(path, watch=True)")],
)
edit(
    "27.2",
    misconception="polls instead of waiting",
    rejected_by="lock_has_no_herd_effect",
    replace=[("yield WaitForEvent()", "pass")],
)
edit(
    "27.2",
    misconception="waits for a predecessor that is already gone",
    rejected_by="lock_survives_races",
    replace=[("reply.error is None", "reply.error != CONNECTION_LOSS")],
)
edit(
    "27.2",
    misconception="a missing predecessor means that the lock is free",
    rejected_by="lock_survives_races",
    replace=[
        (
            "if reply.error is None:",
            "if reply.error == NO_NODE:\n            break\n        if reply.error is None:",
        )
    ],
)
edit(
    "27.2",
    misconception="retries Create blindly",
    rejected_by="lock_survives_connection_loss",
    replace=[("yield create\n    while", "yield from self.retry(create)\n    while")],
)
edit(
    "27.2",
    misconception="a lost request has set its watch",
    rejected_by="lock_survives_connection_loss",
    replace=[("reply.error is None", "reply.error != NO_NODE")],
)
edit(
    "27.2",
    misconception="does not retry Delete",
    rejected_by="lock_survives_connection_loss",
    replace=[("yield from self.retry(Delete", "yield (Delete")],
)
edit(
    "27.2",
    misconception="a watch event grants the lock",
    rejected_by="lock_survives_ended_sessions",
    replace=[("yield WaitForEvent()", "yield WaitForEvent()\n            break")],
)
edit(
    "27.2",
    misconception="the znode is not ephemeral",
    rejected_by="lock_survives_ended_sessions",
    replace=[("ephemeral=True, ", "")],
)
edit(
    "27.2",
    misconception="adopts the znode of its crashed session",
    rejected_by="lock_survives_ended_sessions",
    replace=[("self.call_id", "self.id")],
)
edit(
    "27.2",
    misconception="the token is the position in the queue",
    rejected_by="lock_is_exclusive_and_fair",
    replace=[("return sequence_number(own)", "return queue.index(own)")],
)
edit(
    "27.2",
    misconception="the token is the highest number in the queue",
    rejected_by="lock_in_further_schedules",
    replace=[("return sequence_number(own)", "return sequence_number(queue[-1])")],
)
edit(
    "27.3",
    misconception="only writes raise the token",
    rejected_by="store_fences_earlier_holders",
    replace=[
        (
            "(message.token, message.number) > (token, number)",
            "(message.token, message.number) > (token, number) and isinstance(message, FencedWrite)",
        )
    ],
)
edit(
    "27.3",
    misconception="a token can be used only once",
    rejected_by="store_fences_earlier_holders",
    replace=[("message.token < token", "message.token <= token")],
)
edit(
    "27.3",
    misconception="one token for all files",
    rejected_by="store_fences_earlier_holders",
    replace=[("message.token < token", "any(message.token < f[0] for f in self.files.values())")],
)
edit(
    "27.3",
    misconception="the token alone orders the writes",
    rejected_by="store_ignores_late_duplicates",
    replace=[("(message.token, message.number) > (token, number)", "True")],
)
edit(
    "27.3",
    misconception="request numbers continue across holders",
    rejected_by=("store_fences_earlier_holders", "store_ignores_late_duplicates"),
    replace=[("(message.token, message.number) > (token, number)", "message.number > number")],
)
edit(
    "27.3",
    misconception="a retry is rejected",
    rejected_by="store_ignores_late_duplicates",
    replace=[("message.token < token", "(message.token, message.number) <= (token, number)")],
)
edit(
    "27.3",
    misconception="a read saves nothing",
    rejected_by="store_fences_across_crashes",
    replace=[
        (
            "self.storage.save(files=tuple(self.files.items()))",
            "if isinstance(message, FencedWrite):\n"
            "            self.storage.save(files=tuple(self.files.items()))",
        )
    ],
)
edit(
    "27.3",
    misconception="replies before it saves",
    rejected_by="store_fences_across_crashes",
    replace=[
        ("self.storage.save(files=tuple(self.files.items()))", "pass"),
        (
            "self.send(source, FencedReply(message.number, True, lines))",
            "self.send(source, FencedReply(message.number, True, lines))\n"
            "    self.storage.save(files=tuple(self.files.items()))",
        ),
    ],
)
edit(
    "27.3",
    misconception="saves the lines before the token",
    rejected_by="store_fences_across_crashes",
    replace=[
        (
            "lines = message.lines",
            "lines = message.lines\n"
            "            self.files[message.file] = (token, number, lines)\n"
            "            self.storage.save(files=tuple(self.files.items()))",
        )
    ],
)
edit(
    "27.3",
    misconception="saves the request number before the lines",
    rejected_by="store_fences_across_crashes",
    replace=[
        (
            "lines = message.lines",
            "self.files[message.file] = (message.token, message.number, lines)\n"
            "            self.storage.save(files=tuple(self.files.items()))\n"
            "            lines = message.lines",
        )
    ],
)
edit(
    "27.3",
    misconception="stale reads are allowed",
    rejected_by="store_fences_earlier_holders",
    replace=[("message.token < token", "message.token < token and isinstance(message, FencedWrite)")],
)
edit(
    "27.3",
    misconception="a write appends",
    rejected_by="store_fences_further_requests",
    replace=[("lines = message.lines", "lines += message.lines")],
)
edit(
    "27.3",
    misconception="a stale write is ignored but acknowledged",
    rejected_by="locked_file_loses_no_update",
    replace=[("False", "True")],
)
edit(
    "27.2",
    misconception="keeps duplicate znodes until the release, which wakes several waiters",
    rejected_by="lock_survives_connection_loss",
    replace=[
        ("yield create\n    while", "yield from self.retry(create)\n    while"),
        ("[path] = own", "[path] = [name for name in queue if name.startswith(prefix)]"),
        ("name = self.memory.pop(path)\n", "for name in self.memory.pop(path):\n    "),
    ],
)
edit(
    "27.1",
    misconception="only the three latest writers can have an unknown outcome",
    rejected_by="counter_survives_connection_loss",
    replace=[("tuple(latest.items())", "tuple(sorted(latest.items(), key=lambda entry: entry[1][1])[-3:])")],
)
edit(
    "27.2",
    misconception="the next event comes from the latest watch",
    rejected_by="lock_survives_races",
    replace=[
        (
            "yield WaitForEvent()",
            "yield WaitForEvent()\n            if ahead == queue[0]:\n                break",
        )
    ],
)
edit(
    "27.1",
    misconception="no client id is a prefix of another",
    rejected_by="counter_survives_connection_loss",
    replace=[
        (
            "latest[self.id] =",
            "latest = {k: v for k, v in latest.items() if not k.startswith(self.id)}\n"
            "        latest[self.id] =",
        )
    ],
)
edit(
    "27.3",
    misconception="request numbers stay below 100",
    rejected_by="store_fences_earlier_holders",
    replace=[
        (
            "(message.token, message.number) > (token, number)",
            "100 * (message.token - token) + message.number > number",
        )
    ],
)
edit(
    "27.1",
    misconception="twenty attempts are enough",
    rejected_by="counter_is_atomic",
    replace=[("while True", "for _ in range(20)")],
)
edit(
    "27.1",
    misconception="a result is not needed after fifty more increments",
    rejected_by="counter_survives_connection_loss",
    replace=[("dict(entries)", "{id: entry for id, entry in entries if entry[1] > value - 50}")],
)
edit(
    "27.2",
    misconception="a waiter is woken at most ten times",
    rejected_by="lock_survives_ended_sessions",
    replace=[("while True", "for _ in range(10)")],
)
edit(
    "27.2",
    misconception="the session needs no separator before the sequence number",
    rejected_by="lock_survives_ended_sessions",
    replace=[('f"{self.call_id}-"', "self.session")],
)
edit(
    "27.3",
    misconception="the lines of a file are distinct",
    rejected_by="store_ignores_late_duplicates",
    replace=[("= message.lines", "= tuple(dict.fromkeys(message.lines))")],
)
edit(
    "27.3",
    misconception="a write of earlier lines is a duplicate",
    rejected_by="store_ignores_late_duplicates",
    replace=[
        (
            "if isinstance(message, FencedWrite):",
            'seen = self.storage.get("seen", ())\n'
            "        if isinstance(message, FencedWrite) and message.lines not in seen:",
        ),
        ("= message.lines", "= message.lines\n            self.storage.save(seen=(*seen, lines))"),
    ],
)
