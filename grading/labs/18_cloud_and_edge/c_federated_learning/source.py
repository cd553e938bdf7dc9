# %% part=federated_learning

# %% [markdown]
# # Lab 18c: Federated learning
# > Twelve growers would all like ten minutes' warning of hail. None has enough data to train a good model, and none will show their readings to a competitor.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: timeouts and duplicates; no machine learning |
# | You will be able to | implement federated averaging; run training rounds despite stragglers and dropouts; explain client drift; show that model updates can leak data |
# | Read first | McMahan et al. 2017, *Communication-Efficient Learning of Deep Networks from Decentralized Data*, section 2 and Algorithm 1 |

# %% setup
from collections.abc import Sequence

from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime, your_code
from labkit import hand_in
from given_c_model import *
from given_c_rounds import *

# %% [markdown]
# ## 1. Too little data, in too many places
# Each grower uploads readings to their own cloud service, as in part b, but shares them with nobody else.
# In **federated learning**, the data stays with its owners, the **participants** (papers also call them clients).
# They exchange only models, through a server called the **aggregator**.
#
# Our model is a logistic regression with five weights: a constant term (the bias), followed by one weight for each feature.
# It turns the four features (temperature, humidity, wind and the latest drop in light) into a probability of hail.
# Its **loss** measures how bad its predictions are, and training means finding the weights with the lowest loss.
#
# The data set (see `datasets/greenhouses/README.md`) is generated, with far more hail than any real climate.
# We train on one reading every two hours, which gives each greenhouse 84 readings, except for g12, which is new and has 24.
# First, each grower trains alone, and we evaluate their models on all readings in the data set.

# %% predict
predict("18.6", "A baseline ignores the features, and always predicts the "
                "overall frequency of hail. How many growers do worse?",
        key="below_baseline",
        options={"none": "none", "some": "one to five", "most": "six or more"})

# %% run
data = training_data()
everything = pooled(training_data(every=1))
central = best_model(pooled(data))
alone = {name: loss(best_model(own), everything) for name, own in data.items()}
for name, own in data.items():
    hail = sum(reading[-1] for reading in own)
    print(f"{name}: hail in {hail:2} of {len(own)}, loss {alone[name]:.3f}")
print(f"pooled data: loss {loss(central, everything):.3f}")
outcomes = tuple((0, 0, 0, 0, reading[-1]) for reading in pooled(data))
baseline = loss(best_model(outcomes), everything)
worse = sum(value > baseline for value in alone.values())
reveal("below_baseline", "most" if worse > 5 else "some" if worse else "none",
       f"The baseline's loss is {baseline:.3f}, and {worse} do worse.")

# %% claim
assert worse == 3
assert min(alone.values()) > loss(central, everything)
assert [len(own) for own in data.values()] == [84] * 11 + [24]
hails = [sum(r[-1] for r in own) for own in data.values()]
assert (min(hails[:11]), max(hails)) == (3, 25)

# %% [markdown]
# Every grower gets a worse model alone than from the pooled data, and three do worse than the baseline.
# Their data also differs: in the same week, one greenhouse saw hail 3 times and another 25 times.
# Such data is called **non-IID**, because it is not independent and identically distributed across the participants.
#
# Our goal is the model that **centralized training** on the pooled data finds, without pooling the data.
# From here on, we measure a model by its **excess loss**: its loss on the pooled training data, minus that of the centralized model.

# %% run
training_set = pooled(data)
best_loss = loss(central, training_set)

def excess_loss(model):
    return loss(model, training_set) - best_loss

print("INITIAL_MODEL =", INITIAL_MODEL)
print(f"untrained model: excess loss {excess_loss(INITIAL_MODEL):.3f}")

# %% [markdown]
# ## 2. Federated averaging
# The given function `gradient(model, readings)` returns, for each weight, how fast the loss grows with that weight.
# The gradient on several readings is the mean of the gradients on each of them.
# One step of **gradient descent** moves every weight a little in the opposite direction:
#
# $$w_i \leftarrow w_i - \text{learning rate} \times \text{gradient}_i$$
#
# The default `LEARNING_RATE` is 0.5.
#
# **Federated averaging (FedAvg)** repeats a **communication round** with three phases:
# 1. The aggregator sends the global model to the participants.
# 2. Each participant takes several steps of gradient descent on its own readings, and returns the resulting model as its update.
# 3. The aggregator combines the updates into the new global model.
#
# With only one local step per round, the algorithm is called **FedSGD** (federated stochastic gradient descent).
# That case determines how to combine the updates: a round should have the same result as a step on the pooled data.

