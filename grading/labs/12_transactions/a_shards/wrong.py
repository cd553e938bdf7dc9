"""Lab 12, part shards: wrong answers, each what a learner would type, named after its misconception."""

from functools import cache

from grading.authoring.answers import answer


@cache
def ring_of(servers):
    """The tokens of all servers as (position, server), in order."""
    return sorted((place(f"{server} {n}"), server) for server in servers for n in range(TOKENS))


# -- 12.1 ------------------------------------------------------------------------------------------


@answer("12.1", misconception="the rest after division is an owner", rejected_by="few_keys_move")
def owner(key, servers):
    return sorted(servers)[place(key) % len(servers)]


@answer("12.1", misconception="servers come in one order", rejected_by="one_owner")
def owner(key, servers):
    return servers[place(key) % len(servers)]


@answer("12.1", misconception="one place is enough", rejected_by="spread_evenly")
def owner(key, servers):
    ring = sorted((place(server), server) for server in servers)
    return next((server for at, server in ring if at >= place(key)), ring[0][1])


@answer("12.1", misconception="the ring ends at the last token", rejected_by="one_owner")
def owner(key, servers):
    ring = ring_of(servers)
    for at, server in ring:
        if at >= place(key):
            return server


@answer("12.1", misconception="the first token has had its keys", rejected_by="few_keys_move")
def owner(key, servers):
    ring = ring_of(servers)
    return next((server for at, server in ring if at >= place(key)), ring[1][1])


@answer("12.1", misconception="tokens are numbered over all servers", rejected_by="one_owner")
def owner(key, servers):
    ring = sorted((place(f"token {n}"), servers[n % len(servers)]) for n in range(TOKENS * len(servers)))
    return next((server for at, server in ring if at >= place(key)), ring[0][1])


# -- 12.2 ------------------------------------------------------------------------------------------


@answer("12.2", misconception="the old owner serves until the new one confirms", rejected_by="stops_serving")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in self.home.values():
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="texts are all that a shard has", rejected_by="sends_copies")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, ()))
    self.keep()
    self.push()


@answer("12.2", misconception="what has been sent has arrived", rejected_by="sends_copies")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.send(plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()


@answer("12.2", misconception="the copy keeps the number that the shard had", rejected_by="sends_copies")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], shard)
    self.keep()
    self.push()


@answer("12.2", misconception="all copies go where the newest plan wants them", rejected_by="keeps_the_way")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    for number, (_, copy) in list(self.leaving.items()):
        self.leaving[number] = (plan.owners[number], Shard(plan.number, number, copy.entries, copy.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="a new plan ends what the last one began", rejected_by="keeps_the_way")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    self.leaving = {}
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="the last plan that arrives is the newest", rejected_by="ignores_the_past")
def on_plan(self, plan):
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="whatever this plan gives to others has to go", rejected_by="ignores_the_past")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="a plan that is known needs no second look", rejected_by="ignores_the_past")
def on_plan(self, plan):
    if plan.number <= self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="send first, keep when there is time", rejected_by="gives_away_safely")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.push()
    self.keep()


@answer("12.2", misconception="the disk is for what leaves", rejected_by="gives_away_safely")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        if shard.plan < plan.number and plan.owners[shard.number] != self.id:
            self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
            self.keep()
            del self.home[shard.number]
    self.keep()
    self.push()


# -- 12.3 ------------------------------------------------------------------------------------------


@answer("12.3", misconception="a message comes once", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    self.home[shard.number] = shard
    self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="a shard that is not here is new", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    if shard.number not in self.home:
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="a shard comes once in its life", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    if shard.number not in self.arrived:
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="one confirmation is enough", rejected_by="confirms")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
        self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="confirm first, unpack later", rejected_by="confirms")
def on_shard(self, source, shard):
    self.send(source, Confirmed(shard.plan, shard.number))
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()


@answer("12.3", misconception="what is not mine any more is not my business", rejected_by="passes_on")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0) and shard.plan >= self.plan.number:
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="only the plan that I know counts", rejected_by="takes_in")
def on_shard(self, source, shard):
    if self.plan.owners[shard.number] == self.id and shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="the new owner begins with a clean diary", rejected_by="takes_in")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = Shard(shard.plan, shard.number, shard.entries, ())
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="the memory of visits need not survive", rejected_by="taken_in_whole")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.home[shard.number] = shard
        self.keep()
        self.arrived[shard.number] = shard.plan
    self.send(source, Confirmed(shard.plan, shard.number))


