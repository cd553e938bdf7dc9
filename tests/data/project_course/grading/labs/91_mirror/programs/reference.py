"""The reference solution of lab 91."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

from given import Add, Sum

from labkit import Node, message

INITIAL = {}
for key in ("total",):
    INITIAL[key] = 0


class Action(Enum):
    STORE = 1
    FETCH = 2


@message
class Copy:
    action: Action
    total: int


@dataclass
class Account:
    total: int


def added(account, amount):
    return Account(account.total + amount)


class Server(Node):
    def on_start(self):
        self.account = Account(INITIAL["total"])
        self.tell_mirror(Action.FETCH)

    def tell_mirror(self, action):
        for peer in self.peers:
            self.send(peer, Copy(action, self.account.total))

    def on_message(self, source, message):
        if isinstance(message, Add):
            self.account = added(self.account, message.amount)
            self.tell_mirror(Action.STORE)
            self.send(source, Sum(self.account.total))
        else:
            self.account = Account(max(self.account.total, message.total))


class Mirror(Node):
    def on_start(self):
        self.total = 0

    def on_message(self, source, message):
        self.total = max(self.total, message.total)
        if message.action is Action.FETCH:
            self.send(source, Copy(Action.STORE, self.total))