# %% run
show_source(ModelUpdate)

# %% [markdown]
# ### Exercise 18.6: local training and averaging
# Both are plain functions without `self`.
# `into=FedAvg` only makes them available to the nodes of section 3.

# %% exercise=18.6
@exercise("18.6", into=FedAvg)                  # about 6 lines
def client_update(model: Model, readings: tuple[Example, ...], steps: int,
                  learning_rate: float) -> ModelUpdate:
    """Train the global model on one greenhouse's readings.

    - The update's weights are `model` after `steps` steps of gradient descent
      on the loss of all these readings. Without readings, they equal `model`.
    - Its optional `metrics` go to the aggregator, so they must not contain a
      feature value or the difference of two.

    A model is a tuple of five Python floats, not NumPy's. So is
    `gradient(model, readings)`, which needs at least one reading. An update's
    `count` is its number of readings.
    """
    # STUB: train locally
    # BEGIN SOLUTION
    if not readings:
        return ModelUpdate(model, 0)
    for _ in range(steps):
        slopes = gradient(model, readings)
        model = tuple(w - learning_rate * slope
                      for w, slope in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings))
    # END SOLUTION

@exercise("18.6", into=FedAvg)                  # about 6 lines
def federated_average(updates: Sequence[ModelUpdate]) -> Model | None:
    """Combine the updates of one round into the next global model.

    - If every participant took one step from the same model, the result equals
      one step on their pooled readings, up to rounding. This holds for any
      model and any division of the readings, even if some participants have
      none.
    - The same rule applies after any number of steps.
    - The result is None if there is no reading behind any update.
    """
    # STUB: how does the pooled gradient follow from the local ones?
    # BEGIN SOLUTION
    updates = list(updates)
    total = sum(update.count for update in updates)
    if total == 0:
        return None
    return tuple(
        sum(update.count * update.weights[i] for update in updates) / total
        for i in range(len(updates[0].weights)))
    # END SOLUTION

# %% check=18.6
check("18.6")

# %% hints=18.6
# - One greenhouse has 1 reading and another has 99. If you know the mean gradient of each, what is the mean gradient of all 100 readings?
# - Every reading must have the same influence, whichever greenhouse it belongs to. A step is linear in the gradient, so the rule that combines gradients also combines models.
# - In `client_update`, return the model unchanged if there are no readings. Otherwise, recompute the gradient before every step. In `federated_average`, return None if the counts add up to 0. Otherwise, multiply each model by its count, add the results weight by weight, and divide by the total count.

# %% [markdown]
# Why take several local steps?
# Computing is cheap, but every round costs a round trip to all participants.
# The next chart counts the rounds that FedSGD and FedAvg need.
# A fair comparison tunes both, so we try several learning rates.

# %% predict
predict("18.6", "At a learning rate of 0.5, FedSGD needs 41 rounds to reach "
                "an excess loss of 0.01. How many does FedAvg need with 10 "
                "local steps?", key="ten_steps",
        options={"tenth": "about 5", "half": "about 20", "same": "about 41"})

# %% chart
import plots

def train(parts, steps, rounds, learning_rate=LEARNING_RATE):
    """Run FedAvg, and return the excess loss after 0, 1, 2, ... rounds."""
    models = [INITIAL_MODEL]
    for _ in range(rounds):
        updates = [client_update(models[-1], part, steps, learning_rate)
                   for part in parts]
        models.append(federated_average(updates))
    return [excess_loss(model) for model in models]

def rounds_needed(steps, learning_rate):
    losses = train(data.values(), steps, 50, learning_rate)
    return next((n for n, value in enumerate(losses) if value <= 0.01), None)

with your_code():
    counts = {(steps, rate): rounds_needed(steps, rate)
              for steps in (1, 10) for rate in (0.5, 1, 2, 5)}
    display(plots.rounds_chart(counts))
    needed = counts[10, 0.5] or float("inf")
    display(reveal("ten_steps", "tenth" if needed < 12 else
                   "half" if needed < 30 else "same", f"It needs {needed}."))

