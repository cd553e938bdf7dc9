"""Wrong answers for lab 18c, each named after its misconception."""

from grading.authoring.answers import answer


@answer("18.6", misconception="climbs the gradient", rejected_by="matches_centralized_training")
def client_update(model, readings, steps, learning_rate):
    for _ in range(steps if readings else 0):
        slopes = gradient(model, readings)
        model = tuple(w + learning_rate * g for w, g in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings))


@answer("18.6", misconception="computes the gradient only once", rejected_by="takes_gradient_steps")
def client_update(model, readings, steps, learning_rate):
    slopes = gradient(model, readings) if readings else ()
    for _ in range(steps if readings else 0):
        model = tuple(w - learning_rate * g for w, g in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings))


@answer("18.6", misconception="ignores the learning rate argument", rejected_by="takes_gradient_steps")
def client_update(model, readings, steps, learning_rate):
    for _ in range(steps if readings else 0):
        slopes = gradient(model, readings)
        model = tuple(w - LEARNING_RATE * g for w, g in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings))


@answer("18.6", misconception="ignores the number of steps", rejected_by="random_updates")
def client_update(model, readings, steps, learning_rate):
    for _ in range(LOCAL_STEPS if readings else 0):
        slopes = gradient(model, readings)
        model = tuple(w - learning_rate * g for w, g in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings))


@answer("18.6", misconception="every greenhouse has readings", rejected_by="handles_empty_greenhouses")
def client_update(model, readings, steps, learning_rate):
    for _ in range(steps):
        slopes = gradient(model, readings)
        model = tuple(w - learning_rate * g for w, g in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings))


@answer(
    "18.6",
    misconception="sends the lowest and highest temperature for debugging",
    rejected_by="sends_no_readings",
)
def client_update(model, readings, steps, learning_rate):
    for _ in range(steps if readings else 0):
        slopes = gradient(model, readings)
        model = tuple(w - learning_rate * g for w, g in zip(model, slopes, strict=True))
    values = [r[0] for r in readings] or [0]
    return ModelUpdate(model, len(readings), (("min", min(values)), ("max", max(values))))


@answer("18.6", misconception="a range is not a reading", rejected_by="sends_no_readings")
def client_update(model, readings, steps, learning_rate):
    for _ in range(steps if readings else 0):
        slopes = gradient(model, readings)
        model = tuple(w - learning_rate * g for w, g in zip(model, slopes, strict=True))
    values = [r[2] for r in readings] or [0]
    return ModelUpdate(model, len(readings), (("range", max(values) - min(values)),))


@answer("18.6", misconception="logs a sample as text", rejected_by="sends_no_readings_of_any_size")
def client_update(model, readings, steps, learning_rate):
    for _ in range(steps if readings else 0):
        slopes = gradient(model, readings)
        model = tuple(w - learning_rate * g for w, g in zip(model, slopes, strict=True))
    return ModelUpdate(model, len(readings), (("log", f"first: {readings[:1]}"),))


@answer("18.6", misconception="takes an unweighted mean", rejected_by="weights_by_sample_count")
def federated_average(updates):
    total = sum(u.count for u in updates)
    if not total:
        return None
    return tuple(sum(u.weights[i] for u in updates) / len(updates) for i in range(5))


@answer("18.6", misconception="equal updates are duplicates", rejected_by="weights_by_sample_count")
def federated_average(updates):
    updates = set(updates)
    total = sum(u.count for u in updates)
    if not total:
        return None
    return tuple(sum(u.count * u.weights[i] for u in updates) / total for i in range(5))


@answer("18.6", misconception="only an empty list has no average", rejected_by="handles_empty_greenhouses")
def federated_average(updates):
    total = sum(u.count for u in updates)
    if not updates:
        return None
    return tuple(sum(u.count * u.weights[i] for u in updates) / total for i in range(5))


@answer("18.7", misconception="waits for every greenhouse", rejected_by="ends_at_the_goal_count")
def on_update(self, source, report):
    if report.round != self.round:
        return
    self.updates[source] = report.update
    if len(self.updates) >= len(GREENHOUSES):
        self.on_deadline()


@answer("18.7", misconception="uses the default goal count", rejected_by="ends_at_the_goal_count")
def on_update(self, source, report):
    if report.round != self.round:
        return
    self.updates[source] = report.update
    if len(self.updates) >= GOAL_COUNT:
        self.on_deadline()


@answer("18.7", misconception="counts duplicates", rejected_by="ends_at_the_goal_count")
def on_update(self, source, report):
    if report.round != self.round:
        return
    self.updates[source, len(self.updates)] = report.update
    if len(self.updates) >= self.goal_count:
        self.on_deadline()


@answer("18.7", misconception="does not count empty greenhouses", rejected_by="ends_at_the_goal_count")
def on_update(self, source, report):
    if report.round != self.round or not report.update.count:
        return
    self.updates[source] = report.update
    if len(self.updates) >= self.goal_count:
        self.on_deadline()


