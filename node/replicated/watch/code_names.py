"""Read from a function's bytecode which variables, attributes and modules it names."""

import dis
from collections.abc import Iterator
from functools import lru_cache
from itertools import islice, pairwise, takewhile
from types import CodeType
from typing import Final, NamedTuple

_GLOBALS: Final = frozenset({"LOAD_GLOBAL", "STORE_GLOBAL", "DELETE_GLOBAL"})
_IN_CLASS_BODY: Final = frozenset({"LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS"})
_ASSIGNMENTS: Final = frozenset({"STORE_ATTR", "DELETE_ATTR"})
_CALLS: Final = frozenset({"CALL", "CALL_KW", "CALL_FUNCTION_EX"})


class Import(NamedTuple):
    """An import statement."""

    module: str
    """It begins with dots if it is relative."""
    members: tuple[str, ...]


class Names(NamedTuple):
    """What some code names, including the code that is nested in it."""

    paths: tuple[tuple[str, ...], ...]
    """Each global variable, with the attributes that directly follow it, as in `a.b.c`."""
    attributes: frozenset[str]
    assigned: frozenset[str]
    """The attributes that it sets or deletes."""
    imports: tuple[Import, ...]
    commands: frozenset[tuple[str, ...]]
    """The paths that it calls only for their effect, because it discards the result."""


@lru_cache(maxsize=1024)
def names_of(code: CodeType) -> Names:
    """Return what some code names."""
    paths, imports = dict[tuple[str, ...], None](), dict[Import, None]()
    attributes, assigned = set[str](), set[str]()
    commands = set[tuple[str, ...]]()
    for each in _nested(code):
        steps = [step for step in dis.get_instructions(each) if step.opname != "EXTENDED_ARG"]
        calls = (it for it, following in pairwise(steps) if following.opname == "POP_TOP")
        statements = {_start_of(call) for call in calls if call.opname in _CALLS}
        for at, step in enumerate(steps):
            if step.opname in _GLOBALS or step.opname in _IN_CLASS_BODY:
                paths[path := _path(steps, at)] = None
                if _start_of(step) in statements:
                    commands.add(path)
            elif step.opname == "LOAD_ATTR":
                attributes.add(step.argval)
            elif step.opname in _ASSIGNMENTS:
                assigned.add(step.argval)
            elif step.opname == "IMPORT_NAME":
                level, members = steps[at - 2].argval, steps[at - 1].argval
                named = members if type(members) is tuple else ()
                imports[Import("." * level + step.argval, named)] = None
    return Names(
        tuple(paths),
        frozenset(attributes | assigned),
        frozenset(assigned),
        tuple(imports),
        frozenset(commands),
    )


def _start_of(step: dis.Instruction) -> object:
    return step.positions and (step.positions.lineno, step.positions.col_offset)


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _nested(inner)


def _path(steps: list[dis.Instruction], at: int) -> tuple[str, ...]:
    if not steps[at].opname.startswith("LOAD"):
        return (steps[at].argval,)
    loads = takewhile(lambda step: step.opname == "LOAD_ATTR", islice(steps, at + 1, None))
    end = at + 1 + len(list(loads))
    if steps[end].opname in _ASSIGNMENTS:
        end += 1
    return tuple(step.argval for step in steps[at:end])
