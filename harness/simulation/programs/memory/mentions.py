"""Find which module-level names a program reads, and which it only writes to.

If hosts only append to a list and only the outside reads it, the hosts learn nothing about each
other from it, and no message is needed. Any use that the analysis cannot follow counts as a read.
"""

import dis
import re
from collections.abc import Iterator
from functools import cache
from itertools import takewhile
from types import CodeType, FunctionType, ModuleType
from typing import Any, Final

from gong.introspection.ownership import is_program
from gong.introspection.parts import captured_by, wrapped_by

SELF: Final = "self"
"""Stands for the first parameter of a method, whatever its real name is."""

_FILLING: Final = frozenset(
    {"add", "append", "appendleft", "extend", "extendleft", "insert", "update"}
)
"""Methods of containers that return nothing."""
_SIMPLE_LOADS: Final = ("LOAD_FAST", "LOAD_DEREF", "LOAD_CONST", "LOAD_COMMON", "LOAD_SMALL")
"""The prefixes of the instructions that load one variable or constant."""


def mentions(program: object, called: dict[int, str]) -> dict[str, bool]:
    """Return the names that the code of `program` mentions, and whether it reads each of them.

    `called` maps the `id` of a module-level object to its canonical name, because the program may
    have imported it from another module.
    """
    found: dict[str, bool] = {}
    met: dict[int, object] = {}
    to_do: list[Any] = [program]
    while to_do:
        value = to_do.pop()
        if id(value) in met:
            continue
        met[id(value)] = value
        match value:
            case FunctionType():
                if not is_program(value.__module__):
                    continue
                to_do += captured_by(value)
                for path, is_read in _uses(value.__code__):
                    if path[0] == SELF:
                        name = ".".join(path[:2])
                        found[name] = found.get(name, False) or is_read
                        continue
                    name, thing = _resolve(value, path)
                    name = called.get(id(thing), name)
                    found[name] = found.get(name, False) or is_read
                    to_do.append(thing)
            case type():
                if is_program(value.__module__):
                    to_do += [*vars(value).values(), *value.__bases__]
            case _:
                to_do += wrapped_by(value)
                if is_program(type(value).__module__):
                    to_do.append(type(value))
    return found


def _resolve(function: FunctionType, path: tuple[str, ...]) -> tuple[str, object]:
    """Return the qualified name of `path` and its current value."""
    module, value = function.__module__, function.__globals__.get(path[0])
    if isinstance(value, ModuleType) and len(path) > 1:
        return f"{value.__name__}.{path[1]}", getattr(value, path[1], None)
    return f"{module}.{path[0]}", value


@cache
def _uses(code: CodeType) -> tuple[tuple[tuple[str, ...], bool], ...]:
    """Return each global name in `code` with its attribute path, and whether it is read."""
    if code.co_name == "__annotate__":  # it only evaluates annotations, but is named like a method
        return ()
    instructions = list(_instructions(code))
    inner = [use for part in code.co_consts if isinstance(part, CodeType) for use in _uses(part)]
    *_, around, _ = ("", *code.co_qualname.split("."))
    is_method = around not in ("", "<locals>") and code.co_argcount > 0
    own = code.co_varnames[0] if is_method else None
    if own in code.co_cellvars:
        own = None  # LOAD_FAST then loads the cell, for an inner function
    return *_of(instructions, own), *inner


def _instructions(code: CodeType) -> Iterator[dis.Instruction]:
    """Split the pairs that Python combines, such as `STORE_FAST_LOAD_FAST`."""
    for instruction in dis.get_instructions(code):
        names = re.findall("(?:LOAD|STORE)_FAST", instruction.opname)
        if len(names) > 1:
            for name, variable in zip(names, instruction.argval, strict=True):
                yield instruction._replace(opname=name, argval=variable)
        else:
            yield instruction


def _of(
    instructions: list[dis.Instruction], own: str | None
) -> Iterator[tuple[tuple[str, ...], bool]]:
    for place, instruction in enumerate(instructions):
        if instruction.opname == "STORE_GLOBAL":
            yield (instruction.argval,), False
        is_own = (
            (instruction.opname.startswith("LOAD_FAST") and instruction.argval == own)
            # A function nested in a method gets `self` from its closure.
            or (instruction.opname == "LOAD_DEREF" and instruction.argval == SELF)
        )
        if not is_own and instruction.opname not in ("LOAD_GLOBAL", "LOAD_NAME"):
            continue
        rest = instructions[place + 1 :]
        behind = takewhile(lambda after: after.opname in ("LOAD_ATTR", "LOAD_METHOD"), rest)
        path = (SELF if is_own else instruction.argval, *(after.argval for after in behind))
        rest = rest[len(path) - 1 :]
        if rest[0].opname == "STORE_ATTR":
            yield (*path, rest[0].argval), False
        elif len(path) > 1 and path[-1] in _FILLING:
            yield path[:-1], False
        else:
            yield path, not _is_set_by_key(rest)


def _is_set_by_key(rest: list[dis.Instruction]) -> bool:
    """Whether the value just loaded is the container in `container[simple_key] = value`."""
    above = 0
    for instruction in rest:
        match instruction.opname:
            case "STORE_SUBSCR":
                return above == 1
            case "LOAD_ATTR" | "EXTENDED_ARG":
                pass
            case "BUILD_TUPLE":
                above -= instruction.argval - 1
            case name if name.startswith(_SIMPLE_LOADS):
                above += 1
            case _:
                return False
    return False


def reads(mentioned: dict[str, bool], name: str, *, else_: bool) -> bool:
    """Whether a program reads `name` or an object that contains it; `else_` if unmentioned."""
    parts = name.split(".")
    around = [".".join(parts[:count]) for count in range(1, len(parts) + 1)]
    found = [mentioned[name] for name in around if name in mentioned]
    return any(found) if found else else_
