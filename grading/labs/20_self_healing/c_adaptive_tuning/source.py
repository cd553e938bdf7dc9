# %% part=adaptive_tuning

# %% [markdown]
# # Lab 20c: Adaptive load balancing, autoscaling and tuning
# > A sign in the supermarket shows which checkout had the shortest queue five minutes ago. Everyone follows it.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 20a: error budgets. Only section 4 uses your answers from lab 20b. |
# | You will be able to | balance load with stale information; combine reactive and predictive autoscaling; tune a setting online within a guardrail |
# | Read first | Dean & Barroso 2013, *The Tail at Scale* |

# %% setup
import math
from statistics import fmean, median

from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, use_answers, your_code
from labkit import hand_in
from given_b_chunks import *
from given_b_elections import *
from given_b_retries import *
from given_c_routing import *
from given_c_scaling import *
from given_c_tuner import *
from given_month import *

use_answers("20.4", "20.5", "20.6")

# %% [markdown]
# If the setup cell reports unsolved exercises from part b, you can still do sections 1 to 3.
#
# ## 1. Load balancing with stale information
# The controllers in this notebook adjust a healthy system.
# Each acts on information that is out of date: an old load report, last week's traffic or yesterday's measurements.
#
# In our first model, ten servers run at 85% utilization behind many independent load balancers.
# The servers periodically report their queue lengths, and all balancers see the same report until the next one.
# We measure **tail latency**, as the 99th percentile (p99), in multiples of the mean service time.
#
# The static baseline picks a server at random.
# The obvious improvement is to pick the least-loaded one.

# %% run
show_source(RandomBalancer.pick_server, LeastLoadedBalancer.pick_server)

# %% predict
predict("20.7", "Reports arrive every 10 service times. How does the p99 of "
                "least-loaded routing compare with random?", key="herding",
        options={"better": "it is lower", "worse": "up to twice as high",
                 "much worse": "more than twice as high"})

# %% run
tails = {}
for interval in (0.5, 10):
    for balancer in (RandomBalancer, LeastLoadedBalancer):
        tail = p99(simulate_routing(balancer.route, interval))
        tails[interval, balancer] = tail
        print(f"reports every {interval:<4} {balancer.__name__:20} "
              f"p99 {tail:4.1f}")
ratio = tails[10, LeastLoadedBalancer] / tails[10, RandomBalancer]
reveal("herding",
       "better" if ratio < 1 else "worse" if ratio <= 2 else "much worse")

# %% [markdown]
# With fresh reports, the information helps.
# With stale ones, it is far worse than no information: all balancers send their requests to the same few servers until the next report.
# This is **herd behaviour**.
#
# Random and least-loaded routing are two extremes of how far a balancer trusts a report.
# Yours has to lie between them, and it is not told how old the report is.

# %% claim
assert tails[0.5, LeastLoadedBalancer] < 0.7 * tails[0.5, RandomBalancer]
assert ratio > 3

# %% [markdown]
# ### Exercise 20.7: pick a server
# Many designs meet the limits in the docstring, and only those limits are graded.
# Within them, choose one of two goals, and tune your balancer with the chart below the exercise.
#
# | goal | choose it if | p99, in service times |
# |---|---|---|
# | fresh | Reports are rarely late, and everyday latency matters most. | at most 4.5 with reports every 0.5 |
# | stale | Monitoring lags during incidents, and the worst case matters most. | at most 10 with reports every 10 |

# %% exercise=20.7
@exercise("20.7", into=LoadBalancer)            # about 3 lines
def pick_server(self, loads: tuple[int, ...]) -> int:
    """Return the index of the server for the next request.

    `loads` has each server's queue length in the latest report.

    - Handle any number of servers, including one.
    - Servers with equal loads must be equally likely to be picked.
    - If half of the servers are idle and the others have long queues, send at
      least 60% of the requests to the idle ones.
    - With ten servers at 85% utilization, p99 must be at most 9 service times
      if reports arrive every 0.5 service times, at most 10 if they arrive
      every 3, and at most 16 if they arrive every 10.

    Use `self.random`, a `random.Random`, for random choices. Each request goes
    through a different balancer, so you cannot remember earlier picks.
    """
    # STUB: use the report, but not greedily
    # BEGIN SOLUTION
    candidates = self.random.sample(range(len(loads)), min(2, len(loads)))
    return min(candidates, key=lambda server: loads[server])
    # END SOLUTION

# %% check=20.7
check("20.7")

