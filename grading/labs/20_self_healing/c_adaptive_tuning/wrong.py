"""Lab 20c: wrong answers, each with its misconception and the check that rejects it."""

from statistics import fmean

from grading.authoring.answers import answer


@answer("20.7", misconception="always the least-loaded server", rejected_by="tolerates_stale_reports")
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), len(loads))
    return min(candidates, key=lambda i: loads[i])


@answer("20.7", misconception="more choices are better", rejected_by="tolerates_stale_reports")
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), min(4, len(loads)))
    return min(candidates, key=lambda i: loads[i])


@answer("20.7", misconception="ignores the reports", rejected_by="uses_fresh_reports")
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), 1)
    return min(candidates, key=lambda i: loads[i])


@answer("20.7", misconception="round robin with a shared counter", rejected_by="uses_fresh_reports")
def pick_server(self, loads):
    LoadBalancer.turn = getattr(LoadBalancer, "turn", 0) + 1
    return LoadBalancer.turn % len(loads)


@answer("20.7", misconception="takes the longer queue", rejected_by="uses_fresh_reports")
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), min(2, len(loads)))
    return max(candidates, key=lambda i: loads[i])


@answer("20.7", misconception="there are always two servers", rejected_by="spreads_over_equal_servers")
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), 2)
    return min(candidates, key=lambda i: loads[i])


@answer("20.7", misconception="ties go to the lower index", rejected_by="spreads_over_equal_servers")
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), min(2, len(loads)))
    return min(sorted(candidates), key=lambda i: loads[i])


@answer(
    "20.7", misconception="returns the load instead of the index", rejected_by="spreads_over_equal_servers"
)
def pick_server(self, loads):
    candidates = self.random.sample(range(len(loads)), min(2, len(loads)))
    return min(loads[i] for i in candidates)


@answer(
    "20.7", misconception="compares a server with its neighbour", rejected_by="spreads_for_random_reports"
)
def pick_server(self, loads):
    one = self.random.randrange(len(loads))
    other = (one + 1) % len(loads)
    return other if loads[other] < loads[one] else one


@answer("20.8", misconception="scales in on a forecast", rejected_by="forecast_only_adds_capacity")
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(max(forecast[1:3], default=current_load)))


@answer("20.8", misconception="averages the load and the forecast", rejected_by="forecast_only_adds_capacity")
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(fmean([current_load, *forecast[1:3]])))


@answer("20.8", misconception="ignores the start-up time", rejected_by="scales_ahead_of_the_load")
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(max([current_load, *forecast[:1]])))


@answer(
    "20.8", misconception="scales for the peak of the next four hours", rejected_by="scales_ahead_of_the_load"
)
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(max([current_load, *forecast])))


@answer("20.8", misconception="a forecast is always available", rejected_by="handles_extreme_inputs")
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(max([current_load, forecast[1]])))


@answer("20.8", misconception="no upper limit", rejected_by="handles_extreme_inputs")
def desired_capacity(current_load, forecast):
    return replicas_for(max([current_load, *forecast[1:3]]))


@answer(
    "20.8",
    misconception="trusts a forecast that is close to the load",
    rejected_by="bounds_random_capacities",
)
def desired_capacity(current_load, forecast):
    if len(forecast) > 1 and 0.6 < forecast[1] / (current_load or 1) < 0.9:
        current_load = forecast[1]
    return min(MAX_REPLICAS, replicas_for(max([current_load, *forecast[1:3]])))


@answer("20.8", misconception="reactive scaling is enough", rejected_by="controllers_beat_the_baseline")
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(current_load))


@answer("20.9", misconception="never revisits an arm that was bad", rejected_by="follows_a_change")
def select_arm(self):
    if sum(t.loss - self.baseline_loss for t in self.today) > 1.5 * self.baseline_loss:
        return DEFAULT_ARM
    losses = self.recent_losses(len(self.trials))
    return min(ARMS, key=lambda arm: fmean(losses[arm]) if losses[arm] else -1)


@answer("20.9", misconception="no guardrail", rejected_by="respects_the_guardrail")
def select_arm(self):
    losses = self.recent_losses(200)
    return min(ARMS, key=lambda arm: fmean(losses[arm]) if losses[arm] else -1)


@answer("20.9", misconception="a guardrail without a margin", rejected_by="respects_the_guardrail")
def select_arm(self):
    if sum(t.loss - self.baseline_loss for t in self.today) > 0.12 * TRIALS_PER_DAY * self.baseline_loss:
        return DEFAULT_ARM
    losses = self.recent_losses(200)
    return min(ARMS, key=lambda arm: fmean(losses[arm]) if losses[arm] else -1)


@answer("20.9", misconception="a guardrail in absolute units", rejected_by="respects_the_guardrail")
def select_arm(self):
    if sum(t.loss - self.baseline_loss for t in self.today) > 6:
        return DEFAULT_ARM
    losses = self.recent_losses(200)
    return min(ARMS, key=lambda arm: fmean(losses[arm]) if losses[arm] else -1)


@answer("20.9", misconception="maximizes the loss", rejected_by="exploits_the_best_arm")
def select_arm(self):
    if sum(t.loss - self.baseline_loss for t in self.today) > 1.5 * self.baseline_loss:
        return DEFAULT_ARM
    losses = self.recent_losses(200)
    return min(ARMS, key=lambda arm: -fmean(losses[arm]) if losses[arm] else -1e9)


@answer("20.9", misconception="stops forgetting the shortest delay", rejected_by="tunes_other_traffic")
def select_arm(self):
    if sum(t.loss - self.baseline_loss for t in self.today) > 1.5 * self.baseline_loss:
        return DEFAULT_ARM
    losses = self.recent_losses(200)
    losses[0] = self.recent_losses(len(self.trials))[0]
    return min(ARMS, key=lambda arm: fmean(losses[arm]) if losses[arm] else -1)


@answer("20.9", misconception="tries all arms equally often", rejected_by="respects_the_guardrail")
def select_arm(self):
    return len(self.trials) % len(ARMS)


@answer("20.9", misconception="the default is always safe", rejected_by="exploits_the_best_arm")
def select_arm(self):
    return DEFAULT_ARM


@answer("20.7", misconception="weights favour idle servers too much", rejected_by="tolerates_stale_reports")
def pick_server(self, loads):
    return self.random.choices(range(len(loads)), [1 / (1 + load) for load in loads])[0]