# -- what outlives its call, its transaction or its life --------------------------------------------


@answer("12.2", misconception="a shard leaves once", rejected_by="leaves_again")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            self.leaving.setdefault(shard.number, (server, Shard(plan.number, shard.number, shard.entries, shard.answered)))
    self.keep()
    self.push()


@answer("12.2", misconception="what has left is forgotten", rejected_by="leaves_again")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            self.arrived.pop(shard.number, None)
            self.leaving[shard.number] = (server, Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="what is not confirmed has not arrived", rejected_by="keeps_the_way")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for number, (server, copy) in list(self.leaving.items()):
        if plan.owners[number] == self.id:
            del self.leaving[number]
            self.home[number] = copy
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (server, Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.2", misconception="a plan that moves nothing says nothing", rejected_by="ignores_the_past")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    going = [s for s in self.home.values() if s.plan < plan.number and plan.owners[s.number] != self.id]
    if not going:
        return
    self.plan = plan
    for shard in going:
        del self.home[shard.number]
        self.leaving[shard.number] = (plan.owners[shard.number], Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()


@answer("12.3", misconception="the highest plan counts for all shards", rejected_by="arrives_beside_others")
def on_shard(self, source, shard):
    if shard.plan > max(self.arrived.values(), default=0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="a confirmation says what I have", rejected_by="confirms")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(self.arrived[shard.number], shard.number))


@answer("12.1", misconception="a name and a number make a token", rejected_by="one_owner")
def owner(key, servers):
    # seen with s1 and s11 in one ring, in both orders
    ring = {place(server + str(n)): server for server in servers for n in range(TOKENS)}
    tokens = sorted(ring)
    return ring[next((token for token in tokens if token >= place(key)), tokens[0])]


@answer("12.1", misconception="numbers the servers in sorted order", rejected_by="few_keys_move")
def owner(key, servers):
    tokens = ring_of(range(len(servers)))
    return sorted(servers)[next((index for at, index in tokens if at >= place(key)), tokens[0][1])]


@answer("12.1", misconception="hashes keys with the built-in hash", rejected_by="one_owner")
def owner(key, servers):
    tokens = ring_of(servers)
    return next((server for at, server in tokens if at >= hash(key) % 2**32), tokens[0][1])


@answer("12.2", misconception="a copy gets the shard's number plus one", rejected_by="sends_copies")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            copy = Shard(shard.plan + 1, shard.number, shard.entries, shard.answered)
            self.leaving[shard.number] = (server, copy)
    self.keep()
    self.push()


@answer("12.2", misconception="stops at a shard from a later configuration", rejected_by="sends_copies")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan >= plan.number:
            break
        if server != self.id:
            del self.home[shard.number]
            copy = Shard(plan.number, shard.number, shard.entries, shard.answered)
            self.leaving[shard.number] = (server, copy)
    self.keep()
    self.push()


@answer("12.2", misconception="stores an old configuration before ignoring it", rejected_by="ignores_the_past")
def on_plan(self, plan):
    is_old, self.plan = plan.number < self.plan.number, plan
    if is_old:
        return
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            copy = Shard(plan.number, shard.number, shard.entries, shard.answered)
            self.leaving[shard.number] = (server, copy)
    self.keep()
    self.push()


@answer("12.2", misconception="does not hand off an empty shard", rejected_by="sends_copies")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            copy = Shard(plan.number, shard.number, shard.entries, shard.answered)
            if shard.entries:
                self.leaving[shard.number] = (server, copy)
    self.keep()
    self.push()


@answer("12.3", misconception="any other configuration number is new", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    if shard.plan != self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="a duplicate overwrites self.arrived", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.home[shard.number] = shard
    self.arrived[shard.number] = shard.plan
    self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="records its own configuration number", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = self.plan.number
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="a shard that is still leaving cannot return", rejected_by="takes_in")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0) and shard.number not in self.leaving:
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="acknowledges only shards that it serves", rejected_by="taken_in_once")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    if shard.number in self.home:
        self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.3", misconception="persists self.arrived before the shard", rejected_by="taken_in_whole")
def on_shard(self, source, shard):
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.keep()
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))


@answer("12.2", misconception="shards move only to servers with higher names", rejected_by="stops_serving")
def on_plan(self, plan):
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server > self.id:
            del self.home[shard.number]
            self.leaving[shard.number] = (server, Shard(plan.number, shard.number, shard.entries, shard.answered))
    self.keep()
    self.push()
