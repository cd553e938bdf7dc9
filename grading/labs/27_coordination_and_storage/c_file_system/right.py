"""Correct answers for lab 27c that are designed differently from the reference solutions."""

import zlib

from given_c_api import (
    CHUNK_SIZE,
    RECORD_MAGIC,
    AppendResult,
    ChunkWritten,
    Clone,
    SetVersion,
    WriteChunk,
    encode_record,
)

from grading.authoring.answers import answer


@answer("27.6", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def prepare_lease(self, handle, servers):
    version = self.durable["counter"] = self.durable.get("counter", 0) + 10
    self.durable["attempt", handle] = (version, servers, ())
    self.persist()
    for server in reversed(servers):
        self.send(server, SetVersion(handle, version))


@answer("27.6", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def on_version_recorded(self, server, reply):
    version, servers, heard = self.durable["attempt", reply.handle]
    if version == reply.version and server not in heard:
        self.durable["attempt", reply.handle] = (version, servers, (*heard, server))
        if done := len(heard) + 1 == len(servers):
            self.durable[reply.handle] = version
        self.persist()
        if done:
            self.grant_lease(reply.handle, version, servers)


@answer("27.6", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def is_current(self, handle, version):
    return version >= self.durable.get(handle, 0)


@answer("27.7", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def on_record_append(self, client, request):
    lease, replica = self.leases.get(request.handle), self.replicas.get(request.handle)
    if not (lease and lease.version == replica.version and self.now_ms < lease.expires_ms):
        self.send(client, AppendResult(request.request_id, "not primary"))
    elif (client, request.request_id) not in self.volatile:
        offset, data, status = len(replica.data), request.data, "ok"
        if offset + len(data) > CHUNK_SIZE:
            offset, data, status = CHUNK_SIZE, b"", "full"
        self.write(lease.handle, offset, data)
        self.volatile[client, request.request_id] = (lease, offset, status, {self.id, *lease.secondaries})
        for server in lease.secondaries:
            self.send(server, WriteChunk(lease.handle, lease.version, offset, data))
        self.on_chunk_written(self.id, ChunkWritten(lease.handle, lease.version, offset))


@answer("27.7", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def on_chunk_written(self, secondary, reply):
    for (client, request_id), (lease, offset, status, waiting) in self.volatile.items():
        if reply == ChunkWritten(lease.handle, lease.version, offset):
            waiting.discard(secondary)
            if not waiting:
                valid = self.now_ms < lease.expires_ms
                self.send(client, AppendResult(request_id, status if valid else "not primary", offset))


@answer("27.8", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def read_records(chunks):
    seen, payloads = set(), []
    for chunk in chunks:
        rest = chunk
        while len(rest := rest.partition(RECORD_MAGIC)[2]) >= 7:
            end = 7 + rest[6]
            if end <= len(rest) and zlib.crc32(rest[4:end]) == int.from_bytes(rest[:4], "big"):
                if rest[4:6] not in seen:
                    payloads.append(rest[7:end])
                seen.add(rest[4:6])
                rest = rest[end:]
    return payloads


@answer("27.9", variant="a global counter, acknowledged padding, a magic search and exhaustive planning")
def plan_clones(self, replicas, racks, goal, limit):
    options, plan = [], []
    for handle, servers in replicas.items():
        live = racks.keys() & servers
        allowed = set(racks.values()) - {racks[one] for one in live} or set(racks.values())
        targets = [one for one in racks if one not in live and racks[one] in allowed]
        options += [(-len(live), handle, one, two) for one in live for two in targets if len(live) < goal]
    while options and len(plan) < limit:
        best = max(options)[1:]
        plan.insert(0, Clone(*best))
        options = [one for one in options if set(best).isdisjoint(one)]
    return plan


@answer("27.6", variant="one server at a time, candidate records and priority levels")
def prepare_lease(self, handle, servers):
    issued, granted = self.durable.get(handle, (0, 0))
    self.durable[handle] = (issued + 1, granted)
    self.persist()
    self.volatile[handle] = (servers, list(servers))
    self.send(servers[0], SetVersion(handle, issued + 1))


@answer("27.6", variant="one server at a time, candidate records and priority levels")
def on_version_recorded(self, server, reply):
    servers, queue = self.volatile.get(reply.handle, ((), []))
    if queue[:1] == [server] and reply.version == self.durable[reply.handle][0]:
        queue.pop(0)
        if queue:
            self.send(queue[0], SetVersion(reply.handle, reply.version))
        else:
            self.durable[reply.handle] = (reply.version, reply.version)
            self.persist()
            self.grant_lease(reply.handle, reply.version, servers)


@answer("27.6", variant="one server at a time, candidate records and priority levels")
def is_current(self, handle, version):
    issued, granted = self.durable.get(handle, (0, 0))
    return granted <= version <= issued


@answer("27.7", variant="one server at a time, candidate records and priority levels")
def on_record_append(self, client, request):
    lease, replica = self.leases.get(request.handle), self.replicas.get(request.handle)
    if not (lease and lease.version == replica.version and self.now_ms < lease.expires_ms):
        self.send(client, AppendResult(request.request_id, "not primary"))
    elif len(replica.data + request.data) > CHUNK_SIZE:
        self.write(lease.handle, CHUNK_SIZE, b"")
        self.send(client, AppendResult(request.request_id, "full"))
        for server in lease.secondaries:
            self.send(server, WriteChunk(lease.handle, lease.version, CHUNK_SIZE, b""))
    else:
        reply = ChunkWritten(lease.handle, lease.version, len(replica.data))
        self.write(lease.handle, reply.offset, request.data)
        self.volatile[self.id, reply] = (client, request, lease.secondaries)
        self.on_chunk_written(self.id, reply)


@answer("27.7", variant="one server at a time, candidate records and priority levels")
def on_chunk_written(self, secondary, reply):
    if (secondary, reply) in self.volatile:
        client, request, rest = self.volatile.pop((secondary, reply))
        if rest:
            self.volatile[rest[0], reply] = (client, request, rest[1:])
            self.send(rest[0], WriteChunk(reply.handle, reply.version, reply.offset, request.data))
        else:
            self.send(client, AppendResult(request.request_id, "ok", reply.offset))


@answer("27.8", variant="one server at a time, candidate records and priority levels")
def read_records(chunks):
    data, found, covered = b"".join(chunks), {}, 0
    for at in range(len(data) - 7):
        record_id, payload = data[at + 5] * 256 + data[at + 6], data[at + 8 :][: data[at + 7]]
        if at >= covered and data.startswith(encode_record(record_id, payload), at):
            found[record_id], covered = payload, at + 8 + len(payload)
    return tuple(found.values())


@answer("27.9", variant="one server at a time, candidate records and priority levels")
def plan_clones(self, replicas, racks, goal, limit):
    idle, plan = sorted(racks), []
    for level in range(1, goal):
        for handle, servers in replicas.items():
            used = [racks[one] for one in servers if one in racks]
            everywhere = set(used) == set(racks.values())
            sources = [one for one in idle if one in servers]
            targets = [one for one in idle if one not in servers and (everywhere or racks[one] not in used)]
            if len(used) == level and sources and targets:
                plan.append(Clone(handle, sources[-1], targets[0]))
                idle = [one for one in idle if one not in (sources[-1], targets[0])]
    return plan[:limit]


@answer("27.6", variant="counts the replies to abandoned attempts too, and repeats its requests")
def prepare_lease(self, handle, servers):
    version = self.durable["issued", handle] = self.durable.get(("issued", handle), 0) + 1
    self.persist()
    self.volatile[handle, version] = (servers, set(servers))
    for server in servers:
        self.send(server, SetVersion(handle, version))


@answer("27.6", variant="counts the replies to abandoned attempts too, and repeats its requests")
def on_version_recorded(self, server, reply):
    handle, version = reply.handle, reply.version
    servers, waiting = self.volatile.get((handle, version), ((), set()))
    if server not in waiting:
        return
    waiting.remove(server)
    if not waiting:
        self.durable["oldest", handle] = max(version, self.durable.get(("oldest", handle), 0))
        self.persist()
    if version == self.durable["issued", handle]:
        if not waiting:
            self.grant_lease(handle, version, servers)
        for other in servers * 3:
            self.send(other, SetVersion(handle, version))


@answer("27.6", variant="counts the replies to abandoned attempts too, and repeats its requests")
def is_current(self, handle, version):
    return version >= self.durable.get(("oldest", handle), 0)
