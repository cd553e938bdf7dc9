"""Lab 04, part views: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 4.1 -------------------------------------------------------------------------------------------


@answer("4.1", misconception="the answer waits for the copy", rejected_by="async_answers_at_once")
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.f != "get":
        self.log.append(request)
    if self.confirmed == len(self.log):
        self.send(source, Reply(request.session, request.number, result))


@answer("4.1", misconception="a write has nothing to answer", rejected_by="async_answers_at_once")
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.f == "get":
        self.send(source, Reply(request.session, request.number, result))
    else:
        self.log.append(request)


@answer("4.1", misconception="the newest write first", rejected_by="async_ships_writes")
def on_request(self, source, request):
    if request.f != "get":
        self.log.insert(0, request)
    self.send(source, Reply(request.session, request.number, apply(self.data, request)))


@answer("4.1", misconception="ship at once, to be safe", rejected_by="async_ships_by_timer")
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.f != "get":
        self.log.append(request)
        self.send("n2", Shipment(self.confirmed, tuple(self.log[self.confirmed :])))
    self.send(source, Reply(request.session, request.number, result))


@answer("4.1", misconception="each write starts the interval anew", rejected_by="async_ships_by_timer")
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.f != "get":
        self.log.append(request)
        self.set_timer("ship", self.ship_every_ms)
    self.send(source, Reply(request.session, request.number, result))


@answer("4.1", misconception="what writes nothing is no write", rejected_by="async_ships_writes")
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.value:
        self.log.append(request)
    self.send(source, Reply(request.session, request.number, result))


@answer("4.1", misconception="a copy need not be shipped, only executed", rejected_by="async_ships_writes")
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.f != "get" and request not in self.log:
        self.log.append(request)
    self.send(source, Reply(request.session, request.number, result))


# -- 4.2 -------------------------------------------------------------------------------------------


@answer("4.1", misconception="what changes nothing is no write", rejected_by="async_ships_writes")
def on_request(self, source, request):
    before = dict(self.data)
    result = apply(self.data, request)
    if self.data != before:
        self.log.append(request)
    self.send(source, Reply(request.session, request.number, result))


@answer("4.2", misconception="one tick too patient", rejected_by="silence_is_death")
def is_alive(self, member):
    node, life = member
    newest = max(n for other, n in self.silent if other == node)
    return life == newest and self.silent[member] <= DEAD_TICKS


@answer("4.2", misconception="one missed ping is death", rejected_by="silence_is_death")
def is_alive(self, member):
    node, life = member
    newest = max(n for other, n in self.silent if other == node)
    return life == newest and self.silent[member] <= 1


@answer("4.2", misconception="only silence is death", rejected_by="new_life_ends_old")
def is_alive(self, member):
    return self.silent[member] < DEAD_TICKS


@answer("4.2", misconception="whichever life pinged last is the living one", rejected_by="stragglers_revive_nobody")
def is_alive(self, member):
    lives = [other for other in self.silent if other[0] == member[0]]
    latest = min(lives, key=lambda other: (self.silent[other], -lives.index(other)))
    if max(other[1] for other in lives) != member[1] and self.silent[member] >= self.silent[max(lives)]:
        return False
    return latest == member and self.silent[member] < DEAD_TICKS


@answer("4.2", misconception="the old life is dead when the new one is alive", rejected_by="stragglers_revive_nobody")
def is_alive(self, member):
    def is_heard(other):
        return self.silent[other] < DEAD_TICKS

    newer = [other for other in self.silent if other[0] == member[0] and other[1] > member[1]]
    return is_heard(member) and not any(is_heard(other) for other in newer)


@answer("4.2", misconception="once dead, always dead", rejected_by="pings_revive")
def is_alive(self, member):
    dead = self.__dict__.setdefault("dead", [])
    node, life = member
    newest = max(n for other, n in self.silent if other == node)
    if self.silent[member] >= DEAD_TICKS and member not in dead:
        dead.append(member)
    return life == newest and member not in dead


# -- 4.3 -------------------------------------------------------------------------------------------


@answer("4.3", misconception="any living member can be primary", rejected_by="uninitialised_stays_out")
def next_view(self):
    view, alive = self.view, self.alive
    order = [m for m in (view.primary, view.backup) if m in alive]
    order += [m for m in alive if m not in order]
    primary, backup = ([*order, None, None])[:2]
    if (primary, backup) == (view.primary, view.backup) or primary is None:
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="a dead backup is removed from a dead primary's view", rejected_by="uninitialised_stays_out")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary
    if primary is None:
        primary = alive[0] if alive else None
    elif primary not in alive and view.backup in alive:
        primary = view.backup
    others = [m for m in alive if m != primary]
    backup = view.backup if view.backup in others else (others[0] if others else None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="the backup's seat is filled in a view of its own", rejected_by="backup_takes_over")
def next_view(self):
    view, alive = self.view, self.alive
    if view.primary is None:
        return View(view.number + 1, alive[0], None) if alive else view
    if view.primary not in alive:
        return View(view.number + 1, view.backup, None) if view.backup in alive else view
    if view.backup in alive:
        return view
    others = [m for m in alive if m != view.primary]
    backup = others[0] if others else None
    return view if backup == view.backup else View(view.number + 1, view.primary, backup)


@answer("4.3", misconception="a dead backup keeps its seat until somebody wants it", rejected_by="dead_backup_is_removed")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary]
    if view.backup in others or (not others and primary == view.primary):
        return view if primary == view.primary else View(view.number + 1, primary, view.backup)
    return View(view.number + 1, primary, others[0] if others else None)


@answer("4.3", misconception="the first members keep their seats", rejected_by="dead_backup_is_removed")
def next_view(self):
    view, alive = self.view, self.alive
    primary, backup = view.primary, view.backup
    if primary is None and alive:
        primary = alive[0]
    elif primary not in alive and backup in alive:
        primary, backup = backup, None
    if backup is None and primary in alive:
        backup = next((m for m in alive if m != primary), None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="every look makes a view", rejected_by="views_differ")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary]
    backup = view.backup if view.backup in others else (others[0] if others else None)
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="whoever pinged first gets the best seat", rejected_by="views_differ")
def next_view(self):
    view, alive = self.view, sorted(self.alive, key=lambda m: (self.silent[m], m[0]), reverse=True)
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary]
    backup = others[0] if others else None
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="everyone ever heard can sit in the backup's seat", rejected_by="dead_idle_gets_no_seat")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in self.silent if m[0] != primary[0]]
    kept = view.backup if view.backup in alive and view.backup != primary else None
    backup = kept or next((m for m in others if m != view.primary and m != view.backup), None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="the seat is kept for its first owner", rejected_by="views_differ")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    backup = next((m for m in alive if m != primary), None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="a node is its name", rejected_by="restarted_primary_is_dead")
def next_view(self):
    view, alive = self.view, self.alive
    up = [m[0] for m in alive]
    is_up = view.primary is not None and view.primary[0] in up
    primary = view.primary if is_up else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary is None or primary[0] not in up:
        return view
    others = [m for m in alive if m[0] != primary[0]]
    backup = view.backup if view.backup in others else (others[0] if others else None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="a view needs two members", rejected_by="first_seats")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and len(alive) > 1:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary]
    backup = view.backup if view.backup in others else (others[0] if others else None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="whoever decides also does it", rejected_by="deciding_changes_nothing")
def next_view(self):
    view, alive = self.view, self.alive
    living = [seat for seat in (view.primary, view.backup) if seat in alive]
    if view.primary is None:
        living = alive[:1]
    if living:
        seats = living + [member for member in alive if member not in living] + [None]
        if (seats[0], seats[1]) != (view.primary, view.backup):
            self.install(View(view.number + 1, seats[0], seats[1]))
    return self.view


@answer(
    "4.3",
    misconception="without a backup, any living member will do",
    rejected_by="uninitialised_stays_out",
)
def next_view(self):
    view, alive = self.view, self.alive
    if view.primary in alive:
        primary = view.primary
    elif view.backup is None:
        primary = alive[0] if alive else None
    else:
        primary = view.backup
    if primary not in alive:
        return view
    others = [member for member in alive if member != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    is_same = (primary, backup) == (view.primary, view.backup)
    return view if is_same else View(view.number + 1, primary, backup)


@answer("4.3", misconception="who has crashed once gets no seat again", rejected_by="dead_backup_is_removed")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary and (view.backup is None or m == view.backup or m[0] != view.backup[0])]
    backup = view.backup if view.backup in others else next(iter(others), None)
    return view if (primary, backup) == (view.primary, view.backup) else View(view.number + 1, primary, backup)


@answer("4.3", misconception="primary and backup change places", rejected_by="dead_idle_gets_no_seat")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    if primary != view.primary and backup is None and view.primary is not None:
        backup = view.primary
    return view if (primary, backup) == (view.primary, view.backup) else View(view.number + 1, primary, backup)


@answer("4.3", misconception="only a first life can be the first primary", rejected_by="first_seats")
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = next((m for m in alive if m[1] == 1), None)
    if primary not in alive:
        return view
    others = [m for m in alive if m != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    return view if (primary, backup) == (view.primary, view.backup) else View(view.number + 1, primary, backup)


@answer(
    "4.3",
    misconception="who decides on a view puts it in place",
    rejected_by="backup_takes_over",
)
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [member for member in alive if member != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    if (primary, backup) != (view.primary, view.backup):
        self.view = View(view.number + 1, primary, backup)
    return self.view


@answer(
    "4.3",
    misconception="each time that it is asked the number goes up",
    rejected_by="backup_takes_over",
)
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [member for member in alive if member != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    self.number = getattr(self, "number", view.number) + 1
    return View(self.number, primary, backup)


# -- 4.4 -------------------------------------------------------------------------------------------


@answer("4.4", misconception="the service knows best, and waits for nobody", rejected_by="waits_for_acknowledgement")
def reconsider(self):
    self.install(self.next_view())


@answer(
    "4.4",
    misconception="the backup's ping will do",
    rejected_by=("waits_for_acknowledgement", "moves_when_allowed"),
)
def reconsider(self):
    following = self.next_view()
    if following.primary == self.view.primary or self.view.backup in self.alive:
        self.install(following)


@answer("4.4", misconception="an acknowledgement is for ever", rejected_by="acknowledges_one_view")
def reconsider(self):
    following = self.next_view()
    if following.primary == self.view.primary or self.acknowledged > 0 or self.view == NO_VIEW:
        self.install(following)


@answer("4.4", misconception="the view before is near enough", rejected_by="acknowledges_one_view")
def reconsider(self):
    following = self.next_view()
    if following.primary == self.view.primary or self.acknowledged >= self.view.number - 1:
        self.install(following)


@answer("4.4", misconception="nothing at all may change before the acknowledgement", rejected_by="backup_changes_at_any_time")
def reconsider(self):
    if self.acknowledged == self.view.number:
        self.install(self.next_view())


@answer("4.4", misconception="a backup may come before the acknowledgement, but not go", rejected_by="backup_changes_at_any_time")
def reconsider(self):
    following = self.next_view()
    is_filled = self.view.backup is None and following.primary == self.view.primary
    if is_filled or self.acknowledged == self.view.number:
        self.install(following)


@answer("4.4", misconception="view 0 has to be acknowledged too", rejected_by="moves_when_allowed")
def reconsider(self):
    following = self.next_view()
    if following.primary == self.view.primary or 0 < self.acknowledged == self.view.number:
        self.install(following)


@answer("4.4", misconception="a primary is moved out only when it is back", rejected_by="moves_when_allowed")
def reconsider(self):
    following = self.next_view()
    if following.primary == self.view.primary or self.view.primary in [None, *self.alive]:
        self.install(following)


@answer("4.4", misconception="to know the view is enough", rejected_by="moves_when_allowed")
def reconsider(self):
    view = self.next_view()
    if view.primary == self.view.primary or self.acknowledged == self.view.number:
        self.view = view


@answer("4.1", misconception="a full box leaves early", rejected_by="async_ships_writes")
def on_request(self, source, request):
    self.send(source, Reply(request.session, request.number, apply(self.data, request)))
    if request.f != "get":
        self.log.append(request)
        if len(self.log) - self.confirmed >= 10:
            self.on_timer("ship")


@answer("4.4", misconception="what was due once stays due", rejected_by="waits_for_acknowledgement")
def reconsider(self):
    # n1 is silent before it has acknowledged; its ping comes after all, acknowledges, and n1 is thrown out
    if getattr(self, "wanted", None) is None:
        view = self.next_view()
        if view == self.view:
            return
        self.wanted = view
    if self.wanted.primary == self.view.primary or self.acknowledged == self.view.number:
        self.install(self.wanted)
        self.wanted = None


@answer(
    "4.1",
    misconception="request numbers order the writes of all clients",
    rejected_by="async_ships_writes",
)
def on_request(self, source, request):
    result = apply(self.data, request)
    if request.f != "get":
        self.log.append(request)
        self.log[self.confirmed :] = sorted(self.log[self.confirmed :], key=lambda write: write.number)
    self.send(source, Reply(request.session, request.number, result))


@answer(
    "4.2",
    misconception="server ids are matched by prefix",
    rejected_by="new_life_ends_old",
)
def is_alive(self, member):
    node, life = member
    later = any(other.startswith(node) and number > life for other, number in self.silent)
    return not later and self.silent[member] < DEAD_TICKS


@answer(
    "4.3",
    misconception="next_view removes dead idle members from self.silent",
    rejected_by="views_differ",
)
def next_view(self):
    view, alive = self.view, self.alive
    for member in list(self.silent):
        if member not in alive and member not in (view.primary, view.backup):
            del self.silent[member]
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    others = [member for member in alive if member != primary]
    backup = view.backup if view.backup in others else next(iter(others), None)
    return view if (primary, backup) == (view.primary, view.backup) else View(view.number + 1, primary, backup)


@answer(
    "4.3",
    misconception="a deposed primary cannot become the backup",
    rejected_by="dead_backup_is_removed",
)
def next_view(self):
    view, alive = self.view, self.alive
    primary = view.primary if view.primary in alive else view.backup
    if view.primary is None and alive:
        primary = alive[0]
    if primary not in alive:
        return view
    self.primaries = getattr(self, "primaries", set()) | {view.primary}
    others = [member for member in alive if member != primary and member not in self.primaries]
    backup = view.backup if view.backup in others else next(iter(others), None)
    return view if (primary, backup) == (view.primary, view.backup) else View(view.number + 1, primary, backup)


@answer(
    "4.4",
    misconception="a restarted primary need not have acknowledged the view",
    rejected_by="waits_for_acknowledgement",
)
def reconsider(self):
    proposed, primary = self.next_view(), self.view.primary
    restarted = primary is not None and (primary[0], primary[1] + 1) in self.silent
    if proposed.primary == primary or self.acknowledged == self.view.number or restarted:
        self.install(proposed)


@answer(
    "4.4",
    misconception="an acknowledgement still counts after the backup is replaced",
    rejected_by="acknowledges_one_view",
)
def reconsider(self):
    if self.view.backup is not None and self.acknowledged == self.view.number:
        self.trusted = self.view.primary
    view = self.next_view()
    if (self.acknowledged == self.view.number or view.primary == self.view.primary
            or getattr(self, "trusted", None) == self.view.primary):
        self.install(view)
