# %% part=trends_and_forecasts

# %% [markdown]
# # Lab 21b: Trends and forecasts
# > "Are we at five nines?" A year of data can show that the answer is no. What would it take to show that it is yes?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | section 1 of part a; only the final summary uses your answers from that notebook |
# | You will be able to | backtest a prediction interval; say when growth data can predict a plateau; detect attacks despite a low base rate; fit the Universal Scalability Law |
# | Read first | Beyer et al. 2016, *Site Reliability Engineering*, chapter 4, "Service Level Objectives" |

# %% setup
import numpy as np
import pandas as pd

from labkit import check, dataset, exercise, hint, predict, reveal, solution
from labkit import your_code
from labkit import hand_in
from given import *

Analyses.DataFrame = pd.DataFrame       # the checks build their tables with it

# %% [markdown]
# ## 1. What availability can we expect next month?
# The director's other four questions are about trends and the future.
# As in part a, the data is synthetic, and the checks use tables that you have not seen, with rows in any order unless the exercise says otherwise.
#
# In operations, availability is the fraction of time, or of requests, for which a service works.
# It is quoted in **nines**: three nines is 99.9% and allows 43 minutes of downtime in 30 days, while five nines is 99.999% and allows 26 seconds.
# Here are 360 days of our service's downtime.

# %% chart
import demos
import plots

days = dataset("daily_downtime")
display(plots.lines(days.set_index("day")[["downtime_minutes"]],
                    "downtime (minutes)", "Daily downtime"))
availability = 1 - days["downtime_minutes"].mean() / (24 * 60)
print(f"availability: {availability:.3%}")

# %% claim
assert 0.99 < availability < 0.999
assert days["downtime_minutes"].autocorr() > 0.4

# %% [markdown]
# We have not even reached three nines.
# For next month, the director wants a 90% **prediction interval**: a range that contains the actual downtime in nine months out of ten.
# The fraction of months that a method's intervals really contain is its **coverage**.
# Measuring it, by forecasting periods whose outcome is already known, is called **backtesting**.
#
# Our first method is a bootstrap: it assembles many possible months from randomly chosen past days, and takes the middle 90% of their totals.
# `demos.backtest` tries a method on 100 generated years, each followed by one more month.

# %% predict
predict("21.5", "How many of the 100 months will fall inside their 90% "
                "interval?", key="coverage",
        options={"most": "85 or more", "many": "65 to 84",
                 "few": "fewer than 65"})

# %% chart
def resample_days(days):
    rng = np.random.default_rng(0)
    months = rng.choice(days["downtime_minutes"], size=(1000, 30)).sum(axis=1)
    return np.quantile(months, [0.05, 0.95])

naive = demos.backtest(resample_days)
display(plots.intervals(naive, "Resampling single days"))
inside = naive["covered"].sum()
reveal("coverage", "most" if inside >= 85 else "many" if inside >= 65
       else "few", f"{inside} of the 100 months are inside.")

# %% claim
assert inside < 60

# %% [markdown]
# The intervals are far too narrow.
# Resampling single days assumes that days are independent, but outages come in bursts, so actual months are more extreme than the resampled ones.
# A **block bootstrap** resamples runs of consecutive days, such as whole weeks, which keeps much of each burst together.
# Even that falls short of its nominal coverage, the 90% that it aims for, because some bursts are longer than a block and a year contains only a few of them.
#
# Now suppose that we had seen no failure at all.
# If each trial fails with probability p, then n independent trials all succeed with probability (1 − p)ⁿ, which is about 5% when n = 3/p.
# This is the **rule of three**: after n trials without a failure, you can claim with 95% confidence that the failure rate is below 3/n, but not that it is zero.
#
# ### Exercise 21.5: forecast the downtime
# The method is up to you.
# Try it with `result = demos.backtest(forecast_downtime)`.
# The coverage is `result["covered"].mean()`, and the relative width is `(result["high"] - result["low"]).mean() / result["actual"].mean()`.
# With only 100 months, both are rough estimates, so leave a margin; the check measures them more precisely.

