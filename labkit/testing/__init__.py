"""Test a protocol: unit tests, simulations, randomized testing, model checking, verdicts and reports.

- A *check* is a function that tests one property of a program, such as "one vote per term". It passes by
  returning, and fails by raising ``CheckViolation``.
- A *verdict* is a check's result. Its *evidence* lists the tests that ran, as in "50 runs".
- A *trial* is the state of one execution of a check. ``trial()`` returns it; parameters call it `current`.
- A *budget*, such as "small", scales a check's number of runs. It is never measured in time.
- The *base seed* determines all of a trial's random choices. It is "public" in a notebook.
- A *scenario* is a function that scripts one simulated run.
- A *judge* examines a finished run, for example for linearizability, and returns a ``Violation`` or None.

``labkit.nodes``, ``loading``, ``runs`` and ``reports`` define the other terms.

Reading order:

1. Running a check: ``verdict``, ``verdicts/``, ``classification``.
2. Testing one node: ``node_harness``, ``model_based_testing``.
3. Testing a system: ``seeded_runs/``, ``rules``, ``model_checking``, ``randomized_testing``, ``directed/``.
4. Testing a lab's program on real processes: ``cluster_tests``.
5. Repeating a failure for the debugger: ``reproduce``, ``saved_runs``.
6. What a learner calls and sees: ``running/``, ``own_tests/``, ``display/``.

This module lists the names that the author of a lab needs beyond those of ``labkit``, grouped by purpose.
A lab imports only from ``labkit``, ``labkit.testing``, ``labkit.figures`` and ``labkit.consistency``. Each
name is imported on first use. Add one only if the kit, a second lab or a notebook's cell uses it too: any
other helper belongs in its lab. The names in the last group are not public, and the references omit them.
"""

from typing import TYPE_CHECKING

from labkit.support.interpreter.lazy_exports import export_lazily