@answer("18.7", misconception="adds late updates to the next round", rejected_by="ignores_stale_updates")
def on_update(self, source, report):
    self.updates[source] = report.update
    if len(self.updates) >= self.goal_count:
        self.on_deadline()


@answer("18.7", misconception="one round late is recent enough", rejected_by="random_round_events")
def on_update(self, source, report):
    if report.round < self.round - 1:
        return
    self.updates[source] = report.update
    if len(self.updates) >= self.goal_count:
        self.on_deadline()


@answer("18.7", misconception="keeps waiting after the deadline", rejected_by="trains_despite_dropouts")
def on_deadline(self):
    if len(self.updates) < self.goal_count:
        return
    updates = [self.updates[name] for name in sorted(self.updates)]
    self.model = federated_average(updates) or self.model
    self.updates = {}
    self.start_round()


@answer("18.7", misconception="keeps the updates of the previous round", rejected_by="ends_at_the_goal_count")
def on_deadline(self):
    updates = [self.updates[name] for name in sorted(self.updates)]
    self.model = federated_average(updates) or self.model
    self.start_round()


@answer("18.7", misconception="an empty round resets the model", rejected_by="ends_at_the_deadline")
def on_deadline(self):
    updates = [self.updates[name] for name in sorted(self.updates)]
    self.model = federated_average(updates) or INITIAL_MODEL
    self.updates = {}
    self.start_round()


@answer("18.7", misconception="exactly half is too few", rejected_by="ends_at_the_deadline")
def on_deadline(self):
    updates = [self.updates[name] for name in sorted(self.updates)]
    if len(updates) > self.goal_count / 2:
        self.model = federated_average(updates) or self.model
    self.updates = {}
    self.start_round()


@answer(
    "18.7", misconception="carries too few updates into the next round", rejected_by="ends_at_the_deadline"
)
def on_deadline(self):
    updates = [self.updates[name] for name in sorted(self.updates)]
    if len(updates) >= self.goal_count / 2:
        self.model = federated_average(updates) or self.model
        self.updates = {}
    self.start_round()


@answer("18.7", misconception="starts the round before averaging", rejected_by="ends_at_the_goal_count")
def on_deadline(self):
    updates = [self.updates[name] for name in sorted(self.updates)]
    self.start_round()
    self.model = federated_average(updates) or self.model
    self.updates = {}


@answer("18.7", misconception="averages in order of arrival", rejected_by="is_independent_of_arrival_order")
def on_deadline(self):
    updates = list(self.updates.values())
    self.model = federated_average(updates) or self.model
    self.updates = {}
    self.start_round()


@answer("18.6", misconception="stops early when the gradient is small", rejected_by="takes_gradient_steps")
def client_update(model, readings, steps, learning_rate):
    if not readings:
        return ModelUpdate(tuple(model), 0)
    for _ in range(steps):
        if max(map(abs, gradient(model, readings))) < 1e-3:
            break
        model = tuple(w - learning_rate * g for w, g in zip(model, gradient(model, readings), strict=True))
    return ModelUpdate(tuple(model), len(readings))


@answer("18.6", misconception="a mean reveals no single reading", rejected_by="keeps_readings_out_of_metrics")
def client_update(model, readings, steps, learning_rate):
    if not readings:
        return ModelUpdate(tuple(model), 0)
    for _ in range(steps):
        model = tuple(w - learning_rate * g for w, g in zip(model, gradient(model, readings), strict=True))
    return ModelUpdate(tuple(model), len(readings), (("mean", sum(r[0] for r in readings) / len(readings)),))


@answer(
    "18.7",
    misconception="only greenhouses with readings count at the deadline",
    rejected_by="ends_at_the_deadline",
)
def on_deadline(self):
    average = federated_average([self.updates[g] for g in sorted(self.updates)])
    if average is not None and (
        len(self.updates) >= self.goal_count
        or 2 * sum(u.count > 0 for u in self.updates.values()) >= self.goal_count
    ):
        self.model = average
    self.updates = {}
    self.start_round()


@answer("18.6", misconception="a model of zeros is no model", rejected_by="weights_by_sample_count")
def federated_average(updates):
    mean, n = (0.0,) * 5, 0
    for u in updates:
        if u.count:
            n += u.count
            mean = tuple(m + (w - m) * u.count / n for m, w in zip(mean, u.weights, strict=True))
    return mean if any(mean) else None


@answer("18.7", misconception="equal updates are averaged once", rejected_by="ends_at_the_goal_count")
def on_deadline(self):
    distinct = sorted(set(self.updates.values()), key=lambda update: (update.weights, update.count))
    self.model = federated_average(distinct) or self.model
    self.updates = {}
    self.start_round()
