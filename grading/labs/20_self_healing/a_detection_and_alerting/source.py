# %% part=detection_and_alerting

# %% [markdown]
# # Lab 20a: Anomaly detection, alerting and failure prediction
# > At 3:12 a replica crashes. At 3:13 the on-call engineer is paged. At 3:40 the engineer is finally awake, and restarts the wrong machine.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 03: failure detectors and false positives |
# | You will be able to | detect anomalies in a seasonal metric; derive an alert from an SLO; evaluate a failure predictor, and recognize target leakage |
# | Read first | Beyer et al., *The Site Reliability Workbook*, chapter 5, "Alerting on SLOs" |

# %% setup
import math
from statistics import fmean, median, pstdev

from labkit import check, dataset, exercise, hint, predict, replay, reveal
from labkit import show_source, solution, your_code
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. A static threshold
# A self-healing system replaces the engineer's manual response with a **control loop**: measure the system, compare the result with a goal, act, and repeat.
# This notebook is about deciding that something is wrong.
# Part b acts on faults, and part c tunes a healthy system.
#
# Automation can also make things worse.
# So throughout this lab, we measure each method against a **static baseline**: the same system, with the same faults, but with a fixed setting.
#
# Our first signal is the number of requests that a service receives every five minutes.
# A drop may mean that clients cannot reach it, and a surge may mean a misbehaving client.
# The data is synthetic, and its incidents are labelled.
# We use four weeks as history and hold out the other four for testing.

# %% chart
import plots