# %% claim solved
assert needed == 5
assert list(counts.values()) == [41, 20, 10, 3, 5, 3, 2, 2]
assert rounds_needed(1, 10) == 3
assert rounds_needed(1, 20) is None

# %% [markdown]
# At a rate of 0.5, ten local steps save most of the rounds, but so does one step that is ten times as large.
# With both algorithms tuned, little of the advantage is left: 2 rounds against 3.
# Local steps help when the learning rate cannot be raised, because larger steps would overshoot the minimum.
# Our small model tolerates large steps, although FedSGD no longer converges at a rate of 20; the large savings were measured on deep networks (see "In production").
#
# ## 3. Rounds, stragglers and dropouts
# So far, every participant has answered in every round.
# Real ones drop out, and a **straggler** answers long after the others.
# If the aggregator waited for everyone, one cut cable would stop the training for all.
#
# Instead, a round ends when a **goal count** of updates has arrived (8 of 12 by default), or at its deadline, after `ROUND_MS` (1,000 ms).
# The participants, `GREENHOUSES`, are g01 to g12.
# An update that arrives after its round has ended is a **stale update**: it was computed from an old model, and would pull the average back towards it.
# In this diagram, the goal count is two. g03 sends its report for round 1 before it hears of round 2, and the report is stale when it arrives.

# %% run
display(spacetime(plots.normal_round(), notes=plots.round_notes,
                  nodes=("g01", "g02", "aggregator", "g03"),
                  title="A straggler's update arrives after its round"))
show_source(Train, Report, Aggregator.start_round)

# %% [markdown]
# ### Exercise 18.7: run the rounds
# One decision is yours.
# If only a few updates have arrived by the deadline, averaging them makes progress, but lets a few greenhouses determine the model.

# %% exercise=18.7
@exercise("18.7", into=Aggregator)              # about 5 lines
def on_update(self, source: str, report: Report) -> None:
    """Handle a report from the greenhouse `source`.

    Reports may be lost, duplicated or delayed by several rounds. Together
    with `on_deadline`, guarantee:

    - Progress: the next round starts exactly when `self.goal_count`
      greenhouses, with or without readings, have reported for the current
      one, or at its deadline if that comes first.
    - Freshness: the next model is the federated average of the updates that
      were trained and received in this round, one per greenhouse. A round
      without any readings leaves the model as it was.
    - Reproducibility: the same updates give the same model, to the last bit,
      in any order of arrival. Floating-point addition is not associative.

    Use `self.round`, `self.model` and `self.start_round()`. `self.updates` is
    a dict for your own use. It is empty when the node starts, and
    `start_round` does not touch it.
    """
    # STUB: which reports count, and when is the round complete?
    # BEGIN SOLUTION
    if report.round == self.round:
        self.updates[source] = report.update
        if len(self.updates) >= self.goal_count:
            self.on_deadline()
    # END SOLUTION

@exercise("18.7", into=Aggregator)              # about 6 lines
def on_deadline(self) -> None:
    """Handle the current round's deadline, with the same guarantees.

    There is one exception: if fewer than `self.goal_count / 2` greenhouses
    have reported, you may discard all their updates and keep the model.
    """
    # STUB: what happens to an incomplete round?
    # BEGIN SOLUTION
    updates = [self.updates[name] for name in sorted(self.updates)]
    self.model = federated_average(updates) or self.model
    self.updates = {}
    self.start_round()
    # END SOLUTION

# %% check=18.7
check("18.7")

# %% hints=18.7
# - The network can duplicate a report, or deliver it several rounds late. What should the key of `self.updates` be, and when must the dict be emptied?
# - Keep one update per greenhouse, and only for the current round. Both ways of ending a round do the same work, so one method can call the other. A fixed order of summation gives a fixed result.
# - If the report's round is the current one, store its update under its source, and end the round at the goal count. To end a round, average the updates in the order of the greenhouses' names, adopt the average unless it is None, empty the dict, and start the next round.

# %% [markdown]
# The next check trains over a lossy network with a third of the greenhouses offline; the excess loss must still fall below 0.02.
# It then tests for leaks with **canaries**: every feature value is a unique 12-digit number, and the check searches all messages for these numbers and their differences.

# %% check=18.T
check("18.T")

