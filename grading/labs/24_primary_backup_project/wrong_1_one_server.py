"""Lab 24, milestone 1: bugs in duplicate detection, pings and memory use."""

from grading.authoring.answers import bug

bug(
    "24.1",
    misconception="a retry is executed again",
    rejected_by="exactly_once",
    edits={
        "reference": [("request.sequence > latest.sequence", "request.sequence >= latest.sequence")],
        "ticking": [("request.sequence > latest.sequence", "request.sequence >= latest.sequence")],
    },
)
bug(
    "24.1",
    misconception="any sequence number other than the latest is new",
    rejected_by="exactly_once",
    edits={
        "reference": [("request.sequence > latest.sequence", "request.sequence != latest.sequence")],
        "pipelined": [("if request.sequence <= sequence:", "if request.sequence == sequence:")],
    },
)
bug(
    "24.1",
    misconception="a duplicate request gets no reply",
    rejected_by="exactly_once",
    edits={
        "pipelined": [("self.send(request.client, Reply(sequence, result))", "pass")],
        "one_at_a_time": [("self.send(request.client, latest)", "pass")],
    },
)
bug(
    "24.1",
    misconception="the session table needs no results",
    rejected_by="exactly_once",
    edits={
        "pipelined": [("= (request.sequence, result)", "= (request.sequence, None)")],
        "batched": [("Reply(sequence, result)", "Reply(sequence, None)")],
    },
)
bug(
    "24.1",
    misconception="a put is idempotent, so it needs no duplicate detection",
    rejected_by="exactly_once",
    edits={
        "reference": [("return latest is None or", 'return request.command.f == "put" or latest is None or')],
        "ticking": [("if latest is None or", 'if command.f == "put" or latest is None or')],
    },
)
bug(
    "24.1",
    misconception="a client's sequence numbers have no gaps",
    rejected_by="exactly_once",
    edits={
        "reference": [("request.sequence > latest.sequence", "request.sequence == latest.sequence + 1")],
        "ticking": [("request.sequence > latest.sequence", "request.sequence == latest.sequence + 1")],
    },
)
bug(
    "24.1",
    misconception="the sessions of quiet clients can be deleted",
    rejected_by="exactly_once",
    edits={
        "reference": [
            ("    def on_request(self, request: Request) -> None:\n", '    def on_request(self, request: Request) -> None:\n        self.set_timer("expire", 2_000)\n'),
            ("    def on_timer(self, name: str) -> None:\n", '    def on_timer(self, name: str) -> None:\n        if name == "expire":\n            return self.sessions.clear()\n'),
        ],
        "pipelined": [
            ("    def on_request(self, request: Request) -> None:\n", '    def on_request(self, request: Request) -> None:\n        self.set_timer("expire", 5_000)\n'),
            ("    def on_timer(self, name: str) -> None:\n", '    def on_timer(self, name: str) -> None:\n        if name == "expire":\n            return self.sessions.clear()\n'),
        ],
    },
)
bug(
    "24.1",
    misconception="sequence numbers are unique across clients",
    rejected_by="serves_requests",
    edits={
        "batched": [("self.sessions.get(request.client, (0, None))", "max(self.sessions.values(), key=lambda session: session[0], default=(0, None))")],
        "pipelined": [("self.sessions.get(request.client, (-1, None))", "max(self.sessions.values(), key=lambda session: session[0], default=(-1, None))")],
    },
)
bug(
    "24.1",
    misconception="every request is a reason to ping",
    rejected_by="pings_regularly",
    edits={
        "reference": [("    def on_request(self, request: Request) -> None:\n", "    def on_request(self, request: Request) -> None:\n        self.ping()\n")],
        "batched": [("    def on_request(self, request: Request) -> None:\n", "    def on_request(self, request: Request) -> None:\n        self.ping()\n")],
    },
)
bug(
    "24.1",
    misconception="requests postpone the ping timer",
    rejected_by="pings_regularly",
    edits={
        "reference": [("    def on_request(self, request: Request) -> None:\n", '    def on_request(self, request: Request) -> None:\n        self.set_timer("tick", PING_MS)\n')],
        "pipelined": [("    def on_request(self, request: Request) -> None:\n", '    def on_request(self, request: Request) -> None:\n        self.set_timer("ping", PING_MS)\n')],
    },
)
bug(
    "24.1",
    misconception="the server remembers every request",
    rejected_by="bounded_memory",
    edits={
        "reference": [
            ("        self.store = KeyValueStore()\n", "        self.store = KeyValueStore()\n        self._seen = {}\n"),
            ("        if self.is_new(request):\n", "        if self.is_new(request):\n            self._seen[request.client, request.sequence] = True\n"),
        ],
        "ticking": [  # inside a helper object that has no __repr__
            ("        self.last = 0\n", "        self.last = 0\n        self.history = []\n"),
            ("        self.last += 1\n", "        self.last += 1\n        self.history.append(sessions)\n"),
        ],
    },
)
bug(
    "24.1",
    misconception="the data goes to storage",
    rejected_by="bounded_memory",
    edits={
        "reference": [("        return self.sessions[request.client]\n", "        self.storage.save(data=self.store.snapshot(), sessions=tuple(self.sessions.items()))\n        return self.sessions[request.client]\n")],
        "pipelined": [("        return result\n", '        self.storage.save(log=(*self.storage.get("log", ()), request))\n        return result\n')],
    },
)
