"""Format an exception for a learner, with only the traceback lines that are in their own code.

For example::

    KeyError: 'x'
      cell 3, line 2, in on_start: table['x']
"""

import dis
import os
import sys
import sysconfig
import traceback
from collections.abc import Iterable
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from types import FrameType

from labkit.nodes.inspection.object_text import without_module_numbers
from labkit.nodes.text.exception_text import read_exception
from labkit.support.interpreter.source_files import label_of
from labkit.support.shell import notebook_shell
from labkit.support.state.text import readable

_INSTALL_FOLDER = Path(__file__).parents[3]
KIT = tuple(f"{_INSTALL_FOLDER / package}{os.sep}" for package in ("labkit", "grading"))
"""File name prefixes of the kit's and the grader's own code."""
_LIBRARY_FOLDERS = map(sysconfig.get_path, ("stdlib", "platstdlib", "purelib", "platlib"))
NON_LEARNER_PREFIXES = (*KIT, *_LIBRARY_FOLDERS, "<string>", "<frozen")
"""File name prefixes of traceback frames that are not in the learner's code."""
GIVEN = "given.py"
"""The file name that tracebacks show for a lab's provided code. Further files are named ``given_*.py``."""
LINES_MAX = 3
"""The number of traceback lines that ``explain`` shows."""
ARGUMENT_MAX = 60
SIMILARITY_MIN = 0.75
"""Two names are similar if this share of their letters match, as in "term" and "trem"."""


def explain(error: BaseException) -> str:
    """Format an exception in a learner's code, with a short traceback.

    Frames in Python, libraries and labkit are omitted. Frames in the code that the lab provides are shown
    only if the traceback contains no frames from the learner's code. The result is a data format, which
    ``exception_text.read_exception`` parses.
    """
    learner_lines = []
    given_lines = []
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    given_frames = []  # those after the learner's last line
    shows_source = False
    for frame, live_frame in zip(traceback.extract_tb(error.__traceback__), frames, strict=False):
        label = label_of(frame.filename)
        if label.startswith(NON_LEARNER_PREFIXES):
            continue
        line = f"  {_cell_name(label) or label}, line {frame.lineno}, in {frame.name}: {frame.line}"
        module_name = label.partition(".py")[0]
        if is_given(module_name):
            given_lines.append(line)
            given_frames.append((live_frame, frame.line))
        else:
            learner_lines.append(line)
            given_frames.clear()
            shows_source = bool(frame.line)  # a reference solution does not

    lines = list(dict.fromkeys(learner_lines or given_lines))[-LINES_MAX:]
    headline = without_module_numbers(f"{type(error).__name__}: {error}")
    with suppress(Exception):  # inspecting a learner's object may run its code
        if shows_source and given_frames and isinstance(error, Exception):
            called, _ = given_frames[0]
            _, failed_line = given_frames[-1]
            lines += [
                f"  That line called {_call_text(called)}.",
                f"  The given code failed at: {failed_line}",
            ]
        # Given code has no misspelt names: an AttributeError there means that it got the wrong value.
        elif shows_source and (meant := _intended_name(error, frames)):
            headline += f". Did you mean {meant}?"
        elif shows_source and (name := _class_without_constructor(error, frames[-1])):
            headline += f". If {name} is a message, write @message above its class."
    return "\n".join([headline, *lines])


def report_label(file: str) -> str:
    """Return the name of a cell or a given file, or else the label of `file`."""
    path = Path(file)
    return path.name if is_given(path.stem) else _cell_name(file) or label_of(file)


def _cell_name(file: str) -> str:
    """Return a name such as "Cell In[3]" if `file` is a kernel's temporary file for a cell, or else ""."""
    shell = notebook_shell()
    return " ".join(shell.compile.format_code_name(file) or ()) if shell else ""


def _call_text(frame: FrameType) -> str:
    """Format a call as "majority(count=3)". A parameter that may have been reassigned has no value."""
    code = frame.f_code
    stores = ("STORE_FAST", "STORE_DEREF")
    reassigned: set[str] = set()
    for step in dis.get_instructions(code):
        if step.opname.startswith(stores):  # an instruction can have two names
            reassigned.update(step.argval if isinstance(step.argval, tuple) else [step.argval])
    arguments = [
        f"{name}={'...' if name in reassigned else readable(frame.f_locals[name], ARGUMENT_MAX)}"
        for name in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
        if name != "self"
    ]
    return f"{code.co_name}({', '.join(arguments)})"


def _intended_name(error: BaseException, frames: list[FrameType]) -> str:
    """Suggest a replacement for the name that the last of `frames` could not find, or return ""."""
    frame = frames[-1]
    if label_of(frame.f_code.co_filename).startswith(NON_LEARNER_PREFIXES):
        return ""
    # A generator expression or a lambda has its own frame, without the method's variables.
    function = next((outer for outer in reversed(frames) if outer.f_code.co_name.isidentifier()), frame)
    variables = {**function.f_locals, **frame.f_locals}
    owner = variables.get("self")
    if isinstance(error, AttributeError) and error.name:
        is_on_self = owner is not None and error.obj is owner
        if is_on_self and error.name in (*variables, *frame.f_globals):
            return f"{error.name}, without self"
        meant = similar_name(error.name, dir(error.obj))
        return f"self.{meant}" if meant and is_on_self else meant
    if isinstance(error, NameError):
        name = error.name or str(error).split("'")[1]  # an UnboundLocalError has it only in its message
        if name in dir(owner):
            return f"self.{name}"
        is_missing_import = name in sys.stdlib_module_names
        if not is_missing_import and not isinstance(error, UnboundLocalError):
            return similar_name(name, [*variables, *frame.f_globals, *frame.f_builtins])
    return ""


def _class_without_constructor(error: BaseException, frame: FrameType) -> str:
    """Return the name of the class that `frame` passed arguments to, if it has no constructor or base."""
    name = str(error).removesuffix("() takes no arguments")
    if not isinstance(error, TypeError) or name == str(error):
        return ""
    called = frame.f_globals.get(name)
    return "" if isinstance(called, type) and called.__bases__ != (object,) else name


def similar_name(name: str, known: Iterable[str]) -> str:
    """Return the one of `known` that `name` is most likely a misspelling of, or "" if none is close."""
    candidates = [other for other in known if other != name and other.startswith("_") == name.startswith("_")]
    return next(iter(get_close_matches(name, candidates, n=1, cutoff=SIMILARITY_MIN)), "")


def is_library(module_name: str) -> bool:
    """Whether a module belongs to Python, an installed package or the kit."""
    if module_name == "__main__":  # the learner's script, even if a tool such as cProfile runs it
        return False
    file = getattr(sys.modules.get(module_name), "__file__", None) or ""
    return module_name in sys.builtin_module_names or file.startswith(NON_LEARNER_PREFIXES)


def is_given(name: str) -> bool:
    """Return whether `name` is a module of a lab's provided code: ``given`` or ``given_*``."""
    return name == "given" or name.startswith("given_")


def origin(text: str) -> str:
    """Identify the exception in a failure message by its type and innermost line, or return ""."""
    raised = read_exception(text)
    if not raised.frames:
        return ""
    file, line = raised.frames[-1]
    type_name = raised.type or "error"
    return f"{type_name} in {file}, line {line}"
