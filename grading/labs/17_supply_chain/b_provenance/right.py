"""Lab 17b: correct answers that differ from the reference solution."""

from grading.authoring.answers import answer


@answer("17.4", variant="keys by lot, search the ancestors")
def transform(self, stub, event):
    lots = {lot_id: held_lot(stub, lot_id) for lot_id in event.inputs}
    outputs = dict(event.outputs)
    require(len(lots) == len(event.inputs) and len(outputs) == len(event.outputs), "duplicate id")
    require(all(kg >= 1 and not get_lot(stub, lot_id) for lot_id, kg in outputs.items()), "bad output")
    require(event.waste_kg >= 0, "negative waste")
    require(sum(lot.kg for lot in lots.values()) == sum(outputs.values()) + event.waste_kg, "bad mass")
    for lot_id, lot in lots.items():
        put_lot(stub, lot_id, Lot(lot.owner, 0, lot.parents))
    for lot_id, kg in outputs.items():
        put_lot(stub, lot_id, Lot(stub.creator, kg, tuple(sorted(lots))))
    if event.waste_kg:
        stub.put_state(f"waste/{min(lots)}", event.waste_kg)


@answer("17.4", variant="keys by lot, search the ancestors")
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    if lot is None or lot.buyer != stub.creator:
        raise ChaincodeError("not the buyer")
    earlier = stub.get_state_by_range(*prefix_range(f"owes/{event.lot_id}/"))
    stub.put_state(f"owes/{event.lot_id}/{len(earlier)}", Obligation(stub.creator, lot.owner, lot.price))
    put_lot(stub, event.lot_id, replace(lot, owner=stub.creator, buyer=None))


@answer("17.5", variant="keys by lot, search the ancestors")
def trace_lot(events, lot, direction):
    seen = set()

    def visit(current):
        if current and current not in seen:
            seen.add(current)
            for event in events.adjacent_events(current, direction):
                visit(event.input_lot)
                visit(event.output_lot)

    visit(lot)
    return seen - {lot}


@answer("17.6", variant="keys by lot, search the ancestors")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id), "not allowed")
    stub.put_state(f"recall/{lot_id}", stub.tx_id)


@answer("17.6", variant="keys by lot, search the ancestors")
def on_new_lot(self, stub, lot_id, parents):
    pass


@answer("17.6", variant="keys by lot, search the ancestors")
def is_recalled(self, stub, lot_id):
    parents = get_lot(stub, lot_id).parents
    return stub.get_state(f"recall/{lot_id}") or any(self.is_recalled(stub, p) for p in parents)


@answer("17.5", variant="breadth first, store the ancestry")
def trace_lot(events, lot, direction):
    field = "output_lot" if direction == "forward" else "input_lot"
    found, frontier = [], {lot}
    while frontier:
        reached = {getattr(e, field) for one in frontier for e in events.adjacent_events(one, direction)}
        frontier = reached - {"", lot, *found}
        found += frontier
    return found


@answer("17.6", variant="breadth first, store the ancestry")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id), "not allowed")
    stub.put_state("recall/lots", (stub.get_state("recall/lots") or frozenset()) | {lot_id})


@answer("17.6", variant="breadth first, store the ancestry")
def on_new_lot(self, stub, lot_id, parents):
    older = [stub.get_state(f"recall/ancestors/{parent}") or () for parent in parents]
    stub.put_state(f"recall/ancestors/{lot_id}", frozenset(parents).union(*older))


@answer("17.6", variant="breadth first, store the ancestry")
def is_recalled(self, stub, lot_id):
    lineage = {lot_id, *(stub.get_state(f"recall/ancestors/{lot_id}") or ())}
    return not lineage.isdisjoint(stub.get_state("recall/lots") or ())


@answer("17.6", variant="marks only the lots that still have stock")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector", "who")
    require(get_lot(stub, lot_id) is not None, "exists")
    seen, todo = {lot_id}, [lot_id]
    while todo:
        cur = todo.pop()
        if get_lot(stub, cur).kg:
            stub.put_state(f"recall/{cur}", True)
        for c in children(stub, cur):
            if c not in seen:
                seen.add(c)
                todo.append(c)


@answer("17.6", variant="marks only the lots that still have stock")
def on_new_lot(self, stub, lot_id, parents):
    if any(stub.get_state(f"recall/{p}") for p in parents):
        stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="marks only the lots that still have stock")
def is_recalled(self, stub, lot_id):
    return bool(stub.get_state(f"recall/{lot_id}"))


@answer("17.6", variant="skips the siblings of a visited lot, which share its parents")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id) is not None, "no")
    seen, todo = {lot_id}, [lot_id]
    for one in todo:
        stub.put_state(f"recall/{one}", True)
        for c in children(stub, one):
            if c in seen:
                break
            seen.add(c)
            todo.append(c)


@answer("17.6", variant="skips the siblings of a visited lot, which share its parents")
def on_new_lot(self, stub, lot_id, parents):
    if any(stub.get_state(f"recall/{p}") for p in parents):
        stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="skips the siblings of a visited lot, which share its parents")
def is_recalled(self, stub, lot_id):
    return bool(stub.get_state(f"recall/{lot_id}"))
