"""Observe which lines and fields a user's reader uses, so that a verdict can name the rest."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial, reduce
from operator import getitem
from pathlib import Path
from typing import Any

lazy from gong.history import HistoryError, Operation
lazy from gong.history.files.opening import opened
lazy from gong.history.formats.extra_fields import Place, place_of
lazy from gong.history.formats.own_records import records_in, watcher
lazy from gong.history.history import Omitted, Watch
lazy from gong.history.memory import MemoryLimitReached
lazy from gong.history.schema.fields import Record
lazy from gong.history.schema.header import Records

_Path = tuple[Any, ...]


class ReaderError(Exception):
    """The user's code has raised the exception that is the cause of this one."""


@contextmanager
def running_reader() -> Iterator[None]:
    """Tell the exceptions of the user's code from gong's own."""
    try:
        yield
    except HistoryError, MemoryLimitReached, MemoryError:
        raise
    except (Exception, SystemExit) as why:
        raise ReaderError from why


class ObservedReader:
    """Calls a reader, and compares what it yields with what its files have."""

    def __init__(self, reader: Callable[[str], Any]) -> None:
        self._reader = reader
        self._usage = _Usage()
        self._files: list[_File] = []

    def __call__(self, path: str) -> Any:  # noqa: ANN401 - `gong.load` validates it
        """Return what the reader yields. This sets `watcher`, so call it in a copy of the context."""
        file = _File(path, self._usage)
        self._files.append(file)
        watcher.set(file.watched)
        with running_reader():
            given = self._reader(path)
        is_stream = isinstance(given, Iterable) and not isinstance(given, Mapping | str)
        return file.noting_lines(given) if is_stream else given

    def omitted(self) -> Omitted:
        """Return what the reader has left out of all its files."""
        paths = {".".join(map(str, path)): path for path in self._usage.unused()}
        counts = [file.skipped() for file in self._files]
        first, *others = self._files
        has_values = not others and counts != [None] and first.count > 0
        return Omitted(
            fields=tuple(paths),
            records=None if None in counts else sum(filter(None, counts)),
            are_lines=not first.count,
            values=partial(_values, first.path, paths) if has_values else None,
        )


class _File:
    """The lines in which one file has records, and the lines that the reader has yielded."""

    def __init__(self, path: str, usage: _Usage) -> None:
        self.path = path
        self.count = 0
        self._usage = usage
        self._present: set[Place | int] = set()
        self._yielded: set[Place | int] = set()

    def watched(self, source: str, found: Records) -> Iterator[tuple[int, Any]]:
        """Pass on the records of `gong.records`."""
        is_this_file = Path(source) == Path(self.path)
        for line, record in found:
            if is_this_file and isinstance(record, dict):
                self.count += 1
                self._present.add(_identity(line))
                yield line, self._usage.watched(record)
            else:
                yield line, record

    def noting_lines(self, given: Iterable[Any]) -> Iterator[Any]:
        """Pass on what the reader yields."""
        with running_reader():
            for one in given:
                if isinstance(one, dict) and isinstance(line := one.get("line"), int):
                    self._yielded.add(_identity(line))
                yield one

    def skipped(self) -> int | None:
        """Count the records, or else the lines, that yielded nothing. None means that this is unknown."""
        if self._yielded and self._yielded <= self._present:
            return len(self._present) - len(self._yielded)
        if self._yielded and not self.count and Path(self.path).is_file():
            with suppress(HistoryError), opened(self.path, []) as file:  # it need not be text
                lines = (line for line, text in enumerate(file, start=1) if not text.isspace())
                return sum(line not in self._yielded for line in lines)
        return None


def _identity(line: int) -> Place | int:
    """Tell the records of one line apart. Most have a line of their own, and need no tuple."""
    return line if type(line) is int else place_of(line)


def _values(
    source: str, paths: Mapping[str, _Path], operations: Sequence[Operation], watch: Watch
) -> list[Record]:
    """Read the unused fields of some operations from the file."""
    places = [place_of(operation.line or 0) for operation in operations]
    found: dict[Place, Record] = {place: {} for place in places}
    last = max(places, default=(0, 0))
    for line, record in watch(records_in(source, []) if Path(source).is_file() else ()):
        if (place := place_of(line)) in found:
            for name, path in paths.items():
                with suppress(LookupError, TypeError):  # this record lacks the field
                    found[place][name] = reduce(getitem, path, record)
        if place >= last:
            break
    return [found[place] for place in places]


class _Usage:
    """The fields that the objects at one path have had, and those that were used."""

    def __init__(self) -> None:
        self.present: dict[Any, Any] = {}
        self.used: set[Any] = set()
        self.parts: defaultdict[Any, _Usage] = defaultdict(_Usage)

    def watched(self, members: dict[Any, Any]) -> dict[Any, Any]:
        """Return a copy of an object that notes its uses here, unless it has nothing new to note."""
        if self._is_all_used(members):
            return members
        self.present.update(members)
        copy = _Watched(members)
        copy.usage = self
        return copy

    def _is_all_used(self, members: dict[Any, Any]) -> bool:
        if not self.used.issuperset(members):
            return False
        for name, value in members.items():
            if type(value) is dict and not self.parts[name]._is_all_used(value):  # noqa: SLF001 - its own class
                return False
        return True

    def unused(self, prefix: _Path = ()) -> Iterator[_Path]:
        """Yield the path of each unused field. An object whose members nothing read was used whole."""
        for name in self.present if self.used else ():
            if name not in self.used:
                yield (*prefix, name)
            elif name in self.parts:
                yield from self.parts[name].unused((*prefix, name))


class _Watched(dict[Any, Any]):
    __slots__ = ("usage",)
    usage: _Usage

    def __getitem__(self, name: Any) -> Any:  # noqa: ANN401 - any value
        self.usage.used.add(name)
        value = dict.__getitem__(self, name)
        if type(value) is dict:
            value = self[name] = self.usage.parts[name].watched(value)
        return value

    def get(self, name: Any, default: Any = None) -> Any:  # noqa: ANN401
        return self[name] if name in self else default

    def pop(self, name: Any, *default: Any) -> Any:  # noqa: ANN401
        self.usage.used.add(name)
        return super().pop(name, *default)

    def __iter__(self) -> Iterator[Any]:
        """With this method, Python also copies the object through `__getitem__`."""
        return super().__iter__()

    def items(self) -> Any:  # noqa: ANN401
        self.usage.used.update(self)
        return super().items()

    def values(self) -> Any:  # noqa: ANN401
        self.usage.used.update(self)
        return super().values()
