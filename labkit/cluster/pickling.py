"""Serialize a learner's classes as they are now, with the functions and values that they use.

cloudpickle does the work, as it does for Ray. ``ProgramPickler`` adds what it would lose, such as the file
names for tracebacks. The learner's own modules are sent by value, so no process reads their files. Libraries
are sent by name, and each process imports them.

The result is a series of pickles that share their objects, which ``host.unpickling`` reads.
"""

import builtins
import functools
import inspect
import io
import linecache
import marshal
import operator
import sys
import typing
from annotationlib import Format, ForwardRef, get_annotations
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from enum import Enum
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from random import Random, SystemRandom
from struct import Struct
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any, NewType, TypeAliasType, TypeVar

import cloudpickle

from labkit.cluster.host import unpickling
from labkit.loading.environment.substitutes import SHARED_SUBSTITUTES
from labkit.nodes.inspection.tracebacks import NON_LEARNER_PREFIXES, is_given, report_label
from labkit.nodes.plain_data.classes import is_value_class
from labkit.nodes.plain_data.message_class import Message, install_real_init
from labkit.support.interpreter.code_objects import instructions_in
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.interpreter.lazy_imports import PLACEHOLDER, resolved
from labkit.support.interpreter.namespaces import FILES
from labkit.support.interpreter.source_files import set_source

READS_ANY_GLOBAL = {"globals", "eval", "exec"}
CACHE_TYPE = type(functools.cache(len))
SENTINEL_TYPE: Any = getattr(builtins, "sentinel", None)  # new in Python 3.15