# %% exercise=21.5
@exercise("21.5", into=Analyses)                # about 6 lines
def forecast_downtime(days: pd.DataFrame) -> tuple[float, float]:
    """Return a 90% prediction interval for the next 30 days' total downtime.

    `days` has 360 rows in order of `day`, with `downtime_minutes` and the
    number of `deployments`. The checks use many services, which have bursts
    like ours but outages that are up to 30 times shorter or longer.

    - Return (low, high) in minutes, with 0 <= low <= high.
    - Over all services, the coverage must be at least 88%.
    - On average, high - low must be at most 3.6 times the service's long-run
      mean downtime per 30 days.

    A check makes up to 300 calls, so keep each one short. If you use random
    numbers, seed them, as in `np.random.default_rng(0)`.
    """
    # STUB: choose a method, and calibrate it by backtesting
    # BEGIN SOLUTION
    weeks = days["downtime_minutes"].rolling(7).sum().dropna().clip(lower=0)
    rng = np.random.default_rng(0)
    months = rng.choice(weeks, size=(2000, 4)).sum(axis=1) * 30 / 28
    low, high = np.quantile(months, [0.01, 0.99])   # widened by backtesting
    return float(low), float(high)
    # END SOLUTION

@exercise("21.5", into=Analyses)                # 1 line
def trials_needed(nines: int) -> int:
    """Return how many independent trials must all succeed to demonstrate an
    availability of `nines` nines with 95% confidence, to within 2%.
    """
    # STUB: apply the rule of three
    # BEGIN SOLUTION
    return 3 * 10**nines
    # END SOLUTION

# %% check=21.5
check("21.5")

# %% hints=21.5
# - Change `resample_days` so that it draws weeks instead of days, and backtest it. What can you adjust if the coverage is still too low?
# - The quantiles are parameters of your method, and only the measured coverage counts. Move them outwards until it reaches 90%. For `trials_needed`, the allowed failure rate is `10 ** -nines`.
# - `rolling(7).sum().dropna()` gives the total of every run of seven days. Add up four random ones, multiply by 30 / 28, and try the quantiles 0.01 and 0.99.

# %% [markdown]
# Here is the same backtest with your method.

# %% chart
with your_code():
    yours = demos.backtest(forecast_downtime)
    display(plots.intervals(yours, "Your method"))
    print(f"five nines needs {trials_needed(5):,} independent trials")

# %% claim solved
def width(table):
    return (table["high"] - table["low"]).mean()
assert yours["covered"].mean() >= 0.85
assert width(yours) > 2 * width(naive)
assert trials_needed(5) == 300_000

# %% [markdown]
# An interval with enough coverage is about twice as wide as the first one, or more.
# The next chart shows this trade-off between coverage and width: it stretches the first method's intervals around their midpoints, and cuts them off at zero.

# %% chart
middle = (naive["low"] + naive["high"]) / 2
points = {}
for factor in np.arange(0.5, 5.1, 0.5):
    low = (middle - factor * (middle - naive["low"])).clip(lower=0)
    high = middle + factor * (naive["high"] - middle)
    points[(high - low).mean()] = naive["actual"].between(low, high).mean()
curve = pd.DataFrame({"coverage": points, "target": 0.9})
plots.lines(100 * curve.rename_axis("mean width (minutes)"), "coverage (%)",
            "Coverage against width")

# %% claim
gains = curve["coverage"].diff().dropna()
assert gains.iloc[0] > 3 * gains.iloc[-1]
assert curve["coverage"].iloc[-1] > 0.9

# %% [markdown]
# The curve flattens: the higher the coverage, the more width each further percentage point costs.
#
# Backtesting mattered more here than the method.
# Our generated services differ only in scale, so even two fixed multiples of the mean month can be calibrated to pass.
# Such constants would not carry over to a service with longer or rarer bursts, whereas a block bootstrap estimates the spread from that service's own history.
#
# Demonstrating five nines takes 300,000 independent trials without a failure.
# A busy service handles that many requests in an hour, but they are not independent: one outage fails them all.
# The number of trials therefore cannot be converted into days of observation without a model of how often outages begin.

