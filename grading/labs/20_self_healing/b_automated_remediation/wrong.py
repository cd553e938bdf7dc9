"""Lab 20b: wrong answers, each with its misconception and the check that rejects it."""

from statistics import fmean, median

from grading.authoring.answers import answer


@answer("20.4", misconception="re-replicates everything at once", rejected_by="repairs_without_harm")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], len(live)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="clones in flight do not count", rejected_by="throttles_clones")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="the limit is always two", rejected_by="throttles_clones")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], 2 - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer(
    "20.4", misconception="clones a chunk again while its clone is in flight", rejected_by="throttles_clones"
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="treats every suspected server as failed", rejected_by="waits_out_a_partition")
def plan_repairs(self):
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="waits at exactly a third", rejected_by="waits_during_mass_suspicion")
def plan_repairs(self):
    if 3 * len(self.suspected) >= len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="waits only for a majority", rejected_by="waits_during_mass_suspicion")
def plan_repairs(self):
    if 2 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="repairs in chunk order", rejected_by="repairs_most_urgent_first")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="priority counts suspected replicas", rejected_by="repairs_most_urgent_first")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(self.locations[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="clones from a suspected server", rejected_by="clones_missing_replicas")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, min(self.locations[chunk]), targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="clones to a suspected server", rejected_by="clones_missing_replicas")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="the replication factor is always three", rejected_by="clones_missing_replicas")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[3:]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < 3:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="every chunk has a live replica", rejected_by="skips_impossible_clones")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="there is always a target", rejected_by="skips_impossible_clones")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer(
    "20.4",
    misconception="deletes the old replica before the new one is confirmed",
    rejected_by="never_deletes_needed_replicas",
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            plan += [Delete(chunk, s) for s in sorted(self.locations[chunk] & self.suspected)]
            slots -= 1
    return plan


@answer(
    "20.4", misconception="counts a clone in flight as a replica", rejected_by="deletes_only_excess_replicas"
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor - (chunk in self.clones) :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer(
    "20.4", misconception="counts suspected replicas as excess", rejected_by="deletes_only_excess_replicas"
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sorted(self.locations[chunk])[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer(
    "20.4", misconception="stops planning when the slots run out", rejected_by="deletes_only_excess_replicas"
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
        if slots == 0:
            break
    return plan


@answer("20.4", misconception="never retries a clone that timed out", rejected_by="plans_for_random_events")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    self.tried = getattr(self, "tried", set())
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if (
            slots > 0
            and chunk not in self.clones
            and (chunk, len(sources)) not in self.tried
            and targets
            and 0 < len(sources) < self.replication_factor
        ):
            plan.append(Clone(chunk, sources[0], targets[0]))
            self.tried.add((chunk, len(sources)))
            slots -= 1
    return plan


@answer(
    "20.4", misconception="forgets the replicas of suspected servers", rejected_by="plans_for_other_clusters"
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    live = {c: sorted(holders - self.suspected) for c, holders in self.locations.items()}
    for holders in self.locations.values():
        holders -= self.suspected
    plan, slots = [], self.max_clones - len(self.clones)
    for chunk in sorted(live, key=lambda c: len(live[c])):
        sources = live[chunk]
        targets = [s for s in self.servers if s not in sources and s not in self.suspected]
        plan += [Delete(chunk, s) for s in sources[self.replication_factor :]]
        if slots > 0 and chunk not in self.clones and targets and 0 < len(sources) < self.replication_factor:
            plan.append(Clone(chunk, sources[0], targets[0]))
            slots -= 1
    return plan


@answer("20.4", misconception="doing nothing is never harmful", rejected_by="remediation_beats_the_baseline")
def plan_repairs(self):
    return []


@answer("20.5", misconception="the latest RTT alone", rejected_by="ignores_one_outlier")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return min(MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * self.rtts[-1]))


@answer("20.5", misconception="the mean RTT", rejected_by="ignores_one_outlier")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return min(MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * fmean(self.rtts)))


@answer("20.5", misconception="the smallest RTT", rejected_by="ignores_one_outlier")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return min(MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * min(self.rtts)))


@answer("20.5", misconception="no cap", rejected_by="follows_the_rtt")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return max(MIN_TIMEOUT_MS, 10 * median(self.rtts))


@answer("20.5", misconception="no floor", rejected_by="follows_the_rtt")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return min(MAX_TIMEOUT_MS, (10 * median(self.rtts)))


@answer("20.5", misconception="the timeout never falls again", rejected_by="adapts_in_both_directions")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    self.highest = max(getattr(self, "highest", 0), median(self.rtts))
    return min(MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * self.highest))


@answer("20.5", misconception="the median of the last two samples", rejected_by="follows_random_rtts")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return min(
        MAX_TIMEOUT_MS, max(MIN_TIMEOUT_MS, 10 * median(self.rtts[-2:] if len(self.rtts) > 5 else self.rtts))
    )


@answer("20.5", misconception="a long timeout is always safe", rejected_by="fails_over_quickly")
def election_timeout_ms(self):
    return MAX_TIMEOUT_MS


@answer("20.5", misconception="the fixed timeout is good enough", rejected_by="avoids_spurious_elections")
def election_timeout_ms(self):
    return MIN_TIMEOUT_MS


@answer("20.6", misconception="tokens accumulate without limit", rejected_by="limits_bursts")
def on_success(self):
    self.tokens = self.tokens + 0.1


@answer("20.6", misconception="a success earns a whole retry", rejected_by="earns_by_success")
def on_success(self):
    self.tokens = min(MAX_TOKENS, self.tokens + 1)


@answer("20.6", misconception="the budget is never refilled", rejected_by="masks_packet_loss")
def on_success(self):
    pass


@answer("20.6", misconception="the limit of three retries is enough", rejected_by="recovers_from_a_slowdown")
def allow_retry(self):
    return True


@answer(
    "20.6", misconception="slows retries down but never limits them", rejected_by="recovers_from_a_slowdown"
)
def allow_retry(self):
    self.timeouts = getattr(self, "timeouts", 0) + 1
    return self.timeouts % 2 == 0


@answer(
    "20.6",
    misconception="a tenth of all first attempts",
    rejected_by="recovers_from_a_slowdown",
    variant="a tenth of all first attempts",
)
def allow_retry(self):
    new = self.first_attempts - getattr(self, "counted", 0)
    self.counted = self.first_attempts
    self.tokens = min(MAX_TOKENS, self.tokens + new / 10)
    if self.tokens < 1:
        return False
    self.tokens -= 1
    return True


@answer("20.6", variant="a tenth of all first attempts")
def on_success(self):
    pass


@answer("20.6", misconception="a refused retry costs a token", rejected_by="refusals_are_free")
def allow_retry(self):
    self.tokens -= 1
    return self.tokens >= 0


@answer("20.6", misconception="a refusal discards the fraction of a token", rejected_by="earns_by_success")
def allow_retry(self):
    if self.tokens < 1:
        self.tokens = 0
        return False
    self.tokens -= 1
    return True


@answer("20.6", misconception="a lifetime limit on retries", rejected_by="budgets_many_outages")
def allow_retry(self):
    self.spent = getattr(self, "spent", 0) + (self.tokens >= 1)
    if self.tokens < 1 or self.spent > 250:
        return False
    self.tokens -= 1
    return True


@answer(
    "20.4",
    misconception="skips deletions for a chunk with a clone in flight",
    rejected_by="deletes_only_excess_replicas",
)
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    plan, free = [], self.max_clones - len(self.clones)
    live = {c: h - self.suspected for c, h in self.locations.items()}
    for c in sorted(live, key=lambda c: len(live[c])):
        own = sorted(live[c])
        targets = [s for s in self.servers if s not in self.suspected and s not in own]
        if len(own) > self.replication_factor and c not in self.clones:
            plan += [Delete(c, s) for s in own[self.replication_factor :]]
        elif own and len(own) < self.replication_factor and targets and free > 0 and c not in self.clones:
            plan.append(Clone(c, self.random.choice(own), self.random.choice(targets)))
            free -= 1
    return plan


@answer("20.4", misconception="allows one clone per target", rejected_by="throttles_clones")
def plan_repairs(self):
    if 3 * len(self.suspected) > len(self.servers):
        return []
    plan, free = [], self.max_clones - len(self.clones)
    live = {c: h - self.suspected for c, h in self.locations.items()}
    for c in sorted(live, key=lambda c: len(live[c])):
        own = sorted(live[c])
        targets = [
            s
            for s in self.servers
            if s not in self.suspected and s not in own and all(getattr(x, "target", None) != s for x in plan)
        ]
        if len(own) > self.replication_factor:
            plan += [Delete(c, s) for s in own[self.replication_factor :]]
        elif own and len(own) < self.replication_factor and targets and free > 0 and c not in self.clones:
            plan.append(Clone(c, self.random.choice(own), self.random.choice(targets)))
            free -= 1
    return plan


@answer("20.5", misconception="sorts the samples in place", rejected_by="ignores_one_outlier")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    self.rtts.sort()
    rtt = median(self.rtts)
    return max(MIN_TIMEOUT_MS, min(MAX_TIMEOUT_MS, 10 * rtt))


@answer("20.5", misconception="truncates the RTT to whole ms", rejected_by="follows_the_rtt")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    rtt = int(median(self.rtts))
    return max(MIN_TIMEOUT_MS, min(MAX_TIMEOUT_MS, 10 * rtt))


@answer("20.5", misconception="drops samples above the cap as outliers", rejected_by="follows_the_rtt")
def election_timeout_ms(self):
    if not self.rtts:
        return MIN_TIMEOUT_MS
    return max(
        MIN_TIMEOUT_MS, min(MAX_TIMEOUT_MS, 10 * median([x for x in self.rtts if x <= MAX_TIMEOUT_MS] or [0]))
    )