class _Call:
    """An object that is unpickled as ``function(*arguments)``."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._reduced = function, arguments

    def __reduce__(self) -> tuple[Any, ...]:
        return self._reduced


class ProgramPickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Writes to ``file``. Use it within ``registry_restored``."""

    def __init__(self) -> None:
        self.file = io.BytesIO()
        super().__init__(self.file)
        self.value_classes: list[type] = []
        """The message and Enum classes that have been written."""
        self.variables: list[tuple[str, Any]] = []
        """The (description, value) of each variable that has been reached, for error messages."""
        self.calls: list[tuple[Any, ...]] = []
        """The calls that a process makes once it has the classes, each as (function, *arguments)."""
        self.last_calls: list[tuple[Any, ...]] = []
        """The calls that install hooks such as ``__init_subclass__``, which must not run a second time."""
        self.modules: dict[int, _Call] = {}
        """The learner's modules that have been reached, by the id of their globals."""
        self._files: set[str] = set()
        self._aliases: set[TypeAliasType] = set()
        self._library_members = _library_members()
        _send_own_modules_by_value()

    def reducer_override(self, value: Any) -> Any:
        if id(value) in self._library_members:
            return getattr, self._library_members[id(value)]
        if reduced := _reduce_definition(value) or _reduce_logging(value) or _reduce_library_object(value):
            return reduced
        kind = type(value)
        if reseed := _reseeder(kind):
            self.calls.append((reseed, value))
        if kind is FunctionType and is_own(value.__module__):
            _make_annotations_readable(value)
        if kind is TypeAliasType:
            return self._reduce_alias(value)
        if kind is CodeType:
            return self._reduce_code(value)
        if issubclass(kind, ModuleType):
            return self._reduce_module(value)
        if issubclass(kind, type):
            return self._reduce_class(value)
        return self._reduce_function(value) if _is_own_code(value) else super().reducer_override(value)

    def _reduce_alias(self, alias: TypeAliasType) -> Any:
        """Send the result of a ``type`` statement, or ``Any`` if its value contains itself or raises."""
        if alias not in self._aliases:
            self._aliases.add(alias)
            create = functools.partial(TypeAliasType, type_params=alias.__type_params__)
            with suppress(Exception):
                return create, (alias.__name__, alias.__value__)
        return getattr, (typing, "Any")

    def _reduce_code(self, code: CodeType) -> Any:
        """Keep the file name, which cloudpickle drops, and send the lines that a traceback shows."""
        file = code.co_filename
        if file not in self._files and not file.startswith(NON_LEARNER_PREFIXES):
            self._files.add(file)
            self.calls.append((set_source, file, report_label(file), linecache.getlines(file)))
        return marshal.loads, (marshal.dumps(code),)

    def _reduce_module(self, module: ModuleType) -> Any:
        if module.__name__ == "logging":
            return unpickling.logging_at, (module.root.level,)
        if not is_own(module.__name__):
            return import_module, (module.__name__,)
        self._add_all_globals(vars(module))
        return operator.getitem, ([self._module_of(vars(module))], 0)  # that same object, not a copy

    def _module_of(self, namespace: dict[str, Any]) -> _Call:
        """Return the module with these globals. In a process, it and its functions still share them."""
        if id(namespace) not in self.modules:
            module = self.modules[id(namespace)] = _Call(ModuleType, namespace["__name__"])
            self.globals_ref[id(namespace)] = _Call(vars, module)
        return self.modules[id(namespace)]

    def _add_all_globals(self, namespace: dict[str, Any]) -> None:
        shell = namespace["get_ipython"]() if "get_ipython" in namespace else None
        hidden = shell.user_ns_hidden if shell else ()  # such as ``Out``
        for name in list(namespace):
            if name in ("__file__", "__all__") or not (name.startswith("__") or name in hidden):
                self._add_global(namespace, name)

    def _add_global(self, namespace: dict[str, Any], name: str) -> None:
        value = resolved(namespace, name)
        if type(value) is not PLACEHOLDER:  # a lazy import that fails matters only if a node uses it
            self.variables.append((_global_text(name, namespace), value))
            self.calls.append((setattr, self._module_of(namespace), name, value))

    def _reduce_function(self, function: FunctionType) -> Any:
        namespace = function.__globals__
        self._module_of(namespace)
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # the cell is empty
                self.variables.append((f"the variable {name} of {function.__name__}", cell.cell_contents))
        defaults = function.__defaults__, function.__kwdefaults__
        self.variables.append((f"a default argument of {function.__name__}", defaults))

        steps = [step for step in instructions_in(function.__code__) if step.opname != "EXTENDED_ARG"]
        names = {step.argval for step in steps if step.opname in ("LOAD_GLOBAL", "LOAD_NAME")}
        attributes = {step.argval for step in steps if step.opname in ("LOAD_ATTR", "LOAD_METHOD")}
        uses_sys_modules = "sys" in names and "modules" in attributes
        if names & READS_ANY_GLOBAL or uses_sys_modules:
            self._add_all_globals(namespace)
        for name in sorted(names & namespace.keys()):
            self._add_global(namespace, name)
            self.calls += [(import_module, used) for used in _library_submodules(namespace[name], attributes)]
        for level, fromlist, step in zip(steps, steps[1:], steps[2:], strict=False):
            if step.opname == "IMPORT_NAME":
                self._add_import(function, step.argval, fromlist.argval or (), level.argval)

        reduced = _, _, (_, state), *_ = super().reducer_override(function)
        state["__globals__"] = {
            name: item
            for name, item in state["__globals__"].items()
            if type(item) is not PLACEHOLDER and not _is_late(item)
        }
        return reduced

    def _add_import(self, function: Any, name: str, fromlist: tuple[str, ...], level: int) -> None:
        """If an import statement in `function` names a module of the learner, run it and send its result."""
        namespace = function.__globals__
        if level or is_own(name) or f"{name}.py" in namespace.get(FILES, ()):
            with suppress(ModuleNotFoundError):  # the function then gets the same error in a process
                module = function.__builtins__["__import__"](name, namespace, None, fromlist, level)
                _send_own_modules_by_value()
                sent_globals = self.globals_ref[id(namespace)]
                self.calls.append((unpickling.add_import, sent_globals, (name, fromlist, level), module))

    def _reduce_class(self, cls: type) -> Any:
        if is_value_class(cls):
            self.value_classes.append(cls)
        if not is_own(cls.__module__):
            return self._reduce_library_class(cls)

        if issubclass(cls, Message):
            install_real_init(cls)  # this evaluates its annotations, which needs all of the module's globals
        self.variables += [(f"the attribute {cls.__name__}.{name}", item) for name, item in vars(cls).items()]
        reduced = _, arguments, (members, _), *_ = super().reducer_override(cls)
        if issubclass(cls, Enum):
            _, _, _, values, *_ = arguments
            values |= {name: member.value for name, member in cls.__members__.items()}  # with the aliases
            for name, member in cls.__members__.items():
                members.pop(name, None)
                attributes = {key: item for key, item in vars(member).items() if not key.endswith("_")}
                self.calls.append((dict.update, _Call(vars, member), attributes))
        else:
            self._correct_members(cls, members)
            if annotations := _annotations_of(cls):  # cloudpickle drops them
                self.calls.append((setattr, cls, "__annotations__", annotations))
        return reduced

    def _correct_members(self, cls: type, members: dict[str, Any]) -> None:
        """Put the `members` that cloudpickle has chosen in their original order, and postpone some."""
        hooks = ("__prepare__", "__new__", "__init__") if issubclass(cls, type) else ("__init_subclass__",)
        for name, member in vars(cls).items():
            # cloudpickle leaves out a member that a base has too, which changes multiple inheritance.
            is_repeated = any(name in vars(base) and vars(base)[name] is member for base in cls.__bases__)
            if name not in members and not is_repeated:
                continue
            sent = members.pop(name, member)
            if name in hooks:
                self.calls.append((id, member))  # this only sends it
                self.last_calls.append((setattr, cls, name, member))
            elif _is_late(member) and not name.startswith("__"):
                members[name] = None
                self.calls.append((setattr, cls, name, member))
            else:
                members[name] = sent

    def _reduce_library_class(self, cls: type) -> Any:
        for base in cls.__mro__:  # the learner may have added methods
            self.calls += [(setattr, base, *pair) for pair in vars(base).items() if _is_own_code(pair[1])]
        return _reduce_compiled(cls) or super().reducer_override(cls)


