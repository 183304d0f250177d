"""Check the operations of one key. This is the only loop over the Python engines of a plan."""

from collections.abc import Sequence

from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted, invalid_operation
from gong.checker.linearizability.search.general import OutOfBudget
lazy from gong.checker.budget import Meter
lazy from gong.checker.limits import LimitReached, StoppedAt, limited, watched
lazy from gong.checker.linearizability import lazy_engines, plan
lazy from gong.checker.linearizability.search.coupled_keys import CoupledKeys
lazy from gong.checker.model import Model
lazy from gong.history import Operation

Found = Accepted | Refuted | OutOfBudget


def check_key(
    part: Sequence[Operation], model: Model, search: str, meter: Meter
) -> tuple[str, Found]:
    """Try the model's engines and then the general search. Return the engine's label and its result.

    `search` is the `engine` argument of `check`: any value but "auto" skips the model's engines.
    """
    found = try_engines(part, model, meter) if search == "auto" else None
    return found or search_key(part, model, meter, search)


def search_key(
    part: Sequence[Operation], model: Model, meter: Meter, search: str = "auto"
) -> tuple[str, Found]:
    """Run the search that the model's plan names, which accepts any history."""
    planned = plan.plan_of(model.part if isinstance(model, CoupledKeys) else model).search
    return lazy_engines.search(planned)(part, model, meter, search)


def try_engines(part: Sequence[Operation], model: Model, meter: Meter) -> tuple[str, Found] | None:
    """Return the label and result of the first engine that does not decline, or None if all decline."""
    for number, engine in enumerate(plan.key_engines(model)):
        try:
            with limited(meter):
                listed = part if isinstance(part, list) else [*watched(part)]
                if number == 0 and invalid_operation(listed, model) is not None:
                    return None
                found = engine.decide(listed, model)
        except LimitReached as why:
            return engine.name, OutOfBudget(
                str(why), why.stuck if isinstance(why, StoppedAt) else None
            )
        if not isinstance(found, Declined):
            return engine.name, found
    return None
