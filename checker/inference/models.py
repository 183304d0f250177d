"""Find the built-in models that fit the operations of a history and their values."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from itertools import islice
from typing import Final, NamedTuple

from gong.history.operation import READS, WRITES, is_log_transaction, is_transaction
lazy from gong.checker.models.by_name import BUILT_IN_NAMES, find_model
lazy from gong.checker.models.maelstrom import PROMISES
lazy from gong.checker.values import Value
lazy from gong.history import History, Outcome
lazy from gong.history.formats.jepsen_store import RecordedTest

_SAMPLES_MAX: Final = 200
"""The number of arguments and of results that are examined for each name of an operation."""
_READS: Final = (*sorted(READS), "final-read")
_UPDATES: Final = (*sorted(WRITES), "set")

_OF_CHECKER: Final = {
    "linearizable": ("counter", "set"),
    "fifo-queue": ("fifo-queue",),
    "set-full": ("set-full",),
    "set-or-total-queue": ("set-full", "at-least-once-queue"),
    "counter": ("counter-bounds",),
    "pn-counter": ("eventual-counter",),
}
"""Of the models that have the same operations, those that a checker of Jepsen stands for."""


class Fit(NamedTuple):
    """The models that fit, and why."""

    models: tuple[str, ...]
    """One model for each guarantee that the history may be meant to have."""
    operations: tuple[str, ...]
    """The names of the clients' operations."""
    workload: str | None = None
    """The recorded workload, if that has decided."""
    is_from_results: bool = False
    """Whether the checker in the stored results has decided."""


def fitting_models(history: History, test: RecordedTest) -> Fit:
    """Return the models that fit. Of several with one guarantee, the first built-in one counts."""
    sample = _Sample.of(history)
    names = tuple(sample.arguments)
    fitting = [name for name in BUILT_IN_NAMES if _fits(name, sample)]
    workload = history.header.get("workload", test.workload)
    if isinstance(workload, str) and (promise := PROMISES.get(workload)):
        model = promise.model_in_store or promise.model
        # In a run, results of the wrong type are a violation, and no sign of another model.
        has_names = history.is_of_jepsen_run and set(names) <= set(find_model(model).operations)
        if model in fitting or has_names:
            return Fit((model,), names, workload=workload)
    if "register" in fitting and set(names) <= READS:
        return Fit(("register",), names)  # reads alone show nothing that a register cannot explain
    if len(_one_for_each_guarantee(fitting)) > 1:
        checked = [m for checker in test.checkers for m in _OF_CHECKER[checker] if m in fitting]
        if len(chosen := _one_for_each_guarantee(checked)) == 1:
            return Fit(chosen, names, is_from_results=True)
    return Fit(_one_for_each_guarantee(fitting), names)


def _one_for_each_guarantee(models: list[str]) -> tuple[str, ...]:
    first: dict[str, str] = {}
    for name in models:
        first.setdefault(find_model(name).guarantee(None), name)
    return tuple(first.values())


@dataclass(frozen=True)
class _Sample:
    """Some arguments and results of each operation, by its name in lower case."""

    arguments: dict[str, list[Value]]
    results: dict[str, list[Value]]

    @classmethod
    def of(cls, history: History) -> _Sample:
        arguments, results = (
            defaultdict[str, list[Value]](list),
            defaultdict[str, list[Value]](list),
        )
        for f, asked, told in _values(history):
            arguments[f.lower()] += asked[: _SAMPLES_MAX - len(arguments[f.lower()])]
            results[f.lower()] += told[: _SAMPLES_MAX - len(results[f.lower()])]
        return cls(dict(arguments), dict(results))

    def has(self, *names: str) -> bool:
        return any(name in self.arguments for name in names)

    def asked(self, *names: str) -> list[Value]:
        return [v for name in names for v in self.arguments.get(name, ()) if v is not None]

    def told(self, *names: str) -> list[Value]:
        return [v for name in names for v in self.results.get(name, ()) if v is not None]

    def reads(self, *kinds: type) -> bool:
        """Whether every read that returned something returned one of these."""
        return all(isinstance(result, kinds) for result in self.told(*_READS))

    @cached_property
    def numbers_writes(self) -> bool:
        """Whether updates return integers of their own, such as versions."""
        results = self.told(*_UPDATES)
        is_numeric = all(type(result) is int for result in results)
        return is_numeric and any(result not in self.asked(*_UPDATES) for result in results)

    @cached_property
    def steps(self) -> set[str]:
        """The names of the micro-operations, if the operations are transactions."""
        values = self.asked(*self.arguments)
        if not any(map(is_transaction, values)):
            return set()
        steps = (step for value in values if is_transaction(value) for step in value)
        return {str(step[0]).removeprefix(":") for step in steps if isinstance(step, list) and step}