class DataPickler(ProgramPickler):
    """Leaves out functions, classes and modules, so that it fails only on what a value holds itself."""

    def persistent_id(self, value: Any) -> str | None:
        return "code" if issubclass(type(value), FunctionType | type | ModuleType) else None


def own_modules() -> dict[str, ModuleType]:
    """Return the modules that hold the code of the learner or the lab, by name."""
    return {
        name: module
        for name, module in sys.modules.copy().items()
        if is_own(name) and isinstance(module, ModuleType) and module.__name__ == name
    }


def _send_own_modules_by_value() -> None:
    """Make cloudpickle copy whatever it finds in those modules, instead of writing its name."""
    for module in own_modules().values():
        cloudpickle.register_pickle_by_value(module)


@contextmanager
def registry_restored() -> Iterator[None]:
    """After the block, restore cloudpickle's global list of the modules that it sends by value."""
    before = cloudpickle.list_registry_pickle_by_value()
    try:
        yield
    finally:
        for name in cloudpickle.list_registry_pickle_by_value() - before:
            cloudpickle.unregister_pickle_by_value(sys.modules[name])


def is_own(module_name: str | None) -> bool:
    """Whether a module is the learner's or the lab's, and not Python's, the kit's or an installed one.

    Unlike ``tracebacks.is_library``, this also classifies a module that has not been imported yet.
    """
    package = (module_name or "builtins").partition(".")[0]
    if package == "__main__" or is_given(package):
        return True
    spec = getattr(sys.modules[package], "__spec__", None) if package in sys.modules else find_spec(package)
    if spec is None:  # it was not imported from a file, like a program that the kit has loaded from text
        return True
    path = spec.origin or next(iter(spec.submodule_search_locations or ()), "")
    is_python = path.endswith(".py") or bool(spec.submodule_search_locations)
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(Path(path).parts)
    is_library = is_installed or spec.origin == "frozen" or path.startswith(NON_LEARNER_PREFIXES)
    return is_python and not is_library


def _reseeder(kind: type) -> Callable[[Any], None] | None:
    """If `kind` is a random number generator, return a function that gives one fresh entropy.

    Copies would make all nodes and incarnations draw the same numbers. That also applies to a seeded
    generator, from which simulated nodes draw in turn.
    """
    if issubclass(kind, Random):
        return Random.seed
    numpy_random = sys.modules.get("numpy.random")
    return kind.__init__ if numpy_random and issubclass(kind, numpy_random.BitGenerator) else None


# Each of the next functions reduces some objects that cloudpickle cannot send. For others, it returns None.


def _reduce_definition(value: Any) -> Any:
    kind = type(value)
    if kind is CACHE_TYPE and is_own(value.__module__):
        function = value.__wrapped__
        if type(function).__name__ == "CachedFunction":  # the loader's wrapper, which only checks need
            function = function.__wrapped__
        return operator.call, (_Call(functools.lru_cache, *value.cache_parameters().values()), function)
    is_single_dispatch = kind is FunctionType and {"dispatch", "registry"} <= vars(value).keys()
    if is_single_dispatch and is_own(value.__module__):
        return unpickling.dispatcher_of, (dict(value.registry),)
    if kind is NewType:
        return kind, (value.__name__, value.__supertype__)
    if kind is ForwardRef:  # it holds all the globals of its module
        return kind, (value.__forward_arg__,)
    if kind is TypeVar and value.__infer_variance__:  # as in ``def f[T: Bound]``, whose bound may raise
        return kind, (value.__name__,)
    if kind is SENTINEL_TYPE and is_own(value.__module__):
        return functools.partial(kind, repr=repr(value)), (value.__name__,)
    return None


