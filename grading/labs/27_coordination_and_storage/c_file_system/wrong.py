"""Wrong answers for lab 27c, each with the check that must reject it."""

from grading.authoring.answers import edit

edit(
    "27.6",
    misconception="a majority of the replicas is enough",
    rejected_by="leases_advance_chunk_versions",
    replace=[("if not waiting:", "if len(waiting) < len(servers) / 2:")],
)
edit(
    "27.6",
    misconception="a duplicate reply grants the lease again",
    rejected_by="leases_advance_chunk_versions",
    replace=[("del self.volatile[reply.handle]", "pass")],
)
edit(
    "27.6",
    misconception="a retry can reuse the version",
    rejected_by="survives_abandoned_versions",
    replace=[('get(("issued", handle)', 'get(("granted", handle)')],
)
edit(
    "27.6",
    misconception="a replica is stale as soon as a newer version is sent",
    rejected_by="survives_abandoned_versions",
    replace=[('get(("granted", handle)', 'get(("issued", handle)')],
)
edit(
    "27.6",
    misconception="only the granted version is current",
    rejected_by="survives_abandoned_versions",
    replace=[("version >=", "version ==")],
)
edit(
    "27.6",
    misconception="any reply counts for the latest attempt",
    rejected_by="survives_abandoned_versions",
    replace=[("reply.version == version", "True")],
)
edit(
    "27.6",
    misconception="only granted versions need to be persisted",
    rejected_by="chunk_versions_survive_crashes",
    replace=[("self.persist()\n    self.volatile", "self.volatile")],
)
edit(
    "27.6",
    misconception="the version is persisted after it is sent",
    rejected_by="chunk_versions_survive_crashes",
    replace=[
        ("self.persist()\n    self.volatile", "self.volatile"),
        ("SetVersion(handle, version))", "SetVersion(handle, version))\n    self.persist()"),
    ],
)
edit(
    "27.6",
    misconception="the lease is granted before it is persisted",
    rejected_by="chunk_versions_survive_crashes",
    replace=[
        (
            "self.persist()\n        self.grant_lease(reply.handle, version, servers)",
            "self.grant_lease(reply.handle, version, servers)\n        self.persist()",
        )
    ],
)
edit(
    "27.6",
    misconception="one granted version serves all chunks",
    rejected_by="chunk_versions_in_random_schedules",
    replace=[('"granted", reply.handle', '"granted"'), ('("granted", handle)', '"granted"')],
)
edit(
    "27.6",
    misconception="every replica that has a version is current",
    rejected_by="file_system_keeps_records",
    replace=[('>= self.durable.get(("granted", handle), 0)', "> 0")],
)
edit(
    "27.7",
    misconception="a majority of the replicas is enough for an append",
    rejected_by="appends_reach_every_replica",
    replace=[("if not waiting:", "if len(waiting) <= 1:")],
)
edit(
    "27.7",
    misconception="replies are counted, not their senders",
    rejected_by="appends_reach_every_replica",
    replace=[
        ("waiting.discard(secondary)", "waiting.pop()"),
        ("set(lease.secondaries)", "list(lease.secondaries)"),
    ],
)
edit(
    "27.7",
    misconception="there is always a secondary",
    rejected_by="appends_reach_every_replica",
    replace=[("elif lease.secondaries:", "elif fits:")],
)
edit(
    "27.7",
    misconception="a lease lasts until it is replaced",
    rejected_by="appends_need_a_chunk_lease",
    replace=[(" or self.now_ms >= lease.expires_ms", "")],
)
edit(
    "27.7",
    misconception="an unexpired lease is always valid",
    rejected_by="appends_need_a_chunk_lease",
    replace=[("or lease.version != self.replicas[handle].version", "")],
)
edit(
    "27.7",
    misconception="a record cannot end at the chunk boundary",
    rejected_by="full_chunks_are_padded",
    replace=[("<= CHUNK_SIZE", "< CHUNK_SIZE")],
)
edit(
    "27.7",
    misconception="only the primary pads its replica",
    rejected_by="full_chunks_are_padded",
    replace=[("in lease.secondaries:", "in lease.secondaries if fits else ():")],
)
edit(
    "27.7",
    misconception="the primary sends before it writes",
    rejected_by="appends_survive_failed_appends",
    replace=[
        ("    self.write(handle, offset, data)\n", ""),
        ("    result = App", "    self.write(handle, offset, data)\n    result = App"),
    ],
)
edit(
    "27.7",
    misconception="an offset identifies an append across versions",
    rejected_by="appends_span_chunk_leases",
    replace=[("(handle, lease.version, offset)", "(handle, offset)"), ("reply.version, ", "")],
)
edit(
    "27.7",
    misconception="the first reply completes an append",
    rejected_by="appends_in_random_schedules",
    replace=[("waiting.discard(secondary)", "waiting.clear()")],
)
edit(
    "27.8",
    misconception="equal payloads are duplicates",
    rejected_by="reader_skips_padding_and_duplicates",
    replace=[("setdefault(record_id,", "setdefault(payload,")],
)
edit(
    "27.8",
    misconception="ids give the order",
    rejected_by="reader_skips_padding_and_duplicates",
    replace=[("list(payloads.values())", "[payloads[key] for key in sorted(payloads)]")],
)
edit(
    "27.8",
    misconception="trailing zeros are always padding",
    rejected_by="reader_skips_padding_and_duplicates",
    replace=[("at = 0", "at, chunk = 0, chunk.rstrip(bytes(1))")],
)
edit(
    "27.8",
    misconception="a record may start inside an intact one",
    rejected_by="reader_skips_padding_and_duplicates",
    replace=[("at = end", "at += RECORD_HEADER_SIZE")],
)
edit(
    "27.8",
    misconception="the length of a damaged record can be trusted",
    rejected_by="reader_skips_fragments",
    replace=[("at += 1", "at = end if chunk[at] == 254 else at + 1")],
)
edit(
    "27.8",
    misconception="the magic byte proves that a record is intact",
    rejected_by="reader_skips_fragments",
    replace=[("chunk[at:end] == encode_record(record_id, payload)", "chunk[at] == 254")],
)
edit(
    "27.8",
    misconception="nothing follows a hole",
    rejected_by="reader_on_random_files",
    replace=[("at += 1", "break")],
)
edit(
    "27.9",
    misconception="any rack will do",
    rejected_by="clones_spread_over_racks",
    replace=[("spread or others", "others")],
)
edit(
    "27.9",
    misconception="two replicas never share a rack",
    rejected_by="clones_spread_over_racks",
    replace=[("spread or others", "spread")],
)
edit(
    "27.9",
    misconception="a busy rack need not be waited for",
    rejected_by="clones_spread_over_racks",
    replace=[("not in used]", "not in used and server not in busy]")],
)
edit(
    "27.9",
    misconception="the goal is always three",
    rejected_by="clones_spread_over_racks",
    replace=[(">= goal", ">= 3")],
)
edit(
    "27.9",
    misconception="failed replicas count for the priority",
    rejected_by="endangered_chunks_go_first",
    replace=[("len(live[handle])", "len(replicas[handle])"), ("break", "continue")],
)
edit(
    "27.9",
    misconception="a blocked chunk ends the round",
    rejected_by="endangered_chunks_go_first",
    replace=[("if sources and targets:", "if not (sources and targets):\n            break\n        else:")],
)
edit(
    "27.9",
    misconception="only targets are busy",
    rejected_by="clones_in_random_clusters",
    replace=[("busy.update((source, target))", "busy.add(target)")],
)
edit(
    "27.9",
    misconception="only a last replica needs a clone",
    rejected_by="file_system_in_more_outages",
    replace=[(">= goal", ">= 2")],
)
edit(
    "27.7",
    misconception="the next offset can be cached across leases",
    rejected_by="appends_span_chunk_leases",
    replace=[
        ("len(self.replicas[handle].data)", "self.volatile.get(handle, len(self.replicas[handle].data))"),
        ("    self.write(", "    self.volatile[handle] = offset + len(data)\n    self.write("),
    ],
)
edit(
    "27.7",
    misconception="a request with a lower id has already been answered",
    rejected_by="appends_reach_every_replica",
    replace=[
        (
            "    offset = len(",
            "    if request.request_id <= self.volatile.get(client, 0):\n        return\n    offset = len(",
        ),
        ("    fits = ", "    self.volatile[client] = request.request_id\n    fits = "),
    ],
)
edit(
    "27.8",
    misconception="a duplicate can be skipped like damage",
    rejected_by="reader_skips_padding_and_duplicates",
    replace=[("if chunk[at:end]", "if record_id not in payloads and chunk[at:end]")],
)
edit(
    "27.6",
    misconception="a lease with three replicas leaves nobody out",
    rejected_by="chunk_versions_survive_crashes",
    replace=[("        self.persist()", "        if len(servers) < 3:\n            self.persist()")],
)
edit(
    "27.7",
    misconception="the end of one lease ends the appends of all chunks",
    rejected_by="appends_span_chunk_leases",
    replace=[('"not primary"))', '"not primary"))\n        self.volatile.clear()')],
)
edit(
    "27.7",
    misconception="a full chunk stays full",
    rejected_by="appends_span_chunk_leases",
    replace=[
        (
            "    data = ",
            "    fits = self.volatile[handle] = fits and self.volatile.get(handle, True)\n    data = ",
        )
    ],
)
edit(
    "27.7",
    misconception="reporting a full chunk needs no lease",
    rejected_by="appends_need_a_chunk_lease",
    replace=[
        (
            '"not primary"',
            '"full" if lease and len(self.replicas[handle].data) == CHUNK_SIZE else "not primary"',
        )
    ],
)
edit(
    "27.8",
    misconception="a long run of zeros is the final padding",
    rejected_by="reader_skips_padding_and_duplicates",
    replace=[("<= len(chunk):", "<= len(chunk) and any(chunk[at:at + 16]):")],
)
edit(
    "27.6",
    misconception="only the first attempt must persist its version",
    rejected_by="chunk_versions_survive_crashes",
    replace=[
        (
            "    self.persist()\n    self.volatile",
            "    if handle not in self.volatile:\n        self.persist()\n    self.volatile",
        )
    ],
)
edit(
    "27.6",
    misconception="only a lease with fewer servers makes a replica stale",
    rejected_by="chunk_versions_survive_crashes",
    replace=[
        (
            "        self.persist()\n",
            '        if len(servers) < self.volatile.get(("size", reply.handle), 99):\n'
            "            self.persist()\n"
            '        self.volatile["size", reply.handle] = len(servers)\n',
        )
    ],
)
edit(
    "27.7",
    misconception="trailing zeros are free space",
    rejected_by="appends_survive_failed_appends",
    replace=[
        (
            "    fits = ",
            "    if offset < CHUNK_SIZE:\n"
            "        offset = len(self.replicas[handle].data.rstrip(bytes(1)))\n"
            "    fits = ",
        )
    ],
)
edit(
    "27.7",
    misconception="a chunk needs padding only once",
    rejected_by="appends_span_chunk_leases",
    replace=[
        (
            "    self.write(",
            "    if not fits and self.volatile.setdefault(handle, request) != request:\n"
            '        data = b""\n'
            "    self.write(",
        )
    ],
)
edit(
    "27.7",
    misconception="a local record that is not in flight is on every replica",
    rejected_by="appends_survive_failed_appends",
    replace=[
        (
            "    fits = ",
            "    if not self.volatile and (at := self.replicas[handle].data.find(request.data)) >= 0:\n"
            '        return self.send(client, AppendResult(request.request_id, "ok", at))\n'
            "    fits = ",
        )
    ],
)
edit(
    "27.7",
    misconception="the oldest of many appends in flight has failed",
    rejected_by="appends_reach_every_replica",
    replace=[
        (
            "    fits = ",
            "    if len(self.volatile) >= 8:\n"
            "        del self.volatile[next(iter(self.volatile))]\n"
            "    fits = ",
        )
    ],
)
edit(
    "27.7",
    misconception="padding can be sent before it is on the local disk",
    rejected_by="appends_survive_failed_appends",
    replace=[
        ("    self.write(", "    if fits:\n        self.write("),
        ("    if not fits:\n", "    if not fits:\n        self.write(handle, offset, data)\n"),
    ],
)
edit(
    "27.8",
    misconception="a short chunk implicitly ends in zeros",
    rejected_by="reader_skips_fragments",
    replace=[("at = 0", "at, chunk = 0, chunk.ljust(64, bytes(1))")],
)
edit(
    "27.8",
    misconception="a duplicate needs no checksum test",
    rejected_by="reader_skips_fragments",
    replace=[("if chunk[at:end]", "if (chunk[at] == 0xFE and record_id in payloads) or chunk[at:end]")],
)
edit(
    "27.9",
    misconception="the chunk on the fewest racks goes first",
    rejected_by="endangered_chunks_go_first",
    replace=[
        ("len(live[handle])", "(len({racks[one] for one in live[handle]}), len(live[handle]))"),
        ("break", "continue"),
    ],
)
edit(
    "27.9",
    misconception="chunks with three or more replicas are equally safe",
    rejected_by="endangered_chunks_go_first",
    replace=[("len(live[handle])", "min(3, len(live[handle]))"), ("break", "continue")],
)
edit(
    "27.9",
    misconception="three racks are enough",
    rejected_by="clones_spread_over_racks",
    replace=[
        ("not in used]", "not in used or len(used) >= 3]"),
        ("self.random.choice(targets)", "targets[0]"),
    ],
)
edit(
    "27.9",
    misconception="only a rack with the fewest replicas can take another",
    rejected_by="clones_spread_over_racks",
    replace=[
        (
            "        sources = ",
            "        load = [racks[one] for one in holders].count\n"
            "        fewest = min(map(load, racks.values()))\n"
            "        others = [one for one in others if load(racks[one]) == fewest]\n"
            "        sources = ",
        )
    ],
)
edit(
    "27.9",
    misconception="a chunk below its goal has at most two sources",
    rejected_by="endangered_chunks_go_first",
    replace=[("in holders if", "in holders[:2] if")],
)