# %% predict
predict("21.5", "Your finding: what availability can we expect?",
        key="forecast_finding")

# %% run
with your_code():
    demos.compare("forecast_finding", 5)

# %% [markdown]
# ## 2. Who actually uses the ledger?
# The table `members` has a row for every `week` and `member`, with a flag `registered` and the number of `transfers`.
# Registrations can only rise, so they look like growth even if nobody uses the service.

# %% chart
members = dataset("ledger_members")
weekly = (members.assign(active=members["transfers"] > 0)
          .groupby("week")[["registered", "active"]].sum())
plots.lines(weekly, "members", "Registered and active members")

# %% claim
assert (weekly["registered"] > weekly["active"]).all()
assert demos.incidents("ledger_members").query("type == 'inflection'")["start"].item() == 18

# %% [markdown]
# The number of active members follows **logistic growth**:
#
# $$\text{active}(t) = \frac{K}{1 + e^{-r(t - t_0)}}$$
#
# The curve grows almost exponentially at first, at the rate r, and levels off at the plateau K.
# Growth is fastest at the **inflection point** t₀, where the curve reaches K/2; here, that is week 18.
# Well before that point, curves with very different plateaus look alike, so the honest forecast is "we cannot tell yet".
#
# ### Exercise 21.6: measure adoption

# %% exercise=21.6
@exercise("21.6", into=Analyses)                # about 15 lines
def adoption(members: pd.DataFrame) -> dict:
    """Summarize 26 weeks of the ledger's use.

    - "active": {week: number of members with at least one transfer}, for
      every week in the table, including weeks without transfers.
    - "largest_share": the largest fraction of all transfers, over all weeks
      together, that one member made.
    - "plateau": the level K that the number of active members is approaching,
      to within 15%, or None if the inflection point is after the last week.

    Growth is logistic, with a rate between 0.15 and 0.5 per week and little
    noise. The inflection point is in week 5 or later, and at least four weeks
    before or after the last week.
    """
    # STUB: fit a logistic curve
    # BEGIN SOLUTION
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 45, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {"active": active.to_dict(),
            "largest_share": totals.max() / totals.sum(),
            "plateau": level if inflection <= weeks.max() else None}
    # END SOLUTION

# %% check=21.6
check("21.6")

# %% hints=21.6
# - If you filter the rows before grouping, what happens to a week without transfers? For the plateau, you can simply try many curves and keep the best.
# - Search a grid of rates and inflection points, including points well after the last week. For each pair, compute the curve with K = 1, find the best K, and sum the squared errors.
# - With `shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))`, the best K is `shape @ counts / (shape @ shape)`. Steps of 0.02 for the rate and 0.5 for the inflection point are fine enough.

# %% [markdown]
# A count of members can hide how unevenly they use the ledger, so mention the largest share in your finding.

# %% predict
predict("21.6", "Your finding: who uses the ledger?", key="adoption_finding")

# %% run
with your_code():
    demos.compare("adoption_finding", 6)

# %% claim solved
result = adoption(members)
assert result["largest_share"] > 0.5
assert weekly["active"].max() < result["plateau"] < weekly["registered"].max()

# %% [markdown]
# ## 3. Which accounts are under attack?
# The table `accesses` has a row for every `day` and `account`, for six weeks.
# It counts successful `logins`, the `night_logins` among them, login `failures`, `duplicate_requests` and `distinct_locations`.
# An ordinary account is used from one or two locations, and has a few of each kind of event per day.
#
# Attackers work from more locations than that, and keep going for days.
#
# | situation | what is unusual |
# |---|---|
# | attack: `stolen_credentials` | night logins, and locations |
# | attack: `password_guessing` | failures, and locations |
# | attack: `replay` | duplicate requests, and locations |
# | harmless: a faulty terminal | failures and duplicate requests, for days or weeks |
# | harmless: a night shift | night logins, for days or weeks |
# | harmless: travel | locations, for days or weeks |
# | harmless: one odd day | the same as in any of the attacks, for a single day |

