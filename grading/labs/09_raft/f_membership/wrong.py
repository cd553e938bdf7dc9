"""Lab 09, part `membership`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 9.17 --------------------------------------------------------------------------------------


@answer(
    "9.17",
    misconception="a list is in force when it is committed",
    rejected_by="last_entry_is_in_force",
)
def configuration(self):
    for entry in reversed(self.log[: self.commit_index]):
        if members_in(entry) is not None:
            return members_in(entry)
    return self.first_members


@answer(
    "9.17",
    misconception="the first list in the log counts",
    rejected_by="last_entry_is_in_force",
)
def configuration(self):
    for entry in self.log:
        if members_in(entry) is not None:
            return members_in(entry)
    return self.first_members


@answer(
    "9.17",
    misconception="only the last entry can be a list",
    rejected_by="last_entry_is_in_force",
)
def configuration(self):
    members = members_in(self.log[-1]) if self.log else None
    return self.first_members if members is None else members


@answer(
    "9.17",
    misconception="the longest list is the newest",
    rejected_by="last_entry_is_in_force",
)
def configuration(self):
    lists = [members_in(entry) for entry in self.log if members_in(entry) is not None]
    return max((self.first_members, *lists), key=len)


@answer(
    "9.17",
    misconception="members are all that were ever named",
    rejected_by="last_entry_is_in_force",
)
def configuration(self):
    names = set(self.first_members)
    for entry in self.log:
        names |= set(members_in(entry) or ())
    return tuple(sorted(names))


@answer(
    "9.17",
    misconception="whoever asks is a member",
    rejected_by="first_members",
)
def configuration(self):
    for entry in reversed(self.log):
        if members_in(entry) is not None:
            return members_in(entry)
    return self.everyone


@answer(
    "9.17",
    misconception="what was seen once can be kept",
    rejected_by="falls_back",
)
def configuration(self):
    for entry in reversed(self.log):
        if members_in(entry) is not None:
            self.newest = members_in(entry)
            break
    return getattr(self, "newest", self.first_members)


@answer(
    "9.17",
    misconception="the list is read at boot",
    rejected_by="in_force_when_it_arrives",
)
def configuration(self):
    if not hasattr(self, "log"):
        return self.first_members
    if not hasattr(self, "members"):
        lists = [members_in(entry) for entry in self.log if members_in(entry) is not None]
        self.members = lists[-1] if lists else self.first_members
    return self.members


@answer(
    "9.17",
    misconception="without an entry nobody is a member",
    rejected_by="first_members",
)
def configuration(self):
    return next((members_in(entry) for entry in reversed(self.log) if members_in(entry)), ())


@answer("9.17", misconception="I am a member, whatever the list says", rejected_by="removed_is_removed")
def configuration(self):
    for entry in reversed(self.log):
        members = members_in(entry)
        if members is not None:
            return members if self.id in members else (*members, self.id)
    return self.first_members


# -- 9.18 --------------------------------------------------------------------------------------


@answer("9.18", misconception="whoever has it counts", rejected_by="strangers_do_not_count")
def is_majority(self, nodes):
    return 2 * len(nodes) > len(self.configuration())


@answer(
    "9.18",
    misconception="a leader is always one of them",
    rejected_by="does_not_count_itself",
)
def is_majority(self, nodes):
    members = {*self.configuration(), self.id}
    return 2 * len(members & set(nodes)) > len(members)


@answer(
    "9.18",
    misconception="this node counts, and the others by the list",
    rejected_by="does_not_count_itself",
)
def is_majority(self, nodes):
    others = [peer for peer in self.peers if peer in nodes]
    return 2 * (len(others) + 1) > len(self.configuration())


@answer(
    "9.18",
    misconception="a majority of all nodes there are",
    rejected_by="majority_elects",
)
def is_majority(self, nodes):
    return 2 * len(set(nodes) & set(self.configuration())) > len(self.everyone)


@answer(
    "9.18",
    misconception="a majority of those at the start",
    rejected_by="majority_elects",
)
def is_majority(self, nodes):
    return 2 * len(set(nodes) & set(self.configuration())) > len(self.first_members)


@answer(
    "9.18",
    misconception="a majority of those who are members by both lists",
    rejected_by="majority_elects",
)
def is_majority(self, nodes):
    members = set(self.configuration()) & set(self.first_members)
    return 2 * len(members & set(nodes)) > len(members)


@answer("9.18", misconception="half of them is enough", rejected_by="majority_elects")
def is_majority(self, nodes):
    members = set(self.configuration())
    return 2 * len(members & set(nodes)) >= len(members)


@answer("9.18", misconception="a majority of the others", rejected_by="majority_elects")
def is_majority(self, nodes):
    return 2 * len(set(self.peers) & set(nodes)) > len(self.peers)


@answer(
    "9.18",
    misconception="one member is enough",
    rejected_by="safe_while_members_change",
)
def is_majority(self, nodes):
    return bool(set(self.configuration()) & set(nodes))


@answer(
    "9.18",
    misconception="one member needs nobody's vote",
    rejected_by="does_not_count_itself",
)
def is_majority(self, nodes):
    members = set(self.configuration())
    return len(members) == 1 or 2 * len(members & set(nodes)) > len(members)


# -- 9.19 --------------------------------------------------------------------------------------


@answer(
    "9.19",
    misconception="what was right in 2014 is right",
    rejected_by="first_an_entry_of_its_own",
)
def may_change(self, members):
    return not self.changes_pending() and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="an entry of its own term in the log is enough",
    rejected_by="first_an_entry_of_its_own",
)
def may_change(self, members):
    has_own = self.last_log_term == self.current_term
    return has_own and not self.changes_pending() and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="something committed is enough",
    rejected_by="first_an_entry_of_its_own",
)
def may_change(self, members):
    has_any = self.commit_index > 0
    return has_any and not self.changes_pending() and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="any list may follow any other",
    rejected_by="one_at_a_time",
)
def may_change(self, members):
    return self.term_at(self.commit_index) == self.current_term and not self.changes_pending()


@answer(
    "9.19",
    misconception="one more or one less is a matter of length",
    rejected_by="one_at_a_time",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    by_one = abs(len(members) - len(self.configuration())) == 1
    return has_own and by_one and not self.changes_pending()


@answer(
    "9.19",
    misconception="one may be replaced by another",
    rejected_by="one_at_a_time",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    new = set(members) - set(self.configuration())
    gone = set(self.configuration()) - set(members)
    return has_own and not self.changes_pending() and max(len(new), len(gone)) == 1


@answer(
    "9.19",
    misconception="members can only be added",
    rejected_by="one_at_a_time",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    return has_own and not self.changes_pending() and len(set(members) - set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="a second change may begin while the first is under way",
    rejected_by="one_after_the_other",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    return has_own and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="all of the log must be committed",
    rejected_by="one_after_the_other",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    is_all = self.commit_index == self.last_log_index
    return has_own and is_all and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="a pending change is the last entry",
    rejected_by="one_after_the_other",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    pending = self.last_log_index > self.commit_index and members_in(self.log[-1]) is not None
    return has_own and not pending and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="a change waits until every node has everything",
    rejected_by="one_at_a_time",
)
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    is_all = all(match == self.last_log_index for match in self.match_index.values())
    return has_own and is_all and len(set(members) ^ set(self.configuration())) == 1


@answer(
    "9.19",
    misconception="who could change the members once can do so whenever it leads",
    rejected_by="first_an_entry_of_its_own",
)
def may_change(self, members):
    if self.term_at(self.commit_index) == self.current_term:
        self.__dict__["_ready"] = True
    return (self.__dict__.get("_ready", False) and not self.changes_pending()
            and len(set(members) ^ set(self.configuration())) == 1)


@answer("9.19", misconception="one node alone is no cluster", rejected_by="one_at_a_time")
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    differing = set(members) ^ set(self.configuration())
    return has_own and not self.changes_pending() and len(differing) == 1 and len(members) > 1


@answer(
    "9.17",
    misconception="the first members again are no new list",
    rejected_by="last_entry_is_in_force",
)
def configuration(self):
    for entry in reversed(self.log):
        members = members_in(entry)
        if members is not None and members != self.first_members:
            return members
    return self.first_members


@answer("9.17", misconception="an old list is out of date", rejected_by="last_entry_is_in_force")
def configuration(self):
    for entry in reversed(self.log[-BATCH_MAX:]):
        if members_in(entry) is not None:
            return members_in(entry)
    return self.first_members


@answer("9.18", misconception="strangers can be struck off the list at once", rejected_by="strangers_do_not_count")
def is_majority(self, nodes):
    members = set(self.configuration())
    nodes &= members
    return 2 * len(nodes) > len(members)


@answer("9.19", misconception="who does not answer cannot be removed", rejected_by="one_at_a_time")
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    differing = set(members) ^ set(self.configuration())
    answers = all(self.match_index.get(id) for id in differing - set(members) - {self.id})
    return has_own and answers and not self.changes_pending() and len(differing) == 1


@answer("9.19", misconception="who was removed does not come back", rejected_by="one_at_a_time")
def may_change(self, members):
    has_own = self.term_at(self.commit_index) == self.current_term
    differing = set(members) ^ set(self.configuration())
    is_back = any(self.was_removed(id) for id in differing)
    return has_own and not is_back and not self.changes_pending() and len(differing) == 1


@answer(
    "9.19",
    misconception="while a change is pending, another may start from the members before it",
    rejected_by="one_after_the_other",
)
def may_change(self, members):
    if not (hasattr(self, "settled") and self.changes_pending()):
        self.settled = self.configuration()
    has_own = self.term_at(self.commit_index) == self.current_term
    return has_own and len(set(members) ^ set(self.settled)) == 1


@answer("9.17", misconception="a node goes when that is committed, and comes at once", rejected_by="removed_is_removed")
def configuration(self):
    for index in range(self.last_log_index, 0, -1):
        members = members_in(self.log[index - 1])
        if members is not None and (self.id in members or index <= self.commit_index):
            return members
    return self.first_members


@answer("9.18", misconception="a majority of each list that is not committed", rejected_by="majority_elects")
def is_majority(self, nodes):
    lists = [members_in(entry) for entry in self.log[self.commit_index :] if members_in(entry) is not None]
    return all(2 * len(set(members) & set(nodes)) > len(members) for members in lists or [self.configuration()])


@answer(
    "9.18",
    misconception="the size of a majority is worked out once",
    rejected_by="majority_elects",
)
def is_majority(self, nodes):
    members = set(self.configuration())
    self.needed = getattr(self, "needed", len(members) // 2 + 1)
    return len(members & set(nodes)) >= self.needed


@answer(
    "9.17",
    misconception="every tuple command is a configuration",
    rejected_by="first_members",
)
def configuration(self):
    for entry in reversed(self.log):
        if isinstance(entry.command, tuple):
            return entry.command[1:]
    return self.first_members


@answer(
    "9.17",
    misconception="only appended entries need to be searched",
    rejected_by="falls_back",
)
def configuration(self):
    old, members = getattr(self, "_found", ((), self.first_members))
    searched = len(old)
    if searched >= len(self.log) and old != self.log:
        searched, members = 0, self.first_members
    for entry in self.log[searched:]:
        members = members_in(entry) or members
    self._found = self.log, members
    return members


@answer(
    "9.18",
    misconception="removed initial members still count",
    rejected_by="strangers_do_not_count",
)
def is_majority(self, nodes):
    members = set(self.configuration())
    counted = members | (set(self.first_members) - {self.id})
    return 2 * len(counted & nodes) > len(members)


@answer(
    "9.18",
    misconception="three members are always enough",
    rejected_by="strangers_do_not_count",
)
def is_majority(self, nodes):
    members = set(self.configuration())
    return len(members & nodes) >= min(3, len(members) // 2 + 1)


@answer(
    "9.19",
    misconception="a smaller configuration only needs the right size",
    rejected_by="one_at_a_time",
)
def may_change(self, members):
    if self.term_at(self.commit_index) != self.current_term or self.changes_pending():
        return False
    old, new = set(self.configuration()), set(members)
    return len(new) == len(old) + 1 and old < new or len(new) == len(old) - 1 and len(new - old) <= 1


@answer(
    "9.19",
    misconception="only an uncommitted addition blocks the next change",
    rejected_by="one_after_the_other",
)
def may_change(self, members):
    now = set(self.configuration())
    committed = [self.first_members, *filter(None, map(members_in, self.log[: self.commit_index]))][-1]
    settled = self.term_at(self.commit_index) == self.current_term and now <= set(committed)
    return settled and len(now ^ set(members)) == 1


@answer(
    "9.19",
    misconception="a pending change directly follows commit_index",
    rejected_by="one_after_the_other",
)
def may_change(self, members):
    pending = any(members_in(entry) for entry in self.entries_from(self.commit_index + 1)[:1])
    single = len(set(self.configuration()) ^ set(members)) == 1
    return single and self.term_at(self.commit_index) == self.current_term and not pending
