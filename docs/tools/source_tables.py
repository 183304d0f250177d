"""Generate the manual's reference tables from the source: `python docs/tools/source_tables.py`.

A comment in a page names the table that follows it, as in `<!-- table: members gong:System -->`.
Its first word is a key of `TABLES`, and the others are the arguments of that function. To change a
row, change the declaration or its docstring, and run this script.
"""

import ast
import inspect
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum
from itertools import pairwise
from pathlib import Path
from pkgutil import resolve_name
from typing import Final, NamedTuple

import msgspec

from gong.findings import Column, Kind
from gong.harness import workloads
from gong.harness.cli.listing import USUAL
from gong.harness.containers.differences import DIFFERENCES
from gong.harness.faults import KINDS, Need, Role

DOCS: Final = Path(__file__).parents[1]
_TABLE: Final = re.compile(r"(?m)^(<!-- table: (.+) -->)\n(?:\n(?:\|.*\n)+)?")
_THRESHOLDS: Final = {
    "faults.interface:BOUND_DEFAULT_S": "The default bound for a failover",
    "faults.execution.progress:TRIAL_BOUND_S": "The same in a trial",
    "faults.execution.progress:_LONG_S": "The shortest fault that waits for a write",
    "faults.execution.progress:_BRIEF_S": "The same with `--progress-within`",
    "faults.execution.trials:_OVERTIME_MAX_S": "The extra time for the trials that a run still lacks",
    "run.topology:HEAL_TIMEOUT_S": "The least time to recover, and for data to reappear",
    "timeline.suspects:AFTERMATH_S": "How long some requests may keep failing between faults",
    "run.phases.rate_limits:REST_S": "The pause after which gong expects a rate limit to be over",
    "search.tally:_RUNS_MIN": "The runs that a search needs to pass without a note",
    "search.tally:_EMPTY_RUNS_MAX": "The runs without a success after which a search gives up",
    "search.record.contents:SEARCHES_MAX": "The searches in a record",
    "search.record.contents:RUNS_MAX": "The runs in a record",
    "search.record.contents:ROWS_MAX": "The points of each kind in a record, while they still occur",
}


class Member(NamedTuple):
    """An attribute or a method, as the source of its class declares it."""

    name: str
    usage: str
    """The name, with the parameters if it is a method."""
    docstring: str


def _summary(docstring: str | None) -> str:
    """Return the first paragraph of a docstring as one line."""
    return " ".join((docstring or "").partition("\n\n")[0].split())


def _table(columns: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [" | ".join(cell.replace("|", r"\|") for cell in row) for row in (columns, *rows)]
    lines = [f"| {line} |".replace("|  |", "| |") for line in lines]
    lines.insert(1, "|---" * len(columns) + "|")
    return "\n".join(lines)


def _usage(function: Callable[..., object]) -> str:
    """Return a call of a function, with its parameters but without their types."""
    parameters = [
        parameter.replace(annotation=parameter.empty)
        for parameter in inspect.signature(function).parameters.values()
        if parameter.name != "self"
    ]
    call = f"{function.__name__}{inspect.Signature(parameters)}"
    call = re.sub(r"<built-in function (\w+)>", r"\1", call)
    return f"await {call}" if inspect.iscoroutinefunction(function) else call


def _declared(owner: type, body: Sequence[ast.stmt]) -> Iterator[Member]:
    """Yield the documented members in the body of a class, including those that `__init__` sets."""
    for statement, following in pairwise([*body, ast.Pass()]):
        match statement, following:
            case ast.FunctionDef(name="__init__", body=assignments), _:
                yield from _declared(owner, assignments)
            case ((ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name)), _):
                value = getattr(owner, name)
                usage = _usage(value) if callable(value) else name
                yield Member(name, usage, _summary(value.__doc__))
            case (
                ast.AnnAssign(target=target) | ast.Assign(targets=[target]),
                ast.Expr(value=ast.Constant(value=str(docstring))),
            ):
                name = ast.unparse(target).removeprefix("self.")
                yield Member(name, name, _summary(docstring))
            case _:
                pass


def _members(owner: type) -> dict[str, Member]:
    """Return the documented public members of a class and of its base classes in gong."""
    found: dict[str, Member] = {}
    for base in reversed(owner.__mro__):
        if base.__module__.startswith("gong."):
            (definition,) = ast.parse(inspect.getsource(base)).body
            assert isinstance(definition, ast.ClassDef)
            found |= {member.name: member for member in _declared(base, definition.body)}
    return {name: each for name, each in found.items() if each.docstring and name[0] != "_"}


def _default(value: object) -> str:
    """Return a default for a table if it is a number, a Boolean or an enumeration, and else ""."""
    if isinstance(value, bool | Enum):
        return f"`{value}`"
    return f"{value:,}".removesuffix(".0") if isinstance(value, int | float) else ""


def _defaults(owner: type) -> dict[str, str]:
    """Return the simple defaults of the attributes of a class."""
    if issubclass(owner, msgspec.Struct):
        values = {field.name: field.default for field in msgspec.structs.fields(owner)}
    else:
        values = dict(inspect.getmembers_static(owner))
    return {name: shown for name, value in values.items() if (shown := _default(value))}


def members(reference: str, *names: str) -> str:
    """List the named members of a class, or else all documented ones but those given as `-NAME`."""
    owner = resolve_name(reference)
    documented = _members(owner)
    listed = [documented[name] for name in names if not name.startswith("-")]
    listed = listed or [each for name, each in documented.items() if f"-{name}" not in names]
    defaults = {} if issubclass(owner, Enum) else _defaults(owner)
    title = f"`{owner.__name__}`"
    if not any(member.name in defaults for member in listed):
        return _table([title, "Meaning"], ([f"`{each.usage}`", each.docstring] for each in listed))
    rows = ([f"`{each.usage}`", defaults.get(each.name, ""), each.docstring] for each in listed)
    return _table([title, "Default", "Meaning"], rows)


