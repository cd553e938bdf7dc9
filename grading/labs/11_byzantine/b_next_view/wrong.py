"""Lab 11, part next_view: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer


@answer("11.5", misconception="clean start", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = ()
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="done is done", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared) if number > self.done)
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="one more vote does no harm", rejected_by="stops_voting")
def leave(self):
    self.view += 1
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="impatient", rejected_by="waits_longer")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="one call is enough", rejected_by="waits_longer")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)



@answer("11.5", misconception="only the next primary needs to know", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.send(self.primary(self.view), change) if self.primary(self.view) != self.id else None
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.6", misconception="any certificate", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(change.stable.number for change in changes if self.is_proved(change.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and self.is_proved(certificate) and not known:
            best[certificate.number] = certificate
    last = max(best, default=low)
    return {n: best[n].request if n in best else NOTHING for n in range(low + 1, last + 1)}


@answer("11.6", misconception="the oldest promise binds", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(change.stable.number for change in changes if self.is_proved(change.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and self.is_proved(certificate) and (not known or certificate.view < known.view):
            best[certificate.number] = certificate
    last = max(best, default=low)
    return {n: best[n].request if n in best else NOTHING for n in range(low + 1, last + 1)}


@answer("11.6", misconception="who says it has a proof has one", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(change.stable.number for change in changes if self.is_proved(change.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and (not known or certificate.view > known.view):
            best[certificate.number] = certificate
    last = max(best, default=low)
    return {n: best[n].request if n in best else NOTHING for n in range(low + 1, last + 1)}


@answer("11.6", misconception="holes", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(change.stable.number for change in changes if self.is_proved(change.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and self.is_proved(certificate) and (not known or certificate.view > known.view):
            best[certificate.number] = certificate
    last = max(best, default=low)
    return {n: best[n].request for n in sorted(best)}


@answer("11.6", misconception="the newest view wins, for all numbers", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(change.stable.number for change in changes if self.is_proved(change.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and self.is_proved(certificate) and (not known or certificate.view > known.view):
            best[certificate.number] = certificate
    newest = max((one.view for one in best.values()), default=0)
    best = {n: one for n, one in best.items() if one.view == newest}
    last = max(best, default=low)
    return {n: best[n].request if n in best else NOTHING for n in range(low + 1, last + 1)}


@answer("11.6", misconception="a checkpoint is a checkpoint", rejected_by="leaves_out_the_past")
def orders_for(self, changes):
    low = max(change.stable.number for change in changes)
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and self.is_proved(certificate) and (not known or certificate.view > known.view):
            best[certificate.number] = certificate
    last = max(best, default=low)
    return {n: best[n].request if n in best else NOTHING for n in range(low + 1, last + 1)}


@answer("11.6", misconception="everything from the beginning", rejected_by="leaves_out_the_past")
def orders_for(self, changes):
    low = 0
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        if certificate.number > low and self.is_proved(certificate) and (not known or certificate.view > known.view):
            best[certificate.number] = certificate
    last = max(best, default=low)
    return {n: best[n].request if n in best else NOTHING for n in range(low + 1, last + 1)}


@answer("11.7", misconception="blind trust", rejected_by="believes_reasons")
def is_justified(self, new_view):
    return True


@answer("11.7", misconception="a quorum called for it, so it is right", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        if change.view != new_view.view or not is_sealed(change.seal, sender, change.view, change.stable, change.prepared):
            return False
    if len({sender for sender, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    return True


@answer("11.7", misconception="who is there twice is two", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        if change.view != new_view.view or not is_sealed(change.seal, sender, change.view, change.stable, change.prepared):
            return False
    if len(new_view.changes) < self.enough:
        return False
    wanted = self.orders_for(tuple(change for _, change in new_view.changes))
    return new_view.orders == tuple(PrePrepare(new_view.view, n, request) for n, request in sorted(wanted.items()))


@answer("11.7", misconception="the orders fit, so who asks for seals", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        if change.view != new_view.view:
            return False
    if len({sender for sender, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    wanted = self.orders_for(tuple(change for _, change in new_view.changes))
    return new_view.orders == tuple(PrePrepare(new_view.view, n, request) for n, request in sorted(wanted.items()))


@answer("11.7", misconception="a call for any view", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        if not is_sealed(change.seal, sender, change.view, change.stable, change.prepared):
            return False
    if len({sender for sender, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    wanted = self.orders_for(tuple(change for _, change in new_view.changes))
    return new_view.orders == tuple(PrePrepare(new_view.view, n, request) for n, request in sorted(wanted.items()))


@answer("11.3", misconception="who needs a third round", rejected_by="many_views")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1):
        self.execute()


@answer("11.5", misconception="what was told is known", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    self.prepared = {}
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="a view answers for itself", rejected_by="tells_what_is_prepared")
def leave(self):
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared) if self.is_prepared(number))
    self.view += 1
    self.is_active = False
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="in the order in which they were prepared", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    proofs = tuple(self.prepared.values())
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="a new view needs new calls", rejected_by="keeps_their_calls")
def leave(self):
    self.view += 1
    self.is_active = False
    self.changes = {}
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.6", misconception="what was proved once is proved", rejected_by="counts_these_calls")
def orders_for(self, changes):
    start = max((c.stable.number for c in changes if self.is_proved(c.stable)), default=0)
    best = vars(self).setdefault("best", {})
    for change in changes:
        for proof in change.prepared:
            if proof.number > start and self.is_proved(proof) and (
                    proof.number not in best or proof.view > best[proof.number].view):  # fmt: skip
                best[proof.number] = proof
    return {n: best[n].request if n in best else NOTHING for n in range(start + 1, max(best, default=start) + 1)}


@answer("11.6", misconception="who lies once is not heard", rejected_by="leaves_out_the_past")
def orders_for(self, changes):
    changes = [c for c in changes if self.is_proved(c.stable)]
    start, best = max((c.stable.number for c in changes), default=0), {}
    for change in changes:
        for proof in change.prepared:
            if proof.number > start and self.is_proved(proof) and (
                    proof.number not in best or proof.view > best[proof.number].view):  # fmt: skip
                best[proof.number] = proof
    return {n: best[n].request if n in best else NOTHING for n in range(start + 1, max(best, default=start) + 1)}


@answer("11.7", misconception="an order is a number and a request", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for who, c in new_view.changes:
        if c.view != new_view.view or not is_sealed(c.seal, who, c.view, c.stable, c.prepared):
            return False
    if len({who for who, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    first = self.orders_for(tuple(c for _, c in new_view.changes))
    return [(o.number, o.request) for o in new_view.orders] == sorted(first.items(), key=lambda pair: pair[0])


@answer("11.7", misconception="different calls are different callers", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for who, c in new_view.changes:
        if c.view != new_view.view or not is_sealed(c.seal, who, c.view, c.stable, c.prepared):
            return False
    if len(set(new_view.changes)) < self.enough:
        return False
    first = self.orders_for(tuple(c for _, c in new_view.changes))
    return new_view.orders == tuple(PrePrepare(new_view.view, n, r) for n, r in sorted(first.items()))


@answer("11.7", misconception="the last order for a number is the one", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for who, c in new_view.changes:
        if c.view != new_view.view or not is_sealed(c.seal, who, c.view, c.stable, c.prepared):
            return False
    if len({who for who, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    if any(order.view != new_view.view for order in new_view.orders):
        return False
    return {o.number: o.request for o in new_view.orders} == self.orders_for(tuple(c for _, c in new_view.changes))


@answer("11.7", misconception="a view is judged once", rejected_by="believes_reasons")
def is_justified(self, new_view):
    judged = vars(self).setdefault("judged", {})
    if new_view.view not in judged:
        calls = [c for who, c in new_view.changes if c.view == new_view.view and is_sealed(c.seal, who, c.view, c.stable, c.prepared)]
        callers = {who for who, _ in new_view.changes} & set(self.replicas)
        first = self.orders_for(tuple(calls)) if calls else {}
        wanted = tuple(PrePrepare(new_view.view, n, r) for n, r in sorted(first.items()))
        judged[new_view.view] = len(calls) == len(new_view.changes) and len(callers) >= self.enough and new_view.orders == wanted
    return judged[new_view.view]


@answer("11.6", misconception="what is over for me is over", rejected_by="counts_these_calls")
def orders_for(self, changes):
    # a backup that is ahead refuses a NewView that is right
    past = max([self.stable.number, *(change.stable.number for change in changes if self.is_proved(change.stable))])
    best = {}
    for change in changes:
        for claim in change.prepared:
            if claim.number > past and self.is_proved(claim):
                if claim.number not in best or claim.view > best[claim.number].view:
                    best[claim.number] = claim
    return {n: best[n].request if n in best else NOTHING for n in range(past + 1, max(best, default=past) + 1)}


@answer("11.6", misconception="my own proofs count, called or not", rejected_by="counts_these_calls")
def orders_for(self, changes):
    # it has one that is not among the calls: its orders are others than everybody else computes
    past = max((change.stable.number for change in changes if self.is_proved(change.stable)), default=0)
    best = {number: claim for number, claim in self.prepared.items() if number > past}
    for change in changes:
        for claim in change.prepared:
            if claim.number > past and self.is_proved(claim):
                if claim.number not in best or claim.view > best[claim.number].view:
                    best[claim.number] = claim
    return {n: best[n].request if n in best else NOTHING for n in range(past + 1, max(best, default=past) + 1)}


@answer("11.5", misconception="a new view begins with no votes", rejected_by="keeps_their_calls")
def leave(self):
    # n1, n2 and n3 have called for view 1, and it has begun; n3's Prepare of view 1 reaches n4, which is still in view 0,
    # n4 loses patience, and only then comes the NewView. n1 is silent from now on: n4 never has view 1's order prepared
    self.view += 1
    self.is_active = False
    self.votes = {}
    prepared = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, prepared, self.seal(self.view, self.stable, prepared))
    self.broadcast(change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)
    self.on_view_change(self.id, change)


@answer("11.6", misconception="something is better than nothing", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    # view 1 has filled number 1 with NOTHING, and some have done that; n4 still shows x as number 1 of view 0
    past = max((change.stable.number for change in changes if self.is_proved(change.stable)), default=0)
    last, best = past, {}
    for change in changes:
        for proof in change.prepared:
            if proof.number <= past or not self.is_proved(proof):
                continue
            last = max(last, proof.number)
            if proof.request == NOTHING:
                continue  # the gaps are filled below
            if proof.number not in best or proof.view > best[proof.number].view:
                best[proof.number] = proof
    return {number: best[number].request if number in best else NOTHING for number in range(past + 1, last + 1)}


@answer("11.5", misconception="the patience follows from the view", rejected_by="waits_longer")
def leave(self):
    # view 0 to 1: 400. Then progress, so patience is 200 again. View 1 to 2: must be 400, is 800
    self.view, self.is_active = self.view + 1, False
    self.patience_ms = PATIENCE_MS * 2**self.view
    self.set_timer("patience", self.patience_ms)
    proofs = tuple(self.prepared[number] for number in sorted(self.prepared))
    change = ViewChange(self.view, self.stable, proofs, self.seal(self.view, self.stable, proofs))
    self.broadcast(change)
    self.on_view_change(self.id, change)


@answer("11.6", misconception="what I have done is done", rejected_by="counts_these_calls")
def orders_for(self, changes):
    # x is executed here and nowhere else: the others get NOTHING as number 1, or nothing at all
    start = max((change.stable.number for change in changes if self.is_proved(change.stable)), default=0)
    best = {}
    for change in changes:
        for proof in change.prepared:
            if proof.number > start and proof.request not in self.book and self.is_proved(proof):
                if proof.number not in best or proof.view > best[proof.number].view:
                    best[proof.number] = proof
    end = max(best, default=start)
    return {n: best[n].request if n in best else NOTHING for n in range(start + 1, end + 1)}


@answer("11.5", misconception="reports the initial checkpoint", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    certificates = tuple(self.prepared[number] for number in sorted(self.prepared))
    fields = self.view, BEGINNING, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="sorts certificates by view first", rejected_by="tells_what_is_prepared")
def leave(self):
    self.view += 1
    self.is_active = False
    certificates = tuple(sorted(self.prepared.values(), key=lambda one: (one.view, one.number)))
    fields = self.view, self.stable, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="becomes inactive after counting its own ViewChange", rejected_by="keeps_their_calls")
def leave(self):
    self.view += 1
    certificates = tuple(self.prepared[number] for number in sorted(self.prepared))
    fields = self.view, self.stable, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.is_active = False
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="keeps only the ViewChanges for the next view", rejected_by="keeps_their_calls")
def leave(self):
    self.view += 1
    self.is_active = False
    self.changes = {who: one for who, one in self.changes.items() if one.view == self.view}
    certificates = tuple(self.prepared[number] for number in sorted(self.prepared))
    fields = self.view, self.stable, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="keeps only the votes for the next view", rejected_by="keeps_their_calls")
def leave(self):
    self.view += 1
    self.is_active = False
    self.votes = {key: who for key, who in self.votes.items() if key[1] == self.view}
    certificates = tuple(self.prepared[number] for number in sorted(self.prepared))
    fields = self.view, self.stable, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms *= 2
    self.set_timer("patience", self.patience_ms)


@answer("11.5", misconception="caps the timeout at ten seconds", rejected_by="waits_longer")
def leave(self):
    self.view += 1
    self.is_active = False
    certificates = tuple(self.prepared[number] for number in sorted(self.prepared))
    fields = self.view, self.stable, certificates
    change = ViewChange(*fields, self.seal(*fields))
    self.broadcast(change)
    self.on_view_change(self.id, change)
    self.patience_ms = min(2 * self.patience_ms, 10_000)
    self.set_timer("patience", self.patience_ms)


@answer("11.6", misconception="stops at the first invalid certificate of a ViewChange", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(c.stable.number for c in changes if self.is_proved(c.stable))
    best = {}
    valid = []
    for change in changes:
        for certificate in change.prepared:
            if not self.is_proved(certificate):
                break
            valid.append(certificate)
    for certificate in valid:
        known = best.get(certificate.number)
        is_newer = not known or certificate.view > known.view
        if certificate.number > low and is_newer and self.is_proved(certificate):
            best[certificate.number] = certificate
    numbers = range(low + 1, max(best, default=low) + 1)
    return {n: best[n].request if n in best else NOTHING for n in numbers}


@answer("11.6", misconception="drops a ViewChange with an invalid certificate", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    changes = [c for c in changes if all(map(self.is_proved, c.prepared))]
    low = max((c.stable.number for c in changes if self.is_proved(c.stable)), default=0)
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        is_newer = not known or certificate.view > known.view
        if certificate.number > low and is_newer and self.is_proved(certificate):
            best[certificate.number] = certificate
    numbers = range(low + 1, max(best, default=low) + 1)
    return {n: best[n].request if n in best else NOTHING for n in numbers}


@answer("11.6", misconception="falls back to 0 if the highest checkpoint is invalid", rejected_by="leaves_out_the_past")
def orders_for(self, changes):
    highest = max((c.stable for c in changes), key=lambda stable: stable.number)
    low = highest.number if self.is_proved(highest) else 0
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        is_newer = not known or certificate.view > known.view
        if certificate.number > low and is_newer and self.is_proved(certificate):
            best[certificate.number] = certificate
    numbers = range(low + 1, max(best, default=low) + 1)
    return {n: best[n].request if n in best else NOTHING for n in numbers}


@answer("11.6", misconception="takes the last nonzero checkpoint", rejected_by="leaves_out_the_past")
def orders_for(self, changes):
    low = [0, *(c.stable.number for c in changes if c.stable.number and self.is_proved(c.stable))][-1]
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        is_newer = not known or certificate.view > known.view
        if certificate.number > low and is_newer and self.is_proved(certificate):
            best[certificate.number] = certificate
    numbers = range(low + 1, max(best, default=low) + 1)
    return {n: best[n].request if n in best else NOTHING for n in numbers}


@answer("11.6", misconception="proposes each request only once", rejected_by="orders_what_is_proved")
def orders_for(self, changes):
    low = max(c.stable.number for c in changes if self.is_proved(c.stable))
    best = {}
    for certificate in (one for change in changes for one in change.prepared):
        known = best.get(certificate.number)
        is_newer = not known or certificate.view > known.view
        is_newer = is_newer and all(one.request != certificate.request for one in best.values())
        if certificate.number > low and is_newer and self.is_proved(certificate):
            best[certificate.number] = certificate
    numbers = range(low + 1, max(best, default=low) + 1)
    return {n: best[n].request if n in best else NOTHING for n in numbers}


@answer("11.7", misconception="three senders are always a quorum", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < 3:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="2f + 1 senders are a quorum for every n", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < 2 * faulty(len(self.replicas)) + 1:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="accepts ViewChanges for earlier views", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view > new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="checks only who signed", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or change.seal.by != sender:
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="the order of the pre-prepares does not matter", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return set(new_view.orders) == set(expected)


@answer("11.7", misconception="uses only the first quorum of ViewChanges", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes[: self.enough]))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="expects the view after its own", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != self.view + 1 or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="an invalid certificate invalidates the NewView", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in new_view.changes:
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
        if not all(map(self.is_proved, change.prepared)):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="verifies only the last ViewChange of each sender", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for sender, change in dict(new_view.changes).items():
        fields = change.view, change.stable, change.prepared
        if change.view != new_view.view or not is_sealed(change.seal, sender, *fields):
            return False
    senders = {sender for sender, _ in new_view.changes}
    if len(senders & set(self.replicas)) < self.enough:
        return False
    requests = self.orders_for(tuple(change for _, change in new_view.changes))
    expected = [PrePrepare(new_view.view, n, requests[n]) for n in sorted(requests)]
    return new_view.orders == tuple(expected)


@answer("11.7", misconception="refuses a NewView that starts below its own checkpoint", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for who, c in new_view.changes:
        if c.view != new_view.view or not is_sealed(c.seal, who, c.view, c.stable, c.prepared):
            return False
    if len({who for who, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    wanted = self.orders_for(tuple(c for _, c in new_view.changes))
    return new_view.orders == tuple(PrePrepare(new_view.view, n, r) for n, r in sorted(wanted.items()) if n > self.stable.number)


@answer("11.7", misconception="refuses to contradict its own certificates", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for who, c in new_view.changes:
        if c.view != new_view.view or not is_sealed(c.seal, who, c.view, c.stable, c.prepared):
            return False
    if len({who for who, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    wanted = self.orders_for(tuple(c for _, c in new_view.changes))
    if any(n in wanted and wanted[n] != c.request for n, c in self.prepared.items()):
        return False
    return new_view.orders == tuple(PrePrepare(new_view.view, n, r) for n, r in sorted(wanted.items()))


@answer("11.7", misconception="refuses pre-prepares beyond its window", rejected_by="believes_reasons")
def is_justified(self, new_view):
    for who, c in new_view.changes:
        if c.view != new_view.view or not is_sealed(c.seal, who, c.view, c.stable, c.prepared):
            return False
    if len({who for who, _ in new_view.changes} & set(self.replicas)) < self.enough:
        return False
    wanted = self.orders_for(tuple(c for _, c in new_view.changes))
    if any(n > self.stable.number + WINDOW for n in wanted):
        return False
    return new_view.orders == tuple(PrePrepare(new_view.view, n, r) for n, r in sorted(wanted.items()))