# %% predict
predict("21.7", "Of 400 accounts, 3 are under attack. A detector flags 99% "
                "of attacked accounts and 1% of the others. What fraction of "
                "its alerts are real?", key="base_rate",
        options={"all": "about 99%", "most": "about 75%",
                 "minority": "fewer than half"})

# %% chart
import triage

accesses = dataset("accesses")
display(plots.accounts(accesses, demos.incidents("accesses")))
precision = triage.expected_precision(400, 3, 0.99, 0.01)
reveal("base_rate", "all" if precision > 0.9 else "most" if precision >= 0.5
       else "minority", f"{precision:.0%} of the alerts are real.")

# %% claim
worst = accesses.groupby("account")["failures"].sum().nlargest(3).index
truth = demos.incidents("accesses").set_index("location")["type"]
assert {truth[str(account)] for account in worst} == {"faulty_terminal"}
assert precision < 0.5

# %% [markdown]
# The detector raises about three real alerts, and four for the 397 other accounts.
# An alert about a harmless account is a **false positive**.
# A detector's **precision** is the fraction of its alerts that are real, and its **recall** is the fraction of real attacks that it finds.
# Expecting high precision from high accuracy, without asking how rare attacks are, is the **base-rate fallacy**.
#
# The chart also shows that neither failures nor locations alone identify an attack.
# The three accounts with the most failures are faulty terminals.
#
# ### Where do you draw the line?
# The three attacks above are *overt*: they differ clearly from everything harmless.
# A *stealthy* attacker keeps the counts low, and then resembles a *roaming* user, whose poor connection or jet lag causes the same symptoms.
# The log `labelled` has many of both.
# Its extra columns, `situation` and `attack`, give the ground truth for each row.

# %% chart
labelled = triage.labelled_log()
display(plots.episodes(labelled))
labelled.groupby("situation")["distinct_locations"].agg(["min", "max"])

# %% claim
overt = labelled[labelled["situation"] == "overt attack"]
for kind, column, least in (("stolen_credentials", "night_logins", 12), ("password_guessing", "failures", 20), ("replay", "duplicate_requests", 12)):
    rows = overt[overt["attack"] == kind]  # the same minima as in the check weakest_attacks
    assert (rows[column].min(), rows["distinct_locations"].min(), rows.groupby("account").size().min()) == (least, 4, 5)
assert triage.MISS_COSTS == {"forum": 0.5, "bank": 10}

# %% [markdown]
# The two groups overlap, so a detector that finds more stealthy attacks also locks out more innocent users.
# The right balance depends on what each mistake costs.
# Choose whom you work for:
#
# | operator | cost of a false positive | cost of a missed attack |
# |---|---|---|
# | a forum, whose users leave if they are locked out | 1 | 0.5 |
# | a bank, which refunds stolen money | 1 | 10 |
#
# ### Exercise 21.7: detect attacks
# The checks grade only the clear cases: their logs have no stealthy attacks and no roaming.
# The chart below the exercise shows what your decision about the others costs.

# %% exercise=21.7
@exercise("21.7", into=Analyses)                # about 8 lines
def suspicious_accounts(accesses: pd.DataFrame) -> dict[int, str]:
    """Return {account: attack type} for the accounts that were attacked.

    The types are "stolen_credentials", "password_guessing" and "replay". A log
    has no labels, and any number of attacks. An overt attack has at least the
    daily count, locations and duration of the weakest overt attack of its type
    in `labelled`. An account can have two harmless situations, on different
    days.

    - Recall: in three logs together, miss or misclassify at most one overt
      attack.
    - Precision: in those logs, report no more false positives than real
      attacks. In a log without attacks, report none of the four harmless
      situations in the table, and at most one ordinary account.
    - Not graded: with stealthy attacks and roaming, minimize the cost to the
      operator that you chose.

    Explore `labelled` in a cell of your own; this function cannot use it.
    """
    # STUB: how much evidence justifies locking a user out?
    # BEGIN SOLUTION
    symptoms = {"stolen_credentials": accesses["night_logins"] >= 10,
                "password_guessing": accesses["failures"] >= 15,
                "replay": accesses["duplicate_requests"] >= 10}
    is_spread = accesses["distinct_locations"] >= 4
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days >= 3], attack)
    return found
    # END SOLUTION

