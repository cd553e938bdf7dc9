"""Wrong answers for lab 22a, each named after its misconception."""

from grading.authoring.answers import answer


@answer("22.1", misconception="pools all regions", rejected_by="per_region")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for pool in [history]:
        on_time, orders, menu = [], [], []
        for op in pool:
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(op.region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="lets the last region decide", rejected_by="per_region")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] = sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] = percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] = percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] = percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="omits operations without a response", rejected_by="unsuccessful_operations")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.outcome != "ok":
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="counts a fast error as fast", rejected_by="unsuccessful_operations")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.end_ms is not None else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="ignores every pending operation", rejected_by="pending_operations")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="treats giving up as pending", rejected_by="pending_operations")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.outcome == "info" and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="counts an unknown verdict as met", rejected_by="consistency_verdicts")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict != "violation"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="checks staleness only outside incidents", rejected_by="consistency_verdicts")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = (
        check_menu([op for op in history if not any(one.overlaps(op) for one in incidents)]).verdict == "ok"
    )
    return met


@answer("22.1", misconception="excuses every region during an incident", rejected_by="incident_windows")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not during:
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer(
    "22.1", misconception="excuses a partitioned region for the whole run", rejected_by="incident_windows"
)
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in incidents):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="includes menu writes in the menu latency", rejected_by="thresholds")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during:
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="forgets the p99", rejected_by="thresholds")
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer(
    "22.1", misconception="looks only at the first overlapping incident", rejected_by="planted_violations"
)
def evaluate_slo(history, incidents, now_ms):
    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        on_time, orders, menu = [], [], []
        for op in (op for op in history if op.region == region):
            if op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms:
                continue
            ms = op.end_ms - op.start_ms if op.outcome == "ok" else math.inf
            during = [one for one in incidents if one.overlaps(op)]
            if not any(region in one.partitioned for one in during[:1]):
                on_time.append(ms <= SLO.deadline_ms)
            if not during and op.key.startswith("order:"):
                orders.append(ms)
            elif not during and op.f == "get":
                menu.append(ms)
        met["availability"] &= sum(on_time) >= SLO.availability * len(on_time)
        met["order_latency"] &= percentile(orders, 50) <= SLO.order_p50_ms
        met["order_latency"] &= percentile(orders, 99) <= SLO.order_p99_ms
        met["menu_latency"] &= percentile(menu, 50) <= SLO.menu_p50_ms
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.2", misconception="places all replicas in Europe", rejected_by="survives_a_continent")
def deployment_config():
    return DeploymentConfig(
        replicas=("West Europe", "UK South", "France Central", "North Europe", "Norway East"),
        preferred_leader="UK South",
        heartbeat_ms=250,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.2", misconception="places a majority near the leader", rejected_by="survives_a_continent")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Central US", "Brazil South", "Japan East"),
        preferred_leader="West US",
        heartbeat_ms=250,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.2", misconception="has no replica near Brazil", rejected_by="public_schedules")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "UK South", "West Europe"),
        preferred_leader="West US",
        heartbeat_ms=250,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.2", misconception="prefers a remote leader", rejected_by="public_schedules")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "Brazil South", "West Europe"),
        preferred_leader="Brazil South",
        heartbeat_ms=250,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.2", misconception="uses LAN timeouts", rejected_by="public_schedules")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "Brazil South", "West Europe"),
        preferred_leader="West US",
        heartbeat_ms=50,
        election_timeout_ms=(150, 300),
        client_timeout_ms=300,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.2", misconception="sizes every timeout generously", rejected_by="public_schedules")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "Brazil South", "West Europe"),
        preferred_leader="West US",
        heartbeat_ms=1000,
        election_timeout_ms=(4000, 8000),
        client_timeout_ms=2000,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.2", misconception="retries immediately and without a limit", rejected_by="public_schedules")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "Brazil South", "West Europe"),
        preferred_leader="West US",
        heartbeat_ms=250,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=0,
        max_attempts=1000000,
    )


@answer("22.2", misconception="never retries", rejected_by="slo_under_unseen_faults")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "Brazil South", "West Europe"),
        preferred_leader="West US",
        heartbeat_ms=250,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=100,
        max_attempts=1,
    )


