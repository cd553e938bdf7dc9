"""Lab 20a: correct answers that differ from the reference solutions."""

import math
from statistics import fmean, median, pstdev

from grading.authoring.answers import answer


@answer("20.1", variant="floor on the spread, integer counts, learned thresholds")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / (1.5 * mad(past) + 1e-6)


@answer("20.2", variant="floor on the spread, integer counts, learned thresholds")
def should_page(minutes, slo):
    for size in (SHORT_WINDOW, LONG_WINDOW):
        requests = errors = 0
        for count, failed in minutes[-size:]:
            requests, errors = requests + count, errors + failed
        if errors <= PAGE_BURN_RATE * (1 - slo) * requests:
            return False
    return True


@answer("20.3", variant="floor on the spread, integer counts, learned thresholds")
def train(self, history):
    self.symptoms = (
        lambda w: w[6].slow_reads / w[6].reads,
        lambda w: w[6].reallocated_sectors - w[3].reallocated_sectors,
    )
    healthy = [week for week, failed in history if not failed]
    self.limits = [1.3 * sorted(map(f, healthy))[len(healthy) * 97 // 100] for f in self.symptoms]


@answer("20.3", variant="floor on the spread, integer counts, learned thresholds")
def predict_failure(self, week):
    return any(f(week) > limit for f, limit in zip(self.symptoms, self.limits, strict=True))


@answer("20.1", variant="trimmed statistics, smaller burn rate, weekly features")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    centre, limit = median(past), 4 * mad(past)
    inliers = [x for x in past if abs(x - centre) <= limit]
    mean = fmean(inliers)
    sigma = max(1.1 * fmean((x - mean) ** 2 for x in inliers) ** 0.5, mad(past))
    return abs(value - mean) / (sigma or 0.01)


@answer("20.2", variant="trimmed statistics, smaller burn rate, weekly features")
def should_page(minutes, slo):
    windows = minutes[-60:], minutes[-5:]
    rates = [sum(m[1] for m in w) / max(1, sum(m[0] for m in w)) for w in windows]
    return min(rates) / (1 - slo) >= 14.4


@answer("20.3", variant="trimmed statistics, smaller burn rate, weekly features")
def train(self, history):
    self.row = lambda w: [
        sum(d.slow_reads for d in w[4:]) / sum(d.reads for d in w[4:]),
        w[6].reallocated_sectors - w[3].reallocated_sectors,
        w[6].temperature_c,
    ]
    self.probability = fit([self.row(w) for w, _ in history], [f for _, f in history])


@answer("20.3", variant="trimmed statistics, smaller burn rate, weekly features")
def predict_failure(self, week):
    return self.probability(self.row(week)) >= 0.35


@answer("20.1", variant="mean and deviation after rejecting outliers")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    centre = median(past)
    spread = MAD_TO_SIGMA * mad(past)
    kept = [x for x in past if abs(x - centre) <= 3.5 * spread]
    centre, spread = fmean(kept), pstdev(kept)
    if spread == 0:
        return 0.0 if value == centre else math.inf
    return abs(value - centre) / spread


@answer("20.2", variant="adds a tiny term to avoid dividing by zero")
def should_page(minutes, slo):
    def burn_rate(window):
        return sum(e for _, e in window) / max(1, sum(r for r, _ in window)) / (1 - slo + 1e-9)

    return all(burn_rate(minutes[-length:]) > PAGE_BURN_RATE for length in (LONG_WINDOW, SHORT_WINDOW))
