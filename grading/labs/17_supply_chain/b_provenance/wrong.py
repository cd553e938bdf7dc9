"""Lab 17b: wrong answers, each named after its misconception."""

import random

from grading.authoring.answers import answer


@answer("17.4", misconception="a mixed lot has only its first input as parent", rejected_by="transforms_lots")
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs[:1]))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", misconception="leaves the inputs in stock", rejected_by="books_balance")
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", misconception="deletes the inputs", rejected_by="transforms_lots")
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, None)
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", misconception="allows negative waste", rejected_by="conserves_mass")
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", misconception="expects to read its own writes", rejected_by="conserves_mass")
def transform(self, stub, event):
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", misconception="reuses the id of a lot that is used up", rejected_by="conserves_mass")
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(not getattr(get_lot(stub, lot_id), "kg", 0), f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer(
    "17.4",
    misconception="checks for existing lots outside the read set",
    rejected_by="conserves_mass_in_any_order",
)
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(stub._state.get(f"lot/{lot_id}") is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", misconception="keeps the waste in one counter", rejected_by="avoids_hot_keys")
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state("waste/total", (stub.get_state("waste/total") or 0) + event.waste_kg)


@answer(
    "17.4",
    misconception="overwrites the earlier waste of an organization",
    rejected_by="books_balance_over_time",
)
def transform(self, stub, event):
    ids = [*event.inputs, *(lot_id for lot_id, _ in event.outputs)]
    require(len(set(ids)) == len(ids), "a lot is listed twice")
    balance = 0
    for lot_id in event.inputs:
        lot = held_lot(stub, lot_id)
        put_lot(stub, lot_id, replace(lot, kg=0))
        balance += lot.kg
    for lot_id, kg in event.outputs:
        require(get_lot(stub, lot_id) is None, f"{lot_id} already exists")
        require(kg > 0, f"{lot_id} must weigh at least 1 kg")
        put_lot(stub, lot_id, Lot(stub.creator, kg, event.inputs))
        balance -= kg
    require(0 <= event.waste_kg == balance, "mass is not conserved")
    stub.put_state(f"waste/{stub.creator}", event.waste_kg)


@answer("17.4", misconception="ships a lot that is already in transit", rejected_by="requires_custody")
def ship(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot and lot.owner == stub.creator and lot.kg, "not in stock")
    require(event.buyer != lot.owner, "the buyer already owns the lot")
    require(event.price >= 0, "the price is negative")
    pending = replace(lot, buyer=event.buyer, price=event.price)
    put_lot(stub, event.lot_id, pending)


@answer(
    "17.4",
    misconception="transfers custody on the shipper's signature alone",
    rejected_by="needs_both_signatures",
)
def ship(self, stub, event):
    lot = held_lot(stub, event.lot_id)
    require(event.buyer != lot.owner, "the buyer already owns the lot")
    require(event.price >= 0, "the price is negative")
    pending = replace(lot, owner=event.buyer, buyer=event.buyer, price=event.price)
    put_lot(stub, event.lot_id, pending)


@answer("17.4", misconception="lets anyone confirm a receipt", rejected_by="needs_both_signatures")
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot and lot.buyer, "not shipped to the creator")
    put_lot(stub, event.lot_id, Lot(lot.buyer, lot.kg, lot.parents))
    debt = Obligation(lot.buyer, lot.owner, lot.price)
    stub.put_state(f"owes/{stub.tx_id}", debt)


@answer(
    "17.4", misconception="keeps one obligation per lot and buyer", rejected_by="one_obligation_per_receipt"
)
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot and lot.buyer == stub.creator, "not shipped to the creator")
    put_lot(stub, event.lot_id, Lot(lot.buyer, lot.kg, lot.parents))
    debt = Obligation(lot.buyer, lot.owner, lot.price)
    stub.put_state(f"owes/{event.lot_id}/{lot.buyer}", debt)


@answer("17.4", misconception="uses a random key in chaincode", rejected_by="one_obligation_per_receipt")
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot and lot.buyer == stub.creator, "not shipped to the creator")
    put_lot(stub, event.lot_id, Lot(lot.buyer, lot.kg, lot.parents))
    debt = Obligation(lot.buyer, lot.owner, lot.price)
    stub.put_state(f"owes/{random.getrandbits(64)}", debt)


@answer("17.5", misconception="follows only the first input of a mix", rejected_by="traces_small_graph")
def trace_lot(events, lot, direction):
    found, stack = ({lot}, [lot])
    while stack:
        for event in events.adjacent_events(stack.pop(), direction)[: 1 if direction == "backward" else None]:
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour and neighbour not in found:
                found.add(neighbour)
                stack.append(neighbour)
    return found - {lot}