@answer("22.2", misconception="sends heartbeats as often as on a LAN", rejected_by="cost_under_unseen_faults")
def deployment_config():
    return DeploymentConfig(
        replicas=("West US", "East US", "Japan East", "Brazil South", "West Europe"),
        preferred_leader="West US",
        heartbeat_ms=100,
        election_timeout_ms=(500, 1300),
        client_timeout_ms=500,
        backoff_ms=100,
        max_attempts=20,
    )


@answer("22.3", misconception="follows the latest window", rejected_by="does_not_flap")
def maybe_transfer_leadership(self):
    window = self.load[-1]
    busiest = max(window, key=window.get)
    return busiest if 2 * window[busiest] > sum(window.values()) else None


@answer("22.3", misconception="sums the load of a minute", rejected_by="ignores_bursts")
def maybe_transfer_leadership(self):
    totals = {id: sum(window[id] for window in self.load) for id in self.load[-1]}
    busiest = max(totals, key=totals.get)
    return busiest if len(self.load) == 12 and 2 * totals[busiest] > sum(totals.values()) else None


@answer("22.3", misconception="decides before it has enough windows", rejected_by="ignores_bursts")
def maybe_transfer_leadership(self):
    recent = self.load[-6:]
    for peer in self.peers:
        if all(2 * window[peer] > sum(window.values()) for window in recent):
            return peer
    return None


@answer("22.3", misconception="waits only as long as a burst", rejected_by="ignores_bursts")
def maybe_transfer_leadership(self):
    recent = self.load[-3:]
    if len(recent) < 3:
        return None
    for peer in self.peers:
        if all(2 * window[peer] > sum(window.values()) for window in recent):
            return peer
    return None


@answer("22.3", misconception="accepts half of an empty window", rejected_by="ignores_even_load")
def maybe_transfer_leadership(self):
    recent = self.load[-6:]
    if len(recent) < 6:
        return None
    for peer in self.peers:
        if all(2 * window[peer] >= sum(window.values()) for window in recent):
            return peer
    return None


@answer("22.3", misconception="follows any plurality", rejected_by="ignores_even_load")
def maybe_transfer_leadership(self):
    recent = self.load[-6:]
    if len(recent) < 6:
        return None
    for peer in self.peers:
        if all(window[peer] == max(window.values()) > 0 for window in recent):
            return peer
    return None


@answer("22.3", misconception="demands three quarters of the load", rejected_by="follows_sustained_load")
def maybe_transfer_leadership(self):
    recent = self.load[-6:]
    if len(recent) < 6:
        return None
    for peer in self.peers:
        if all(window[peer] > 0.75 * sum(window.values()) for window in recent):
            return peer
    return None


@answer("22.3", misconception="never resets its counters", rejected_by="ignores_bursts")
def maybe_transfer_leadership(self):
    window = self.load[-1]
    for peer in self.peers:
        if 2 * window[peer] > sum(window.values()):
            self.policy_state["wins"] = self.policy_state.get("wins", 0) + 1
            if self.policy_state["wins"] >= 4:
                return peer
    return None


@answer("22.3", misconception="ignores light load", rejected_by="rush_hour")
def maybe_transfer_leadership(self):
    recent = self.load[-6:]
    if len(recent) < 6:
        return None
    for peer in self.peers:
        if all(window[peer] >= max(50, 0.6 * sum(window.values())) for window in recent):
            return peer
    return None


@answer("22.4", misconception="serves the menu however stale it is", rejected_by="staleness_under_faults")
def follower_read(self, client, request):
    if request.key.startswith("menu:"):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="serves once it has any timestamp", rejected_by="safe_under_unseen_faults")