@exercise("21.7", into=Analyses)                # about 8 lines
def growing_attack_type(accesses: pd.DataFrame) -> str:
    """Return the attack type whose attempts are increasing across accounts.

    All accounts see some attempts, which appear in `night_logins`, `failures`
    and `duplicate_requests`, for the three types in the order above.

    - For exactly one type, the typical account's count rises by half or more
      from the first week to the last. The other two stay roughly level.
    - A burst at a few accounts is not growth, however large it is.
    """
    # STUB: compare two weeks
    # BEGIN SOLUTION
    attacks = {"night_logins": "stolen_credentials",
               "failures": "password_guessing", "duplicate_requests": "replay"}
    week = accesses["day"] // 7
    first, last = (
        accesses[week == one].groupby("account")[list(attacks)].sum()
        for one in (week.min(), week.max()))
    return attacks[np.sign(last - first).mean().idxmax()]
    # END SOLUTION

# %% check=21.7
check("21.7")

# %% hints=21.7
# - What distinguishes each harmless situation from an attack? For growth, which statistics ignore a few extreme accounts?
# - An attack has a high count and many locations on the same day, and on several days. Each of these three thresholds must be above what is ordinary, and no higher than in the weakest overt attack. Lowering one trades precision for recall. For growth, compare each account with itself.
# - For each type, count each account's days with both a high count and many locations, and report the accounts with enough such days. The weakest overt attacks have 12 night logins, 20 failures or 12 duplicates, from 4 locations, for 5 days: start there, and lower one threshold at a time. For growth, total each account's first and last week, and find the column in which increases outnumber decreases the most.

# %% [markdown]
# We score your detector on a held-out log like `labelled`.
# The grey line joins the best of 52 simple threshold rules.
# Change your detector, and run its cell and this one again, until your cost is close to the best for your operator.

# %% chart
with your_code():
    score = triage.score(suspicious_accounts)
    display(plots.precision_and_recall(score), triage.comparison(score))

# %% claim solved
forum, bank = triage.best_for("forum"), triage.best_for("bank")
assert forum.precision > bank.precision
assert forum.recall < bank.recall
assert forum.cost("bank") > 2 * bank.cost("bank")
assert bank.cost("forum") > 2 * forum.cost("forum")
assert score.cost("forum") > forum.cost("forum")
assert score.cost("bank") > bank.cost("bank")

# %% [markdown]
# The best rule for one operator more than doubles the cost of the other.
# Once you have tuned against a log, it is no longer held out: `triage.score(suspicious_accounts, seed="fresh")` tests on a new one.
# Attacks are also far more common in these logs than in `accesses`, so expect a lower precision at a realistic base rate.
#
# Your finding is about the original log, `accesses`.
# It should also recommend a mitigation, and say how many users it would lock out.

# %% predict
predict("21.7", "Your finding: which accounts are under attack, what should "
                "we do, and what would it cost?", key="attack_finding")

# %% run
with your_code():
    demos.compare("attack_finding", 7)

# %% claim solved
truth = demos.incidents("accesses").set_index("location")["type"]
found = suspicious_accounts(accesses)
assert len(found) == 3
assert all(truth[str(account)] == kind for account, kind in found.items())
assert growing_attack_type(accesses) == "replay"
assert len(truth.drop("all")) == 21

# %% [markdown]
# Replay attempts are growing, so the service should require a nonce, a value that is used only once, in every request, and reject any nonce that it has seen before.
# Revoking the credentials of the three attacked accounts locks out three users until they get new ones.
# Doing the same for every account with an anomaly would lock out 21 users, 18 of them for nothing.
#
# ## 4. Does the service scale well?
# The table `capacity` has a row for every `hour`, with the offered `load`, the number of `servers`, and the requests that `succeeded` or were `dropped`.
# An autoscaler chooses the number of servers, except during ten load tests.

