"""Correct answers for lab 16c that differ from the reference solutions."""

from itertools import combinations

from grading.authoring.answers import answer


@answer("16.8", variant="full history, and a fixed point")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    if vote in signed:
        return True
    for old in signed:
        low, high = sorted((old, vote), key=lambda one: one.target.height)
        if low.target.height == high.target.height or high.source.height < low.source.height:
            return False
    self.storage.save(signed=(*signed, vote))
    return True


@answer("16.9", variant="full history, and a fixed point")
def on_vote(self, vote):
    def stake(source, target):
        return sum(self.stakes[v.validator] for v in self.votes if (v.source, v.target) == (source, target))

    known = 0
    while known != len(self.justified):
        known = len(self.justified)
        for v in self.votes:
            counts = v.source in self.justified and is_descendant(v.target, v.source)
            if counts and stake(v.source, v.target) >= 2 / 3 * sum(self.stakes.values()):
                self.justified = self.justified | {v.target}
                if v.target.height - v.source.height == 1:
                    self.finalized = self.finalized | {v.source}


@answer("16.10", variant="full history, and a fixed point")
def find_slashable(votes):
    evidence = {}
    for one, other in combinations(dict.fromkeys(filter(is_authentic, votes)), 2):
        low, high = sorted((one, other), key=lambda vote: vote.target.height)
        conflict = low.target.height == high.target.height or high.source.height < low.source.height
        if conflict and one.validator == other.validator:
            evidence.setdefault(one.validator, [low, high])
    return evidence


@answer("16.8", variant="two saves, and a work list")
def may_sign(self, vote):
    if vote.target.height > self.storage.get("target", -1) and vote.source.height >= self.storage.get(
        "source", -1
    ):
        self.storage.save(target=vote.target.height)
        self.storage.save(source=vote.source.height)
        return True
    return False


@answer("16.9", variant="two saves, and a work list")
def on_vote(self, vote):
    sources = [vote.source] if vote.source in self.justified else []
    while sources:
        source, tally = sources.pop(), {}
        for v in self.votes:
            if v.source == source and is_descendant(v.target, source):
                tally[v.target] = tally.get(v.target, 0) + self.stakes[v.validator]
        for target, stake in tally.items():
            if stake / sum(self.stakes.values()) < 2 / 3:
                continue
            if target.height == source.height + 1:
                self.finalized.add(source)
            if target not in self.justified:
                self.justified.add(target)
                sources.append(target)


@answer("16.10", variant="two saves, and a work list")
def find_slashable(votes):
    evidence, latest = {}, {}
    for vote in sorted(filter(is_authentic, votes), key=lambda vote: vote.target.height):
        old = latest.get(vote.validator, vote)
        if old != vote and (
            old.target.height == vote.target.height or vote.source.height < old.source.height
        ):
            evidence[vote.validator] = (vote, old)
        latest[vote.validator] = vote
    return evidence