@answer("17.5", misconception="stops at the first shipment", rejected_by="traces_the_season")
def trace_lot(events, lot, direction):
    found, stack = ({lot}, [lot])
    while stack:
        for event in events.adjacent_events(stack.pop(), direction):
            if event.kind == "ship":
                break
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour and neighbour not in found:
                found.add(neighbour)
                stack.append(neighbour)
    return found - {lot}


@answer("17.5", misconception="traces by time", rejected_by="traces_the_season")
def trace_lot(events, lot, direction):
    days = {event.minute // 1440 for event in events.adjacent_events(lot, direction)}
    return {e.output_lot for e in events if e.minute // 1440 in days} - {lot, ""}


@answer("17.5", misconception="returns the empty lot id", rejected_by="traces_small_graph")
def trace_lot(events, lot, direction):
    found, stack = ({lot}, [lot])
    while stack:
        for event in events.adjacent_events(stack.pop(), direction):
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour not in found:
                found.add(neighbour)
                stack.append(neighbour)
    return found - {lot}


@answer("17.5", misconception="includes the starting lot on a cycle", rejected_by="handles_rework")
def trace_lot(events, lot, direction):
    found, stack = (set(), [lot])
    while stack:
        for event in events.adjacent_events(stack.pop(), direction):
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour and neighbour not in found:
                found.add(neighbour)
                stack.append(neighbour)
    return found


@answer("17.5", misconception="assumes that the graph has no cycles", rejected_by="traces_random_graphs")
def trace_lot(events, lot, direction):
    found, stack = ({lot}, [lot])
    while stack:
        for event in events.adjacent_events(stack.pop(), direction):
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour:
                found.add(neighbour)
                stack.append(neighbour)
    return found - {lot}


@answer("17.5", misconception="scans the whole log for every lot", rejected_by="takes_linear_time")
def trace_lot(events, lot, direction):
    found, stack = ({lot}, [lot])
    while stack:
        current = stack.pop()
        for event in [e for e in events if lookup_lot(e, direction) == current]:
            is_forward = direction == "forward"
            neighbour = event.output_lot if is_forward else event.input_lot
            if neighbour and neighbour not in found:
                found.add(neighbour)
                stack.append(neighbour)
    return found - {lot}


@answer("17.6", misconception="recalls only the lot itself", rejected_by="recall_is_precise")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id), "not allowed")
    stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", misconception="recalls the ancestors too", rejected_by="recall_is_precise")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector", "only the inspector may recall")
    require(get_lot(stub, lot_id), f"{lot_id} does not exist")
    affected, stack = (set(), [lot_id])
    while stack:
        current = stack.pop()
        if current not in affected:
            affected.add(current)
            stub.put_state(f"recall/{current}", True)
            stack += [*children(stub, current), *get_lot(stub, current).parents]


@answer(
    "17.6",
    misconception="recalls only the descendants that exist now",
    rejected_by="blocks_later_descendants",
)
def on_new_lot(self, stub, lot_id, parents):
    pass


@answer("17.6", misconception="inherits only from the first parent", rejected_by="random_recalls")
def on_new_lot(self, stub, lot_id, parents):
    if any(self.is_recalled(stub, parent) for parent in parents[:1]):
        stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="a new recall replaces the previous one", rejected_by="recalls_accumulate")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id), "not allowed")
    stub.put_state("recall/lot", lot_id)


@answer("17.6", variant="a new recall replaces the previous one")
def on_new_lot(self, stub, lot_id, parents):
    pass


@answer("17.6", variant="a new recall replaces the previous one")
def is_recalled(self, stub, lot_id):
    parents = get_lot(stub, lot_id).parents
    return stub.get_state("recall/lot") == lot_id or any(self.is_recalled(stub, p) for p in parents)


@answer("17.6", misconception="lets anyone recall", rejected_by="recall_is_authorized")
def recall(self, stub, lot_id):
    require(get_lot(stub, lot_id), f"{lot_id} does not exist")
    affected, stack = (set(), [lot_id])
    while stack:
        current = stack.pop()
        if current not in affected:
            affected.add(current)
            stub.put_state(f"recall/{current}", True)
            stack += children(stub, current)


@answer("17.6", misconception="reads every lot during a recall", rejected_by="recall_commits_under_load")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector", "only the inspector may recall")
    require(get_lot(stub, lot_id), f"{lot_id} does not exist")
    affected, stack = (set(), [lot_id])
    while stack:
        current = stack.pop()
        if current not in affected:
            affected.add(current)
            stub.put_state(f"recall/{current}", True)
            lots = stub.get_state_by_range(*prefix_range("lot/"))
            stack += [key[4:] for key, lot in lots.items() if current in lot.parents]


