"""What a suite runs: its cells, their seeds, and when it ends."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import product
from math import prod
from pathlib import Path
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from gong.harness.errors import InputError
from gong.harness.formatting.secret_values import Secrets, masking_errors, secrets_among
from gong.harness.planning.options import OTHER_SPELLINGS, flags_of
from gong.node.errors import ConfigError
from gong.node.toml import read_toml

type Scalar = str | int | float | bool
type Table = Mapping[str, Scalar | list[Scalar | list[Scalar]]]
"""Options of `gong run` by their long names. A list has one value for each cell."""

CELLS_MAX: Final = 10_000
ALIASES: Final = {first[2:]: other[2:] for first, other in map(flags_of, OTHER_SPELLINGS)}
"""For an option with two flags, the one that cells have, because stored suites go by their names."""
_NAMED_BY_VALUE: Final = ("test", "system", "workload", "nemesis")


class Cell(Struct, frozen=True, kw_only=True):
    """One combination of options."""

    name: str
    """The test, system, workload and faults, and the options in which the cells differ."""
    options: dict[str, Scalar | list[Scalar]]
    """Options of `gong run` by their long names. A list repeats its option."""
    expects_failure: bool = False


class Definition(Struct, frozen=True, kw_only=True):
    """A suite. It runs in rounds, and each round runs every cell with one seed."""

    cells: tuple[Cell, ...]
    seeds: tuple[int, ...] = ()
    """The seeds of the first rounds. Later rounds count up from the last one."""
    rounds: int | None = 1
    """None runs rounds until the budget is used up."""
    budget_s: float | None = None

    def masked(self) -> Definition:
        """Return the definition as it may be stored and shown, without the secrets in its options."""
        secrets = Secrets(secrets_among(_variables(cell.options for cell in self.cells)))
        return msgspec.convert(secrets.masked_json(msgspec.to_builtins(self)), Definition)


def _variables(tables: Iterable[Mapping[str, Scalar | list[Scalar]]]) -> Iterator[tuple[str, str]]:
    """Yield the name and the value of each option. A setting has a name of its own."""
    for options in tables:
        for name, values in options.items():
            for value in map(str, values if isinstance(values, list) else [values]):
                if name == "setting":
                    setting, _, text = value.partition("=")
                    yield setting, text
                else:
                    yield name, value


class SuiteFile(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, rename="kebab"):
    """The contents of a TOML file, to which the command line can add."""

    repeat: Annotated[int, Meta(ge=1)] | None = None
    budget: Annotated[float, Meta(gt=0)] | None = None
    seeds: tuple[Annotated[int, Meta(ge=0)], ...] = ()
    expect_failure: tuple[str, ...] = ()
    options: dict[str, Scalar | list[Scalar | list[Scalar]]] = {}
    matrix: list[dict[str, Scalar | list[Scalar | list[Scalar]]]] = []


def read_definition(
    files: Sequence[str], given: dict[str, Any], known: Mapping[str, bool]
) -> Definition:
    """Combine a TOML file and tests with the options that replace its entries. Raises InputError.

    `known` says for each option of `gong run` whether one run can have it several times.
    """
    tests = [name for name in files if re.search(r"\.py(:\w*)?$", name)]
    matrices = [name for name in files if name not in tests]
    if len(matrices) > 1:
        raise InputError(f"{', '.join(matrices)}: expected one TOML file, or tests as FILE.py")
    given = given | {"test": (*tests, *given["test"])}
    path = Path(matrices[0]) if matrices else None
    file = SuiteFile() if path is None else read_suite_file(path)
    own = {name: given.pop(name) for name in ("repeat", "budget", "seeds", "expect_failure")}
    if own["repeat"] or own["budget"]:
        file = replace(file, repeat=None, budget=None)
    file = replace(file, **{name: value for name, value in own.items() if value})
    options, *matrix = (_resolved(each, known, path) for each in (file.options, *file.matrix))
    file = replace(file, options=options, matrix=matrix)
    table: dict[str, Any] = {}
    for parameter, values in given.items():
        if values:
            name = parameter.replace("_", "-")
            # An option that `gong run` itself takes several times applies to every cell.
            table[name] = [list(values)] if known[name] else list(values)
    return define(replace(file, seeds=tuple(dict.fromkeys(file.seeds))), table)


def _resolved(table: Table, known: Collection[str], path: Path | None) -> dict[str, Any]:
    """Replace the aliases among the keys of a file's table. Raises InputError for a wrong key."""
    for name in table:
        if ALIASES.get(name, name) not in known:
            names = ", ".join((*known, *ALIASES))
            raise InputError(f"{path}: {name!r} is not one of the options {names}")
        if ALIASES.get(name) in table:
            raise InputError(f"{path}: {name} and {ALIASES[name]} are one option; keep one of them")
    return {ALIASES.get(name, name): value for name, value in table.items()}