def fields(reference: str, *omitted: str) -> str:
    """List the JSON fields of a structure. A docstring also covers undocumented fields before it."""
    owner = resolve_name(reference)
    documented = _members(owner)
    rows, names = [], []
    for field in msgspec.inspect.type_info(owner).fields:  # type: ignore[attr-defined]
        if f"-{field.name}" not in omitted:
            names.append(f"`{field.encode_name}`")
            if field.name in documented:
                meaning = re.sub(r"\bNone\b", "null", documented[field.name].docstring)
                rows.append([", ".join(names), meaning])
                names = []
    if names:
        raise ValueError(f"{reference} has no docstring for {', '.join(names)}")
    return _table(["Field", "Meaning"], rows)


def arguments(reference: str) -> str:
    """List the arguments in the `Args:` section of a docstring, with their simple defaults."""
    owner = resolve_name(reference)
    section = (inspect.getdoc(owner) or "").partition("Args:\n")[2].partition("\n\n")[0]
    described = re.findall(r"(?m)^    (\w+): (.+(?:\n     .+)*)", section)
    if not described:
        raise ValueError(f"the docstring of {reference} has no arguments")
    parameters = inspect.signature(owner).parameters
    rows = []
    for name, text in described:
        meaning = _summary(text[0].upper() + text[1:])
        rows.append([f"`{name}`", _default(parameters[name].default), meaning])
    return _table(["Argument", "Default", "Meaning"], rows)


def faults(which: str) -> str:
    """List the "usual" or the "other" kinds of fault, with their needs besides kills and pauses."""
    rows, usual = [], USUAL["faults"]
    for name in usual if which == "usual" else (name for name in KINDS if name not in usual):
        kind = KINDS[name]
        needs = [Need.LEADER, *kind.needs] if kind.role is Role.LEADER else kind.needs
        named = {need.name for need in needs if need not in (Need.KILL, Need.PAUSE)}
        needed = ", ".join(sorted(named)).lower().replace("_", " ")
        rows.append([f"`{name}`", _summary(kind.__doc__), needed, "yes" if kind.in_all else "no"])
    return _table(["Fault", "Effect", "Needs", "In `all`"], rows)


def built_in_workloads() -> str:
    """List the built-in workloads, with the client methods that each calls."""
    rows = []
    for name in workloads.WORKLOADS:
        workload = workloads.find_workload(name)
        requests = workloads.simulate(workload, operations=1000).requests
        methods = sorted({request.method or request.f for request in requests})
        rows.append(
            [f"`{name}`", ", ".join(f"`{each}`" for each in methods), f"`{workload.model}`"]
        )
    return _table(["Workload", "Client methods", "Model"], rows)


def kinds(where: str) -> str:
    """List the doubts of a "check", or the kinds of finding that only a "run" has."""
    documented = _members(Kind)
    if where == "check":
        doubts = (k for k in Kind if Column.CHECK in k.columns and k is not Kind.VIOLATION)
        rows = ([f"`{kind}`", documented[kind.name].docstring] for kind in doubts)
        return _table(["Name", "What gong saw"], rows)
    listed = (k for k in Kind if Column.CHECK not in k.columns or k is Kind.VIOLATION)
    rows = (
        [
            f"`{k}`",
            documented[k.name].docstring,
            k.subject,
            "yes" if Column.RUN in k.columns else "no",
        ]
        for k in listed
    )
    return _table(["`kind`", "Meaning", "`subject`", "Acceptable"], rows)


def thresholds() -> str:
    """List the `_THRESHOLDS` with their values."""
    rows = []
    for reference, meaning in _THRESHOLDS.items():
        unit = " s" if reference.endswith("_S") else ""
        rows.append([meaning, _default(resolve_name(f"gong.harness.{reference}")) + unit])
    return _table(["Threshold", "Value"], rows)


def functions(package: str, *names: str) -> str:
    """List these functions of a package."""
    listed = [getattr(resolve_name(package), name) for name in names]
    rows = ([f"`{_usage(each)}`", _summary(each.__doc__)] for each in listed)
    return _table(["Function", "Effect"], rows)


def container_differences() -> str:
    """List the main differences between gong's containers and Docker's."""
    rows = ([each.subject, each.docker, each.gong] for each in DIFFERENCES if not each.is_minor)
    return _table(["Subject", "Docker", "gong"], rows)


TABLES: Final[dict[str, Callable[..., str]]] = {
    "members": members,
    "fields": fields,
    "arguments": arguments,
    "thresholds": thresholds,
    "functions": functions,
    "faults": faults,
    "kinds": kinds,
    "container-differences": container_differences,
    "workloads": built_in_workloads,
}


def with_current_tables(page: str) -> str:
    """Return the text of a page with its tables generated again."""

    def generated(match: re.Match[str]) -> str:
        kind, *words = match[2].split()
        return f"{match[1]}\n\n{TABLES[kind](*words)}\n"

    return _TABLE.sub(generated, page)


def main() -> None:
    """Rewrite the pages whose tables are out of date."""
    for path in sorted(DOCS.rglob("*.md")):
        text = path.read_text("utf-8")
        if (current := with_current_tables(text)) != text:
            path.write_text(current, "utf-8")


if __name__ == "__main__":
    main()
