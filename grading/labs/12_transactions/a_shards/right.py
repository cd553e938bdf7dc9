"""Lab 12, part shards: right answers, written differently from the course's."""

from bisect import bisect
from functools import cache

from grading.authoring.answers import answer


@cache
def tokens_of(server):
    """The places of one server."""
    return [place(f"{number}th of {server}") for number in range(TOKENS)]


# -- the other way round the ring, and with a helper -----------------------------------------------------


@answer("12.1", variant="the other way round")
def owner(key, servers):
    ring = sorted((at, server) for server in servers for at in tokens_of(server))
    return ring[bisect([at for at, _ in ring], place(key)) - 1][1]


@answer("12.2", variant="the other way round")
def on_plan(self, plan):
    if plan.number >= self.plan.number:
        self.plan = plan
        going = {n: s for n, s in self.home.items() if plan.owners[n] != self.id and plan.number > s.plan}
        self.home = {n: s for n, s in self.home.items() if n not in going}
        for n, s in going.items():
            self.leaving[n] = plan.owners[n], Shard(plan=plan.number, number=n, entries=s.entries, answered=s.answered)
        if going or self.storage.get("plan") != plan:
            self.keep()
        self.push()


@answer("12.3", variant="the other way round")
def on_shard(self, source, shard):
    is_new = self.arrived.get(shard.number, 1) < shard.plan
    if is_new:
        self.home |= {shard.number: shard}
        self.arrived |= {shard.number: shard.plan}
    self.keep()
    self.send(source, Confirmed(plan=shard.plan, number=shard.number))


# -- by distance; copies wait for the timer ------------------------------------------------------------------


@answer("12.1", variant="by distance")
def owner(key, servers):
    def way(token):
        return (token - place(key)) % 2**32

    return min(servers, key=lambda server: min(way(place(f"{server}#{n}")) for n in range(TOKENS)))


@answer("12.2", variant="by distance")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for number in sorted(self.home):
        shard, to = self.home[number], plan.owners[number]
        if to == self.id or shard.plan >= plan.number:
            continue
        self.leaving[number] = (to, Shard(plan.number, number, shard.entries, shard.answered))
        self.home.pop(number)
    self.keep()
    if self.leaving:
        self.set_timer("push", 1)


@answer("12.3", variant="by distance")
def on_shard(self, source, shard):
    last = self.arrived.get(shard.number)
    if last is None or last < shard.plan:
        self.arrived[shard.number], self.home[shard.number] = shard.plan, shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.2", variant="by the letter, and counting")
def on_plan(self, plan):
    self._plans = getattr(self, "_plans", 0) + 1
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for number, shard in list(self.home.items()):
        if plan.owners[number] != self.id and shard.plan < plan.number:
            del self.home[number]
            copy = Shard(plan.number, number, shard.entries, shard.answered)
            self.leaving[number] = (plan.owners[number], copy)
    self.keep()
    self.push()


# -- no ring at all --------------------------------------------------------------------------------------


@answer("12.1", variant="rendezvous hashing")
def owner(key, servers):
    return max(servers, key=lambda server: (place(f"{server}/{key}"), server))


@answer("12.1", variant="fixed partitions, each with a ranking of the servers")
def owner(key, servers):
    partition = place(key) % 4096
    ranking = sorted((place(f"partition {partition} on {server}"), server) for server in servers)
    return ranking[0][1]


@answer("12.2", variant="persists only when a shard is leaving")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            copy = Shard(plan.number, shard.number, shard.entries, shard.answered)
            self.leaving[shard.number] = (server, copy)
    if self.leaving:
        self.keep()
    self.push()


@answer("12.2", variant="also consults the configuration that brought the shard")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan <= plan.number and server != self.id:
            del self.home[shard.number]
            copy = Shard(plan.number, shard.number, shard.entries, shard.answered)
            self.leaving[shard.number] = (server, copy)
    self.keep()
    self.push()


@answer("12.2", variant="reconciles with the newest configuration, one shard at a time")
def on_plan(self, plan):
    self.plan = max(self.plan, plan, key=lambda one: one.number)
    for number, server in enumerate(self.plan.owners):
        if server != self.id and number in self.home and self.home[number].plan < self.plan.number:
            shard = self.home.pop(number)
            self.leaving[number] = server, Shard(self.plan.number, number, shard.entries, shard.answered)
            self.keep()
            self.push()


@answer("12.2", variant="looks up when a shard arrived in self.arrived")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for number in list(self.home):
        if plan.owners[number] != self.id and self.arrived.get(number, 0) < plan.number:
            shard = self.home.pop(number)
            self.leaving[number] = plan.owners[number], Shard(plan.number, number, shard.entries, shard.answered)
    self.keep()
    self.push()
