"""Lab 24: wrong answers that take a shortcut for a write that seems to change nothing."""

from grading.authoring.answers import bug

bug(
    "24.4",
    misconception="a put of the current value needs no backup",
    rejected_by="no_split_brain",
    edits={
        "reference": [
            (
                "        if self.view.backup is None or not",
                '        unchanged = request.command.f == "put" and self.store.data.get(request.command.key) == request.command.value\n'
                "        if unchanged and not self.log:\n"
                "            self.send(request.client, self.execute(request))\n"
                "            return\n"
                "        if self.view.backup is None or not",
            )
        ],
        "one_at_a_time": [
            (
                "            elif self.view.backup is None:\n",
                '            elif request.command.f == "put" and self.store.data.get(request.command.key) == request.command.value:\n'
                "                self.send(request.client, self.execute(request))\n"
                "                self.executed -= 1\n"
                "            elif self.view.backup is None:\n",
            )
        ],
    },
)
bug(
    "24.4",
    misconception="an empty append needs no backup",
    rejected_by="no_split_brain",
    edits={
        "reference": [
            (
                "        if self.view.backup is None or not",
                '        unchanged = request.command.f == "append" and not request.command.value and request.command.key in self.store.data\n'
                "        if unchanged and not self.log:\n"
                "            self.send(request.client, self.execute(request))\n"
                "            return\n"
                "        if self.view.backup is None or not",
            )
        ],
        "one_at_a_time": [
            (
                "            elif self.view.backup is None:\n",
                '            elif request.command.f == "append" and not request.command.value and request.command.key in self.store.data:\n'
                "                self.send(request.client, self.execute(request))\n"
                "                self.executed -= 1\n"
                "            elif self.view.backup is None:\n",
            )
        ],
    },
)
bug(
    "24.1",
    misconception="a put of the current value needs no session entry",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "        if self.is_new(request):\n",
                '        if request.command.f == "put" and self.store.data.get(request.command.key) == request.command.value:\n'
                "            return Reply(request.sequence, None)\n"
                "        if self.is_new(request):\n",
            )
        ],
        "one_at_a_time": [
            (
                "        self.executed += 1\n",
                "        self.executed += 1\n"
                '        if request.command.f == "put" and self.store.data.get(request.command.key) == request.command.value:\n'
                "            return Reply(request.sequence, None)\n",
            )
        ],
    },
)
bug(
    "24.2",
    misconception="the backup need not record a put of the current value",
    rejected_by="exactly_once_across_failover",
    edits={
        "reference": [
            (
                "        if self.is_new(request):\n",
                '        if self.view.backup == self.me and request.command.f == "put" and self.store.data.get(request.command.key) == request.command.value:\n'
                "            return Reply(request.sequence, None)\n"
                "        if self.is_new(request):\n",
            )
        ],
        "one_at_a_time": [
            (
                "        self.executed += 1\n",
                "        self.executed += 1\n"
                '        if self.view.backup == self.me and request.command.f == "put" and self.store.data.get(request.command.key) == request.command.value:\n'
                "            return Reply(request.sequence, None)\n",
            )
        ],
    },
)
