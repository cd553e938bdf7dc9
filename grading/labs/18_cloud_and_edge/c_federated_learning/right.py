"""Right answers for lab 18c, designed differently from the reference solutions."""

from math import fsum

from grading.authoring.answers import answer


def finish_round(aggregator, updates):
    average = federated_average(updates)
    if average is not None:
        aggregator.model = average
    aggregator.start_round()
    aggregator.updates.clear()


@answer("18.6", variant="reports its loss, abandons small rounds")
def client_update(model, readings, steps, learning_rate):
    if len(readings) == 0:
        return ModelUpdate(tuple(model), 0)
    weights = list(model)
    for _ in range(steps):
        for i, slope in enumerate(gradient(weights, readings)):
            weights[i] -= slope * learning_rate
    return ModelUpdate(tuple(weights), len(readings), (("loss", loss(weights, readings)), ("steps", steps)))


@answer("18.6", variant="reports its loss, abandons small rounds")
def federated_average(updates):
    total = sum(update.count for update in updates)
    scaled = [[w * update.count / total for w in update.weights] for update in updates if update.count]
    return [fsum(column) for column in zip(*scaled, strict=True)] or None


@answer("18.7", variant="reports its loss, abandons small rounds")
def on_update(self, source, report):
    if report.round < self.round or source in self.updates:
        return
    self.updates[source] = report.update
    if len(self.updates) == self.goal_count:
        finish_round(self, list(self.updates.values()))  # fsum does not depend on the order


@answer("18.7", variant="reports its loss, abandons small rounds")
def on_deadline(self):
    finish_round(self, list(self.updates.values()) if 2 * len(self.updates) >= self.goal_count else [])


@answer("18.6", variant="running mean, updates filed by round")
def federated_average(updates):
    average, seen = INITIAL_MODEL, 0
    for update in updates:
        seen += update.count
        share = update.count / seen if seen else 0
        average = tuple(a + share * (w - a) for a, w in zip(average, update.weights, strict=True))
    return average if seen else None


@answer("18.7", variant="running mean, updates filed by round")
def on_update(self, source, report):
    self.updates.setdefault(report.round, {})[source] = report.update
    if len(self.updates.get(self.round, ())) == self.goal_count:
        self.cancel_timer("deadline")
        self.on_deadline()


@answer("18.7", variant="running mean, updates filed by round")
def on_deadline(self):
    current = self.updates.get(self.round, {})
    finish_round(self, [current[name] for name in reversed(GREENHOUSES) if name in current])


@answer("18.6", variant="merges pairs in a tree, keeps a log of reports")
def federated_average(updates):
    queue = sorted((update.count, update.weights) for update in updates if update.count)
    while len(queue) > 1:
        (m, left), (n, right), *queue = queue
        queue.append((m + n, tuple((m * a + n * b) / (m + n) for a, b in zip(left, right, strict=True))))
    return queue[0][1] if queue else None


@answer("18.7", variant="merges pairs in a tree, keeps a log of reports")
def on_update(self, source, report):
    self.updates[report.round, source] = report.update
    if sum(number == self.round for number, _ in self.updates) == self.goal_count:
        self.on_deadline()


@answer("18.7", variant="merges pairs in a tree, keeps a log of reports")
def on_deadline(self):
    current = [update for (number, _), update in self.updates.items() if number == self.round]
    self.model = federated_average(sorted(current, key=lambda u: (u.weights, u.count))) or self.model
    self.start_round()