def _reduce_compiled(definition: Any) -> Any:
    """Find a class or function whose ``__module__`` cannot be imported, as in ``cryptography``."""
    if definition.__module__ and definition.__module__ not in sys.modules:
        attribute = definition.__name__
        for name, module in sys.modules.copy().items():
            if getattr(module, "__dict__", {}).get(attribute) is definition and not is_own(name):
                return getattr, (module, attribute)
    return None


def _reduce_library_object(value: Any) -> Any:
    kind = type(value)
    if kind is BuiltinFunctionType:
        return _reduce_compiled(value)
    if kind is Struct:
        return kind, (value.format,)
    if kind is SystemRandom:
        return kind, ()
    if str(kind.__module__).startswith("cryptography."):
        from cryptography.hazmat.primitives import serialization as keys

        if hasattr(kind, "private_bytes"):
            data = value.private_bytes(keys.Encoding.DER, keys.PrivateFormat.PKCS8, keys.NoEncryption())
            return keys.load_der_private_key, (data, None)
        if kind.__name__.endswith("PublicKey"):
            data = value.public_bytes(keys.Encoding.DER, keys.PublicFormat.SubjectPublicKeyInfo)
            return keys.load_der_public_key, (data,)
    return None


def _reduce_logging(value: Any) -> Any:
    """A loaded project has its own copy of ``logging``, so its objects are recognized by name."""
    kind = type(value)
    if kind.__module__ == "logging" and kind.__name__ in ("StreamHandler", "FileHandler"):
        is_file = kind.__name__ == "FileHandler"
        arguments = (value.baseFilename, "a", value.encoding, True) if is_file else (value.stream,)
        return kind, arguments, {name: getattr(value, name) for name in ("level", "formatter", "filters")}
    if kind.__module__ == "logging" and kind.__name__ in ("Logger", "RootLogger"):
        return unpickling.logger_at, (value.name, value.getEffectiveLevel())
    if kind is type and value.__module__ == "logging":
        return getattr, (_Call(import_module, "logging"), value.__name__)
    is_logging_function = kind is FunctionType and value.__module__ == "logging"
    if is_logging_function and value.__qualname__.isidentifier():  # not a method or a nested function
        return getattr, (_Call(unpickling.logging_at, value.__globals__["root"].level), value.__name__)
    return None


def _make_annotations_readable(function: FunctionType) -> None:
    """Turn annotations that raise into forward references, because cloudpickle reads them."""
    try:
        get_annotations(function)
    except Exception:
        function.__annotations__ = _annotations_of(function)


def _annotations_of(definition: Any) -> dict[str, Any]:
    """Return the annotations, or none if one cannot be evaluated, such as ``"NodeId" | None``."""
    try:
        return get_annotations(definition, format=Format.FORWARDREF)
    except Exception:
        return {}


def _is_own_code(member: Any) -> bool:
    return inspect.isfunction(member) and is_own(member.__globals__.get("__name__"))


def _is_late(value: Any) -> bool:
    """Whether to send a value after the code. Loading it may hash an instance, which needs its class."""
    is_container = isinstance(value, dict | FrozenDict | set | frozenset | list | tuple)
    return is_container or is_own(type(value).__module__)


def _library_submodules(value: Any, attributes: set[str]) -> Iterator[str]:
    """If `value` is a library's package, yield the submodules that these attribute names can reach."""
    if isinstance(value, ModuleType) and not is_own(value.__name__):
        for attribute in sorted(attributes):
            if submodule := sys.modules.get(name := f"{value.__name__}.{attribute}"):
                yield name
                yield from _library_submodules(submodule, attributes - {attribute})


def _global_text(name: str, namespace: Mapping[str, Any]) -> str:
    file = namespace.get("__file__")
    return f"the global {name} of {Path(file).name}" if file else f"the global {name}"


def _library_members() -> dict[int, tuple[ModuleType, str]]:
    """Return the (module, name) of objects, by id, for which each process must use its own.

    These are the standard streams, the loader's substitutes, and the hidden generators behind functions such
    as ``random.choice``, which ``random.seed`` in a handler must reach.
    """
    members = {id(getattr(sys, name)): (sys, name) for name in ("stdout", "stderr")}
    for name, substitute in SHARED_SUBSTITUTES.items():
        original = import_module(name)
        for attribute in vars(original).keys() & vars(substitute()):
            for module in (substitute(), original):
                if not inspect.ismodule(member := getattr(module, attribute)):
                    members[id(member)] = original, attribute
    if numpy_random := sys.modules.get("numpy.random.mtrand"):
        members[id(numpy_random._rand)] = numpy_random, "_rand"
    return members
