"""Lab 11, part next_view: right answers, written differently from the course's."""

from grading.authoring.answers import answer


@answer("11.5", variant="by table")
def leave(self):
    self.is_active, self.view = False, self.view + 1
    self.patience_ms = 2 * self.patience_ms
    self.set_timer("patience", self.patience_ms)
    content = self.view, self.stable, tuple(proof for _, proof in sorted(self.prepared.items(), key=lambda pair: pair[0]))
    call = ViewChange(*content, seal=self.seal(*content))
    for peer in self.peers:
        self.send(peer, call)
    self.on_view_change(self.id, call)


@answer("11.6", variant="by table")
def orders_for(self, changes):
    past = [change.stable.number for change in changes if self.is_proved(change.stable)]
    proofs = [proof for change in changes for proof in change.prepared if proof.number > max(past) and self.is_proved(proof)]
    orders = dict.fromkeys(range(max(past) + 1, max([max(past), *(proof.number for proof in proofs)]) + 1), NOTHING)
    for proof in sorted(proofs, key=lambda proof: proof.view):
        orders[proof.number] = proof.request
    return orders


@answer("11.7", variant="by table")
def is_justified(self, new_view):
    calls = dict(new_view.changes)
    are_real = all(c.view == new_view.view and is_sealed(c.seal, by, c.view, c.stable, c.prepared) for by, c in new_view.changes)
    if not are_real or len(calls.keys() & {*self.replicas}) < self.enough:
        return False
    told = {order.number: order.request for order in new_view.orders}
    in_order = [order.number for order in new_view.orders] == sorted(told)
    return in_order and all(o.view == new_view.view for o in new_view.orders) and told == self.orders_for(tuple(calls.values()))


@answer("11.5", variant="compared with its own")
def leave(self):
    self.patience_ms = self.patience_ms + self.patience_ms
    self.set_timer("patience", self.patience_ms)
    self.is_active = False
    self.view += 1
    proofs = []
    for _, certificate in sorted(self.prepared.items(), key=lambda item: item[0]):
        proofs.append(certificate)
    said = (self.view, self.stable, tuple(proofs))
    call = ViewChange(*said, seal=self.seal(*said))
    for peer in self.peers:
        self.send(peer, call)
    self.on_view_change(self.id, call)


@answer("11.6", variant="compared with its own")
def orders_for(self, changes):
    proved = [claim for change in changes for claim in (change.stable, *change.prepared) if self.is_proved(claim)]
    begin = max([claim.number for claim in proved if isinstance(claim, Stable)] or [0])
    later = sorted((c for c in proved if isinstance(c, Certificate) and c.number > begin), key=lambda c: c.view)
    end = max([claim.number for claim in later] or [begin])
    orders = dict.fromkeys(range(begin + 1, end + 1), NOTHING)
    orders.update((claim.number, claim.request) for claim in later)
    return orders


@answer("11.7", variant="compared with its own")
def is_justified(self, new_view):
    view, changes = new_view.view, new_view.changes
    good = [
        (who, change)
        for who, change in changes
        if who in self.replicas and change.view == view
        and is_sealed(change.seal, who, view, change.stable, change.prepared)
    ]
    if len(good) < len(changes) or len(dict(good)) < self.enough:
        return False
    first = self.orders_for(tuple(change for _, change in good))
    mine = NewView(view, changes, tuple(PrePrepare(view, number, first[number]) for number in sorted(first)))
    return mine == new_view


@answer("11.6", variant="consumes the evidence one sequence number at a time")
def orders_for(self, changes):
    number = max(change.stable.number for change in changes if self.is_proved(change.stable))
    left, orders = [one for change in changes for one in change.prepared if self.is_proved(one)], {}
    while left := [one for one in left if one.number > number]:
        number += 1
        rivals = [one for one in left if one.number == number]
        possible = (one.request for one in rivals if not any(other.view > one.view for other in rivals))
        orders[number] = next(possible, NOTHING)
    return orders
