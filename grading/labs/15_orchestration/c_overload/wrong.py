"""Wrong answers for lab 15c, each named after its mistake."""

from grading.authoring.answers import answer


@answer("15.7", misconception="no stabilization window", rejected_by="scales_down_slowly")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return count


@answer("15.7", misconception="no tolerance", rejected_by="scales_up_at_once")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= 0:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="the tolerance applies only upwards", rejected_by="scales_up_at_once")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if 0 <= total - capacity <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="rounds to the nearest count", rejected_by="scales_up_at_once")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = round(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="divides by the capacity", rejected_by="scales_up_at_once")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total / capacity - 1) <= TOLERANCE:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="assumes a minimum of one", rejected_by="scales_up_at_once")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(1, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="a missing metric counts as no load", rejected_by="scales_with_random_load")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, 0)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="a missing metric blocks scaling up", rejected_by="scales_down_slowly")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = self.replicas
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer(
    "15.7",
    misconception="remembers its results instead of its recommendations",
    rejected_by="scales_down_slowly",
)
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history.append((self.now_ms, max([count, *(n for _, n in self.history)])))
    return max(earlier for _, earlier in self.history)


@answer("15.7", misconception="keeps a fixed number of samples", rejected_by="scales_down_slowly")
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    capacity = self.replicas * self.target_load
    count = math.ceil(total / self.target_load)
    if abs(total - capacity) <= TOLERANCE * capacity:
        count = self.replicas
    if None in loads:
        count = max(count, self.replicas)
    count = max(self.min_replicas, min(count, self.max_replicas))
    self.history = [
        (time_ms, earlier)
        for time_ms, earlier in self.history
        if self.now_ms - time_ms <= STABILIZATION_WINDOW_MS
    ]
    self.history = self.history[-20:]
    self.history.append((self.now_ms, count))
    return max(earlier for _, earlier in self.history)


@answer("15.8", misconception="unlimited retries", rejected_by="recovers_from_overload")
def may_retry(self):
    return True


@answer("15.8", misconception="no retries", rejected_by="allows_rare_retries")
def may_retry(self):
    return False


@answer("15.8", misconception="a refused retry costs a token", rejected_by="allows_rare_retries")
def may_retry(self):
    self.tokens -= 1
    return self.tokens >= 0


@answer("15.8", misconception="a fraction of a token is enough", rejected_by="limits_retries")
def may_retry(self):
    if self.tokens <= 0:
        return False
    self.tokens -= 1
    return True


@answer("15.8", misconception="unused budget piles up", rejected_by="limits_retries")
def on_request(self):
    self.tokens += RETRY_RATIO


@answer("15.8", misconception="each request earns a whole retry", rejected_by="recovers_after_healthy_period")
def on_request(self):
    self.tokens = min(self.tokens + 1, RETRY_ALLOWANCE)


@answer("15.8", misconception="a large bucket", rejected_by="budgets_random_traffic")
def on_request(self):
    self.tokens = min(self.tokens + 2 * RETRY_RATIO, 100)


@answer("15.8", misconception="the budget never refills", rejected_by="allows_rare_retries")
def on_request(self):
    pass


@answer("15.8", misconception="no initial allowance", rejected_by="allows_rare_retries")
def init_budget(self):
    self.tokens = 0


@answer("15.9", misconception="never tries an ejected replica again", rejected_by="routes_around_a_crash")
def pick_replica(self):
    in_service = []
    for replica, breaker in self.breakers.items():
        if breaker.ejected_until_ms is None:
            in_service.append(replica)
        elif breaker.ejections == 0 and not breaker.trial_in_flight:
            breaker.trial_in_flight = True
            return replica
    return in_service[self.request_count % len(in_service)]


@answer("15.9", misconception="no half-open state", rejected_by="tests_with_one_request")
def pick_replica(self):
    in_service = []
    for replica, breaker in self.breakers.items():
        if breaker.ejected_until_ms is None:
            in_service.append(replica)
        elif self.now_ms >= breaker.ejected_until_ms and not breaker.trial_in_flight:
            breaker.ejected_until_ms = None
            return replica
    return in_service[self.request_count % len(in_service)]


@answer("15.9", misconception="several trials at once", rejected_by="tests_with_one_request")
def pick_replica(self):
    in_service = []
    for replica, breaker in self.breakers.items():
        if breaker.ejected_until_ms is None:
            in_service.append(replica)
        elif self.now_ms >= breaker.ejected_until_ms:
            breaker.trial_in_flight = True
            return replica
    return in_service[self.request_count % len(in_service)]


@answer("15.9", misconception="always picks the first replica", rejected_by="ejects_failing_replica")
def pick_replica(self):
    in_service = []
    for replica, breaker in self.breakers.items():
        if breaker.ejected_until_ms is None:
            in_service.append(replica)
        elif self.now_ms >= breaker.ejected_until_ms and not breaker.trial_in_flight:
            breaker.trial_in_flight = True
            return replica
    return in_service[0]