def _values(history: History) -> Iterator[tuple[str, list[Value], list[Value]]]:
    """Yield names with some arguments and results. A named process may be no client; see `scope`."""
    columns = history.columns
    if columns is None:
        known = _known_names()
        for o in history.operations:
            if isinstance(o.process, int) or o.f.lower() in known or is_transaction(o.value):
                yield o.f, [o.value], [o.output] if o.outcome is Outcome.OK else []
        return
    native = columns.native

    def decoded(words: set[int]) -> list[Value]:
        return [columns.uncached_value(word) for word in islice(sorted(words), _SAMPLES_MAX)]

    for f in native.names:
        arguments = decoded(columns.words(native.value, [f]))
        processes = map(columns.value, columns.words(native.process, [f]))
        is_numbered = any(isinstance(process, int) for process in processes)
        if is_numbered or f.lower() in _known_names() or any(map(is_transaction, arguments)):
            yield f, arguments, decoded(columns.answers([f]))


@cache
def _known_names() -> set[str]:
    return {f for name in BUILT_IN_NAMES for f in find_model(name).operations}


def _fits(name: str, sample: _Sample) -> bool:
    if name in ("txn-list-append", "txn-rw-register") or sample.steps:
        return name == _of_transactions(sample)
    if not sample.arguments.keys() <= set(find_model(name).operations):
        return False
    return name not in _CONDITIONS or _CONDITIONS[name](sample)


def _of_transactions(sample: _Sample) -> str | None:
    steps = sample.steps
    if not steps:
        return None
    if steps != {"r"}:
        return "txn-list-append" if "append" in steps else "txn-rw-register"
    results = filter(is_transaction, sample.told(*sample.arguments))
    found = (step[-1] for result in results for step in result if isinstance(step, list) and step)
    has_lists = any(isinstance(value, list) for value in found)
    return "txn-list-append" if has_lists else "txn-rw-register"


def _is_register(sample: _Sample) -> bool:
    """A register returns what was written, so it returns a list or a map only if one was written."""
    if sample.has("append"):
        return all(isinstance(v, str) for v in (*sample.asked("append"), *sample.told(*_READS)))
    written = sample.asked(*_UPDATES)
    written += (pair[-1] for pair in sample.asked("cas") if isinstance(pair, list) and pair)
    if not written or any(isinstance(value, list | dict | frozendict) for value in written):
        return True
    return not any(isinstance(result, list | dict | frozendict) for result in sample.told(*_READS))


def _is_set(sample: _Sample) -> bool:
    return sample.reads(list, tuple, set, frozenset)


def _is_counter(sample: _Sample) -> bool:
    are_numbers = all(isinstance(amount, int | float) for amount in sample.asked("add"))
    return are_numbers and sample.reads(int, float)


def _is_list(sample: _Sample) -> bool:
    return sample.reads(list)


def _is_log(sample: _Sample) -> bool:
    return _is_list(sample) and sample.numbers_writes


def _has_revisions(sample: _Sample) -> bool:
    """Its reads return `[revision, rows]`."""
    results = sample.told("get", "range")
    are_rows = all(
        isinstance(each, list) and len(each) > 1 and type(each[0]) is int and type(each[1]) is list
        for each in results
    )
    return are_rows and (sample.has("watch") or (bool(results) and sample.numbers_writes))


_CONDITIONS: Final[dict[str, Callable[[_Sample], bool]]] = {
    **dict.fromkeys(("register", "cas-register", "kv"), _is_register),
    **dict.fromkeys(("set", "eventual-set", "set-full"), _is_set),
    **dict.fromkeys(("counter", "eventual-counter", "counter-bounds"), _is_counter),
    **dict.fromkeys(
        ("versioned-kv", "revisioned-kv"),
        lambda s: s.reads(list) and s.numbers_writes and not _has_revisions(s),
    ),
    "append-list": lambda s: _is_list(s) and not (_is_log(s) and s.asked("read")),
    "offset-log": _is_log,
    "swap-register": lambda s: s.has("swap"),
    "range-kv": lambda s: s.has("range", "delete-range") and not _has_revisions(s),
    "mvcc-kv": _has_revisions,
    "watch": lambda s: s.has("watch") and _has_revisions(s),
    "priority-queue": lambda s: s.has("poll", "peek"),  # many workloads only insert
    "bank": lambda s: s.has("transfer"),
    "kafka-log": lambda s: s.has("send") or any(map(is_log_transaction, s.asked("txn"))),
}
"""What a model needs of the values, beyond knowing the name of every operation."""