# %% hints=20.7
# - About 85 requests arrive between two stale reports. What share of them can the server that looks best take before it becomes the worst?
# - Make shorter queues more likely, but limit the share of any one server. You can weight the servers, or let each request see only a random part of the report.
# - For each request, draw a few servers at random, and take the least loaded of those. Break ties by the order of the draws, not by index. The number of draws sets how greedy you are; choose it at random to get an average between two whole numbers.

# %% [markdown]
# The grey line is a family of benchmark balancers that trust the reports more and more.
# Lower and further left is better.
# Change your balancer, and run its cell and this one again to see it move.

# %% chart
import routing_trade_off

with your_code():
    point = routing_trade_off.measure(LoadBalancer.route)
    display(routing_trade_off.chart(point))
    print(f"p99: {point.fresh:.2f} with fresh reports, {point.stale:.2f} with "
          "stale ones. Goals reached:",
          ", ".join(routing_trade_off.goals_reached(point)) or "none yet")

# %% claim solved
curve = routing_trade_off.benchmarks()
assert (routing_trade_off.LIMITS, routing_trade_off.GOALS) == ((9, 16), (4.5, 10))
assert {tuple(routing_trade_off.goals_reached(one)) for one in curve} == {(), ("fresh",), ("stale",)}
assert curve[2].fresh < curve[0].fresh
assert curve[2].stale < curve[0].stale
assert routing_trade_off.goals_reached(point) == ["fresh"]

# %% [markdown]
# A little trust improves both numbers.
# Beyond that, one improves only at the expense of the other, and no benchmark reaches both goals.
#
# The next chart compares the three balancers as the reports become staler, on a logarithmic scale.

# %% chart
import plots

balancers = {"random": RandomBalancer, "least loaded": LeastLoadedBalancer,
             "yours": LoadBalancer}
with your_code():
    curves = {name: [(interval, p99(simulate_routing(one.route, interval)))
                     for interval in (0.5, 2, 5, 10, 20)]
              for name, one in balancers.items()}
    display(plots.lines(curves, "report interval (service times)",
                        "p99 (service times)", "Tail latency and staleness",
                        log=True))

# %% [markdown]
# <details><summary>After you have tuned yours: the standard design</summary>
#
# With the **power of two choices**, a balancer samples two servers at random and takes the less loaded one.
# Long queues are avoided, but the server that looks best gets at most twice its fair share.
# With two distinct servers, it just reaches the fresh goal on this workload, and misses the stale one.
#
# It beats least-loaded routing even at the shortest interval, because about four requests arrive between two reports, and least-loaded routing sends them all to the same few servers.
# It also degrades much more slowly, but at an interval of 20 it has lost its advantage over ignoring the reports.
#
# </details>

# %% claim solved
random_, least, own = (dict(curves[name]) for name in balancers)
assert all(own[i] < min(random_[i], least[i]) for i in (0.5, 2, 5, 10))
assert random_[20] < own[20] < least[20] / 4

# %% [markdown]
# ## 2. Predictive autoscaling
# The autoscaler in exercise 15.7 uses **reactive autoscaling**: it sizes the service for the current load.
# Here, `replicas_for(load)` does that: it aims at 85% utilization, and has no stabilization window.
# A replica serves 100 requests per second (`REPLICA_CAPACITY`), and we can run up to 100 replicas (`MAX_REPLICAS`).
# But a new replica needs five minutes to start, and on workdays our load nearly triples at 9:00.
#
# **Predictive autoscaling** starts replicas ahead of time, based on a forecast.
# Our forecast is simply the load of one week earlier.
# The model advances in steps of five minutes, each decision takes effect in the next step, and requests beyond the capacity are missed.
# We run two weeks, with a holiday on the first Wednesday and a flash crowd, a sudden surge of users, on the second Thursday.

# %% predict
predict("20.8", "Which misses more requests: scaling on the current load "
                "alone, or on the forecast alone?", key="forecast_alone",
        options={"reactive": "the current load", "predictive": "the forecast"})

# %% chart
def predictive_capacity(current_load, forecast):
    return replicas_for(forecast[1])  # the forecast for the next step

loads, last_week = two_weeks()
reactive = simulate_scaling(reactive_capacity, loads, last_week)
predictive = simulate_scaling(predictive_capacity, loads, last_week)

display(plots.scaling_chart(loads, predictive.replicas))
reveal("forecast_alone",
       "reactive" if reactive.missed > predictive.missed else "predictive",
       f"Reactive scaling misses {reactive.missed:.2%} of the requests, and "
       f"predictive scaling {predictive.missed:.2%}.")

# %% [markdown]
# Reactive scaling is five minutes late on every workday morning, which alone exceeds an error budget of 0.1%.
# The forecast is on time on Tuesday, but it expects another holiday on Wednesday, and it knows nothing of Thursday's flash crowd.
#
# The two kinds of forecast error are not equally bad: too many replicas cost money, but too few cause an outage.