@answer("15.9", misconception="no ejection limit", rejected_by="limits_ejections")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    sum(other.ejected_until_ms is not None for other in self.breakers.values())
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or is_failing:
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer("15.9", misconception="tests the limit before counting this ejection", rejected_by="limits_ejections")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * ejected < MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer("15.9", misconception="a half-open replica does not count as ejected", rejected_by="limits_ejections")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum((other.ejected_until_ms or 0) > self.now_ms for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer("15.9", misconception="only the fifth failure can eject", rejected_by="limits_ejections")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures == CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer(
    "15.9", misconception="a success does not reset the failure count", rejected_by="ejects_failing_replica"
)
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        if breaker.trial_in_flight:
            self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer("15.9", misconception="a late success ends the ejection", rejected_by="ejects_failing_replica")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight and not ok:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer("15.9", misconception="a constant ejection period", rejected_by="ejects_under_random_failures")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer("15.9", misconception="the ejection period doubles", rejected_by="tests_with_one_request")
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker()
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = 2 ** (breaker.ejections - 1) * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer(
    "15.9", misconception="a successful trial keeps the ejection count", rejected_by="tests_with_one_request"
)
def on_response(self, replica, ok):
    breaker = self.breakers[replica]
    if breaker.ejected_until_ms is not None and not breaker.trial_in_flight:
        return
    if ok:
        self.breakers[replica] = Breaker(ejections=breaker.ejections)
        return
    breaker.failures += 1
    ejected = sum(other.ejected_until_ms is not None for other in self.breakers.values())
    has_room = 100 * (ejected + 1) <= MAX_EJECTION_PERCENT * len(self.replicas)
    is_failing = breaker.failures >= CONSECUTIVE_FAILURES
    if breaker.trial_in_flight or (is_failing and has_room):
        breaker.ejections += 1
        period_ms = breaker.ejections * BASE_EJECTION_MS
        breaker.ejected_until_ms = self.now_ms + period_ms
        breaker.trial_in_flight = False


@answer(
    "15.7", misconception="takes the tolerance as a fraction of the load", rejected_by="scales_up_at_once"
)
def desired_replicas(self, loads):
    total = sum(load for load in loads if load is not None)
    want = -(-total // self.target_load)
    capacity = self.replicas * self.target_load
    if abs(total - capacity) <= TOLERANCE * total:
        want = self.replicas
    if None in loads:
        want = max(want, self.replicas)
    want = max(self.min_replicas, min(self.max_replicas, want))
    self.history = [entry for entry in self.history if self.now_ms - entry[0] <= STABILIZATION_WINDOW_MS]
    self.history.append((self.now_ms, want))
    return max(entry[1] for entry in self.history)


@answer("15.8", variant="expires first attempts only on a new request", rejected_by="limits_retries")
def init_budget(self):
    self.firsts, self.retries = [], []


@answer("15.8", variant="expires first attempts only on a new request", rejected_by="limits_retries")
def on_request(self):
    while self.firsts and self.firsts[0] <= self.now_ms - RETRY_WINDOW_MS:
        self.firsts.pop(0)
    self.firsts.append(self.now_ms)


@answer("15.8", variant="expires first attempts only on a new request", rejected_by="limits_retries")
def may_retry(self):
    self.retries = [time_ms for time_ms in self.retries if time_ms >= self.now_ms - RETRY_WINDOW_MS]
    if len(self.retries) + 1 > RETRY_ALLOWANCE + RETRY_RATIO * len(self.firsts):
        return False
    self.retries.append(self.now_ms)
    return True


@answer(
    "15.7",
    misconception="does not record a round in which no replica reported",
    rejected_by="scales_down_slowly",
)
def desired_replicas(self, loads):
    if loads and all(x is None for x in loads):
        return self.replicas
    total = sum(x or 0 for x in loads)
    want = -(-total // self.target_load)
    capacity = self.replicas * self.target_load
    if abs(total - capacity) <= TOLERANCE * capacity:
        want = self.replicas
    if None in loads:
        want = max(want, self.replicas)
    want = max(self.min_replicas, min(self.max_replicas, want))
    self.history = [(t, n) for t, n in self.history if self.now_ms - t < STABILIZATION_WINDOW_MS]
    self.history.append((self.now_ms, want))
    return max(n for _, n in self.history)


@answer("15.9", variant="caps the ejection period", rejected_by="tests_with_one_request")
def pick_replica(self):
    for name, b in self.breakers.items():
        if b.ejected_until_ms is not None and self.now_ms >= b.ejected_until_ms and not b.trial_in_flight:
            b.trial_in_flight = True
            return name
    ok = [r for r in self.replicas if self.breakers[r].ejected_until_ms is None]
    return ok[self.request_count % len(ok)]


@answer("15.9", variant="caps the ejection period", rejected_by="tests_with_one_request")
def on_response(self, replica, ok):
    b = self.breakers[replica]
    if b.ejected_until_ms is not None:
        if not b.trial_in_flight:
            return
        b.trial_in_flight = False
        if ok:
            self.breakers[replica] = Breaker()
            return
    else:
        b.failures = 0 if ok else b.failures + 1
        out = sum(x.ejected_until_ms is not None for x in self.breakers.values())
        if b.failures < CONSECUTIVE_FAILURES or (out + 1) * 100 > MAX_EJECTION_PERCENT * len(self.replicas):
            return
    b.ejections += 1
    b.ejected_until_ms = self.now_ms + min(b.ejections, CONSECUTIVE_FAILURES) * BASE_EJECTION_MS
