"""Translate a search's schedule into one that a run can replay, if its messages contain operation ids.

A run numbers operations in order of invocation. A search fixes their ids in advance, because a client's steps
must not depend on the other clients.
"""

from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import replace
from typing import Any

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.model_checker.actor import Actor


def with_ids_of_run(members: Sequence[Actor], schedule: Sequence[ScheduleStep]) -> Iterator[ScheduleStep]:
    """Take each step under both numberings, and pair the messages and timers that result."""
    invokers = [step.node for step in schedule if step.kind == "invoke"]
    in_search = {member.id: member for member in members}
    in_run = {member.id: copy(member) for member in members}
    for member in in_run.values():
        member.operation_ids = [number for number, client in enumerate(invokers) if client == member.id]

    states: dict[Actor, Any] = {}
    counterparts: dict[ScheduleStep, Any] = {}

    def enabled_by(actor: Actor, step: ScheduleStep) -> Iterator[ScheduleStep]:
        if step.kind == "timer" and step.data not in states[actor].timers:
            return  # the protocol depends on the values of the ids, so the two runs have diverged
        states[actor], effects = actor.run(states.get(actor), step)
        for effect in effects:
            if effect[0] == "send":
                _, destination, message = effect
                yield ScheduleStep("deliver", destination, actor.id, message)
            elif effect[0] == "set_timer":
                yield ScheduleStep("timer", actor.id, data=effect[1])

    boots = [ScheduleStep("start", member.id) for member in members]
    for index, step in enumerate([*boots, *schedule]):
        translated = replace(counterparts.get(replace(step, cut=None), step), cut=step.cut)
        originals = list(enabled_by(in_search[step.node], step))
        translations = list(enabled_by(in_run[step.node], translated))
        counterparts.update(zip(originals, translations, strict=False))
        if index >= len(boots):
            yield translated