# %% claim
assert REPLICA_CAPACITY == MAX_REPLICAS == 100
assert 0.002 < reactive.missed < predictive.missed / 5

# %% [markdown]
# ### Exercise 20.8: decide how many replicas to run

# %% exercise=20.8
@exercise("20.8")                               # about 2 lines
def desired_capacity(current_load: float, forecast: tuple[float, ...]) -> int:
    """Return the number of replicas that should be running in five minutes.

    `forecast[k]` is the load that is expected 5 * k minutes from now. It
    covers up to four hours, but may be shorter or even empty.

    - Never return more than `MAX_REPLICAS`, whatever the inputs are.
    - Within that limit, never return less than `replicas_for(current_load)`.
    - Over two weeks like those above, miss at most 0.1% of the requests.
    - Use at most 1.15 times the server-hours of an ideal autoscaler, which
      always runs `replicas_for` the true load.
    """
    # STUB: combine the current load and the forecast
    # BEGIN SOLUTION
    load = max([current_load, *forecast[1:3]])
    return min(MAX_REPLICAS, replicas_for(load))
    # END SOLUTION

# %% check=20.8
check("20.8")

# %% hints=20.8
# - Let the forecast add capacity, but never remove it. Which entry of the forecast describes the time at which your decision takes effect?
# - Scale for the larger of the current load and the next few entries of the forecast, including `forecast[1]`. Looking hours ahead wastes replicas. A slice also works on a short forecast.
# - Return `min(MAX_REPLICAS, replicas_for(max([current_load, *forecast[1:3]])))`.

# %% [markdown]
# We run the same two weeks with your autoscaler. The cost is in server-hours, relative to the ideal autoscaler.

# %% run
with your_code():
    combined = simulate_scaling(desired_capacity, loads, last_week)
    for name, result in (("reactive", reactive), ("predictive", predictive),
                         ("yours", combined)):
        print(f"{name:11} missed {result.missed:6.2%}  cost {result.cost:.2f}")

# %% [markdown]
# The combination misses far fewer requests than either method alone.
# It pays for that mainly on the holiday, when it starts replicas for a workday.
# It is still five minutes late for the flash crowd, and on the Wednesday that was forecast as a holiday.