# %% predict
predict("21.8", "Throughput and cluster size are strongly correlated. How "
                "does the largest cluster's best hour compare with the best "
                "hour overall?", key="largest_cluster",
        options={"same": "within 2%", "lower": "2% to 30% lower",
                 "much lower": "more than 30% lower"})

# %% chart
capacity = dataset("capacity")
display(plots.throughput(capacity))
correlation = capacity["servers"].corr(capacity["succeeded"])
best_hours = capacity.groupby("servers")["succeeded"].max()
fastest, largest = best_hours.idxmax(), best_hours.index.max()
ratio = best_hours[largest] / best_hours[fastest]
reveal("largest_cluster",
       "same" if ratio > 0.98 else "lower" if ratio >= 0.7 else "much lower",
       f"The correlation is {correlation:.2f}. {largest} servers achieved "
       f"{ratio:.0%} of the throughput of {fastest}.")

# %% claim
assert correlation > 0.7
assert fastest < largest
assert (capacity["dropped"] == 0).mean() > 0.8

# %% [markdown]
# The correlation is due to **confounding**: a third variable, the load, drives both quantities.
# In most hours, throughput simply equals the load, and the autoscaler adds servers when the load rises.
# Only **saturation**, when the service drops requests because it cannot do more, reveals its capacity.
# The opposite, paying for capacity that is not used, is **overprovisioning**.
#
# ### Your chart: show the confounding
# The next cell plots the load over time.
# Turn it into a scatter plot (`mark_point`) of throughput against load, and show the number of servers with the `color` channel.
# Where do the points leave the diagonal?
# This task is not graded.

# %% chart
alt = plots.alt                         # Altair, with the course's theme
chart = alt.Chart(capacity).mark_line().encode(x="hour", y="load")
title = "Offered load (requests per hour)"
plots.titled(chart, capacity, title)

# %% claim
assert alt.Chart(capacity).mark_point().encode(x="load", y="succeeded", color="servers").to_dict()
assert ((capacity["succeeded"] < capacity["load"]) == (capacity["dropped"] > 0)).all()
assert capacity["servers"].corr(capacity["load"]) > 0.7

# %% [markdown]
# <details><summary>One solution</summary>
#
# ```python
# chart = alt.Chart(capacity).mark_point().encode(
#     x="load", y="succeeded", color="servers")
# title = "Throughput against load"
# ```
#
# The number of servers rises along the diagonal, where throughput equals load.
# Only the saturated hours lie below it.
#
# </details>
#
# ### A model of capacity
# The saturated hours follow Gunther's **Universal Scalability Law (USL)** for the capacity of N servers:
#
# $$X(N) = \frac{\lambda N}{1 + \sigma (N - 1) + \kappa N (N - 1)}$$
#
# Here λ is the capacity of one server, σ is the cost of contention for shared resources, and κ is the cost of keeping every pair of servers coherent.
# Because of κ, capacity peaks at $N = \sqrt{(1 - \sigma) / \kappa}$ and then falls.
#
# ### Exercise 21.8: fit the scalability curve

# %% exercise=21.8
@exercise("21.8", into=Analyses)                # about 10 lines
def scalability(capacity: pd.DataFrame) -> dict:
    """Estimate the capacity curve X(N), and summarize how well it was used.

    - "best_servers": the N at which X(N) peaks, to within 2. It is between 4
      and 40, and the service may never have run at that size.
    - "dropped": the total number of dropped requests.
    - "idle_server_hours": the sum of servers * (1 - succeeded / X(servers))
      over the hours without drops, to within 5%.

    In an hour with drops, `succeeded` is X(servers), give or take 1%. There
    are such hours at eight or more sizes, on both sides of the peak.
    """
    # STUB: fit the saturated hours
    # BEGIN SOLUTION
    is_saturated = capacity["dropped"] > 0
    saturated, rest = capacity[is_saturated], capacity[~is_saturated]
    size = saturated["servers"]
    curve = np.polyfit(size, size / saturated["succeeded"], 2)
    limit = rest["servers"] / np.polyval(curve, rest["servers"])
    idle = rest["servers"] * (1 - rest["succeeded"] / limit)
    return {"best_servers": round(np.sqrt(curve[2] / curve[0])),
            "dropped": capacity["dropped"].sum(),
            "idle_server_hours": idle.sum()}
    # END SOLUTION