@answer("17.6", misconception="looks up children outside the read set", rejected_by="recall_races")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector", "only the inspector may recall")
    require(get_lot(stub, lot_id), f"{lot_id} does not exist")
    affected, stack = (set(), [lot_id])
    while stack:
        current = stack.pop()
        if current not in affected:
            affected.add(current)
            stub.put_state(f"recall/{current}", True)
            keys = stub._state.keys_in_range(*prefix_range(f"child/{current}/"))
            stack += [stub._state.get(key) for key in keys]


@answer("17.6", variant="searches only a few generations", rejected_by="recalls_distant_descendants")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id), "not allowed")
    stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="searches only a few generations")
def on_new_lot(self, stub, lot_id, parents):
    pass


@answer("17.6", variant="searches only a few generations")
def is_recalled(self, stub, lot_id):
    generation = [lot_id]
    for _ in range(5):
        if any(stub.get_state(f"recall/{lot}") for lot in generation):
            return True
        generation = [p for lot in generation for p in get_lot(stub, lot).parents]
    return False


@answer("17.6", misconception="any recall blocks every lot", rejected_by="recall_on_the_network")
def is_recalled(self, stub, lot_id):
    return bool(stub.get_state_by_range(*prefix_range("recall/")))


@answer("17.4", misconception="waste keyed by creator and first output", rejected_by="keeps_all_waste")
def transform(self, stub, event):
    require(len(set(event.inputs)) == len(event.inputs), "dup")
    lots = [held_lot(stub, i) for i in event.inputs]
    require(len({o for o, _ in event.outputs}) == len(event.outputs), "dup")
    for o, kg in event.outputs:
        require(get_lot(stub, o) is None, "exists")
        require(kg >= 1, "kg")
    require(event.waste_kg >= 0, "waste")
    require(sum(lot.kg for lot in lots) == sum(kg for _, kg in event.outputs) + event.waste_kg, "mass")
    for i, lot in zip(event.inputs, lots, strict=True):
        put_lot(stub, i, Lot(lot.owner, 0, lot.parents, lot.buyer, lot.price))
    for o, kg in event.outputs:
        put_lot(stub, o, Lot(stub.creator, kg, event.inputs))
    stub.put_state(f"waste/{event.outputs[0][0] if event.outputs else stub.creator}", event.waste_kg)


@answer("17.4", misconception="waste keyed by joined inputs", rejected_by="keeps_all_waste")
def transform(self, stub, event):
    require(len(set(event.inputs)) == len(event.inputs), "dup")
    lots = [held_lot(stub, i) for i in event.inputs]
    require(len({o for o, _ in event.outputs}) == len(event.outputs), "dup")
    for o, kg in event.outputs:
        require(get_lot(stub, o) is None, "exists")
        require(kg >= 1, "kg")
    require(event.waste_kg >= 0, "waste")
    require(sum(lot.kg for lot in lots) == sum(kg for _, kg in event.outputs) + event.waste_kg, "mass")
    for i, lot in zip(event.inputs, lots, strict=True):
        put_lot(stub, i, Lot(lot.owner, 0, lot.parents, lot.buyer, lot.price))
    for o, kg in event.outputs:
        put_lot(stub, o, Lot(stub.creator, kg, event.inputs))
    stub.put_state("waste/" + "".join(event.inputs), event.waste_kg)


@answer("17.5", misconception="ignores zero-weight links", rejected_by="follows_every_link")
def trace_lot(events, lot, direction):
    seen, todo = {lot}, [lot]
    while todo:
        cur = todo.pop()
        for e in events.adjacent_events(cur, direction):
            n = e.output_lot if direction == "forward" else e.input_lot
            if e.kg > 0 and n and n not in seen:
                seen.add(n)
                todo.append(n)
    return seen - {lot}


@answer("17.6", variant="stops the search at the first revisit", rejected_by="recalls_remixed_lots")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector", "who")
    require(get_lot(stub, lot_id) is not None, "exists")
    stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="stops the search at the first revisit")
def on_new_lot(self, stub, lot_id, parents):
    pass


@answer("17.6", variant="stops the search at the first revisit")
def is_recalled(self, stub, lot_id):
    seen, todo = set(), [lot_id]
    while todo:
        cur = todo.pop()
        if cur in seen:
            break
        seen.add(cur)
        if stub.get_state(f"recall/{cur}"):
            return True
        todo.extend(get_lot(stub, cur).parents)
    return False


@answer("17.6", variant="matches recalls by prefix", rejected_by="recall_is_precise")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector", "who")
    require(get_lot(stub, lot_id) is not None, "exists")
    stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="matches recalls by prefix")
def on_new_lot(self, stub, lot_id, parents):
    pass


