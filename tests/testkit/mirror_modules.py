"""Test support for lab 91: its reference solution, split into several files."""

from tests.testkit.mirror import FILE

PROTOCOL = """\
from __future__ import annotations

from enum import Enum

from labkit import message


class Action(Enum):
    STORE = 1
    FETCH = 2


@message
class Copy:
    action: Action
    total: int
"""
ACCOUNTS = """\
from dataclasses import dataclass

INITIAL = {}
for key in ("total",):
    INITIAL[key] = 0


@dataclass
class Account:
    total: int


def added(account, amount):
    return Account(account.total + amount)
"""
NODES = """\
import protocol
from accounts import INITIAL, Account, added
from given import Add, Sum
from labkit import Node


class Server(Node):
    def on_start(self):
        self.account = Account(INITIAL["total"])
        self.tell_mirror(protocol.Action.FETCH)

    def tell_mirror(self, action):
        for peer in self.peers:
            self.send(peer, protocol.Copy(action, self.account.total))

    def on_message(self, source, message):
        if isinstance(message, Add):
            self.account = added(self.account, message.amount)
            self.tell_mirror(protocol.Action.STORE)
            self.send(source, Sum(self.account.total))
        else:
            self.account = Account(max(self.account.total, message.total))


class Mirror(Node):
    def on_start(self):
        self.total = 0

    def on_message(self, source, message):
        self.total = max(self.total, message.total)
        if message.action is protocol.Action.FETCH:
            self.send(source, protocol.Copy(protocol.Action.STORE, self.total))
"""
MODULES = {"accounts.py": ACCOUNTS, "protocol.py": PROTOCOL}
PROGRAM = {FILE: NODES, **MODULES}
FROM_ACCOUNTS = "from accounts import INITIAL, Account, added\n"
ADDITION = "    return Account(account.total + amount)\n"


def with_addition(statement, top=""):
    """Return the program with `statement` at the start of ``added``, and `top` at the end of its module."""
    return PROGRAM | {"accounts.py": ACCOUNTS.replace(ADDITION, f"    {statement}\n{ADDITION}") + top}


def _qualified(prefix):
    body = NODES.replace(FROM_ACCOUNTS, "")
    for name in ("INITIAL[", "Account(", "added("):
        body = body.replace(name, f"{prefix}.{name}")
    return body


# Correct programs, each of which uses another feature of Python's imports.
STYLES = {
    "plain": PROGRAM,
    "alias": PROGRAM | {FILE: "import accounts as a\n" + _qualified("a")},
    "star": PROGRAM | {FILE: NODES.replace(FROM_ACCOUNTS, "from accounts import *\n")},
    "in functions": PROGRAM
    | {
        FILE: NODES.replace("import protocol\n", "")
        .replace("):\n        ", "):\n        import protocol\n        ")
        .replace("if isinstance(message, Add):\n        import protocol\n", "if isinstance(message, Add):\n")
        .replace("in self.peers:\n        import protocol\n", "in self.peers:\n")
    },
    "try": PROGRAM
    | {
        FILE: NODES.replace(FROM_ACCOUNTS, "")
        + f"try:\n    import not_installed\nexcept ImportError:\n    {FROM_ACCOUNTS}"
    },
    "type checking": with_addition(
        "pass", "from typing import TYPE_CHECKING\nif TYPE_CHECKING:\n    from mirror import Server\n"
    ),
    "cycle": with_addition("amount *= protocol.ONE", "import protocol\n")
    | {"protocol.py": PROTOCOL + "import accounts\nONE = 1\n"},
    "imports the main file": with_addition("amount *= mirror.ONE", "import mirror\n")
    | {FILE: NODES + "ONE = 1\n"},
    "called at the top level": with_addition(
        "amount *= FACTORS[0]", "FACTORS = []\nregister = FACTORS.append\n"
    )
    | {FILE: NODES + "from accounts import register\nregister(1)\n"},
    "same names": with_addition("amount *= ONE", "ONE = 1\n")
    | {"protocol.py": PROTOCOL + "ONE = 2\nINITIAL = None\n", FILE: NODES + "ONE = 3\n"},
    "base class": MODULES
    | {
        "base.py": NODES.replace("Server", "Base"),
        FILE: "from base import Base, Mirror\nclass Server(Base): 'Inherits everything.'\n",
    },
    "required class": MODULES | {"nodes.py": NODES, FILE: "from nodes import Mirror, Server\n"},
    "required class by star": MODULES | {"nodes.py": NODES, FILE: "from nodes import *\n"},
    "main blocks": {
        name: text + 'if __name__ == "__main__":\n    import test_mirror\n    raise SystemExit\n'
        for name, text in PROGRAM.items()
    },
    "BOM and CRLF": {name: "\ufeff" + text.replace("\n", "\r\n") for name, text in PROGRAM.items()},
    "empty module": PROGRAM | {FILE: NODES + "import empty\n", "empty.py": ""},
}