metrics = dataset("service_metrics")
samples = metrics[["minute", "requests"]].values.tolist()
half = len(samples) // 2
history, held_out = samples[:half], samples[half:]
labels = metrics["incident"].tolist()[half:]
plots.traffic_chart(metrics[:half // 4])

# %% [markdown]
# The metric has **seasonality**: a pattern that repeats every day and every week.
#
# The static baseline flags values outside a fixed range.
# We score it by incident, so that a long incident counts only once: an incident is detected if it is flagged within ten minutes.
# Each flagged sample outside an incident is a false positive.

# %% predict
predict("20.1", "How many false positives does the best fixed range raise, "
                "if it must detect all 12 held-out incidents?",
        key="range_false_positives",
        options={"few": "fewer than 10", "dozens": "10 to 99",
                 "many": "100 or more"})

# %% run
results = {}
for low in range(4_000, 14_001, 1_000):
    for high in range(14_000, 34_001, 2_000):
        flags = [not low <= value <= high for _, value in held_out]
        results[low, high] = detection_result(labels, flags)

quiet = max(r.detected for r in results.values() if r.false_positives < 100)
noisy = min(r.false_positives for r in results.values() if r.detected == 12)
reveal("range_false_positives",
       "few" if noisy < 10 else "dozens" if noisy < 100 else "many",
       f"The best of {len(results)} ranges raises {noisy:,}. With fewer than "
       f"100 false positives, the best one detects {quiet} incidents.")

# %% claim
assert quiet < 9
assert noisy > 100

# %% [markdown]
# ## 2. Anomaly detection
# A fixed range detects an incident only if it happens at the right time of day: a drop at noon still leaves more traffic than a normal night has.
# **Anomaly detection** compares a value with what is expected at that time: here, with past values for the same hour of the week.
#
# The textbook score is the distance from the mean, in standard deviations.
# But the history contains incidents too, and both of these statistics are sensitive to outliers.
# Their robust counterparts are the median and the **median absolute deviation (MAD)**, which is the median distance from the median.

# %% run
normal = [98, 101, 100, 103, 97, 100, 102, 99]
for name, values in (("normal", normal), ("with outage", [*normal, 0, 0])):
    print(f"{name:12} mean {fmean(values):5.1f}  "
          f"standard deviation {pstdev(values):4.1f}  "
          f"median {median(values):5.1f}  MAD {mad(values):3.1f}")

# %% [markdown]
# After one outage, a second outage would be only two standard deviations from the mean: the first masks the second.
# The median and the MAD hardly move.
# For normally distributed values, 1.4826 times the MAD estimates the standard deviation.
#
# We flag scores above `THRESHOLD`, which is 5, not the customary 3.
# A month has over 8,000 samples, so even normally distributed noise would exceed three standard deviations about 20 times.

# %% claim
assert 1.9 < fmean([*normal, 0, 0]) / pstdev([*normal, 0, 0]) < 2.1
assert mad([*normal, 0, 0]) <= 2
assert THRESHOLD == 5
assert 18 < len(held_out) * math.erfc(3 / 2 ** 0.5) < 24

# %% [markdown]
# ### Exercise 20.1: score a value

# %% exercise=20.1
@exercise("20.1", into=AnomalyDetector)         # about 6 lines
def score(self, value: float, timestamp: int) -> float:
    """Return how unusual `value` is for its hour of the week.

    - The score is the distance from that hour's usual value, in either
      direction, measured in that hour's standard deviations. Values can have
      any scale, from an error rate of 0.05 to millions of requests.
    - Estimate both robustly: an incident in one of the four past weeks must
      not mask the next one.
    - If the estimated spread is 0, the usual value must score at most
      `THRESHOLD`, and a value that differs by 1 or more must score above it.
    - In a held-out month, scores above `THRESHOLD` must detect at least 9 of
      12 incidents, with at most 9 false positives.

    `self.same_hour(timestamp)` returns the 48 past values for this hour of
    the week. You may use `median(values)`, `mad(values)` and `MAD_TO_SIGMA`,
    which is 1.4826. `math.inf` is a valid score.
    """
    # STUB: how far is the value from the usual one?
    # BEGIN SOLUTION
    past = self.same_hour(timestamp)
    distance = abs(value - median(past))
    sigma = MAD_TO_SIGMA * mad(past)
    if sigma == 0:
        return math.inf if distance else 0.0
    return distance / sigma
    # END SOLUTION

# %% check=20.1
check("20.1")

# %% hints=20.1
# - Start from the z-score, `abs(value - mean) / standard_deviation`. Which two statistics do you need to replace?
# - Use the median of `self.same_hour(timestamp)` as the usual value, and `MAD_TO_SIGMA` times its MAD as the standard deviation. The MAD is 0 if most past values are equal.
# - With `distance = abs(value - median(past))` and `sigma = MAD_TO_SIGMA * mad(past)`, return `distance / sigma`. If `sigma` is 0, return 0 for a distance of 0 and `math.inf` otherwise.

# %% [markdown]
# The threshold is a trade-off, as it was for the failure detector in lab 03.

# %% run
with your_code():
    scores = anomaly_scores(history, held_out)
    print("threshold  detected  false positives")
    for threshold in (2, 3, 5, 10, 20):
        result = detection_result(labels, [s > threshold for s in scores])
        print(f"{threshold:9}{result.detected:10}{result.false_positives:17}")

# %% [markdown]
# With the median and the MAD, a threshold of 5 detects at least 11 incidents and has almost no false positives.
# A threshold of 3 raises a false alarm on most days, and one of 20 misses many incidents.

# %% claim solved
at = {t: detection_result(labels, [s > t for s in scores]) for t in (3, 5, 20)}
assert at[5].detected >= 11
assert at[5].false_positives <= 3
assert at[20].detected < 6
assert len({t // 1440 for (t, _), s, label in zip(held_out, scores, labels, strict=True) if s > 3 and label == "none"}) > 14

# %% [markdown]
# ## 3. SLOs and burn-rate alerts
# An anomaly is not necessarily a problem: a surge that the service handles well is no reason to wake anyone.
# An alert that pages the on-call engineer, at any hour, should mean that users are being harmed.
#
# A **service-level objective (SLO)** says how much harm is acceptable, for example "99.9% of requests succeed over 30 days".
# The remaining 0.1% is the **error budget**.
# The **burn rate** is the error rate divided by the error rate that the SLO allows.
# At a burn rate of 1, the budget lasts exactly 30 days; at 2, it lasts 15.
#
# We decide to page if a single hour consumes 2% of the month's budget.
# Assuming steady traffic, the threshold follows from that decision:

# %% run
slo, hours_per_month = 0.999, 30 * 24
budget_s = (1 - slo) * hours_per_month * 3_600
threshold = 0.02 * hours_per_month  # an hour at rate 1 consumes 1/720
print(f"The budget equals a total outage of {budget_s / 60:.1f} minutes.")
print(f"2% of it in one hour is a burn rate of {threshold:.1f}: an error rate "
      f"of {threshold * (1 - slo):.2%},")
print(f"or a total outage of {0.02 * budget_s:.0f} seconds.")

# %% claim
assert abs(threshold - PAGE_BURN_RATE) < 1e-9
assert "52 seconds" in output

# %% [markdown]
# This burn rate, 14.4, is `PAGE_BURN_RATE`.
#
# A one-hour window has a drawback: errors stay in it for an hour, so the alert keeps firing long after the incident has ended.
# A **multiwindow alert** also requires a high burn rate in a short window.
# The long window shows that the damage is significant, and the short one shows that it is still going on.
#
# ### Exercise 20.2: decide whether to page

# %% exercise=20.2
@exercise("20.2")                               # about 7 lines
def should_page(minutes: tuple[Minute, ...], slo: float) -> bool:
    """Return True if the error budget is burning fast enough to page now.

    `minutes` has a (requests, errors) pair for each minute so far, oldest
    first. The requests include the failed ones. `slo` is a fraction: 0.999.

    - A window's error rate is its total errors divided by its total requests.
      A window without requests has an error rate of 0.
    - Page if the burn rate exceeds `PAGE_BURN_RATE` both in the last
      `LONG_WINDOW` minutes (60) and in the last `SHORT_WINDOW` minutes (5).
    - If the history is shorter than a window, use all of it. It may be empty.
    """
    # STUB: compute the burn rate of each window
    # BEGIN SOLUTION
    def burn_rate(window):
        requests = sum(count for count, _ in minutes[-window:])
        errors = sum(count for _, count in minutes[-window:])
        return errors / requests / (1 - slo) if requests else 0

    return (burn_rate(LONG_WINDOW) > PAGE_BURN_RATE
            and burn_rate(SHORT_WINDOW) > PAGE_BURN_RATE)
    # END SOLUTION

# %% check=20.2
check("20.2")

# %% hints=20.2
# - You need the same calculation twice, so write a helper that takes the length of a window.
# - The window is `minutes[-window:]`. Add up its requests and its errors first, and then divide: the mean of per-minute rates gives quiet minutes too much weight. The allowed error rate is `1 - slo`.
# - The helper returns `errors / requests / (1 - slo) if requests else 0`. Compare both results with `PAGE_BURN_RATE`, and combine them with `and`.

# %% [markdown]
# Here is your alert in five incidents, next to a static rule that pages in every minute with more than 1% errors.
# The table shows the first and the last minute in which each rule fires, counted from the start of the incident.

# %% predict
predict("20.2", "1.6% of all requests fail for two hours. When does your "
                "alert first page?", key="mild_burn",
        options={"soon": "within 10 minutes", "later": "after 11 to 40 minutes",
                 "late": "after more than 40 minutes", "never": "never"})

# %% run
incidents = {"outage of 40 s": (1, 40 / 60), "outage of 60 s": (1, 1),
             "outage of 10 min": (10, 1), "1.6% for 2 h": (120, 0.016),
             "1.2% for 10 h": (600, 0.012)}

def span(times):
    return f"{times[0]} to {times[-1]}" if times else "never"

with your_code():
    paging = {}
    print(f"{'incident':18}{'static rule':14}your alert")
    for name, incident in incidents.items():
        minutes = error_series((60, 0), incident, (70, 0))
        paging[name] = [t for t in range(1, len(minutes) - 59)
                        if should_page(minutes[:60 + t], 0.999)]
        own = paging[name]
        static = [t for t, (requests, errors) in enumerate(minutes[60:], 1)
                  if errors > 0.01 * requests]
        print(f"{name:18}{span(static):14}{span(own)}")
    mild = paging["1.6% for 2 h"]
    display(reveal("mild_burn", "never" if not mild else "soon" if mild[0] <= 10
                   else "later" if mild[0] <= 40 else "late"))

# %% [markdown]
# The multiwindow alert ignores the short outage, reports a serious one in its first minute, and resets within five minutes of its end.
# A mild problem takes longer to page, because it takes longer to consume 2% of the budget.
#
# The last row is a blind spot: a burn rate of 12 never pages, although it would consume the whole budget in two and a half days.
# Production setups add slower alerts for this case.

# %% claim solved
assert paging["outage of 40 s"] == paging["1.2% for 10 h"] == []
assert 50 < paging["1.6% for 2 h"][0] <= 60
for healthy, first_page in (60, 61), (360, 181):  # the six-hour alert of "Going further"
    series = error_series((healthy, 0), (600, 0.012))
    burn_rates = {}
    for minute in range(1, 601):
        requests, errors = map(sum, zip(*series[:healthy + minute][-360:], strict=True))
        burn_rates[minute] = 1000 * errors / requests
    assert min(minute for minute, rate in burn_rates.items() if rate > 6) == first_page
assert paging["outage of 60 s"] == [1, 2, 3, 4, 5]
assert paging["outage of 10 min"] == list(range(1, 15))

# %% [markdown]
# ## 4. Failure prediction
# If we knew that a disk would fail tomorrow, we could copy its data today.
# The synthetic `disks` data set has one week of metrics for each of 1,200 disks, and says whether the disk failed on the next day.
# One disk in five fails, far more than in reality, so that there are enough examples to learn from.
#
# A predictor that always says "no" is right for 80% of these disks, so accuracy is a poor measure.
# We use two others.
# **Precision** is the fraction of predicted failures that happen, and **recall** is the fraction of failures that were predicted.
#
# Here are the last five days of one healthy disk and of two disks that failed.

# %% run
table = dataset("disks")
rows = table[list(DiskDay._fields)].values.tolist()
disks = [(as_week(rows[i:i + 7]), bool(table["failed"][i]))
         for i in range(0, len(rows), 7)]
table[table["disk"].isin([2, 1, 16]) & (table["day"] >= 3)]

# %% [markdown]
# The disks fail in different ways, and their raw numbers are hard to compare: an old disk has more reallocated sectors, and a busy disk has more slow reads.
# Your job is to turn a week into a few **features**, numbers that separate failing disks from healthy ones.
#
# `fit` then learns a weight for each feature by logistic regression, a standard statistical model for yes-or-no outcomes.
# You may also use any other method that learns from the history.

# %% claim
shown = [disks[number - 1] for number in (2, 1, 16)]
assert [failed for _, failed in shown] == [False, True, True]

# %% run
show_source(DiskDay, fit)

# %% [markdown]
# ### Exercise 20.3: predict disk failures
# You get the requirements; the features and the model are up to you.

# %% exercise=20.3
@exercise("20.3", into=FailurePredictor)        # about 7 lines
def train(self, history: list[tuple[Week, bool]]) -> None:
    """Learn from (week, failed on the next day) pairs.

    - Store what you learn in attributes of `self`.
    - Learn the thresholds or weights from `history`: the checks also use types
      of disk with up to 20 times as many slow reads and reallocated sectors.
    - The same history must give the same model: seed any random choices.
    - Training on 600 disks should take less than a second.

    A week is a tuple of seven `DiskDay`s, oldest first. `fit(rows, labels)`
    takes a list of feature lists, and returns a function that maps one such
    list to a probability. You may define helper functions in this cell.
    """
    # STUB: choose features, and fit a model
    # BEGIN SOLUTION
    def features(week):
        first, last = week[0], week[-1]
        return [last.slow_reads / last.reads,
                last.reallocated_sectors - first.reallocated_sectors]

    self.features = features
    self.model = fit([features(week) for week, _ in history],
                     [failed for _, failed in history])
    # END SOLUTION

@exercise("20.3", into=FailurePredictor)        # about 1 line
def predict_failure(self, week: Week) -> bool:
    """Return True if this disk is expected to fail on the next day.

    - On held-out disks, reach a precision of 75% and a recall of 65%.
    - The result must depend only on what was learned and on values that are
      already known on the last day of `week`, not on earlier calls or chance.
    """
    # STUB: apply the model
    # BEGIN SOLUTION
    return self.model(self.features(week)) > 0.5
    # END SOLUTION

# %% check=20.3
check("20.3")

# %% hints=20.3
# - Look at what changes in the last three days of each failing disk above. Each of the two symptoms needs its own feature. Which column would you not know yet on day 7?
# - Use the fraction of reads that were slow on the last day, and the growth in reallocated sectors during the week. Leave out `repaired_on`.
# - Write a helper that turns a week into those two numbers. In `train`, fit a model to the features and outcomes of the history, and store it. To predict, compare its probability for the same features with a threshold; a lower one raises recall and lowers precision.

# %% [markdown]
# ## 5. Break it: a model that uses every column
# Why choose features by hand?
# The next model takes all five columns of the last day.
# We train it on 600 disks and test it on the other 600, twice: with their records as they are in the data set, and as they were on day 7.
# A second model takes only the first four columns.

# %% predict
predict("20.3", "What recall does the four-column model reach, without any "
                "handmade features?", key="raw_recall",
        options={"high": "over 80%", "medium": "20% to 80%",
                 "low": "under 20%"})

# %% run
training, test = disks[:600], disks[600:]
outcomes = [failed for _, failed in test]
archived = [week for week, _ in test]
on_day_7 = [tuple(day._replace(repaired_on=0) for day in week)
            for week in archived]

def report(name, predictions):
    precision, recall = precision_and_recall(predictions, outcomes)
    print(f"{name:26} precision {precision:4.0%}  recall {recall:4.0%}")
    return recall

model = fit([week[-1] for week, _ in training], [f for _, f in training])
offline = report("all columns, archived",
                 [model(week[-1]) > 0.5 for week in archived])
live = report("all columns, on day 7",
              [model(week[-1]) > 0.5 for week in on_day_7])
model = fit([week[-1][:4] for week, _ in training], [f for _, f in training])
raw = report("four columns, on day 7",
             [model(week[-1][:4]) > 0.5 for week in on_day_7])
reveal("raw_recall", "high" if raw > 0.8 else "medium" if raw >= 0.2 else "low")

# %% [markdown]
# The all-columns model is perfect on archived records and useless in operation.
# Only disks that failed have a repair date, so it has learned to read the answer from `repaired_on`.
# This is **target leakage**: a feature contains information that does not exist yet when the prediction is needed.
# Holding out test data did not reveal it, because the test data had the same leak.
# Without that column, the model has to learn from the symptoms, but raw numbers reveal fewer than half of the failures.
#
# For comparison, here are a model with one honest feature and your model.

# %% claim
assert offline == 1
assert live < 0.05
assert 0.2 < raw < 0.5
assert DiskDay._fields[4] == "repaired_on"
assert "precision 100%" in output

# %% run
def growth(week):
    return [week[-1].reallocated_sectors - week[0].reallocated_sectors]

model = fit([growth(week) for week, _ in training], [f for _, f in training])
with your_code():
    single = report("sector growth alone",
                    [model(growth(week)) > 0.5 for week in on_day_7])
    own = report("your model", failure_predictions(training, on_day_7))

# %% [markdown]
# The single feature finds only about half of the failures.
# No honest model can be perfect here: in the generator, a tenth of the failures have no symptoms, and a tenth of the disks with symptoms survive.
# A result far above 90% on both measures would itself be a sign of leakage.

# %% claim solved
assert 0.35 < single < 0.6
assert 0.75 < own < 0.95

# %% [markdown]
# ## 6. Summary
# Each method in this notebook trades missed problems against false alarms, and each has to be tested on data that it has not seen.
#
# | question | method | pitfall |
# |---|---|---|
# | Is this value unusual? | distance from the seasonal median, scaled by the MAD | Past incidents distort the mean and the standard deviation. |
# | Should someone wake up? | burn rate over a long and a short window | A slow burn stays below the threshold. |
# | Will this disk fail? | a model evaluated by precision and recall | A leaked label makes a useless model look perfect. |

# %% [markdown]
# ### Questions
# 1. Traffic grows by 15% every week. What happens to your anomaly detector?
# 2. A service gets ten requests an hour, and one of them fails. Does your alert page? Should it?
# 3. Suppose that a predictor flags 2.5% of healthy disks and 85% of failing ones. What is its precision in a fleet where one disk in 10,000 fails on a given day?
# 4. With an SLO of 90%, when does your alert page?
#
# <details><summary>Answers</summary>
#
# 1. The median lags behind the trend, and the trend also inflates the MAD. The detector becomes less sensitive, especially to drops. Remove the trend first, for example by dividing each value by the median of the preceding seven days.
# 2. Yes: the error rate is 10%, a burn rate of 100. One failure is weak evidence, though. Low-traffic services need a minimum number of errors, synthetic traffic or a longer window.
# 3. About 0.3%: of 10,000 disks, it flags 250 healthy ones and 0.85 failing ones. Precision depends on the base rate, so a result from oversampled data does not carry over. The prediction may justify a cheap action, such as an extra replica, but not replacing the disk.
# 4. Never. Even a total outage has a burn rate of only 10. The thresholds have to be derived again for such an SLO.
#
# </details>

# %% [markdown]
# ### In production
# - Google's *Site Reliability Workbook* (chapter 5) recommends the alert of exercise 20.2 as a starting point. It adds a second one for slower burns: a burn rate of 6 over both six hours and 30 minutes.
# - In a study of Google's disks, several self-monitoring (SMART) signals correlated strongly with failure. But so many disks failed without any signal that the authors considered such models unlikely to be useful for individual drives (Pinheiro et al. 2007). Prediction does not replace replication.

# %% [markdown]
# ### Going further
# - 15 min: add the six-hour alert to a copy of `should_page`. Give it six healthy hours of history before the 1.2% incident, with `error_series((360, 0), (600, 0.012))`: the one hour in our table would not fill its window, so it would page too early. In which minute of the incident does it first page?
# - 1 h: vary the probability at which your predictor says yes, and plot precision against recall.
#
# ### Reading
# - Beyer et al., *The Site Reliability Workbook* (2018), chapter 5, which develops the alert step by step.
# - Lavin & Ahmad, *Evaluating Real-Time Anomaly Detection Algorithms: The Numenta Anomaly Benchmark* (2015), on scoring detectors by incident.
# - Pinheiro, Weber & Barroso, *Failure Trends in a Large Disk Drive Population* (2007).
