"""File arguments: load histories, and prevent outputs from overwriting inputs."""

import errno
import os
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

from gong.harness.cli.common_options import single_option
from gong.history import FORMAT_NAMES, History, HistoryError, load
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.cli.readers import load_with
lazy from gong.harness.cli.skeleton import skeleton_for
lazy from gong.harness.errors import as_input_error
lazy from gong.history.files.directories import HISTORY_NAMES, history_in
lazy from gong.history.files.opening import Source
lazy from gong.history.formats import etcd

STDIN: Final = "-"
_LATEST: Final = "runs/latest"
_OFFERED: Final = "gong.skeleton"


class InRunDirectory(str):
    """The name of a history file that was given as its run directory."""

    __slots__ = ()


class HistoryFile(click.Path):
    """A history file, a run directory, or `-` for standard input."""

    def __init__(self) -> None:
        super().__init__(exists=True, allow_dash=True, path_type=str)

    def convert(
        self,
        value: str | os.PathLike[str],
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> str:
        """Return the name of the history file, looking inside a run directory if necessary."""
        name = os.fspath(super().convert(value, param, ctx))
        assert isinstance(name, str)
        if name == STDIN or not Path(name).is_dir():
            return name
        held = history_in(Path(name))
        if held is None:
            if etcd.is_report(Path(name)):
                return name
            known = " or ".join(HISTORY_NAMES)
            self.fail(f"{name!r} is a directory without {known}; name the file.", param, ctx)
        return InRunDirectory(held)


def is_store(name: str) -> bool:
    """Return whether an argument is a directory that can only hold runs, as it is no run itself."""
    if name == STDIN or not Path(name).is_dir() or history_in(Path(name)) is not None:
        return False
    return not etcd.is_report(Path(name))


TOGETHER: Final = click.option(
    "--together",
    is_flag=True,
    help="Merge all files into one history. Use this for files that several processes recorded at "
    "the same time on one machine.",
)


def _field_names(_: click.Context, __: click.Parameter, given: tuple[str, ...]) -> tuple[str, ...]:
    names = tuple(name.strip() for text in given for name in text.split(","))
    if not all(names) or len(set(names)) < len(names):
        raise click.BadParameter("expected different field names, such as key,generation")
    return names


KEY_FIELDS: Final = click.option(
    "--key-fields",
    metavar="A,B",
    multiple=True,
    callback=_field_names,
    help="The fields that together identify an object, such as key,generation.",
)


def _rules(_: click.Context, __: click.Parameter, given: tuple[str, ...]) -> tuple[str, ...]:
    names = [rule.partition("=")[0] for rule in given]
    for rule, name in zip(given, names, strict=True):
        if "=" not in rule:
            raise click.BadParameter(f"expected NAME=PATH, such as f=input.type, not {rule!r}")
        if names.count(name) > 1:
            raise click.BadParameter(f"{name} is given twice; for alternatives, write '{name}=A|B'")
    return given


FIELDS: Final = click.option(
    "--field",
    "fields",
    metavar="NAME=PATH",
    multiple=True,
    callback=_rules,
    help="Where a JSON or CSV file has a part of its operations, as in f=input.type. NAME is "
    "process, f, key, value, output, outcome, call or return, or type or time for events. To "
    "translate words, add them: outcome=status:done=ok,refused=fail,lost=info. Can be repeated.",
)

READER: Final = single_option(
    "--reader",
    metavar="FILE.py[:NAME]",
    help="Read any other layout with a Python function, by default read. It takes the path of a "
    "file, and yields dictionaries with gong's fields.",
)

FORMAT: Final = click.Choice(("auto", *FORMAT_NAMES))
"""The values of `--format`."""


class FileReport(NamedTuple):
    """The result of checking one of several files."""

    code: ExitCode
    result: dict[str, Any]
    """What `--json` prints."""
    words: str = ""
    span: Any = None
    """When the history was recorded: a `gong.history.formats.merge.Span`, if that is known."""


def latest_run() -> str:
    """Return the run that a command looks at if it has no argument. Raises InputError."""
    if not Path(_LATEST).is_dir():
        raise InputError(f"there is no {_LATEST} here; name a run or a history file")
    return _LATEST


def source_of(name: str) -> Source:
    """Return the path or stream that a file argument refers to."""
    if name != STDIN:
        return name
    if sys.stdin is None:
        raise InputError("there is no standard input")
    return sys.stdin.buffer


def reader_file(reader: str | None) -> str | None:
    """Return the file that `--reader` names."""
    return reader if reader is None or reader.endswith(".py") else reader.rpartition(":")[0]


def load_history(
    names: str | Sequence[str],
    *,
    format_name: str,
    keyed: bool | None,
    key_fields: Sequence[str] = (),
    fields: Sequence[str] = (),
    reader: str | None = None,
) -> History:
    """Read a history, which may be in several files.

    Raises:
        InputError: it cannot be read, or the files cannot be one history.
    """
    rules = dict(rule.split("=", 1) for rule in fields)
    loading = partial(load, format=format_name, keyed=keyed, key_fields=key_fields, fields=rules)
    if reader is not None:
        return load_with(reader, names, loading)
    sources = source_of(names) if isinstance(names, str) else [source_of(name) for name in names]
    files = [names] if isinstance(names, str) else names
    with offering_reader(files, HistoryError), as_input_error(HistoryError):
        return loading(sources)


@contextmanager
def offering_reader(files: Sequence[str], cause: type[Exception]) -> Iterator[None]:
    """Add the skeleton of a reader to a command's first InputError with this cause, if one may help."""
    try:
        yield
    except InputError as error:
        context = click.get_current_context(silent=True)
        shared = context.meta if context else {}
        if not isinstance(error.__cause__, cause) or _OFFERED in shared:
            raise
        model = context.params.get("model_name") if context else None
        if skeleton := skeleton_for(files[0], was_loaded=cause is not HistoryError, model=model):
            shared[_OFFERED] = True
            error.add_note(skeleton)
        raise


def keep_apart(read: Iterable[str | Path | None], written: Mapping[str, Path | None]) -> None:
    """Check that no output would overwrite an input or another output.

    Links and different spellings of a path count as the same file. `written` maps each option or
    argument to its path, or to `None` if it was not given.

    Raises:
        InputError: two paths are the same file, or an output's directory does not exist.
    """
    names = [str(name) for name in read if name is not None]
    if names.count(STDIN) > 1:
        raise InputError("standard input (-) is named twice, but can be read only once")
    taken = {_place(name): name for name in names}
    for option, path in written.items():
        if path is None:
            continue
        if str(path) == STDIN:
            raise InputError(f"{option} -: expected the name of a file, such as /dev/stdout")
        if not Path(os.path.realpath(path)).parent.is_dir() and not path.exists():
            raise InputError(f"{option} {path}: cannot write: {os.strerror(errno.ENOENT)}")
        place = _place(str(path))
        if place is not None and place in taken:
            raise InputError(f"{option} {path} would overwrite {taken[place]}")
        taken[place] = f"{option} {path}"


def _status(name: str, real: Path) -> os.stat_result:
    """Stat a path, falling back to its resolved form.

    The kernel rejects `x/../a` if `x` does not exist, but Python resolves it to `a` and writes
    there.
    """
    try:
        return Path(name).stat()
    except OSError:
        return real.stat()


def _place(name: str) -> tuple[object, ...] | None:
    """Identify a file independently of its name. Return `None` if no data can be overwritten."""
    real = Path(os.path.realpath(name))
    try:
        status = os.fstat(0) if name == STDIN else _status(name, real)
    except OSError:
        if name == STDIN or not real.parent.is_dir():
            return None  # the code that opens the file reports the error
        parent = real.parent.stat()
        return parent.st_dev, parent.st_ino, real.name
    return (status.st_dev, status.st_ino) if stat.S_ISREG(status.st_mode) else None


def format_option[Command: Callable[..., Any]]() -> Callable[[Command], Command]:
    """Return the option `--format`. Its choices are in its help, where they can wrap."""
    return click.option(
        "--format",
        "format_name",
        type=FORMAT,
        metavar="NAME",
        default="auto",
        show_default=True,
        help=f"The format of the input: {', '.join(FORMAT_NAMES)}.",
    )


keyed_option = click.option(
    "--keyed/--no-keyed",
    default=None,
    help="Whether values are [key value] pairs, as in Jepsen.  [default: detected]",
)
