"""Lab 13, part windows: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer

KEPT = ("positions", "newest", "windows", "published", "too_late")

# -- 13.8 ------------------------------------------------------------------------------------------


@answer("13.8", misconception="newest clock wins", rejected_by="waits_for_the_slowest")
def watermark(self):
    return max(self.mark, max(self.newest.values()) - self.patience)


@answer("13.8", misconception="waiting for the silent", rejected_by="leaves_out_the_idle")
def watermark(self):
    return max(self.mark, min(self.newest.values()) - self.patience)


@answer("13.8", misconception="as far as they are now", rejected_by="watermark_never_falls")
def watermark(self):
    awake = [self.newest[depot] for depot in self.peers if depot not in self.idle]
    return min(awake) - self.patience if awake else self.mark


@answer("13.8", misconception="who is patient has no hurry to be patient", rejected_by="waits_for_the_slowest")
def watermark(self):
    awake = [self.newest[depot] for depot in self.peers if depot not in self.idle]
    return max([self.mark, min(awake)]) if awake else self.mark


@answer("13.8", misconception="patience with what it said itself", rejected_by="waits_for_the_slowest")
def watermark(self):
    awake = [self.newest[depot] for depot in self.peers if depot not in self.idle]
    return max(self.mark, min(awake, default=self.mark)) - self.patience


@answer("13.8", misconception="who has said nothing yet does not count", rejected_by="waits_for_the_slowest")
def watermark(self):
    awake = [minute for depot, minute in self.newest.items() if minute > 0 and depot not in self.idle]
    return max(self.mark, min(awake) - self.patience) if awake else self.mark


@answer("13.8", misconception="somebody is always awake", rejected_by="watermark_never_falls")
def watermark(self):
    return max(self.mark, min(self.newest[depot] for depot in self.peers if depot not in self.idle) - self.patience)


@answer("13.8", misconception="while one sleeps, time stands still", rejected_by="leaves_out_the_idle")
def watermark(self):
    if self.idle:
        return self.mark
    return max(self.mark, min(self.newest.values()) - self.patience)


@answer("13.8", misconception="one step at a time", rejected_by="waits_for_the_slowest")
def watermark(self):
    awake = [self.newest[depot] for depot in self.peers if depot not in self.idle]
    return self.mark + 1 if awake and min(awake) - self.patience > self.mark else self.mark


@answer("13.8", misconception="patience is for the idle", rejected_by="leaves_out_the_idle")
def watermark(self):
    minutes = [minute + self.patience * (depot in self.idle) for depot, minute in self.newest.items()]
    return max(self.mark, min(minutes) - self.patience)


# -- 13.9 ------------------------------------------------------------------------------------------


@answer("13.9", misconception="too late, never mind", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window <= self.lateness:
            self.windows[window] = self.windows.get(window, 0) + scan.amount
            if window in self.published:
                self.publish(window, self.windows[window])


@answer("13.9", misconception="closed is closed", rejected_by="corrects_for_the_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if window <= self.mark:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        else:
            self.windows[window] = self.windows.get(window, 0) + scan.amount


@answer("13.9", misconception="a minute has one hour", rejected_by="publishes_when_it_is_over")
def on_event(self, scan):
    window = windows_of(scan.minute)[0]
    if self.mark - window > self.lateness:
        self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        return
    self.windows[window] = self.windows.get(window, 0) + scan.amount
    if window in self.published:
        self.publish(window, self.windows[window])


@answer("13.9", misconception="too late for one, too late for all", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            return
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="a correction is what is new", rejected_by="corrects_for_the_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, scan.amount)


@answer("13.9", misconception="it is never too late", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="late is measured from the scan", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - scan.minute > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="twenty minutes past is too late already", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window >= self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="late is measured by the newest report", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if max(self.newest.values()) - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="counted is enough, nobody has to be told", rejected_by="corrects_for_the_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        else:
            self.windows[window] = self.windows.get(window, 0) + scan.amount


@answer("13.9", misconception="better in both than in none", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="a scan is a parcel", rejected_by="publishes_when_it_is_over")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + 1
            continue
        self.windows[window] = self.windows.get(window, 0) + 1
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="only one can be too late", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="tell everybody at once", rejected_by="publishes_when_it_is_over")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        self.publish(window, self.windows[window])


@answer("13.9", misconception="say it again each time", rejected_by="publishes_when_it_is_over")
def on_watermark(self):
    for window, total in self.windows.items():
        if window <= self.mark:
            self.publish(window, total)


@answer("13.9", misconception="one window at a time", rejected_by="publishes_when_it_is_over")
def on_watermark(self):
    for window, total in sorted(self.windows.items()):
        if window <= self.mark and window not in self.published:
            self.publish(window, total)
            return


@answer("13.9", misconception="the watermark stops at every window", rejected_by="publishes_when_it_is_over")
def on_watermark(self):
    if self.mark in self.windows and self.mark not in self.published:
        self.publish(self.mark, self.windows[self.mark])


@answer("13.9", misconception="what is published can be forgotten", rejected_by="corrects_for_the_late")
def on_watermark(self):
    for window in sorted(self.windows):
        if window <= self.mark and window not in self.published:
            self.publish(window, self.windows.pop(window))


@answer("13.9", misconception="reached is not passed", rejected_by="publishes_when_it_is_over")
def on_watermark(self):
    for window, total in self.windows.items():
        if window < self.mark and window not in self.published:
            self.publish(window, total)


@answer("13.9", misconception="lateness is more patience", rejected_by="publishes_when_it_is_over")
def on_watermark(self):
    for window, total in self.windows.items():
        if window + self.lateness <= self.mark and window not in self.published:
            self.publish(window, total)


# -- 13.10 -----------------------------------------------------------------------------------------


@answer("13.10", misconception="two moments", rejected_by="keeps_one_moment")
def snapshot(self):
    self.storage.save(positions=flat(self.positions), newest=flat(self.newest), mark=self.mark)
    self.storage.save(windows=flat(self.windows), published=flat(self.published), too_late=flat(self.too_late))


@answer("13.10", misconception="two moments, the work first", rejected_by="keeps_one_moment")
def snapshot(self):
    self.storage.save(windows=flat(self.windows), published=flat(self.published), too_late=flat(self.too_late))
    self.storage.save(positions=flat(self.positions), newest=flat(self.newest), mark=self.mark)


@answer("13.10", misconception="one save for each, in a loop", rejected_by="keeps_one_moment")
def snapshot(self):
    self.storage.save(mark=self.mark)
    for name in KEPT:
        self.storage.save(**{name: flat(getattr(self, name))})


@answer("13.10", misconception="the place in the log is all one needs", rejected_by="comes_back")
def snapshot(self):
    self.storage.save(positions=flat(self.positions))


@answer("13.10", misconception="windows are enough", rejected_by="comes_back")
def snapshot(self):
    self.storage.save(windows=flat(self.windows), published=flat(self.published), too_late=flat(self.too_late))


@answer("13.10", misconception="the watermark comes back by itself", rejected_by="comes_back")
def snapshot(self):
    self.storage.save(**{name: flat(getattr(self, name)) for name in KEPT})


@answer("13.10", misconception="the newest minutes come back by themselves", rejected_by="comes_back")
def snapshot(self):
    self.storage.save(mark=self.mark, **{name: flat(getattr(self, name)) for name in KEPT if name != "newest"})


@answer("13.10", misconception="what is published is out of the house", rejected_by="comes_back")
def snapshot(self):
    self.storage.save(mark=self.mark, **{name: flat(getattr(self, name)) for name in KEPT if name != "published"})


@answer("13.10", misconception="too late is too late to keep", rejected_by="comes_back")
def snapshot(self):
    self.storage.save(mark=self.mark, **{name: flat(getattr(self, name)) for name in KEPT if name != "too_late"})


@answer("13.10", misconception="keep it when there is a result", rejected_by="comes_back")
def snapshot(self):
    if len(self.published) > len(self.storage.get("published", ())):
        self.storage.save(mark=self.mark, **{name: flat(getattr(self, name)) for name in KEPT})


@answer("13.10", misconception="there is always a snapshot", rejected_by="comes_back")
def restore(self):
    self.mark = self.storage.get("mark")
    for name in KEPT:
        setattr(self, name, dict(self.storage.get(name)))


@answer("13.10", misconception="at the first start there is an empty one", rejected_by="comes_back")
def restore(self):
    self.mark = self.storage.get("mark", 0)
    for name in KEPT:
        setattr(self, name, dict(self.storage.get(name, ())))


@answer("13.10", misconception="the watermark can be worked out again", rejected_by="comes_back")
def restore(self):
    for name in KEPT:
        getattr(self, name).update(self.storage.get(name, ()))
    self.mark = self.watermark()


@answer("13.10", misconception="what comes back is a map", rejected_by="comes_back")
def restore(self):
    self.mark = self.storage.get("mark", 0)
    for name in KEPT:
        setattr(self, name, self.storage.get(name, getattr(self, name)))


@answer("13.10", misconception="kept, and never looked at", rejected_by="comes_back")
def restore(self):
    pass


@answer("13.8", misconception="patience is five minutes", rejected_by="watermark_never_falls")
def watermark(self) -> int:
    told = [self.newest[depot] - PATIENCE_MINUTES for depot in self.peers if depot not in self.idle]
    return max(self.mark, min(told)) if told else self.mark


@answer("13.8", misconception="I keep my own highest mark", rejected_by="watermark_never_falls")
def watermark(self) -> int:
    highest = getattr(self, "_highest", 0)
    awake = [self.newest[depot] for depot in self.peers if depot not in self.idle]
    if awake:
        highest = max(highest, min(awake) - self.patience)
    self._highest = highest
    return highest


@answer("13.9", misconception="too late counts twice", rejected_by="counts_the_too_late")
def on_event(self, scan: Scan) -> None:
    for window in windows_of(scan.minute):
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if self.mark > window + self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        elif window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="my own sums are the sums", rejected_by="corrects_for_the_late")
def on_event(self, scan: Scan) -> None:
    if not hasattr(self, "_counted"):
        self._counted = {}
    for window in windows_of(scan.minute):
        if self.mark > window + self.lateness:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
        else:
            self._counted[window] = self._counted.get(window, 0) + scan.amount
            self.windows[window] = self._counted[window]
            if window in self.published:
                self.publish(window, self.windows[window])


@answer("13.9", misconception="I know what I have closed", rejected_by="corrects_for_the_late")
def on_watermark(self) -> None:
    if not hasattr(self, "_closed"):
        self._closed = set()
    for window, total in self.windows.items():
        if window <= self.mark and window not in self._closed:
            self._closed.add(window)
            self.publish(window, total)


@answer("13.10", misconception="the mark is another matter", rejected_by="keeps_one_moment", variant="the mark is another matter")
def snapshot(self) -> None:
    names = ("positions", "newest", "windows", "published", "too_late")
    self.storage.save(**{name: flat(getattr(self, name)) for name in names})
    self.storage.save(mark=self.mark)


@answer("13.10", misconception="the mark is another matter", rejected_by="keeps_one_moment", variant="the mark is another matter")
def restore(self) -> None:
    for name in ("positions", "newest", "windows", "published", "too_late"):
        getattr(self, name).update(self.storage.get(name, ()))
    self.mark = self.storage.get("mark", self.mark)


@answer("13.9", misconception="uses the default lateness", rejected_by="counts_the_too_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        if self.mark - window > LATENESS_MINUTES:
            self.too_late[window] = self.too_late.get(window, 0) + scan.amount
            continue
        self.windows[window] = self.windows.get(window, 0) + scan.amount
        if window in self.published:
            self.publish(window, self.windows[window])


@answer("13.9", misconception="does not publish a total of 0", rejected_by="publishes_when_it_is_over")
def on_watermark(self):
    for window, total in self.windows.items():
        if total and window <= self.mark and window not in self.published:
            self.publish(window, total)


@answer("13.9", variant="drops a correction when the same batch makes the window final", misconception="a final window needs no correction", rejected_by="corrects_for_the_late")
def on_event(self, scan):
    for window in windows_of(scan.minute):
        totals = self.too_late if self.mark > window + self.lateness else self.windows
        totals[window] = totals.get(window, 0) + scan.amount


@answer("13.9", variant="drops a correction when the same batch makes the window final", misconception="a final window needs no correction", rejected_by="corrects_for_the_late")
def on_watermark(self):
    for window, total in self.windows.items():
        results = self.published.get(window, ())
        is_final = results and self.mark > window + self.lateness
        if window <= self.mark and not is_final and results[-1:] != (total,):
            self.publish(window, total)