# ruff: noqa: I001
if TYPE_CHECKING:
    # Checks and their verdicts
    from labkit.testing.verdicts.check_types import Check as Check
    from labkit.testing.verdicts.check_types import Verdict as Verdict
    from labkit.testing.verdicts.trials import trial as trial
    from labkit.testing.verdicts.check_types import NotExercised as NotExercised
    from labkit.testing.verdicts.check_types import Undecided as Undecided
    from labkit.support.errors import CourseError as CourseError

    # Programs and nodes
    from labkit.nodes.handles.program import Program as Program
    from labkit.nodes.handles.program import LocalProgram as LocalProgram
    from labkit.nodes.handles.program import ProgramError as ProgramError
    from labkit.nodes.handles.program import Unwritten as Unwritten
    from labkit.nodes.handles.handle import Handle as Handle
    from labkit.testing.node_harness import NodeHarness as NodeHarness
    from labkit.runs.runtime import Runtime as Runtime
    from labkit.loading.bundle import Bundle as Bundle
    from labkit.course.program.current import current_bundle as current_bundle

    # Traces and plain data
    from labkit.nodes.trace import Trace as Trace
    from labkit.nodes.trace import Event as Event
    from labkit.nodes.trace import HANDLERS as HANDLERS
    from labkit.nodes.message import encode as encode
    from labkit.nodes.message import decode as decode
    from labkit.nodes.message import canonical as canonical

    # Faults and sweeps
    from labkit.runs.random_stream import Stream as Stream
    from labkit.runs.simulator.interception import Rule as Rule
    from labkit.testing.directed.uptime import Uptime as Uptime
    from labkit.testing.directed.sweeps import Sweep as Sweep
    from labkit.testing.directed.sweep_runs import Case as Case
    from labkit.testing.directed.sweep_runs import Phase as Phase
    from labkit.testing.directed.sweeps import long_pause as long_pause

    # Explaining a failure
    from labkit.testing.verdicts.assertions import monitored as monitored
    from labkit.support.state.mismatch import mismatch as mismatch
    from labkit.nodes.plain_data.plain_text import counted as counted
    from labkit.support.state.conflicts import Mark as Mark
    from labkit.support.state.declaration import Show as Show
    from labkit.testing.verdicts.broken_rule import BrokenRule as BrokenRule
    from labkit.reports.recording.run_step import RunStep as RunStep
    from labkit.testing.verdicts.cases import describe_step as describe_step

    # Demonstrations
    from labkit.course.study.scripted_runs import scripted as scripted
    from labkit.nodes.handles.stops import ignored as ignored
    from labkit.course.files.datasets import dataset_path as dataset_path

    # Tours
    from labkit.course.tour.run import Run as Run
    from labkit.course.tour.run import Batch as Batch
    from labkit.course.tour.failure import StepFailed as StepFailed
    from labkit.course.tour.run import one_per_link as one_per_link

    # Real processes
    from labkit.testing.cluster_tests import ClusterTest as ClusterTest
    from labkit.cluster.recording import Recording as Recording
    from labkit.cluster.recording import load_recording as load_recording
    from labkit.command.serve import Service as Service

    # For the course's own labs
    from labkit.testing.verdict import run_check as run_check
    from labkit.testing.cluster_tests import unserved_clients as unserved_clients
    from labkit.testing.verdicts.trials import activated as activated
    from labkit.testing.verdicts.watchdog import watched as watched
    from labkit.nodes.handles.handle import LocalHandle as LocalHandle
    from labkit.nodes.handles.handle import hashed as hashed
    from labkit.nodes.node import NodeRandom as NodeRandom
    from labkit.nodes.node import make_node as make_node
    from labkit.nodes.facts import RAISED as RAISED
    from labkit.nodes.facts import STORM as STORM
    from labkit.nodes.facts import UNWRITTEN as UNWRITTEN
    from labkit.nodes.trace import event_of as event_of
    from labkit.nodes.trace import events_of as events_of
    from labkit.nodes.trace import TIME as TIME
    from labkit.nodes.trace import KIND as KIND
    from labkit.nodes.trace import NODE as NODE
    from labkit.nodes.trace import PEER as PEER
    from labkit.nodes.trace import DATA as DATA
    from labkit.nodes.trace import ID as ID
    from labkit.nodes.trace import ENDS as ENDS
    from labkit.nodes.history import Annotation as Annotation
    from labkit.nodes.events import Effect as Effect
    from labkit.nodes.capture.scorecard import elapsed_ms as elapsed_ms
    from labkit.nodes.capture.scorecard import time_ms as time_ms
    from labkit.nodes.capture.instrumentation import trace_report as trace_report
    from labkit.nodes.capture.instrumentation import effect_count as effect_count
    from labkit.nodes.capture.instrumentation import take_effects as take_effects
    from labkit.nodes.capture.instrumentation import add_effects as add_effects
    from labkit.nodes.capture.instrumentation import copy_clock as copy_clock
    from labkit.nodes.plain_data.plain import plain as plain
    from labkit.nodes.message import classes_of as classes_of
    from labkit.nodes.plain_data.classes import program_classes as program_classes
    from labkit.runs.simulator.nemesis import LINKS as LINKS
    from labkit.runs.simulator.nemesis import NODES as NODES
    from labkit.runs.network import corrupted as corrupted
    from labkit.testing.randomized_testing import portfolio as portfolio
    from labkit.testing.randomized_testing import Liveness as Liveness
    from labkit.testing.randomized_testing import Small as Small
    from labkit.runs.simulator.interception import Predicate as Predicate
    from labkit.testing.directed.driver import Condition as Condition
    from labkit.testing.directed.driver import Parties as Parties
    from labkit.testing.directed.series import Series as Series
    from labkit.testing.directed.sweep_runs import SweepRun as SweepRun
    from labkit.testing.directed.sweep_runs import kind_of as kind_of
    from labkit.runs.schedules.experiment import Experiment as Experiment
    from labkit.runs.schedules.world import World as World
    from labkit.nodes.handles.schedule_step import ScheduleStep as ScheduleStep
    from labkit.runs.schedules.explorer import random_walk as random_walk
    from labkit.runs.model_checker.search import search as search
    from labkit.runs.model_checker.search import stuck as stuck
    from labkit.runs.model_checker.search import Found as Found
    from labkit.runs.model_checker.search import Goal as Goal
    from labkit.runs.model_checker.states import Within as Within
    from labkit.runs.model_checker.frozen import NotComparable as NotComparable
    from labkit.support.interpreter.garbage_collection import gc_disabled as gc_disabled
    from labkit.testing.seeded_runs.experiments import begin_experiment as begin_experiment
    from labkit.testing.seeded_runs.experiments import numbers_to_run as numbers_to_run
    from labkit.testing.seeded_runs.schedule_failure import fail as fail
    from labkit.reports.shrinking.shrink import shrink as shrink
    from labkit.reports.shrinking.shrink import counterexample as counterexample
    from labkit.reports.shrinking.shrink import replay_steps as replay_steps
    from labkit.reports.counterexample import Counterexample as Counterexample
    from labkit.nodes.plain_data.plain_text import differences as differences
    from labkit.nodes.plain_data.plain_text import words as words
    from labkit.support.state.text.fitting import readable as readable
    from labkit.support.state.text.styles import brief as brief
    from labkit.support.state.text.strings import cut as cut
    from labkit.testing.verdicts.judges import subjects_of as subjects_of
    from labkit.testing.verdicts.error_attribution import COPY_NOTE as COPY_NOTE
    from labkit.reports.background import Background as Background
    from labkit.support.state.declaration import Snapshot as Snapshot
    from labkit.support.state.values.snapshot_types import Text as Text
    from labkit.support.state.replica_rows import Replica as Replica
    from labkit.support.state.replicas import compare as compare
    from labkit.support.state.node_table import Table as Table
    from labkit.support.state.cell_notation import Cell as Cell
    from labkit.support.state.tables import Comparison as Comparison
    from labkit.support.state.conflicts import Moment as Moment
    from labkit.support.state.conflicts import evidence_for as evidence_for
    from labkit.reports.formatted_step import FormattedStep as FormattedStep
    from labkit.reports.formatted_step import Results as Results
    from labkit.reports.effect_lines import Describer as Describer
    from labkit.reports.effect_lines import effect_lines as effect_lines
    from labkit.reports.effect_lines import skipped_effects as skipped_effects
    from labkit.reports.effect_lines import skipped_note as skipped_note
    from labkit.nodes.inspection.tracebacks import origin as origin
    from labkit.course.study.demonstrations import Outcome as Outcome
    from labkit.course.study.demonstrations import reveal_from as reveal_from
    from labkit.course.study.scripted_runs import Scripted as Scripted
    from labkit.course.study.scripted_runs import Step as Step
    from labkit.nodes.handles.stops import report as report
    from labkit.course.study.guesses import read_guess as read_guess
    from labkit.course.study.scorecard import Scorecard as Scorecard
    from labkit.course.study.scorecard import Figures as Figures
    from labkit.course.study.scorecard import measuring as measuring
    from labkit.course.files.datasets import one_way_ms as one_way_ms
    from labkit.support.shell import notebook_shell as notebook_shell
    from labkit.support.shell import cell_id as cell_id
    from labkit.cluster.processes.process import ClusterError as ClusterError
    from labkit.testing.running.running_cluster import has_processes as has_processes
    from labkit.testing.running.running_cluster import close_cluster as close_cluster
    from labkit.testing.running.running_cluster import on_next_cluster as on_next_cluster
    from labkit.cluster.processes.settings import default_launcher as default_launcher
    from labkit.cluster.processes.launchers import launcher_for as launcher_for
    from labkit.cluster.processes.launchers import launcher_with_room as launcher_with_room
    from labkit.cluster.processes.launchers import hold as hold
    from labkit.cluster.processes.idle import when_idle as when_idle
    from labkit.cluster.processes.ray_refusals import WITHOUT as WITHOUT
    from labkit.cluster.tasks import measure as measure
    from labkit.course.files.lab_contents import Lab as Lab
    from labkit.course.files.lab import lab_of as lab_of
    from labkit.course.files.strict import is_strict as is_strict
    from labkit.course.files.lab_package import lab_package as lab_package
    from labkit.loading.sections import Section as Section
    from labkit.loading.bundle import base_module as base_module
    from labkit.loading.loaded import loading as loading
    from labkit.loading.bundle import module_from as module_from
    from labkit.nodes.inspection.tracebacks import is_given as is_given
    from labkit.course.program.progress_file import kept as kept
    from labkit.course.program.answers import program as program

export_lazily(__name__)
