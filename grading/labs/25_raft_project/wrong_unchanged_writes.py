"""Lab 25: wrong answers that take a shortcut for a write that seems to change nothing."""

from grading.authoring.answers import bug

bug(
    "25.4",
    misconception="a put of the current value needs no log entry",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "        if command.sequence <= self.waiting.get",
                "        value = self.machine.read(command.key)\n"
                '        if command.f == "put" and command.value == value:\n'
                "            self.send(command.client, ClientReply(command.sequence, None))\n"
                "            return\n"
                "        if command.sequence <= self.waiting.get",
            )
        ],
        "read_index": [
            (
                '        if command.f == "get":\n',
                "        value = self.machine.read(command.key)\n"
                '        if command.f == "put" and command.value == value:\n'
                "            self.send(command.client, ClientReply(command.sequence, None))\n"
                "            return\n"
                '        if command.f == "get":\n',
            )
        ],
    },
)
bug(
    "25.4",
    misconception="an empty append needs no log entry",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "        if command.sequence <= self.waiting.get",
                "        value = self.machine.read(command.key)\n"
                '        if command.f == "append" and value and not command.value:\n'
                "            self.send(command.client, ClientReply(command.sequence, len(value)))\n"
                "            return\n"
                "        if command.sequence <= self.waiting.get",
            )
        ],
        "read_index": [
            (
                '        if command.f == "get":\n',
                "        value = self.machine.read(command.key)\n"
                '        if command.f == "append" and value and not command.value:\n'
                "            self.send(command.client, ClientReply(command.sequence, len(value)))\n"
                "            return\n"
                '        if command.f == "get":\n',
            )
        ],
    },
)
bug(
    "25.4",
    misconception="a put of the current value needs no session entry",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "        if command.sequence > sequence:",
                '        unchanged = command.f == "put" and self.machine.read(command.key) == command.value\n'
                "        if command.sequence > sequence:",
            ),
            (
                "            self.sessions[command.client] = seq",
                "            if not unchanged:\n                self.sessions[command.client] = seq",
            ),
        ],
        "read_index": [
            (
                "                result = self.machine.apply(index, command)",
                '                unchanged = command.f == "put" and self.machine.read(command.key) == command.value\n'
                "                result = self.machine.apply(index, command)",
            ),
            (
                "                self.sessions[command.client] = (",
                "                if not unchanged:\n                    self.sessions[command.client] = (",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="an empty append needs no session entry",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "            self.sessions[command.client] = seq",
                '            if command.f != "append" or command.value:\n                self.sessions[command.client] = seq',
            )
        ],
        "read_index": [
            (
                "                self.sessions[command.client] = (",
                '                if command.f != "append" or command.value:\n                    self.sessions[command.client] = (',
            )
        ],
    },
)
