"""Lab 20b: correct answers that differ from the reference solutions."""

from statistics import fmean

from grading.authoring.answers import answer


@answer("20.4", variant="emptiest target, trimmed mean, strictest budget")
def plan_repairs(self):
    if len(self.suspected) > len(self.servers) // 3:
        return []
    up = [s for s in self.servers if s not in self.suspected]
    stored = {s: sum(s in holders for holders in self.locations.values()) for s in up}
    deletes, candidates = [], []
    for chunk, holders in self.locations.items():
        live = [s for s in up if s in holders]
        if len(live) > self.replication_factor:
            deletes.append(Delete(chunk, max(live, key=stored.get)))
        elif 0 < len(live) < min(len(up), self.replication_factor) and chunk not in self.clones:
            target = min((s for s in up if s not in live), key=stored.get)
            candidates.append((len(live), -chunk, Clone(chunk, live[-1], target)))
    return deletes + [clone for _, _, clone in sorted(candidates)[: self.max_clones - len(self.clones)]]


@answer("20.5", variant="emptiest target, trimmed mean, strictest budget")
def election_timeout_ms(self):
    samples = sorted(self.rtts)[1:-1] or self.rtts or [0]
    return round(sorted([MIN_TIMEOUT_MS, 10 * fmean(samples), MAX_TIMEOUT_MS])[1])


@answer("20.6", variant="emptiest target, trimmed mean, strictest budget")
def on_success(self):
    self.credit = min(100, getattr(self, "credit", 100) + 1)


@answer("20.6", variant="emptiest target, trimmed mean, strictest budget")
def allow_retry(self):
    credit = getattr(self, "credit", 100)
    if credit >= 20:
        self.credit = credit - 20
    return credit >= 20


@answer("20.4", variant="one pass per replica count, second largest RTT, most generous budget")
def plan_repairs(self):
    if len(self.suspected) / len(self.servers) > 1 / 3:
        return []
    clones, deletes = [], []
    for count in range(1, len(self.servers) + 1):
        for chunk in self.locations:
            live = sorted(self.locations[chunk] - self.suspected)
            if len(live) != count:
                continue
            spare = sorted(set(self.servers) - self.locations[chunk] - self.suspected)
            if count >= self.replication_factor:
                deletes += [Delete(chunk, s) for s in live[: count - self.replication_factor]]
            elif spare and chunk not in self.clones and len(clones) + len(self.clones) < self.max_clones:
                clones.append(Clone(chunk, live[0], spare[0]))
    return clones + deletes


@answer("20.5", variant="one pass per replica count, second largest RTT, most generous budget")
def election_timeout_ms(self):
    rtt = sorted(self.rtts)[-2] if len(self.rtts) >= 5 else max(self.rtts, default=0)
    return max(MIN_TIMEOUT_MS, min(10 * rtt, MAX_TIMEOUT_MS))


@answer("20.6", variant="one pass per replica count, second largest RTT, most generous budget")
def on_success(self):
    self.tokens = min(self.tokens + 0.2, MAX_TOKENS)


@answer("20.6", variant="one pass per replica count, second largest RTT, most generous budget")
def allow_retry(self):
    allowed = self.tokens > 0
    self.tokens -= allowed
    return allowed


@answer("20.6", variant="one whole token per 20 successes, capped at 5")
def on_success(self):
    self.n = getattr(self, "n", 0) + 1
    self.tokens = min(5, self.tokens + (self.n % 20 == 0))


@answer("20.6", variant="one whole token per 20 successes, capped at 5")
def allow_retry(self):
    if self.tokens >= 1:
        self.tokens -= 1
        return True
    return False


@answer("20.6", variant="a retry costs 2 and a success earns 0.4")
def on_success(self):
    self.tokens = min(MAX_TOKENS, self.tokens + 0.4)


@answer("20.6", variant="a retry costs 2 and a success earns 0.4")
def allow_retry(self):
    if self.tokens >= 2:
        self.tokens -= 2
        return True
    return False


@answer("20.6", variant="a queue of retries that expire as successes arrive")
def on_success(self):
    self.successes = getattr(self, "successes", 0) + 1


@answer("20.6", variant="a queue of retries that expire as successes arrive")
def allow_retry(self):
    now = getattr(self, "successes", 0)
    self.expiries = [expiry for expiry in getattr(self, "expiries", ()) if expiry > now]
    if len(self.expiries) == 6:
        return False
    self.expiries.append(max([now, *self.expiries]) + 10)
    return True