@answer("17.6", variant="matches recalls by prefix")
def is_recalled(self, stub, lot_id):
    seen, todo = set(), [lot_id]
    while todo:
        cur = todo.pop()
        if cur in seen:
            continue
        seen.add(cur)
        if stub.get_state_by_range(*prefix_range(f"recall/{cur}")):
            return True
        todo.extend(get_lot(stub, cur).parents)
    return False


@answer("17.4", misconception="obligations counted by loose prefix", rejected_by="avoids_hot_keys")
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot is not None and lot.buyer == stub.creator, "buyer")
    put_lot(stub, event.lot_id, Lot(stub.creator, lot.kg, lot.parents))
    stub.put_state(
        f"owes/{event.lot_id}/{len(stub.get_state_by_range(*prefix_range('owes/' + event.lot_id)))}",
        Obligation(stub.creator, lot.owner, lot.price),
    )


@answer("17.4", variant="a price of zero keeps the previous price", rejected_by="one_obligation_per_receipt")
def transform(self, stub, event):
    require(len(set(event.inputs)) == len(event.inputs), "inputs")
    lots = [held_lot(stub, i) for i in event.inputs]
    require(len(dict(event.outputs)) == len(event.outputs), "outputs")
    for o, kg in event.outputs:
        require(get_lot(stub, o) is None and kg >= 1, "output")
    require(
        event.waste_kg >= 0
        and sum(x.kg for x in lots) == sum(kg for _, kg in event.outputs) + event.waste_kg,
        "mass",
    )
    for i, lot in zip(event.inputs, lots, strict=True):
        put_lot(stub, i, replace(lot, kg=0))
    for o, kg in event.outputs:
        put_lot(stub, o, Lot(stub.creator, kg, event.inputs))
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", variant="a price of zero keeps the previous price")
def ship(self, stub, event):
    lot = held_lot(stub, event.lot_id)
    require(event.buyer != lot.owner and event.price >= 0, "ship")
    put_lot(stub, event.lot_id, replace(lot, buyer=event.buyer, price=event.price or lot.price))


@answer("17.4", variant="a price of zero keeps the previous price")
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot is not None and lot.buyer == stub.creator, "receive")
    put_lot(stub, event.lot_id, replace(lot, owner=stub.creator, buyer=None))
    stub.put_state(f"owes/{stub.tx_id}", Obligation(stub.creator, lot.owner, lot.price))


@answer("17.6", variant="looks a mark up by prefix", rejected_by="recall_is_precise")
def recall(self, stub, lot_id):
    require(stub.creator == "inspector" and get_lot(stub, lot_id) is not None, "no")
    seen, todo = {lot_id}, [lot_id]
    for one in todo:
        stub.put_state(f"recall/{one}", True)
        for c in children(stub, one):
            if c not in seen:
                seen.add(c)
                todo.append(c)


@answer("17.6", variant="looks a mark up by prefix")
def on_new_lot(self, stub, lot_id, parents):
    if any(stub.get_state(f"recall/{p}") for p in parents):
        stub.put_state(f"recall/{lot_id}", True)


@answer("17.6", variant="looks a mark up by prefix")
def is_recalled(self, stub, lot_id):
    return bool(stub.get_state_by_range(*prefix_range(f"recall/{lot_id}")))


@answer("17.4", variant="never raises the price of a lot", rejected_by="one_obligation_per_receipt")
def transform(self, stub, event):
    require(len(set(event.inputs)) == len(event.inputs), "inputs")
    lots = [held_lot(stub, i) for i in event.inputs]
    require(len(dict(event.outputs)) == len(event.outputs), "outputs")
    for o, kg in event.outputs:
        require(get_lot(stub, o) is None and kg >= 1, "output")
    require(
        event.waste_kg >= 0
        and sum(x.kg for x in lots) == sum(kg for _, kg in event.outputs) + event.waste_kg,
        "mass",
    )
    for i, lot in zip(event.inputs, lots, strict=True):
        put_lot(stub, i, replace(lot, kg=0))
    for o, kg in event.outputs:
        put_lot(stub, o, Lot(stub.creator, kg, event.inputs))
    stub.put_state(f"waste/{stub.tx_id}", event.waste_kg)


@answer("17.4", variant="never raises the price of a lot")
def ship(self, stub, event):
    lot = held_lot(stub, event.lot_id)
    require(event.buyer != lot.owner and event.price >= 0, "ship")
    put_lot(
        stub, event.lot_id, replace(lot, buyer=event.buyer, price=min(event.price, lot.price or event.price))
    )


@answer("17.4", variant="never raises the price of a lot")
def receive(self, stub, event):
    lot = get_lot(stub, event.lot_id)
    require(lot is not None and lot.buyer == stub.creator, "receive")
    put_lot(stub, event.lot_id, replace(lot, owner=stub.creator, buyer=None))
    stub.put_state(f"owes/{stub.tx_id}", Obligation(stub.creator, lot.owner, lot.price))
