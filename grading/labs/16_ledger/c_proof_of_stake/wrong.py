"""Wrong answers for lab 16c, each with the check that must reject it."""

from grading.authoring.answers import answer


@answer("16.8", misconception="keeps its votes only in memory", rejected_by="remembers_votes_after_a_crash")
def may_sign(self, vote):
    signed = getattr(self, "signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
        if s < old.source.height and old.target.height < t:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.signed = (*signed, vote)
    return True


@answer("16.8", misconception="saves its votes, but never reads them back", rejected_by="safe_in_any_order")
def may_sign(self, vote):
    signed = getattr(self, "signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
        if s < old.source.height and old.target.height < t:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.signed = (*signed, vote)
    self.storage.save(signed=self.signed)
    return True


@answer("16.8", misconception="prevents only double votes", rejected_by="safe_below_a_third")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    t = vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
    self.storage.save(signed=(*signed, vote))
    return True


@answer("16.8", misconception="lets a new vote surround an old one", rejected_by="refuses_surround_votes")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.storage.save(signed=(*signed, vote))
    return True


@answer("16.8", misconception="lets an old vote surround a new one", rejected_by="refuses_surround_votes")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
        if s < old.source.height and old.target.height < t:
            return False
    self.storage.save(signed=(*signed, vote))
    return True


@answer("16.8", misconception="compares targets, not their heights", rejected_by="refuses_double_votes")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if vote.target == old.target:
            return False
        if s < old.source.height and old.target.height < t:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.storage.save(signed=(*signed, vote))
    return True


@answer(
    "16.8", misconception="allows the same target with another source", rejected_by="refuses_double_votes"
)
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height and vote.target != old.target:
            return False
        if s < old.source.height and old.target.height < t:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.storage.save(signed=(*signed, vote))
    return True


@answer("16.8", misconception="compares only with the latest vote", rejected_by="signs_safely_at_random")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
        if s < old.source.height and old.target.height < t:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.storage.save(signed=(vote,))
    return True


@answer("16.8", misconception="remembers only five votes", rejected_by="signs_safely_for_long")
def may_sign(self, vote):
    signed = self.storage.get("signed", ())
    s, t = vote.source.height, vote.target.height
    for old in signed:
        if t == old.target.height:
            return False
        if s < old.source.height and old.target.height < t:
            return False
        if old.source.height < s and t < old.target.height:
            return False
    self.storage.save(signed=(*signed[-4:], vote))
    return True


@answer("16.8", misconception="requires a higher source every time", rejected_by="signs_new_votes")
def may_sign(self, vote):
    source, target = self.storage.get("last_link", (-1, 0))
    if vote.source.height <= source or vote.target.height <= target:
        return False
    self.storage.save(last_link=(vote.source.height, vote.target.height))
    return True


@answer("16.8", misconception="records votes that it refuses", rejected_by="signs_new_votes")
def may_sign(self, vote):
    source, target = self.storage.get("last_link", (0, 0))
    if vote.source.height < source or vote.target.height <= target:
        self.storage.save(last_link=(max(source, vote.source.height), max(target, vote.target.height)))
        return False
    self.storage.save(last_link=(vote.source.height, vote.target.height))
    return True


@answer("16.9", misconception="counts validators instead of stake", rejected_by="weighs_votes_by_stake")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + 1
    total = len(self.stakes)
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="requires more than two thirds", rejected_by="weighs_votes_by_stake")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] > 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="rounds the threshold down", rejected_by="weighs_votes_by_stake")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            support[source, target] >= 2 * total // 3
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="approximates two thirds by 0.66", rejected_by="weighs_votes_by_stake")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            support[source, target] >= 0.66 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="a simple majority is enough", rejected_by="safe_in_any_order")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if 2 * support[source, target] > total and source in self.justified and is_descendant(target, source):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer(
    "16.9", misconception="adds up votes with different sources", rejected_by="counts_each_link_separately"
)
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * sum(support[link] for link in support if link[1] == target) >= 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer(
    "16.9", misconception="does not require a justified source", rejected_by="requires_a_justified_ancestor"
)
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if 3 * support[source, target] >= 2 * total and is_descendant(target, source):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer(
    "16.9", misconception="compares heights instead of ancestry", rejected_by="requires_a_justified_ancestor"
)
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and target.height > source.height
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="every link finalizes its source", rejected_by="finalizes_by_direct_child")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height > source.height:
                self.finalized.add(source)


@answer("16.9", misconception="finalizes the target", rejected_by="counts_many_votes")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(target)


@answer(
    "16.9",
    misconception="skips links whose target is already justified",
    rejected_by="finalizes_by_direct_child",
)
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and target not in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="never returns to an early vote", rejected_by="counts_early_votes")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in [(vote.source, vote.target)]:
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="makes one pass in order of arrival", rejected_by="counts_random_votes")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in support:
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and is_descendant(target, source)
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.9", misconception="only links to a direct child justify", rejected_by="finality_resumes")
def on_vote(self, vote):
    support = {}
    for v in self.votes:
        link = (v.source, v.target)
        support[link] = support.get(link, 0) + self.stakes[v.validator]
    total = sum(self.stakes.values())
    for source, target in sorted(support, key=lambda link: link[0].height):
        if (
            3 * support[source, target] >= 2 * total
            and source in self.justified
            and target.path[:-1] == source.path
        ):
            self.justified.add(target)
            if target.height == source.height + 1:
                self.finalized.add(source)


