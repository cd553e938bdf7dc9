"""Lab 07, part b: right answers, written differently from the course's."""

from grading.authoring.answers import answer


@answer("7.4", variant="match and early returns")
def needed(self, level, count):
    match level:
        case "ONE":
            return 1
        case "ALL":
            return count
    return (count + 2) // 2


@answer("7.5", variant="match and early returns")
def on_enough(self):
    request = self.request
    if isinstance(request, Look):
        best = sorted(self.replies.values(), key=lambda reply: (reply.tag[0], reply.tag[1]))[-1]
        if not self.is_read:
            return self.keep(self.new_tag(), self.pending.value)
        if self.level == "LINEARIZABLE":
            return self.keep(best.tag, best.value)
        return self.end(best.tag, best.value)
    return self.end(request.tag, request.value)


@answer("7.6", variant="match and early returns")
def on_timer(self, name):
    operation, self.pending = self.pending, None
    if operation.f.startswith("write") and isinstance(self.request, Keep):
        return self.give_up(operation)
    return self.fail(operation)


@answer("7.7", variant="match and early returns")
def note(self, key, tag):
    if key in self.seen and self.seen[key] >= tag:
        return
    self.seen = {**self.seen, key: tag}


@answer("7.8", variant="match and early returns")
def on_enough(self):
    if isinstance(self.request, Keep) or not self.is_read:
        self.go_on()
        return
    wanted = self.seen.get(self.pending.key)
    if wanted is None or any(reply.tag >= wanted for reply in self.replies.values()):
        self.go_on()


# -- helpers; a read whose answers all agree needs no second trip -----------------------------------------


def fresh_enough(client):
    """Has some replica answered what the session knows, or something newer?"""
    return client.newest().tag >= client.seen.get(client.pending.key, NO_TAG)


@answer("7.4", variant="helpers and tables")
def needed(self, level, count):
    return {"ONE": 1, "QUORUM": majority(count), "LINEARIZABLE": majority(count), "ALL": count}[level]


@answer("7.5", variant="helpers and tables")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
        return
    newest = self.newest()
    if self.is_read and self.level != "LINEARIZABLE":
        self.end(newest.tag, newest.value)
    else:
        tag, value = (newest.tag, newest.value) if self.is_read else (self.new_tag(), self.pending.value)
        self.keep(tag, value)


@answer("7.6", variant="helpers and tables")
def on_timer(self, name):
    nobody_has_it = type(self.request) is Look
    end = self.fail if nobody_has_it or self.is_read else self.give_up
    end(self.pending)
    self.pending = None


@answer("7.7", variant="helpers and tables")
def note(self, key, tag):
    self.seen.setdefault(key, NO_TAG)
    if tag > self.seen[key]:
        self.seen[key] = tag


@answer("7.8", variant="helpers and tables")
def on_enough(self):
    if type(self.request) is Look and self.is_read and not fresh_enough(self):
        return
    self.go_on()


# -- two other designs for on_enough ----------------------------------------------------------------------


@answer("7.5", variant="no write-back when a majority agrees")
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    if not self.is_read:
        return self.keep(self.new_tag(), self.pending.value)
    newest = self.newest()
    holders = sum(reply.tag == newest.tag for reply in self.replies.values())
    is_safe = self.level != "LINEARIZABLE" or holders >= majority(len(self.peers))
    return (self.end if is_safe else self.keep)(newest.tag, newest.value)


@answer("7.5", variant="a counter per key, and no second write-back of the same tag")
def on_enough(self):
    if not hasattr(self, "counters"):
        self.counters, self.on_majority = {}, set()
    key = self.pending.key
    if isinstance(self.request, Keep):
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority.add((key, self.request.tag))
        return self.end(self.request.tag, self.request.value)
    newest = self.newest()
    if not self.is_read:
        self.counters[key] = max(self.counters.get(key, 0), newest.tag[0]) + 1
        return self.keep((self.counters[key], self.id), self.pending.value)
    if self.level == "LINEARIZABLE" and (key, newest.tag) not in self.on_majority:
        return self.keep(newest.tag, newest.value)
    return self.end(newest.tag, newest.value)


@answer("7.8", variant="a time stamp for debugging")
def on_enough(self):
    import time

    print(time.time(), self.replies)
    is_looking = self.is_read and isinstance(self.request, Look)
    if not is_looking or self.newest().tag >= self.seen.get(self.pending.key, NO_TAG):
        self.go_on()