def follower_read(self, client, request):
    if request.key.startswith("menu:") and self.safe_time_ms is not None:
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="trusts its own clock", rejected_by="allows_for_clock_skew")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="subtracts the skew", rejected_by="refuses_stale_reads")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms - self.max_skew_ms <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="grants itself 100 ms of slack", rejected_by="random_reads")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms - 100 <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="assumes that a leader is up to date", rejected_by="refuses_stale_reads")
def follower_read(self, client, request):
    if request.key.startswith("menu:") and (
        self.role is Role.LEADER
        or (
            self.safe_time_ms is not None
            and self.now_ms - self.safe_time_ms + self.max_skew_ms <= self.max_staleness_ms
        )
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="treats a missing safe time as 0", rejected_by="refuses_stale_reads")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.now_ms - (self.safe_time_ms or 0) + self.max_skew_ms <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="reads orders locally too", rejected_by="orders_go_to_the_leader")
def follower_read(self, client, request):
    if (
        self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms + self.max_skew_ms <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="always asks the leader", rejected_by="serves_fresh_reads")
def follower_read(self, client, request):
    self.ask_leader(client, request)


@answer("22.3", misconception="follows the busiest replica by a vote of windows", rejected_by="random_load")
def maybe_transfer_leadership(self):
    winners = [max(window, key=window.get) for window in self.load if any(window.values())]
    return max(winners, key=winners.count) if len(winners) >= 8 else None


@answer(
    "22.1", misconception="lets a crash hide a partition that overlaps it", rejected_by="several_incidents"
)
def evaluate_slo(history, incidents, now_ms):
    def latency(op):
        return op.end_ms - op.start_ms if op.outcome == "ok" else float("inf")

    met = dict.fromkeys(OBJECTIVES, True)
    known = [op for op in history if not (op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms)]
    for region in CLIENT_REGIONS:
        ops = [op for op in known if op.region == region]
        counted = [
            op for op in ops if region not in next((i.partitioned for i in incidents if i.overlaps(op)), ())
        ]
        calm = [op for op in ops if not any(i.overlaps(op) for i in incidents)]
        if (
            counted
            and sum(latency(op) <= SLO.deadline_ms for op in counted) / len(counted) < SLO.availability
        ):
            met["availability"] = False
        orders = [latency(op) for op in calm if op.key.startswith("order:")]
        menus = [latency(op) for op in calm if op.key.startswith("menu:") and op.f == "get"]
        if percentile(orders, 50) > SLO.order_p50_ms or percentile(orders, 99) > SLO.order_p99_ms:
            met["order_latency"] = False
        if percentile(menus, 50) > SLO.menu_p50_ms:
            met["menu_latency"] = False
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="remembers one partition per region", rejected_by="random_histories")
def evaluate_slo(history, incidents, now_ms):
    def latency(op):
        return op.end_ms - op.start_ms if op.outcome == "ok" else float("inf")

    met = dict.fromkeys(OBJECTIVES, True)
    known = [op for op in history if not (op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms)]
    for region in CLIENT_REGIONS:
        ops = [op for op in known if op.region == region]
        counted = [
            op
            for op in ops
            if not any(i.overlaps(op) for i in [j for j in incidents if region in j.partitioned][-1:])
        ]
        calm = [op for op in ops if not any(i.overlaps(op) for i in incidents)]
        if (
            counted
            and sum(latency(op) <= SLO.deadline_ms for op in counted) / len(counted) < SLO.availability
        ):
            met["availability"] = False
        orders = [latency(op) for op in calm if op.key.startswith("order:")]
        menus = [latency(op) for op in calm if op.key.startswith("menu:") and op.f == "get"]
        if percentile(orders, 50) > SLO.order_p50_ms or percentile(orders, 99) > SLO.order_p99_ms:
            met["order_latency"] = False
        if percentile(menus, 50) > SLO.menu_p50_ms:
            met["menu_latency"] = False
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer(
    "22.1", misconception="checks staleness without the pending writes", rejected_by="consistency_verdicts"
)
def evaluate_slo(history, incidents, now_ms):
    def latency(op):
        return op.end_ms - op.start_ms if op.outcome == "ok" else float("inf")

    met = dict.fromkeys(OBJECTIVES, True)
    known = [op for op in history if not (op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms)]
    for region in CLIENT_REGIONS:
        ops = [op for op in known if op.region == region]
        counted = [op for op in ops if not any(i.overlaps(op) and region in i.partitioned for i in incidents)]
        calm = [op for op in ops if not any(i.overlaps(op) for i in incidents)]
        if (
            counted
            and sum(latency(op) <= SLO.deadline_ms for op in counted) / len(counted) < SLO.availability
        ):
            met["availability"] = False
        orders = [latency(op) for op in calm if op.key.startswith("order:")]
        menus = [latency(op) for op in calm if op.key.startswith("menu:") and op.f == "get"]
        if percentile(orders, 50) > SLO.order_p50_ms or percentile(orders, 99) > SLO.order_p99_ms:
            met["order_latency"] = False
        if percentile(menus, 50) > SLO.menu_p50_ms:
            met["menu_latency"] = False
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(known).verdict == "ok"
    return met


