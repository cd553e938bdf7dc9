"""Rerun a failed check to see which answers it calls, and whether their signatures and results fit.

A result is compared with the return annotation, but only its outer type: any tuple matches
``tuple[int, str]``. Many checks accept a similar type, such as a list for a tuple. Such a result is reported
only if converting it makes the check pass.
"""

import sys
from annotationlib import Format, get_annotations
from collections.abc import Callable
from functools import wraps
from types import NoneType, SimpleNamespace, UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

from labkit.course.checking.reruns import passes
from labkit.course.checking.suite import Job
from labkit.course.program.decorator import answer_wrapper
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.interpreter.signatures import signature
from labkit.support.state.text import readable

NUMBERS = (int, float)
VALUE_MAX = 60


class AnswerCalls:
    """The calls of answers during one rerun of `failed_check`."""

    def __init__(self, failed_check: Job) -> None:
        self.called: set[str] = set()
        """The ids of the exercises."""
        self._job = failed_check
        self._wrong: dict[str, str] = {}  # by exercise, a refused call, or a result that cannot be converted
        self._similar: dict[str, str] = {}  # and the first result that can
        self._converted_exercise = ""
        self._fails_again = not self._passes()

    def mismatch(self, exercise: str) -> str:
        """Describe a wrong signature or type of result in the answer to `exercise`, or return ""."""
        if exercise in self._wrong:
            return self._wrong[exercise]
        self._converted_exercise = exercise
        is_cause = exercise in self._similar and self._fails_again and self._passes()
        return self._similar[exercise] if is_cause else ""

    def _passes(self) -> bool:
        token = answer_wrapper.set(self._observed)
        try:
            return passes(self._job)
        finally:
            answer_wrapper.reset(token)

    def _observed(self, exercise: str, function: Callable[..., Any]) -> Callable[..., Any]:
        is_in_own_class = "." in function.__qualname__  # the learner then wrote its annotations and callers
        expected = () if is_in_own_class else _result_types(function)

        @wraps(function)
        def observed(*args: Any, **kwargs: Any) -> Any:
            self.called.add(exercise)
            try:
                result = function(*args, **kwargs)
            except TypeError:
                # If the learner wrote the call in another answer, either of the two may be wrong.
                is_learners_call = sys._getframe(1).f_globals is function.__globals__
                is_at_fault = is_in_own_class or not is_learners_call or _lacks_self(function, args)
                if is_at_fault and (refusal := _refusal(function, args, kwargs)):
                    self._wrong.setdefault(exercise, f"exercise {exercise}: {refusal}")
                raise
            if not expected or isinstance(result, expected):
                return result
            is_similar = _is_similar(result, expected[0])
            findings = self._similar if is_similar else self._wrong
            if exercise not in findings and not self._wrong:  # other answers may just pass that result on
                findings[exercise] = f"exercise {exercise}: {_mismatch(function.__name__, result, expected)}"
            return expected[0](result) if is_similar and exercise == self._converted_exercise else result

        return observed


def _refusal(function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    """Describe a call that does not fit the function's parameters, or return ""."""
    declared = signature(function)
    try:
        declared.bind(*args, **kwargs)
    except TypeError:
        header = f"{function.__name__}({', '.join(declared.parameters)})"
        refusal = f"{header} was called with {counted(len(args) + len(kwargs), 'argument')}"
        is_method = _is_method(function, args)
        if is_method and "self" not in declared.parameters:
            return f"{refusal}. Add self as its first parameter."
        return f"{refusal}{', including self' if is_method else ''}. Compare its parameters with that call."
    return ""


def _is_method(function: Callable[..., Any], args: tuple[Any, ...]) -> bool:
    return bool(args) and hasattr(type(args[0]), function.__name__)


def _lacks_self(function: Callable[..., Any], args: tuple[Any, ...]) -> bool:
    """Whether a method has no parameter at all, or uses ``self`` as a global name."""
    has_parameters = bool(signature(function).parameters)
    return _is_method(function, args) and (not has_parameters or "self" in function.__code__.co_names)


def _result_types(function: Callable[..., Any]) -> tuple[type, ...]:
    """Return the classes in a function's return annotation, or () if there is nothing to compare."""
    try:
        annotations = get_annotations(function, format=Format.FORWARDREF)
        only_result = SimpleNamespace(__annotations__={"return": annotations["return"]})
        hint = get_type_hints(only_result, function.__globals__)["return"]
        options = get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,)
        classes = tuple(get_origin(option) or option for option in options)
        isinstance(object(), classes)  # raises for Any or Literal
    except Exception:  # an annotation may be missing, or be any expression
        return ()
    return () if classes == (NoneType,) else classes


def _is_similar(result: object, expected: type) -> bool:
    """Whether code that expects an instance of `expected` might work with `result` too."""
    if expected is bool or (expected in NUMBERS and isinstance(result, NUMBERS)):
        return True
    if result is None:
        return False
    return expected is str or not isinstance(result, (*NUMBERS, str))


def _mismatch(name: str, result: object, expected: tuple[type, ...]) -> str:
    wanted = " or ".join("None" if cls is NoneType else cls.__name__ for cls in expected)
    if result is None:
        return f"{name} returned None, but its return type is {wanted}. Is a return missing?"
    value = f"the {type(result).__name__} {readable(result, VALUE_MAX)}"
    return f"{name} returned {value}, but its return type is {wanted}."
