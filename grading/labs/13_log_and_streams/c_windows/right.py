"""Lab 13, part windows: right answers, written differently from the course's."""

from grading.authoring.answers import answer

# -- small steps, and everything at the watermark ------------------------------------------------------------


@answer("13.8", variant="at the watermark")
def watermark(self):
    behind = None
    for depot, minute in self.newest.items():
        if depot in self.idle:
            continue
        if behind is None or minute < behind:
            behind = minute
    if behind is not None and behind - self.patience > self.mark:
        self.mark = behind - self.patience
    return self.mark


@answer("13.9", variant="at the watermark")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        is_too_late = self.mark > window + self.lateness
        place = self.too_late if is_too_late else self.windows
        place[window] = place.get(window, 0) + scan.amount


@answer("13.9", variant="at the watermark")
def on_watermark(self):
    over = sorted(window for window in self.windows if self.mark >= window)
    for window in over:
        if self.published.get(window, (None,))[-1] != self.windows[window]:
            self.publish(window, self.windows[window])


@answer("13.10", variant="at the watermark")
def snapshot(self):
    counted = (flat(self.windows), flat(self.published), flat(self.too_late))
    self.storage.save(moment=(self.mark, flat(self.positions), flat(self.newest), *counted))


@answer("13.10", variant="at the watermark")
def restore(self):
    moment = self.storage.get("moment")
    if moment is not None:
        self.mark = moment[0]
        self.positions, self.newest, self.windows, self.published, self.too_late = map(dict, moment[1:])


# -- forgets windows that nobody can correct any more, and keeps more than it must ----------------------------------


@answer("13.8", variant="forgets old windows")
def watermark(self):
    minutes = {minute for depot, minute in self.newest.items() if depot not in self.idle}
    return max(self.mark, min(minutes, default=0) - self.patience)


@answer("13.9", variant="forgets old windows")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if window + self.lateness < self.mark:
            self.too_late.setdefault(window, 0)
            self.too_late[window] += scan.amount
        else:
            self.windows.setdefault(window, 0)
            self.windows[window] += scan.amount
            if window <= self.mark:
                self.publish(window, self.windows[window])


@answer("13.9", variant="forgets old windows")
def on_watermark(self):
    for window in list(self.windows):
        if window <= self.mark and window not in self.published:
            self.publish(window, self.windows[window])
        if window + self.lateness < self.mark:
            del self.windows[window]


@answer("13.10", variant="forgets old windows")
def snapshot(self):
    self.snapshots = self.storage.get("snapshots", 0) + 1
    self.storage.save(
        snapshots=self.snapshots,
        mark=self.mark,
        idle=frozenset(self.idle),
        positions=tuple(self.positions.items()),
        newest=tuple(self.newest.items()),
        windows=tuple(self.windows.items()),
        published=tuple(self.published.items()),
        too_late=tuple(self.too_late.items()),
    )


@answer("13.10", variant="forgets old windows")
def restore(self):
    if self.storage.get("snapshots"):
        self.mark = self.storage.get("mark")
        self.idle = set(self.storage.get("idle"))
        self.positions = dict(self.storage.get("positions"))
        self.newest = dict(self.storage.get("newest"))
        self.windows = dict(self.storage.get("windows"))
        self.published = dict(self.storage.get("published"))
        self.too_late = dict(self.storage.get("too_late"))


# -- remembers something of its own, which a restart may forget ------------------------------------------------------


@answer("13.8", variant="goes on while all are idle")
def watermark(self):
    awake = [self.newest[depot] for depot in self.peers if depot not in self.idle]
    return max(self.mark, (min(awake) if awake else max(self.newest.values())) - self.patience)


@answer("13.10", variant="saves only what is new")
def snapshot(self):
    now = {name: flat(getattr(self, name)) for name in ("positions", "newest", "windows", "published", "too_late")}
    now["mark"] = self.mark
    new = {name: value for name, value in now.items() if value != self.storage.get(name)}
    if new:
        self.storage.save(**new)


@answer("13.9", variant="keeps a running total only for windows with unpublished events")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark > window + self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        else:
            self.windows[window] = self.windows.get(window, self.published.get(window, (0,))[-1]) + scan.amount


@answer("13.9", variant="keeps a running total only for windows with unpublished events")
def on_watermark(self):
    for window in [window for window in self.windows if window <= self.mark]:
        total = self.windows.pop(window)
        if self.published.get(window, ())[-1:] != (total,):
            self.publish(window, total)
