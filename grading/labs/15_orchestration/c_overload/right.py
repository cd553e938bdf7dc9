"""Correct answers for lab 15c that are designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("15.7", variant="sliding windows and random choice")
def desired_replicas(self, loads):
    needed = sum(filter(None, loads)) / self.target_load
    is_close = self.replicas > 0 and abs(needed / self.replicas - 1) < TOLERANCE
    count = self.replicas if is_close or (None in loads and needed < self.replicas) else math.ceil(needed)
    count = min(max(count, self.min_replicas), self.max_replicas)
    while self.history and self.history[-1][1] <= count:
        self.history.pop()
    self.history.append((self.now_ms + STABILIZATION_WINDOW_MS, count))
    while self.history[0][0] <= self.now_ms:
        self.history.pop(0)
    return self.history[0][1]


@answer("15.8", variant="sliding windows and random choice")
def init_budget(self):
    self.requests, self.retries = [], []


@answer("15.8", variant="sliding windows and random choice")
def on_request(self):
    self.requests.append(self.now_ms)


@answer("15.8", variant="sliding windows and random choice")
def may_retry(self):
    for times in (self.requests, self.retries):
        while times and times[0] <= self.now_ms - RETRY_WINDOW_MS:
            times.pop(0)
    if len(self.retries) + 1 > RETRY_ALLOWANCE + RETRY_RATIO * len(self.requests):
        return False
    self.retries.append(self.now_ms)
    return True


@answer("15.9", variant="sliding windows and random choice")
def pick_replica(self):
    usable = [
        replica
        for replica, breaker in self.breakers.items()
        if not breaker.trial_in_flight and (breaker.ejected_until_ms or -1) < self.now_ms
    ]
    replica = self.random.choice(usable)
    self.breakers[replica].trial_in_flight = self.breakers[replica].ejections > 0
    return replica


@answer("15.9", variant="sliding windows and random choice")
def on_response(self, replica, ok):
    breaker, ejections = self.breakers[replica], 0
    if breaker.trial_in_flight:
        ejections = 0 if ok else breaker.ejections + 1
        self.breakers[replica] = Breaker()
    elif not breaker.ejections:
        breaker.failures = 0 if ok else breaker.failures + 1
        limit = len(self.replicas) * MAX_EJECTION_PERCENT // 100
        has_room = sum(other.ejections > 0 for other in self.breakers.values()) < limit
        ejections = int(breaker.failures >= CONSECUTIVE_FAILURES and has_room)
    if ejections:
        self.breakers[replica] = Breaker(0, ejections, self.now_ms + ejections * BASE_EJECTION_MS)


@answer("15.8", variant="the smallest budget, and a rotating cursor")
def init_budget(self):
    self.credit = 100


@answer("15.8", variant="the smallest budget, and a rotating cursor")
def on_request(self):
    self.credit = min(100, self.credit + 1)


@answer("15.8", variant="the smallest budget, and a rotating cursor")
def may_retry(self):
    allowed = self.credit >= 20
    self.credit -= 20 * allowed
    return allowed


@answer("15.9", variant="the smallest budget, and a rotating cursor")
def pick_replica(self):
    while True:
        self.cursor = (getattr(self, "cursor", -1) + 1) % len(self.replicas)
        breaker = self.breakers[self.replicas[self.cursor]]
        if breaker.ejected_until_ms is None:
            return self.replicas[self.cursor]
        if breaker.ejected_until_ms <= self.now_ms and not breaker.trial_in_flight:
            breaker.trial_in_flight = True
            return self.replicas[self.cursor]
