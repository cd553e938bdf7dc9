"""Lab 20c: correct answers that differ from the reference solutions."""

import math
from statistics import fmean

from grading.authoring.answers import answer


@answer("20.7", variant="two draws with replacement, an hour ahead, epsilon-greedy")
def pick_server(self, loads):
    one, other = self.random.randrange(len(loads)), self.random.randrange(len(loads))
    return one if loads[one] <= loads[other] else other


@answer("20.8", variant="two draws with replacement, an hour ahead, epsilon-greedy")
def desired_capacity(current_load, forecast):
    predictive = max(map(replicas_for, forecast[:12]), default=0)
    return min(max(replicas_for(current_load), predictive), MAX_REPLICAS)


@answer("20.9", variant="two draws with replacement, an hour ahead, epsilon-greedy")
def select_arm(self):
    if not self.trials:
        self.estimates = {}
    else:
        arm, loss = self.trials[-1]
        self.estimates[arm] = (self.estimates.get(arm, loss) + loss) / 2
    if sum(t.loss for t in self.today) > (len(self.today) + 1) * self.baseline_loss:
        return DEFAULT_ARM
    if len(self.estimates) < len(ARMS):
        return min(set(ARMS) - self.estimates.keys())
    if self.random.random() < 0.1:
        return len(self.trials) % len(ARMS)
    return min(self.estimates, key=self.estimates.get)


@answer("20.7", variant="weighted by rank, next step only, daily probes")
def pick_server(self, loads):
    weights = [sum(other > load for other in loads) * 2 + loads.count(load) for load in loads]
    return self.random.choices(range(len(loads)), weights)[0]


@answer("20.8", variant="weighted by rank, next step only, daily probes")
def desired_capacity(current_load, forecast):
    expected = forecast[1] if len(forecast) > 1 else 0
    return min(MAX_REPLICAS, math.ceil(max(1, current_load, 1.05 * expected) / TARGET_LOAD))


@answer("20.9", variant="weighted by rank, next step only, daily probes")
def select_arm(self):
    if sum(t.loss / self.baseline_loss - 1 for t in self.today) > 1.2:
        return DEFAULT_ARM
    if len(self.today) == 30:
        return len(self.trials) // TRIALS_PER_DAY % len(ARMS)
    losses = self.recent_losses(300)
    return min(ARMS, key=lambda arm: fmean(losses[arm][-2:] or [0]))


@answer("20.8", variant="looks 30 minutes ahead with 3% headroom")
def desired_capacity(current_load, forecast):
    return min(MAX_REPLICAS, replicas_for(1.03 * max((current_load, *forecast[1:7]))))


@answer("20.9", variant="probes two arms a day, and keeps it while it wins")
def select_arm(self):
    b = self.baseline_loss
    if sum(t.loss - b for t in self.today if t.arm != DEFAULT_ARM) > 2.5 * b:
        return DEFAULT_ARM
    own = [t for t in self.trials[-12:] if t.arm != DEFAULT_ARM]
    if own:
        same = [t.loss for t in own if t.arm == own[-1].arm]
        if sum(same) / len(same) < 0.87 * b:
            return own[-1].arm
    if len(self.trials) % 24 == 0:
        return (0, 1, 2, 4)[len(self.trials) // 24 % 4]
    return DEFAULT_ARM


@answer("20.7", variant="weighted by load, with a p99 close to the bound for stale reports")
def pick_server(self, loads):
    return self.random.choices(range(len(loads)), [1 / (1.3 + load) for load in loads])[0]


@answer("20.7", variant="fills the queues up to a common level, tuned for stale reports")
def pick_server(self, loads):
    level = fmean(loads) + 8
    return self.random.choices(range(len(loads)), [max(0, level - load) for load in loads])[0]


@answer("20.7", variant="two or three draws, tuned for fresh reports")
def pick_server(self, loads):
    draws = min(len(loads), self.random.choice((2, 3)))
    return min(self.random.sample(range(len(loads)), draws), key=loads.__getitem__)
