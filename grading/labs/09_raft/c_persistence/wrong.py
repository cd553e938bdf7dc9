"""Lab 09, part `persistence`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer, edit

# -- 9.10 --------------------------------------------------------------------------------------


@answer(
    "9.10",
    misconception="the log is in memory",
    rejected_by="promises_come_back",
)
def on_start(self):
    LogRaft.on_start(self)


@answer(
    "9.10",
    misconception="what is on the disk is committed",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.commit_index = len(self.log)


@answer(
    "9.10",
    misconception="what was applied is applied",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.last_applied = len(self.log)
    self.commit_index = len(self.log)


@answer(
    "9.10",
    misconception="the book is the log",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.book = [entry.command for entry in self.log]


@answer(
    "9.10",
    misconception="a vote is old news after a crash",
    rejected_by="promises_come_back",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.voted_for = None


@answer(
    "9.10",
    misconception="the term is that of the last entry",
    rejected_by="promises_come_back",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.current_term = self.last_log_term


@answer(
    "9.10",
    misconception="a crash begins a new term",
    rejected_by="promises_come_back",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.current_term += 1
    self.voted_for = None


@answer(
    "9.10",
    misconception="whoever voted for itself led",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    if self.voted_for == self.id:
        self.role, self.leader_id = Role.LEADER, self.id


@answer(
    "9.10",
    misconception="the vote of the last election counts on",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    if self.voted_for == self.id:
        self.votes = {self.id}


@answer(
    "9.10",
    misconception="everything that was saved is restored",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.commit_index = self.storage.get("commit_index", 0)
    self.role = self.storage.get("role", Role.FOLLOWER)


@answer(
    "9.10",
    misconception="who comes back asks at once",
    rejected_by="boots_quietly",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.stand_for_election()


@answer(
    "9.10",
    misconception="the timer goes on by itself",
    rejected_by="boots_quietly",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.cancel_timer("election")


@answer(
    "9.10",
    misconception="there has always been a term",
    rejected_by="first_boot",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    self.current_term = self.storage.get("current_term", 1)


@answer(
    "9.10",
    misconception="only committed entries are worth keeping",
    rejected_by="promises_come_back",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())[: self.storage.get("commit_index", 0)]


# -- 9.11 --------------------------------------------------------------------------------------


@answer(
    "9.11",
    misconception="answer first, write when there is time",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    LogRaft.send(self, peer, message)
    promised = {"current_term": self.current_term, "voted_for": self.voted_for, "log": self.log}
    if any(self.storage.get(name) != value for name, value in promised.items()):
        self.storage.save(**promised)


@answer(
    "9.11",
    misconception="term and vote are enough",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="only answers promise something",
    rejected_by="leader_saves_first",
)
def send(self, peer, message):
    if isinstance(message, (AppendEntriesReply, RequestVoteReply)):
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="only what carries entries promises them",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    if isinstance(message, AppendEntries) and message.entries:
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="to be safe, write every time",
    rejected_by="saves_nothing_twice",
)
def send(self, peer, message):
    promised = {"current_term": self.current_term, "voted_for": self.voted_for, "log": self.log}
    self.storage.save(**promised)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="only what is new is written",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    known = len(self.storage.get("log", ()))
    if len(self.log) != known:
        self.storage.save(log=self.log[known:])
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="a log only grows",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    if len(self.log) > len(self.storage.get("log", ())):
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="a log that is as long as before is as before",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    if len(self.log) != len(self.storage.get("log", ())):
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="the name does not matter",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    if self.storage.get("entries") != self.log:
        self.storage.save(entries=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="a leader need not write, its followers do",
    rejected_by="leader_saves_first",
)
def send(self, peer, message):
    promised = {"current_term": self.current_term, "voted_for": self.voted_for, "log": self.log}
    if self.role is not Role.LEADER and any(self.storage.get(name) != value for name, value in promised.items()):
        self.storage.save(**promised)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="only committed entries are worth a write",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    log = self.log[: self.commit_index]
    if self.storage.get("log", ()) != log:
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="nothing new, nothing to send",
    rejected_by="writes_once",
)
def send(self, peer, message):
    promised = {"current_term": self.current_term, "voted_for": self.voted_for, "log": self.log}
    if any(self.storage.get(name) != value for name, value in promised.items()):
        self.storage.save(**promised)
        LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="one after the other",
    rejected_by="writes_once",
)
def send(self, peer, message):
    promised = {"current_term": self.current_term, "voted_for": self.voted_for, "log": self.log}
    for name, value in promised.items():
        if self.storage.get(name, self) != value:
            self.storage.save(**{name: value})
            self.storage.save(**promised)
    LogRaft.send(self, peer, message)


@answer("9.11", misconception="a log whose last entry is the same is the same", rejected_by="leader_saves_first")
def send(self, peer, message):
    names = ("current_term", "voted_for")
    told = [getattr(self, name) for name in names] != [self.storage.get(name) for name in names]
    if told or self.log[-1:] != self.storage.get("log", ())[-1:]:
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer("9.10", misconception="a log is a list", rejected_by="promises_come_back")
def on_start(self):
    LogRaft.on_start(self)
    self.log = list(self.storage.get("log", ()))


@answer("9.11", misconception="a refusal promises nothing", rejected_by="leader_saves_first")
def send(self, peer, message):
    names = ("current_term", "voted_for", "log")
    now = {name: getattr(self, name) for name in names}
    if getattr(message, "success", True) and any(self.storage.get(name) != now[name] for name in names):
        self.storage.save(**now)
    LogRaft.send(self, peer, message)


@answer("9.10", misconception="who comes back has waited long enough", rejected_by="boots_quietly")
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log", ())
    if self.log:
        self.set_timer("election", 0, ELECTION_MS[0])


@answer("9.11", misconception="tills are promised nothing", rejected_by="leader_saves_first")
def send(self, peer, message):
    mine = {name: getattr(self, name) for name in ("current_term", "voted_for", "log")}
    if peer in self.peers and any(self.storage.get(name) != value for name, value in mine.items()):
        self.storage.save(**mine)
    LogRaft.send(self, peer, message)


@answer("9.11", misconception="terms and votes are saved elsewhere", rejected_by="terms_and_votes_are_saved")
def send(self, peer, message):
    if self.storage.get("log", ()) != self.log:
        self.storage.save(log=self.log)
    LogRaft.send(self, peer, message)


@answer("9.11", misconception="one save for each thing", rejected_by="terms_and_votes_are_saved")
def send(self, peer, message):
    for name, first in (("current_term", 0), ("voted_for", None), ("log", ())):
        if self.storage.get(name, first) != getattr(self, name):
            self.storage.save(**{name: getattr(self, name)})
    LogRaft.send(self, peer, message)


@answer("9.11", misconception="what is new is always in the log", rejected_by="terms_and_votes_are_saved")
def send(self, peer, message):
    if self.storage.get("log", ()) != self.log:
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer("9.11", misconception="who asks for a vote promises nothing", rejected_by="leader_saves_first")
def send(self, peer, message):
    mine = {name: getattr(self, name) for name in ("current_term", "voted_for", "log")}
    is_question = isinstance(message, RequestVote)
    if not is_question and any(self.storage.get(name) != value for name, value in mine.items()):
        self.storage.save(**mine)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="what is on the disk is noted beside it, where others save as well: two saves for one vote",
    rejected_by="saves_nothing_twice",
)
def send(self, peer, message):
    promised = self.current_term, self.voted_for, self.log
    if getattr(self, "saved", None) != promised:
        self.saved = promised
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.10",
    misconception="a disk without a log belongs to a new node",
    rejected_by="first_boot",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log = self.storage.get("log")
    if self.log is None:
        self.current_term, self.voted_for, self.log = 0, None, ()


@answer(
    "9.10",
    misconception="the state machine starts as a tuple, like the log",
    rejected_by="all_else_begins_anew",
)
def on_start(self):
    LogRaft.on_start(self)
    self.log, self.book = self.storage.get("log", ()), ()


@answer(
    "9.11",
    misconception="the term never changes without the vote or the log",
    rejected_by="terms_and_votes_are_saved",
)
def send(self, peer, message):
    if (self.storage.get("voted_for"), self.storage.get("log")) != (self.voted_for, self.log):
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="an empty log on disk has not been saved yet",
    rejected_by="saves_nothing_twice",
)
def send(self, peer, message):
    state = dict(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    if not self.storage.get("log") or any(self.storage.get(name) != value for name, value in state.items()):
        self.storage.save(**state)
    LogRaft.send(self, peer, message)


@answer(
    "9.11",
    misconception="logs with the same commands are equal",
    rejected_by="follower_saves_first",
)
def send(self, peer, message):
    disk = self.storage.get("current_term", 0), self.storage.get("voted_for"), [e.command for e in self.storage.get("log", ())]
    if disk != (self.current_term, self.voted_for, [e.command for e in self.log]):
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for, log=self.log)
    LogRaft.send(self, peer, message)


edit(
    "9.10",
    misconception="an empty log is an empty list",
    rejected_by="first_boot",
    replace=[('"log", ())', '"log", [])')],
)
