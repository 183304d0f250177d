"""Fit a user's workload to a client, and report the mistakes of its load with their lines."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import msgspec

from gong.checker import Model, find_model
from gong.checker.models.built_in import is_built_in, traits_of
from gong.harness.errors import Mistake
from gong.harness.user_code import place_of_string, user_code
from gong.harness.workloads.catalogue import find_workload
from gong.harness.workloads.load import LOG, Answered, Around, Context, Load, NotYet, Request, Step
from gong.harness.workloads.workload import Workload

_UPDATES: Final = (
    *("put", "write", "append", "delete", "enqueue", "push", "insert"),
    *("add", "remove", "acquire", "release", "transfer"),
)
"""The operations whose result in most built-in models is at most whether they took effect."""


def model_of(workload: Workload) -> Model | None:
    """Return the workload's model, or None if it has only invariants. Raises ModelError."""
    return find_model(workload.model) if isinstance(workload.model, str) else workload.model


def fitted(workload: Workload | str, methods: Collection[str], *, keys: int | None) -> Workload:
    """Return the workload as clients with these methods run it. `keys` is for a built-in one.

    This raises WorkloadError. The loads of a user's workload raise a Mistake when they run.
    """
    if isinstance(workload, str):
        return find_workload(workload, methods=methods, keys=keys)
    model, updates = model_of(workload), {"cas"}
    if model and is_built_in(model) and not traits_of(model).updates_have_results:
        updates.update(_UPDATES)

    def final(keys: Iterable[Any]) -> Load:
        with user_code("the function for the final reads"):
            return CustomLoad(workload.final(keys), methods, updates, workload.file)

    return replace(
        workload, load=CustomLoad(workload.load, methods, updates, workload.file), final=final
    )


def lacking_method(request: Request, methods: Collection[str], file: str) -> str | None:
    """Describe a request from a user's file if the client has no method for it."""
    if request.f == LOG or str(request.method or request.f) in methods:
        return None
    return _refused(request, file, f"the client has only the methods {', '.join(sorted(methods))}")


def _refused(request: Request, file: str, problem: str) -> str:
    place = place_of_string(request.f, file) or Path(file).name
    return f"the load requested {request.f!r} ({place}), but {problem}"


@dataclass(frozen=True, slots=True)
class CustomLoad(Around):
    """A user's load, whose requests are numbered and validated."""

    methods: Collection[str]
    updates: Collection[str]
    """For all other operations, the return value of the method is recorded as the result."""
    file: str
    number: int = 0

    def next(self, context: Context) -> Step:
        """Return the next step of the user's load."""
        if context.serial is None:
            context = replace(context, serial=self.number)
        with user_code("the load"):
            step: object = self.load.next(context)
        match step:
            case None:
                return None
            case NotYet():
                return self.waiting(step)
            case (Request() as request, Load() as after):
                if problem := lacking_method(request, self.methods, self.file):
                    raise Mistake(problem)
                if request.f != LOG and (problem := self._problem(request, context)):
                    raise Mistake(_refused(request, self.file, problem))
                if request.method is None and request.f not in self.updates:
                    request = replace(request, method=request.f)
                return request, replace(self, load=after, number=self.number + 1)
            case _:
                raise Mistake(
                    f"the load returned {step!r}; expected (request, load), NotYet or None"
                )

    def update(self, answered: Answered, context: Context) -> Load:
        """Forward a response to the user's load."""
        with user_code("the load"):
            return Around.update(self, answered, context)

    def _problem(self, request: Request, context: Context) -> str | None:
        if request.client not in context.free or request.at is None:
            return "did not give it a free client and a time; use `filled_in`"
        try:
            msgspec.json.encode([*request.keys, *request.arguments])
        except (TypeError, ValueError) as why:
            return f"its key {request.key!r} or its value {request.value!r} is invalid: {why}"
        return None