# %% check=21.8
check("21.8")

# %% hints=21.8
# - Which hours say anything about X(N)? What kind of function of N is N / X(N)?
# - N / X(N) is a polynomial of degree 2, so you can fit it to the saturated hours by least squares. Then evaluate X for every size to find the peak, and for every other hour to find the idle fraction.
# - With `curve = np.polyfit(size, size / succeeded, 2)` for the saturated hours, X(N) is `N / np.polyval(curve, N)`.

# %% [markdown]
# In your last finding, name both kinds of waste: idle servers and dropped requests.

# %% predict
predict("21.8", "Your finding: does the service scale well?",
        key="scalability_finding")

# %% chart
with your_code():
    display(plots.throughput(capacity, scalability(capacity)["best_servers"]))
    demos.compare("scalability_finding", 8)

# %% claim solved
best = scalability(capacity)["best_servers"]
crowds = demos.incidents("capacity").query("type == 'overload'")
assert all(capacity["servers"][end - 1] > best + 2 for end in crowds["end"])

# %% [markdown]
# The dashed line marks your estimate of the peak, and the solid line is the best-fitting USL curve with that peak.
# If your estimate is right, the curve passes through the saturated hours.
# During overload, the autoscaler keeps adding servers beyond the peak, which raises the cost and lowers the capacity.
# Its maximum size should be set to the peak.
#
# ## 5. The one-minute summary
# The last cell answers all eight questions with your functions, including those that passed their checks in part a.
# Month 0 is the data that you have explored; pass any positive integer for a newly generated month.

# %% run
demos.summary(month=0)

# %% claim solved
assert "No result yet" not in output
assert "8. Throughput peaks" in output

# %% [markdown]
# ### Questions
# 1. A service had no outage in 60 days. If days were independent, what could you claim about the probability of an outage tomorrow?
# 2. Why does the check limit the width of the prediction interval as well as its coverage?
# 3. The number of accounts grows from 400 to 40,000, and there are still three attacks. What happens to the precision of the 99% detector?
# 4. An overprovisioned service has never dropped a request. How can you find its capacity?
#
# <details><summary>Answers</summary>
#
# 1. By the rule of three, that it is below 3/60 = 5%, with 95% confidence. That still allows more than one outage a month.
# 2. The interval from zero to 30 days has perfect coverage and says nothing. A forecast is useful if it is as narrow as its coverage permits.
# 3. It raises about 400 false alerts for three real ones, so its precision falls below 1%.
# 4. Not from its telemetry, which gives only a lower bound. Run load tests that saturate it at several sizes. Choosing the sizes yourself also removes the confounding.
#
# </details>
#
# ### In production
# - Replication does not end outages. Gunawi et al. (2016) found 597 publicly reported, unplanned outages at 32 popular Internet services between 2009 and 2015, and studied why they happen despite redundancy.
# - Site reliability engineers turn an availability target into an error budget, the downtime that the target allows, and slow down releases when it is used up (Beyer et al. 2016).
# - A real service has only one history, so you cannot generate 100 years for a backtest. Instead, forecast each past month from the data before it, and expect a rough estimate of coverage.
#
# ### Going further
# - 15 min: backtest block lengths from 1 to 30 days at a nominal 90%. Which one comes closest?
# - 1 h: design an autoscaler that uses your fitted curve, and replay the `load` column through it. How do idle server-hours and dropped requests change?
#
# ### Reading
# - Gunawi et al., *Why Does the Cloud Stop Computing? Lessons from Hundreds of Service Outages* (2016).
# - Hanley and Lippman-Hand, *If Nothing Goes Wrong, Is Everything All Right?* (1983), for the rule of three.
# - Gunther, *Guerrilla Capacity Planning* (2007), for the Universal Scalability Law.