@answer("16.10", misconception="finds only double votes", rejected_by="accountable_from_a_third")
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a != b and a.target.height == b.target.height
            if a.validator == b.validator and (double):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="finds only surround votes", rejected_by="accountable_for_other_attackers")
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="takes a duplicate for a double vote", rejected_by="spares_honest_validators")
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a is not b and a.target.height == b.target.height
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="a double vote needs different targets", rejected_by="finds_every_offender")
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a.target != b.target and a.target.height == b.target.height
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer(
    "16.10", misconception="a shared source counts as surrounding", rejected_by="spares_honest_validators"
)
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a != b and a.target.height == b.target.height
            surround = a.source.height <= b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer(
    "16.10",
    misconception="accuses everyone who voted on two branches",
    rejected_by="spares_honest_validators",
)
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = (
                a != b
                and not a.target.path.startswith(b.target.path)
                and not is_descendant(b.target, a.target)
            )
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="does not verify signatures", rejected_by="ignores_forged_votes")
def find_slashable(votes):
    authentic = [vote for vote in votes if vote.signature]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a != b and a.target.height == b.target.height
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="assumes that the outer vote comes first", rejected_by="audits_random_votes")
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic[authentic.index(a) :]:
            double = a != b and a.target.height == b.target.height
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="stops at the first offender", rejected_by="audits_long_histories")
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            double = a != b and a.target.height == b.target.height
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                return {a.validator: (a, b)}
    return evidence


@answer("16.10", misconception="ignores votes that do not go upwards", rejected_by="finds_every_offender")
def find_slashable(votes):
    good = [v for v in votes if is_authentic(v) and v.source.height < v.target.height]
    out = {}
    for a in good:
        for b in good:
            if (
                a.validator == b.validator
                and a != b
                and (
                    a.target.height == b.target.height
                    or (a.source.height < b.source.height and b.target.height < a.target.height)
                )
            ):
                out[a.validator] = (a, b)
    return out


@answer(
    "16.10",
    misconception="identifies a vote by its target and source height",
    rejected_by="finds_every_offender",
)
def find_slashable(votes):
    authentic = [vote for vote in votes if is_authentic(vote)]
    evidence = {}
    for a in authentic:
        for b in authentic:
            distinct = (a.source.height, a.target) != (b.source.height, b.target)
            double = distinct and a.target.height == b.target.height
            surround = a.source.height < b.source.height and b.target.height < a.target.height
            if a.validator == b.validator and (double or surround):
                evidence[a.validator] = (a, b)
    return evidence


@answer("16.10", misconception="compares only the last 32 votes", rejected_by="finds_every_offender")
def find_slashable(votes):
    good = [v for v in votes if is_authentic(v)][-32:]
    out = {}
    for a in good:
        for b in good:
            if (
                a.validator == b.validator
                and a != b
                and (
                    a.target.height == b.target.height
                    or (a.source.height < b.source.height and b.target.height < a.target.height)
                )
            ):
                out[a.validator] = (a, b)
    return out


@answer("16.10", misconception="caches authenticity by signature", rejected_by="ignores_forged_votes")
def find_slashable(votes):
    valid = {v.signature for v in votes if is_authentic(v)}
    good = [v for v in votes if v.signature in valid]
    out = {}
    for a in good:
        for b in good:
            if (
                a.validator == b.validator
                and a != b
                and (
                    a.target.height == b.target.height
                    or (a.source.height < b.source.height and b.target.height < a.target.height)
                )
            ):
                out[a.validator] = (a, b)
    return out


@answer(
    "16.10", misconception="accuses the signer of a malformed vote", rejected_by="spares_honest_validators"
)
def find_slashable(votes):
    good = [v for v in votes if is_authentic(v)]
    out = {}
    for a in good:
        for b in good:
            if a.validator == b.validator and a != b:
                if not is_descendant(a.target, a.source):
                    out[a.validator] = (a, b)
                if a.target.height == b.target.height or (
                    a.source.height < b.source.height and b.target.height < a.target.height
                ):
                    out[a.validator] = (a, b)
    return out


@answer(
    "16.10",
    misconception="ignores votes whose target does not descend from the source",
    rejected_by="finds_every_offender",
)
def find_slashable(votes):
    good = [v for v in votes if is_authentic(v) and is_descendant(v.target, v.source)]
    out = {}
    for a in good:
        for b in good:
            if (
                a.validator == b.validator
                and a != b
                and (
                    a.target.height == b.target.height
                    or (a.source.height < b.source.height and b.target.height < a.target.height)
                )
            ):
                out[a.validator] = (a, b)
    return out


@answer("16.8", misconception="remembers only the last 16 votes", rejected_by="refuses_double_votes")
def may_sign(self, vote):
    s, t = vote.source.height, vote.target.height
    past = self.storage.get("past", ())
    if any(t == b or (s < a and t > b) or (a < s and b > t) for a, b in past):
        return False
    self.storage.save(past=(*past, (s, t))[-16:])
    return True