@answer(
    "22.3",
    misconception="continues a streak when another replica takes over",
    rejected_by="shifts_among_bursts",
)
def maybe_transfer_leadership(self):
    recent = self.load[-6:]
    best = [max(w, key=w.get) for w in recent]
    if len(recent) == 6 and all(
        b != self.id and 2 * w[b] > sum(w.values()) for b, w in zip(best, recent, strict=True)
    ):
        return best[-1]
    return None


@answer(
    "22.4",
    misconception="assumes that a leader applied its own timestamp",
    rejected_by="allows_for_clock_skew",
)
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms + (0 if self.role is Role.LEADER else self.max_skew_ms)
        <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.1", misconception="classifies keys by substring", rejected_by="thresholds")
def evaluate_slo(history, incidents, now_ms):
    def latency(op):
        return op.end_ms - op.start_ms if op.outcome == "ok" else float("inf")

    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        ops = [
            op
            for op in history
            if op.region == region and not (op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms)
        ]
        counted = [op for op in ops if not any(i.overlaps(op) and region in i.partitioned for i in incidents)]
        if (
            counted
            and sum(latency(op) <= SLO.deadline_ms for op in counted) / len(counted) < SLO.availability
        ):
            met["availability"] = False
        calm = [op for op in ops if not any(i.overlaps(op) for i in incidents)]
        orders = [latency(op) for op in calm if "order" in op.key]
        menu = [latency(op) for op in calm if op.key.startswith("menu:") and op.f == "get"]
        if percentile(orders, 50) > SLO.order_p50_ms or percentile(orders, 99) > SLO.order_p99_ms:
            met["order_latency"] = False
        if percentile(menu, 50) > SLO.menu_p50_ms:
            met["menu_latency"] = False
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.1", misconception="truncates latencies to whole milliseconds", rejected_by="thresholds")
def evaluate_slo(history, incidents, now_ms):
    def latency(op):
        return int(op.end_ms - op.start_ms) if op.outcome == "ok" else float("inf")

    met = dict.fromkeys(OBJECTIVES, True)
    for region in CLIENT_REGIONS:
        ops = [
            op
            for op in history
            if op.region == region and not (op.end_ms is None and now_ms - op.start_ms < SLO.deadline_ms)
        ]
        counted = [op for op in ops if not any(i.overlaps(op) and region in i.partitioned for i in incidents)]
        if (
            counted
            and sum(latency(op) <= SLO.deadline_ms for op in counted) / len(counted) < SLO.availability
        ):
            met["availability"] = False
        calm = [op for op in ops if not any(i.overlaps(op) for i in incidents)]
        orders = [latency(op) for op in calm if op.key.startswith("order:")]
        menu = [latency(op) for op in calm if op.key.startswith("menu:") and op.f == "get"]
        if percentile(orders, 50) > SLO.order_p50_ms or percentile(orders, 99) > SLO.order_p99_ms:
            met["order_latency"] = False
        if percentile(menu, 50) > SLO.menu_p50_ms:
            met["menu_latency"] = False
    met["order_consistency"] = check_orders(history).verdict == "ok"
    met["menu_staleness"] = check_menu(history).verdict == "ok"
    return met


@answer("22.4", misconception="needs a known leader", rejected_by="serves_fresh_reads")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.leader_id is not None
        and self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms + self.max_skew_ms <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.4", misconception="truncates the age", rejected_by="allows_for_clock_skew")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.safe_time_ms is not None
        and int(self.now_ms - self.safe_time_ms) + self.max_skew_ms <= self.max_staleness_ms
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)