# %% [markdown]
# Here is one such training run.
# Four greenhouses crash after 3 s, and one message in ten is delayed by up to 3 s.

# %% run
def dropouts(run):
    for name in GREENHOUSES[:4]:
        run.at(3_000, run.crash, name)

run = simulate(Aggregator, {AGGREGATOR: "Aggregator"}, client=Participant,
               workload={g: [("load", None, own)] for g, own in data.items()},
               script=dropouts, until_ms=10_000,
               delay_ms=(20, 300), tail=0.1, tail_ms=3_000)
rounds = global_models(run.trace)
for number, (start_ms, model) in enumerate(rounds, 1):
    print(f"round {number:2} starts at {start_ms:5.0f} ms",
          f"with excess loss {excess_loss(model):.4f}")

# %% claim solved
from itertools import pairwise
lengths = [(a[0], round(b[0] - a[0])) for a, b in pairwise(rounds)]
late = [ms for start, ms in lengths if start > 3_000]
assert all(ms < 700 for start, ms in lengths if start < 2_500)
assert late.count(ROUND_MS) > len(late) / 2
assert excess_loss(rounds[-1][1]) < 0.01

# %% [markdown]
# With twelve participants, the fastest eight end each round well before its deadline of one second.
# With only eight left, a single straggler is enough to make a round last until the deadline.
# Training slows down, but it continues.
#
# ## 4. Break it: more local steps
# If 10 local steps save rounds, why not take 100?
# We try three ways of dividing the same readings among twelve participants: shuffled (IID), by greenhouse, and sorted by outcome, so that most participants never see any hail.
# All runs use the tuned learning rate of 5, and the chart draws any loss below 0.0001 at 0.0001.

# %% predict
predict("18.T", "With the readings sorted by outcome, which setting has the "
                "lowest loss after 20 rounds?", key="best_local_steps",
        options={"1": "1 local step", "10": "10 local steps",
                 "100": "100 local steps"})

# %% chart
from random import Random

def twelve_parts(readings):
    size = len(readings) // 12
    return [readings[i * size:(i + 1) * size] for i in range(12)]

shuffled = tuple(Random(0).sample(training_set, len(training_set)))
by_outcome = tuple(sorted(training_set, key=lambda reading: reading[-1]))
splits = {"shuffled (IID)": twelve_parts(shuffled),
          "by greenhouse": list(data.values()),
          "sorted by outcome": twelve_parts(by_outcome)}
with your_code():
    drift = {(split, steps): train(parts, steps, 20, learning_rate=5)
             for split, parts in splits.items() for steps in (1, 10, 100)}
    display(plots.drift_chart([
        {"split": split, "local steps": steps, "round": n, "excess loss": y}
        for (split, steps), ys in drift.items() for n, y in enumerate(ys)]))
    best = min((1, 10, 100), key=lambda k: drift["sorted by outcome", k][-1])
    display(reveal("best_local_steps", str(best)))

# %% claim solved
assert best == 1
assert round(drift["sorted by outcome", 10][-1], 2) == 0.06
slow = {k: train(splits["sorted by outcome"], k, 20)[-1] for k in (1, 10)}
assert drift["sorted by outcome", 1][-1] < slow[10] < min(slow[1], 0.06)
assert drift["sorted by outcome", 100][-1] > drift["sorted by outcome", 1][-1]
assert drift["shuffled (IID)", 100][1] < 0.01
assert len(training_set) % 12 == 0
assert {round(y, 2) for y in drift["sorted by outcome", 100][5:]} == {0.2}
assert {round(y, 3) for y in drift["by greenhouse", 100][5:]} == {0.014}
assert all(abs(drift[split, 1][-1] - drift["by greenhouse", 1][-1]) < 1e-9 for split in splits)
assert sum(not any(r[-1] for r in part) for part in splits["sorted by outcome"]) > 6