def read_suite_file(path: Path) -> SuiteFile:
    """Read a TOML file. Raises InputError."""
    try:
        content = read_toml(path, masked=_masked)
        if isinstance(content.get("matrix"), dict):
            content["matrix"] = [content["matrix"]]
        file = msgspec.convert(content, SuiteFile)
    except ConfigError as error:
        raise InputError(str(error)) from error
    except msgspec.ValidationError as error:
        keys = ", ".join(SuiteFile.__struct_encode_fields__)
        hint = f"; expected one of {keys}" if "unknown field" in str(error) else ""
        raise InputError(f"{path}: {error}{hint}") from error
    if not any(file.matrix) and replace(file, matrix=[]) == SuiteFile():
        raise InputError(f"{path} defines nothing; expected entries under [options] or [[matrix]]")
    return file


def _masked(line: str) -> str:
    return Secrets(secrets_among([("", line)])).masked_text(line)


def define(file: SuiteFile, given: Table) -> Definition:
    """Expand the matrices into cells. `given` replaces the file's options. Raises InputError."""
    combinations: list[dict[str, Scalar | list[Scalar]]] = []
    for matrix in file.matrix or [{}]:
        table = {**file.options, **matrix, **given}
        axes = [value if isinstance(value, list) else [value] for value in table.values()]
        if empty := [name for name, axis in zip(table, axes, strict=True) if not axis]:
            raise InputError(f"{empty[0]} is an empty list; expected at least one value")
        if len(combinations) + prod(map(len, axes)) > CELLS_MAX:
            raise InputError(f"the matrix has more than {CELLS_MAX:,} cells")
        combinations += [dict(zip(table, values, strict=True)) for values in product(*axes)]
    varying = {
        name
        for options in combinations
        for name, value in options.items()
        if value != combinations[0].get(name)
    } | {name for name in combinations[0] if any(name not in each for each in combinations)}
    named = {_name(options, varying): options for options in combinations}
    for pattern in file.expect_failure:
        if not any(_matches(pattern, name) for name in named):
            with masking_errors(_variables(combinations)):
                raise InputError(
                    f"expect-failure: {pattern!r} matches no cell; expected words of a cell's "
                    f"name, such as {next(iter(named))!r}"
                )
    cells = tuple(
        Cell(
            name=name,
            options=options,
            expects_failure=any(_matches(pattern, name) for pattern in file.expect_failure),
        )
        for name, options in named.items()
    )
    rounds = file.repeat or (None if file.budget else len(file.seeds) or 1)
    return Definition(cells=cells, seeds=file.seeds, rounds=rounds, budget_s=file.budget)


def seed_of(round_: int, seeds: Sequence[int]) -> int:
    """Return the seed of a round, counted from 0."""
    return seeds[round_] if round_ < len(seeds) else max(seeds) + 1 + round_ - len(seeds)


def _name(options: Mapping[str, Scalar | list[Scalar]], varying: set[str]) -> str:
    named = options if "test" in options else {"system": "gong", **options}
    words = [str(named.get(name, "")) for name in _NAMED_BY_VALUE]
    words += [
        f"{name}={','.join(map(str, value)) if isinstance(value, list) else value}"
        for name, value in sorted(options.items())
        if name in varying and name not in _NAMED_BY_VALUE
    ]
    return " ".join(filter(None, words))


def _matches(pattern: str, name: str) -> bool:
    words = {
        re.sub(r"^[\w-]+(?==)", lambda key: ALIASES.get(key[0], key[0]), word)
        for word in pattern.split()
    }
    return bool(words) and words <= set(name.split())
