"""Right answers for lab 22a, designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("22.1", variant="one function per objective")
def evaluate_slo(history, incidents, now_ms):
    def latencies(region, counts):
        ops = [op for op in history if op.region == region and counts(op)]
        ops = [op for op in ops if op.end_ms is not None or op.start_ms + SLO.deadline_ms <= now_ms]
        return [op.end_ms - op.start_ms if op.outcome == "ok" else float("inf") for op in ops]

    def is_calm(op):
        return not any(incident.overlaps(op) for incident in incidents)

    def is_connected(op):
        return not any(op.region in one.partitioned and one.overlaps(op) for one in incidents)

    def worst(counts, p):
        return max(percentile(latencies(region, counts), p) for region in CLIENT_REGIONS)

    def is_order(op):
        return is_calm(op) and op.key.startswith("order:")

    def is_menu_read(op):
        return is_calm(op) and op.key.startswith("menu:") and op.f == "get"

    return {
        "availability": worst(is_connected, 95) <= SLO.deadline_ms,
        "order_latency": worst(is_order, 50) <= 350 and worst(is_order, 99) <= 1000,
        "menu_latency": worst(is_menu_read, 50) <= 100,
        "order_consistency": bool(check_orders(history)),
        "menu_staleness": bool(check_menu(history)),
    }


@answer("22.2", variant="a European leader, a streak counter and a conservative bound")
def deployment_config():
    return DeploymentConfig(
        replicas=("East US", "France Central", "East Asia", "Brazil South", "UK South"),
        preferred_leader="UK South",
        heartbeat_ms=300,
        election_timeout_ms=(550, 1600),
        client_timeout_ms=600,
        backoff_ms=150,
        max_attempts=12,
    )


@answer("22.3", variant="a European leader, a streak counter and a conservative bound")
def maybe_transfer_leadership(self):
    window, state = self.load[-1], self.policy_state
    busiest = max(window, key=window.get)
    if window[busiest] < 0.55 * sum(window.values()) or not window[busiest]:
        busiest = None
    state["streak"] = state.get("streak", 0) + 1 if busiest == state.get("busiest") else 1
    state["busiest"] = busiest
    return busiest if state["streak"] >= 4 else self.id


@answer("22.4", variant="a European leader, a streak counter and a conservative bound")
def follower_read(self, client, request):
    if (
        request.key.startswith("menu:")
        and self.safe_time_ms is not None
        and self.now_ms - self.safe_time_ms <= self.max_staleness_ms / 2
    ):
        self.reply_locally(client, request)
    else:
        self.ask_leader(client, request)


@answer("22.3", variant="a vote over the whole minute")
def maybe_transfer_leadership(self):
    for peer in self.peers:
        if sum(window[peer] > sum(window.values()) / 2 for window in self.load) >= 12:
            return peer
    return None


@answer("22.3", variant="ten windows out of twelve")
def maybe_transfer_leadership(self):
    for peer in self.peers:
        if sum(2 * w[peer] > sum(w.values()) for w in self.load) >= 10:
            return peer
    return self.id


@answer("22.2", variant="the lowest mean order latency, with fewer heartbeats")
def deployment_config():
    replicas = ("East US", "Canada Central", "UK South", "East Asia", "Brazil South")
    return DeploymentConfig(replicas, "East US", 330, (550, 1400), 500, 120, 20)


@answer("22.2", variant="two Asian replicas for a fast menu")
def deployment_config():
    replicas = ("South Central US", "France Central", "Japan East", "Southeast Asia", "Brazil South")
    return DeploymentConfig(replicas, "South Central US", 250, (500, 1500), 550, 100, 20)