# %% [markdown]
# On IID data, 100 local steps get below 0.01 in a single round.
# On the sorted data, they level off at 0.2, and 10 steps at 0.06. More rounds do not help.
# This is **client drift**: each participant moves towards the best model for its own data, and the average of those models is not the best model for all the data.
# The split by greenhouse lies in between: 100 steps level off at 0.014.
#
# The curve for one local step is the same in all three panels.
# The weighted average of the participants' gradients is exactly the gradient on the pooled data, so FedSGD does not drift.
# A smaller learning rate reduces the drift, and slows FedSGD down: at 0.5, ten steps are still ahead of it after 20 rounds.
#
# ## 5. What does an update reveal?
# The canary check showed that no message contains a reading.
# Suppose that a participant has a single reading and takes one step from the initial model, in which all weights are 0.
# The aggregator sees only the update.

# %% predict
predict("18.T", "What can the aggregator learn from this update?",
        key="gradient_leakage",
        options={"nothing": "nothing", "outcome": "only whether it hailed",
                 "all": "the whole reading"})

# %% run
secret = data["g01"][41]
with your_code():
    bias, *weights = client_update(INITIAL_MODEL, (secret,), 1, 0.5).weights
    guess = (*(round(w / bias, 6) for w in weights), int(bias > 0))
    print("update:  ", [round(w, 6) for w in (bias, *weights)])
    print("inferred:", guess)
    print("reading: ", tuple(round(x, 6) for x in secret))
    exact = all(abs(a - b) < 1e-5 for a, b in zip(guess, secret, strict=True))
    display(reveal("gradient_leakage", "all" if exact else "outcome"))

# %% claim solved
assert exact
assert all(secret[:4])
assert not set(weights) & set(secret)

# %% [markdown]
# No number in the update is a feature value, yet dividing by the bias recovers them all.
# For one reading, the gradient is the prediction error times (1, features), so the error cancels out, and its sign reveals the outcome.
# This is **gradient leakage**, and it is why passing the canary check does not prove privacy.
# More readings and more steps make such an attack harder, but guarantee nothing.
# Exercise 19.5 hides the individual updates from the aggregator with secure aggregation.
#
# ## 6. Summary
# FedAvg trades local computation for communication rounds, and on non-IID data it pays for that with client drift.
# A goal count and a deadline keep stragglers from stalling a round, and round numbers keep their stale updates out of the next one.
# Keeping raw data local reduces what is exposed, but it is not a privacy guarantee.
#
# ### Questions
# 1. The same four greenhouses are always the slowest. What does a goal count of eight do to the model?
# 2. An asynchronous design has no rounds: it applies each update when it arrives, with less weight the staler it is. What does it gain, and what does it lose?
# 3. Why does `start_round` persist the round number before it sends the model?
# 4. One participant reports a count of a billion. What happens?
#
# <details><summary>Answers</summary>
#
# 1. Their updates are always stale, so the model is trained without their data. If slow links go together with a particular climate, the model is biased against those sites. Inviting a random subset in each round, and waiting for most of it, reduces the bias.
# 2. Nobody waits, and the work of stragglers is not wasted. But fast participants contribute more often, the result depends on timing, and there is no fixed group of updates whose sum could hide the individual ones.
# 3. Otherwise, a restarted aggregator could use the same round number for a different model, and accept stale updates as current.
# 4. Its model becomes the global model. FedAvg tolerates crashes, but not Byzantine participants (lab 11). Defences cap the counts and the size of each update, or replace the mean with a robust statistic such as the median.
#
# </details>
#
# ### In production
# - McMahan et al. report that FedAvg needs 10 to 100 times fewer communication rounds than synchronized stochastic gradient descent on their deep networks.
# - In Google's system, 6% to 10% of the devices drop out of a round, so the server typically selects 130% of the number that it needs. It ignores stragglers, and abandons a round in which too few devices report (Bonawitz et al. 2019).
# - Gradient leakage is not limited to linear models. Zhu, Liu and Han reconstruct training examples from the gradients of neural networks (*Deep Leakage from Gradients*, 2019).
#
# ### Going further
# - 15 min: on the sorted data, start with 100 local steps and halve their number in every round. Does the drift disappear?
# - 30 min: the wind sensor of g07 is stuck for the last three days. Can the aggregator tell from the updates alone?
# - An evening: implement the asynchronous design of question 2, and compare its loss over time with the run in section 3.
#
# ### Reading
# - Bonawitz et al., *Towards Federated Learning at Scale: System Design* (2019), section 2, for rounds in production.
# - Karimireddy et al., *SCAFFOLD: Stochastic Controlled Averaging for Federated Learning* (2020), for an analysis of client drift and a correction.