# %% claim solved
assert combined.missed < reactive.missed / 4
assert 1 < combined.cost < 1.1
extra = [own - replicas_for(load) for own, load in zip(combined.replicas, loads, strict=True)]
assert sum(extra[2 * 288:3 * 288]) > sum(extra) / 2
assert {s // 288 for s, load in enumerate(loads) if load > 100 * combined.replicas[s]} == {9, 10}

# %% [markdown]
# ## 3. Online tuning with a bandit
# A **hedged request** reduces tail latency: if a replica has not answered after some delay, the client sends the same request to another one, and uses the first reply.
# A short delay helps while the servers are idle, but the duplicates hurt when they are busy.
# So the best delay depends on the traffic, and the only way to measure a delay is to use it.
#
# This is a **multi-armed bandit** problem.
# The five candidate delays are the arms, numbered 0 to 4 (`ARMS`), and the static default is arm 3, or 20 ms (`DEFAULT_ARM`).
# Every half hour, the tuner selects one arm and observes a noisy loss: the rate of late requests.
# It must balance **exploration**, trying arms to learn about them, against **exploitation**, using the best arm so far.
#
# The losses in our model are synthetic.
# The table shows each arm's mean loss relative to the default, for five kinds of traffic.
# Your tuner is not told which kind it faces.

# %% run
print("delay (ms)" + "".join(f"{delay:6}" for delay in HEDGE_DELAYS_MS))
for traffic, means in MEAN_LOSSES:
    print(f"{traffic:10}" + "".join(f"{mean:6.2f}" for mean in means))

# %% [markdown]
# ### Break it: a tuner that trusts its history
# `GreedyTuner` tries each arm once, and then always selects the lowest mean loss so far.
# After ten days, the traffic changes from light to heavy.

# %% predict
predict("20.9", "Over the whole month, how does the greedy tuner's loss "
                "compare with the default's?", key="greedy",
        options={"better": "at least 10% lower", "same": "within 10%",
                 "worse": "at least 10% higher"})

# %% run
table = loss_table(0, "light", "heavy", change_day=10, baseline_loss=4.0)
greedy = relative_losses(table, GreedyTuner(4.0, seed=0).run(table))
month = fmean(greedy)
reveal("greedy",
       "better" if month <= 0.9 else "worse" if month >= 1.1 else "same",
       f"It is {month:.2f} times the default's, and {max(greedy):.2f} times "
       "on the worst day.")

# %% [markdown]
# The monthly average hides several very bad days.
# Ten days of good results keep the tuner on an arm that has become harmful.
# It eventually settles on the default, and never returns to the 50 ms arm, which was bad on the first day and is now the best.
# Three ideas fix this:
#
# - Forget old trials, for example by using only a sliding window of the last few days.
# - Keep exploring. The **upper confidence bound (UCB)** method judges each arm by the best value that is still plausible. For losses, that means the lowest `mean - c * sqrt(log(window) / n)`, where `n` is the arm's number of trials in the window and `c` is about the size of the noise. An arm without trials goes first. A simpler method, ε-greedy, tries a random arm with a small probability.
# - Add a **guardrail**: a limit on the harm that the controller may do, with a fallback to the static default when it gets close.

# %% claim
assert (ARMS, DEFAULT_ARM, HEDGE_DELAYS_MS[3]) == ((0, 1, 2, 3, 4), 3, 20)
assert 0.9 < month < 1.1
assert sum(day > 1.5 for day in greedy) >= 3
assert greedy[-10:] == [1] * 10
assert GreedyTuner(4.0, seed=0).run(table).count(4) == 1

# %% run
show_source(Trial, BanditTuner.recent_losses)

# %% [markdown]
# ### Exercise 20.9: select an arm
# You get the requirements, and the algorithm is up to you.

# %% exercise=20.9
@exercise("20.9", into=BanditTuner)             # about 12 lines
def select_arm(self) -> int:
    """Return the arm for the next trial, as an index in `ARMS`.

    A month has 30 days of `TRIALS_PER_DAY` (48) trials. The traffic may change
    once, within the first ten days, from any row of the table to another.

    - Unless some of the month is "busy", where no arm beats the default, the
      month's loss must be at most 0.87 times that of `DEFAULT_ARM`.
    - With any traffic, no day's loss may exceed 1.12 times what `DEFAULT_ARM`
      would have had on that day.

    `self.baseline_loss` is the default's mean loss per trial. It is constant
    during a month, but its scale differs widely between checks. An arm's mean
    is at most 2.5 times that, and the noise has a standard deviation of 0.1
    times that, so leave a margin.

    `self.trials` lists all `Trial`s so far, and `self.today` those of the
    current day. `self.recent_losses(window)[arm]` lists an arm's losses in
    the last `window` trials. Use `self.random` for random choices.
    """
    # STUB: apply the guardrail first, then explore or exploit
    # BEGIN SOLUTION
    excess = sum(trial.loss - self.baseline_loss for trial in self.today)
    if excess > 1.5 * self.baseline_loss:
        return DEFAULT_ARM
    window = 200
    losses = self.recent_losses(window)

    def optimistic_loss(arm):
        if not losses[arm]:
            return -math.inf
        bonus = math.sqrt(math.log(window) / len(losses[arm]))
        return fmean(losses[arm]) - 0.1 * self.baseline_loss * bonus

    return min(ARMS, key=optimistic_loss)
    # END SOLUTION

# %% check=20.9
check("20.9")

# %% hints=20.9
# - A day may cost 0.12 × 48 = 5.76 times `self.baseline_loss` more than the default. One more bad trial can add 1.5 of that, and a day's noise can hide about 2. At what excess must you stop?
# - Return `DEFAULT_ARM` if today's trials have cost more than 1.5 times `self.baseline_loss` beyond their baseline. Otherwise apply UCB to a window of about 200 trials. An arm whose trials have all left the window is then tried again.
# - Add up how far each of today's losses is above the baseline, and apply the guardrail to that sum. Otherwise, select an arm without trials in the window if there is one, or else the arm with the lowest plausible loss. Scale `c` with the baseline, as the noise does.

# %% [markdown]
# Here is the same month with your tuner.

# %% chart
with your_code():
    tuned = relative_losses(table, BanditTuner(4.0, seed=0).run(table))
    display(plots.lines({"greedy": list(enumerate(greedy, 1)),
                         "yours": list(enumerate(tuned, 1))},
                        "day", "loss relative to the default",
                        "Daily loss, with a guardrail of 1.12", limit=1.12))
    print(f"month: {fmean(tuned):.2f}, worst day: {max(tuned):.2f}")

# %% [markdown]
# After the change, your tuner stays below the guardrail while it looks for the new best arm, and then it exploits that arm.
# This guardrail is easy to enforce because the default's loss is known and constant.
# In practice it varies, so a control group keeps running with the default.

# %% claim solved
assert max(tuned) <= 1.12
assert fmean(tuned[-10:]) < 0.8

# %% [markdown]
# ## 4. The whole month
# We now add this notebook's three controllers to the scripted month from part b.
# The baselines are random routing, reactive scaling and the default hedging delay.
# The new incidents are a slow server, stale load reports, and sales that make the load jump at 9:00: five weekly ones, and one that is not in the forecast.
# Late requests, which the hedging delay affects, consume some budget every day.

# %% chart
with your_code():
    costs = run_month(LocalProgram(globals()))
    display(plots.budget_chart(costs))
    plots.print_costs(costs, by="controller")

# %% [markdown]
# Each large step is an incident.
# The static baseline misses the SLO of 99.9%, whose budget is 2,592 s, and the controllers meet it.
# The one large step that remains is on day 27: the sale that was not in the forecast.
#
# Do not read too much into the totals.
# The baseline's retry storms (days 4 and 18) and failed elections (day 11) look small only because we stop simulating them after 100 s and 30 s.
# They never end by themselves, and any one of them would use up the month's budget in 43 minutes.
# We chose the incidents, and each one simulates a single subsystem, so the savings simply add up.
# Real controllers share resources and can trigger one another.
#
# Check 20.M runs this month with other seeds, and applies the standard of 20.H to all six controllers.

# %% claim solved
assert sum(c.controlled_s for c in costs) < 30 * DAILY_BUDGET_S < sum(c.static_s for c in costs)
assert [c.day for c in costs if c.controlled_s > 60] == [27]

# %% check=20.M
check("20.M")

# %% [markdown]
# ## 5. Summary
# A controller that fully trusts its information does well while the information is right, and can do much worse than a static setting when it is wrong.
#
# | information | naive use | safe use |
# |---|---|---|
# | a stale load report | Pick the least-loaded server. | Prefer short queues, but limit any one server's share. |
# | a forecast | Scale to the forecast. | Let the forecast only add capacity. |
# | past trials | Exploit the best mean so far. | Forget, keep exploring, and fall back to the default. |

# %% [markdown]
# ### Questions
# 1. In the standard design of section 1, would three choices be better?
# 2. A broken server fails every request instantly. What does its queue length look like, and what does your balancer do?
# 3. During a retry storm, the measured load is four times the real demand. What does your autoscaler do now, and what does it do a week later?
# 4. Why is a bandit a bad way to tune the replication factor?
#
# <details><summary>Answers</summary>
#
# 1. Slightly, if reports are fresh. With stale reports they are worse, because the server that looks best gets three times its share. The more servers you compare, the closer you are to least-loaded routing.
# 2. Its queue is always empty, so it always looks best and gets more than its share, the more so the greedier your balancer is. A balancer must also take errors into account, for example with the circuit breaker of lab 15.
# 3. It scales out, up to `MAX_REPLICAS`, which may end the storm or overload a shared database. A week later it does so again, because the storm is now part of the forecast. Forecasts should be robust to past incidents, like the detector in part a.
# 4. The loss that matters, losing data, is rare and irreversible. A low replication factor looks best in almost every trial, and no guardrail can undo the one bad result.
#
# </details>

# %% [markdown]
# ### In production
# - For hosts with equal weights, Envoy's least-request load balancer samples two at random by default, and picks the one with fewer active requests (Envoy documentation).
# - AWS predictive scaling analyses up to 14 days of history and forecasts 48 hours ahead. As in exercise 20.8, it never removes capacity because of a forecast (Application Auto Scaling documentation).
# - If each server is slow for one request in a hundred, a request that fans out to 100 servers is slow 63% of the time. In a Google benchmark, hedging after 10 ms cut the 99.9th percentile from 1,800 ms to 74 ms, with 2% more requests (Dean & Barroso 2013).

# %% [markdown]
# ### Going further
# - 15 min: tune your balancer for the other goal of section 1. Could a balancer guess the report interval from how uneven the loads are?
# - 1 h: tune without `self.baseline_loss`, by estimating it from trials of the default arm. How much of the gain does that cost?
# - An evening: combine routing, retries and autoscaling in one queueing model, and look for an incident in which they are worse together than alone.
#
# ### Reading
# - Mitzenmacher, *How Useful Is Old Information?* (2000), on herd behaviour and two choices.
# - Auer, Cesa-Bianchi & Fischer, *Finite-time Analysis of the Multiarmed Bandit Problem* (2002), for UCB.
# - Garivier & Moulines, *On Upper-Confidence Bound Policies for Switching Bandit Problems* (2011), for its sliding-window variant.
