"""Lab 20a: wrong answers, each with its misconception and the check that rejects it."""

import math
from statistics import fmean, median, pstdev

from grading.authoring.answers import answer


@answer("20.1", misconception="mean and standard deviation", rejected_by="resists_past_incidents")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - fmean(past)) / max(1e-9, pstdev(past))


@answer("20.1", misconception="median with the standard deviation", rejected_by="resists_past_incidents")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / max(1e-9, pstdev(past))


@answer("20.1", misconception="mean with the MAD", rejected_by="resists_past_incidents")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - fmean(past)) / max(1e-9, MAD_TO_SIGMA * mad(past))


@answer("20.1", misconception="only the latest week", rejected_by="resists_past_incidents")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)[-12:]
    return abs(value - median(past)) / max(1e-9, MAD_TO_SIGMA * mad(past))


@answer("20.1", misconception="one threshold for day and night", rejected_by="detects_held_out_incidents")
def score(self, value, timestamp):
    past = [value for _, value in self.history[::170]]
    return abs(value - median(past)) / max(1e-9, MAD_TO_SIGMA * mad(past))


@answer("20.1", misconception="only high values are anomalies", rejected_by="respects_seasonality")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return (value - median(past)) / max(1e-9, MAD_TO_SIGMA * mad(past))


@answer("20.1", misconception="the MAD is a standard deviation", rejected_by="scales_with_the_spread")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / max(1e-9, mad(past))


@answer("20.1", misconception="the spread is at least 1", rejected_by="scales_with_the_spread")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / max(1, MAD_TO_SIGMA * mad(past))


@answer("20.1", misconception="the MAD is never 0", rejected_by="handles_zero_spread")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / (MAD_TO_SIGMA * mad(past))


@answer("20.1", misconception="no spread means no anomaly", rejected_by="handles_zero_spread")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / (MAD_TO_SIGMA * mad(past) or math.inf)


@answer("20.1", misconception="the spread is capped for one service", rejected_by="detects_in_other_services")
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    return abs(value - median(past)) / max(1e-9, min(2_000, MAD_TO_SIGMA * mad(past)))


@answer("20.2", misconception="pages on every error", rejected_by="ignores_short_outages")
def should_page(minutes, slo):
    return bool(minutes) and minutes[-1][1] > 0


@answer("20.2", misconception="only the long window", rejected_by="uses_both_windows")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return burn(60) > 14.4


@answer("20.2", misconception="only the short window", rejected_by="ignores_short_outages")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return burn(5) > 14.4


@answer("20.2", misconception="either window suffices", rejected_by="uses_both_windows")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return burn(60) > 14.4 or burn(5) > 14.4


@answer("20.2", misconception="the windows are a minute too long", rejected_by="uses_both_windows")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size - 1 :]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return burn(60) > 14.4 and burn(5) > 14.4


@answer("20.2", misconception="the SLO is always 99.9%", rejected_by="pages_on_burn_rate")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / 0.001 if requests else 0

    return burn(60) > 14.4 and burn(5) > 14.4


@answer("20.2", misconception="the requests exclude the errors", rejected_by="pages_on_burn_rate")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r + e for r, e in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return burn(60) > 14.4 and burn(5) > 14.4


@answer("20.2", misconception="the mean of per-minute rates", rejected_by="weighs_minutes_by_requests")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e / r for r, e in window if r) / len(window) / (1 - slo) if requests else 0

    return burn(60) > 14.4 and burn(5) > 14.4


@answer("20.2", misconception="every window has requests", rejected_by="weighs_minutes_by_requests")
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo)

    return burn(60) > 14.4 and burn(5) > 14.4


