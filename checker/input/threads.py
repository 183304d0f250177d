"""Notice a class whose results depend on threads. A check runs all calls in one, and so would convict it."""

import threading  # noqa: TID251 - observes the model's threads
from collections import defaultdict
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import cycle
from typing import Final

lazy from gong.checker.errors import ModelError
lazy from gong.checker.input.outside import guarding
lazy from gong.checker.input.trials import in_likely_order
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.classes.results import readable
lazy from gong.checker.models.classes.snapshots import restored
lazy from gong.checker.values import token
lazy from gong.history import Operation

_CALLS_MAX: Final = 1_000
_THREADS_MAX: Final = 8
"""Each call costs a switch of threads. Further clients share the threads."""


def dependence_on_threads(operations: Sequence[Operation], model: ClassModel) -> str | None:
    """Return a clause that says how the class depends on threads, or None if that was not seen."""
    with guarding(model, lambda: operations):
        before = set(threading.enumerate())
        model.new_object()
        if not before.issuperset(threading.enumerate()):
            return f"a thread started with a new {model.name}, and may change it between calls"
        calls = in_likely_order(operations, model)[:_CALLS_MAX]
        if (f := _depends_on_caller(calls, model)) is not None:
            return f"{model.name}.{f} has another result if each client calls from its own thread"
    return None


def with_changing_results(operations: Sequence[Operation], model: ClassModel) -> set[str]:
    """Return the methods that return a part of the object which later calls change."""
    objects = defaultdict[Hashable, object](lambda: restored(model.created))
    results = []
    with guarding(model, lambda: operations):
        for one in in_likely_order(operations, model)[:_CALLS_MAX]:
            with suppress(ModelError):  # the method need not expect this order
                result = model.returned(objects[model.partition(one)], model.action(one))
                results.append((one.f, result, token(readable(result))))
    return {f for f, result, at_first in results if token(readable(result)) != at_first}


def _depends_on_caller(calls: Sequence[Operation], model: ClassModel) -> str | None:
    """Run the calls on two objects, one at a time. Return the first method whose results differ."""
    here, there = _caller(model), _caller(model)
    pool = [ThreadPoolExecutor(1) for _ in range(_THREADS_MAX)]
    clients = dict.fromkeys(one.process for one in calls)
    threads = dict(zip(clients, cycle(pool)))
    try:
        for one in calls:
            if here(one) != threads[one.process].submit(there, one).result():
                return one.f
    finally:
        for thread in pool:
            thread.shutdown()
    return None


def _caller(model: ClassModel) -> Callable[[Operation], Hashable]:
    objects = defaultdict[Hashable, object](lambda: restored(model.created))

    def call(operation: Operation) -> Hashable:
        part = model.partition(operation)
        try:
            return token(model.call(objects[part], model.action(operation)))
        except ModelError:  # the method need not expect this order
            return ModelError

    return call