@answer(
    "20.2", misconception="no page before the first hour is over", rejected_by="weighs_minutes_by_requests"
)
def should_page(minutes, slo):
    def burn(size):
        window = minutes[-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return len(minutes) >= 60 and burn(60) > 14.4 and burn(5) > 14.4


@answer(
    "20.2", misconception="idle minutes do not count towards a window", rejected_by="pages_for_random_counts"
)
def should_page(minutes, slo):
    def burn(size):
        window = [m for m in minutes if m[0]][-size:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / (1 - slo) if requests else 0

    return burn(60) > 14.4 and burn(5) > 14.4


@answer("20.3", misconception="trains on the repair date", rejected_by="has_no_target_leakage")
def train(self, history):
    self.features = lambda w: [
        w[-1].repaired_on,
        w[-1].slow_reads / w[-1].reads,
        w[-1].reallocated_sectors - w[0].reallocated_sectors,
    ]
    self.model = fit([self.features(w) for w, _ in history], [failed for _, failed in history])


@answer("20.3", misconception="one symptom is enough", rejected_by="predicts_held_out_failures")
def train(self, history):
    self.features = lambda w: [w[-1].reallocated_sectors - w[0].reallocated_sectors]
    self.model = fit([self.features(w) for w, _ in history], [failed for _, failed in history])


@answer("20.3", misconception="the total of reallocated sectors", rejected_by="predicts_held_out_failures")
def train(self, history):
    self.features = lambda w: [w[-1].slow_reads / w[-1].reads, w[-1].reallocated_sectors]
    self.model = fit([self.features(w) for w, _ in history], [failed for _, failed in history])


@answer("20.3", misconception="the count of slow reads", rejected_by="predicts_held_out_failures")
def train(self, history):
    self.features = lambda w: [w[-1].slow_reads, w[-1].reallocated_sectors - w[0].reallocated_sectors]
    self.model = fit([self.features(w) for w, _ in history], [failed for _, failed in history])


@answer("20.3", misconception="recall is all that matters", rejected_by="predicts_held_out_failures")
def predict_failure(self, week):
    return True


@answer("20.3", misconception="returns a probability", rejected_by="predicts_held_out_failures")
def predict_failure(self, week):
    return self.model(self.features(week))


@answer("20.3", misconception="thresholds read off the data set", rejected_by="learns_from_the_history")
def predict_failure(self, week):
    return (
        week[-1].slow_reads / week[-1].reads > 0.003
        or week[-1].reallocated_sectors - week[0].reallocated_sectors > 12
    )


@answer(
    "20.3",
    misconception="thresholds for two known disk models",
    rejected_by="learns_other_disk_models",
    variant="thresholds for two known disk models",
)
def train(self, history):
    self.scale = 10 if max(w[0].reallocated_sectors for w, _ in history) > 400 else 1


@answer("20.3", variant="thresholds for two known disk models")
def predict_failure(self, week):
    return (
        week[-1].slow_reads / week[-1].reads > 0.003 * self.scale
        or week[-1].reallocated_sectors - week[0].reallocated_sectors > 12 * self.scale
    )


@answer(
    "20.1",
    misconception="with zero spread falls back to the standard deviation",
    rejected_by="handles_zero_spread",
)
def score(self, value, timestamp):
    past = self.same_hour(timestamp)
    centre = median(past)
    spread = MAD_TO_SIGMA * mad(past)
    if spread == 0:
        spread = pstdev(past) or 1e-9
    return abs(value - centre) / spread


@answer("20.2", misconception="rounds the burn rate to one decimal", rejected_by="pages_on_burn_rate")
def should_page(minutes, slo):
    def burn(n):
        w = minutes[-n:]
        total = sum(r for r, e in w)
        return round((sum(e for r, e in w) / total if total else 0) / (1 - slo), 1)

    return burn(60) > PAGE_BURN_RATE and burn(5) > PAGE_BURN_RATE


@answer(
    "20.3",
    variant="normalizes with a running mean that predictions update",
    misconception="normalizes with a running mean that predictions update",
    rejected_by="predicts_consistently",
)
def train(self, history):
    def f(w):
        return [w[-1].reallocated_sectors - w[0].reallocated_sectors, w[-1].slow_reads / w[-1].reads]

    self.f = f
    self.seen = []
    self.model = fit([f(w) for w, _ in history], [y for _, y in history])


@answer("20.3", variant="normalizes with a running mean that predictions update")
def predict_failure(self, week):
    p = self.model(self.f(week))
    self.seen.append(p)
    return p > 2 * sum(self.seen) / len(self.seen)


@answer("20.2", misconception="adds one to the requests", rejected_by="weighs_minutes_by_requests")
def should_page(minutes, slo):
    def burn(n):
        w = minutes[-n:]
        total = sum(r for r, e in w)
        return (sum(e for r, e in w) / (total + 1)) / (1 - slo)

    return burn(60) > PAGE_BURN_RATE and burn(5) > PAGE_BURN_RATE


@answer(
    "20.3",
    variant="caches by the last day's temperature and sectors",
    misconception="caches by the last day's temperature and sectors",
    rejected_by="predicts_consistently",
)
def train(self, history):
    def f(w):
        return [w[-1].reallocated_sectors - w[0].reallocated_sectors, w[-1].slow_reads / w[-1].reads]

    self.f = f
    self.c = {}
    self.model = fit([f(w) for w, _ in history], [y for _, y in history])


@answer("20.3", variant="caches by the last day's temperature and sectors")
def predict_failure(self, week):
    return self.c.setdefault(week[-1][2:4], self.model(self.f(week)) > 0.5)


@answer("20.1", misconception="drops zeros from the history as outages", rejected_by="handles_zero_spread")
def score(self, value, timestamp):
    past = [x for x in self.same_hour(timestamp) if x] or [0]
    distance, spread = abs(value - median(past)), MAD_TO_SIGMA * mad(past)
    if spread == 0:
        return math.inf if distance else 0.0
    return distance / spread


@answer(
    "20.2", misconception="rounds the allowed error rate to four places", rejected_by="pages_on_burn_rate"
)
def should_page(minutes, slo):
    def burn(n):
        window = minutes[-n:]
        requests = sum(r for r, _ in window)
        return sum(e for _, e in window) / requests / max(round(1 - slo, 4), 0.0001) if requests else 0

    return burn(LONG_WINDOW) > PAGE_BURN_RATE and burn(SHORT_WINDOW) > PAGE_BURN_RATE
