"""Verify that a certificate proves its verdict, independently of the engines and the shrinker.

For "linearizable", the order is replayed through the model and checked against real time. For "not
linearizable", each step from the whole history to the core is checked against its rule, and then
all orders of the core are searched. A sound step never turns a linearizable history into a
violating one, so a core without a linearization refutes the whole history.

`gong.checker.verifier.transactions` verifies the verdicts on transactions, and
`gong.checker.verifier.facts` those that rest on declared facts.

For linearizability, the verifier trusts:

- the selection of client operations (`gong.checker.input.scope`);
- the model, including its declarations of which actions are observers, are legal in only one state,
  or overwrite the state;
- the independence of the objects that the model's `partition` defines;
- for the rule `PART`, what `gong.checker.models.source` derives from the source of a user's `step`, which is compared
  with `step` for the operations of the core and a sample of the others;
- for the rule `ENTRIES`, that a call does not depend on entries which it was not seen to read, if it has the same
  effect on the plain class without them, and the proof that a method changes nothing (`gong.checker.models.watching`);
- for the rules `VALUES`, `AFTER` and `VERSIONS` with a user's model, the proofs from its source that a call touches only one
  key, that a result shows the whole object, and that a number never falls (`gong.checker.models.locality`);
- for a class, the proof that a read does not see the order of a dictionary (`gong.checker.models.classes.iterations`);
- for trusted stamps, which shards have batches (`gong.checker.stamps`);
- the soundness arguments in `gong.checker.linearizability.shrink.deletions`.
"""

from collections.abc import Hashable, Iterable, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct

lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.budget import Meter, with_memory_limit
lazy from gong.checker.errors import VariantError
lazy from gong.checker.input.class_mistakes import reject_class_mistakes
lazy from gong.checker.input.outside import guarding
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.input.trials import in_likely_order, sample
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.model import UNKNOWN, Model, Running
lazy from gong.checker.models.classes.model import ClassModel, class_model
lazy from gong.checker.models.source.agreement import disagreement
lazy from gong.checker.models.source.projection import Projection, Traces
lazy from gong.checker.models.source.tracing import UntraceableError
lazy from gong.checker.support.shrink_steps import Part, Rule, Step
lazy from gong.checker.verdict import VerdictKind
lazy from gong.checker.verifier import entries
lazy from gong.checker.verifier.brute_force import has_order
lazy from gong.checker.verifier.certificate import (
    Certificate,
    CoreEvidence,
    FactsEvidence,
    OrderEvidence,
    checksum_of,
    digest_of,
)
lazy from gong.checker.verifier.conditions import RemainingHistory
lazy from gong.checker.verifier.facts import TooLarge, flaw_under_facts, has_order_under_facts
lazy from gong.checker.verifier.known_models import is_versioned
lazy from gong.checker.verifier.transactions.verdicts import flaw_of
lazy from gong.checker.verifier.versions import has_fallen, is_contradiction
lazy from gong.history import Operation, Outcome
lazy from gong.history.ranks import with_distinct_ranks

CONFIGURATIONS_MAX: Final = 300_000
"""The number of configurations after which a core is too large to verify, about ten seconds."""


class Flaw(Struct, frozen=True):
    """The reason why a certificate does not prove its verdict."""

    reason: str
    is_undecided: bool = False
    """True if the certificate may be valid, but its core is too large to search."""


def verify(
    operations: Iterable[Operation],
    certificate: Certificate,
    model: Model,
    *,
    configurations_max: int = CONFIGURATIONS_MAX,
) -> Flaw | None:
    """Return None if the certificate proves its verdict on `operations`, and otherwise a `Flaw`.

    `model` must be the model that the certificate names, with the initial state that it names.

    Raises:
        ModelError: the model is a class that depends on more than its object.
    """
    operations = list(operations)
    if certificate.checksum != checksum_of(certificate):
        return Flaw("the certificate was modified after it was created: its checksum is wrong")
    if certificate.operations != len(operations) or certificate.digest != digest_of(operations):
        return Flaw("the certificate belongs to another history: the digests differ")
    if certificate.assumptions and not isinstance(
        certificate.evidence, OrderEvidence | FactsEvidence
    ):
        return Flaw("the certificate names assumptions that its evidence does not use")
    if not isinstance(certificate.evidence, OrderEvidence | CoreEvidence | FactsEvidence):
        is_valid = {VerdictKind.VALID: True, VerdictKind.INVALID: False}.get(certificate.verdict)
        reason = flaw_of(
            with_distinct_ranks(operations), certificate.evidence, model=model.name,
            level_name=certificate.consistency, is_valid=is_valid, initial=model.initial,
        )  # fmt: skip
        return None if reason is None else Flaw(reason)
    if certificate.consistency != "linearizable":
        return Flaw(
            f"certificates for the consistency model {certificate.consistency} are not supported"
        )
    with guarding(model, lambda: operations):
        return _flaw_of_linearizability(operations, certificate, model, configurations_max)


def _flaw_of_linearizability(
    operations: list[Operation], certificate: Certificate, model: Model, configurations_max: int
) -> Flaw | None:
    operations = list(without_annotations(with_distinct_ranks(operations), model))
    if class_model(model) is not None:
        reject_class_mistakes(sample(in_likely_order(operations, model), 0), model)
    with suppress(VariantError):
        variant = model.reading(operations)
        return _flaw_of_evidence(operations, certificate, variant, configurations_max)
    return _flaw_of_evidence(operations, certificate, model, configurations_max)


def _flaw_of_evidence(
    operations: list[Operation], certificate: Certificate, model: Model, configurations_max: int
) -> Flaw | None:
    facts = certificate.assumptions or None
    match certificate.verdict, certificate.evidence:
        case VerdictKind.LINEARIZABLE, OrderEvidence(operations=order):
            reason = _flaw_of_order(operations, model, order)
            if reason is None and facts:
                reason = flaw_under_facts(operations, model, facts, order)
            return None if reason is None else Flaw(reason)
        case VerdictKind.NOT_LINEARIZABLE, CoreEvidence() as core:
            try:
                with limited(Meter(with_memory_limit(None))):
                    return flaw_of_core(operations, model, core, configurations_max)
            except LimitReached as why:
                return Flaw(f"{why} while the orders of the core were tried", is_undecided=True)
        case VerdictKind.NOT_LINEARIZABLE, FactsEvidence(operation=index) if facts:
            return _flaw_of_facts(operations, model, facts, index, configurations_max)
        case verdict, _:
            return Flaw(
                f"the certificate has the wrong kind of evidence for the verdict {verdict.value}"
            )


def _flaw_of_facts(
    operations: Sequence[Operation], model: Model, facts: Assumptions, index: int, most: int
) -> Flaw | None:
    happened = [o for o in operations if o.outcome is not Outcome.FAILED]
    named = next((o for o in happened if o.index == index), None)
    if named is None:
        return Flaw("the evidence names an operation that is not in the history")
    if (misfit := _invalid_operation(happened, model)) is not None:
        return Flaw(misfit)
    try:
        with limited(Meter(with_memory_limit(None))):
            is_valid = has_order_under_facts(happened, model, facts, named, most)
    except TooLarge:
        return Flaw(f"trying all orders takes more than {most} configurations", is_undecided=True)
    except LimitReached as why:
        return Flaw(f"{why} while the orders were tried", is_undecided=True)
    return Flaw("the object has an order that respects the assumptions") if is_valid else None


def _invalid_operation(operations: Iterable[Operation], model: Model) -> str | None:
    """Return why an operation is invalid for the model, or None if all are valid."""
    for operation in operations:
        action = model.action(operation)
        if model.operations and action.f not in model.operations:
            return (
                f"operation {operation.index} is {action.f!r}, which is not an operation of the "
                f"model {model.name}"
            )
        problem = model.problem(action)
        if problem is not None:
            return f"operation {operation.index} is invalid for the model {model.name}: {problem}"
    return None


def _flaw_of_order(
    operations: Sequence[Operation], model: Model, order: Sequence[int]
) -> str | None:
    left = {o.index: o for o in operations if o.outcome is not Outcome.FAILED}
    misfit = _invalid_operation(left.values(), model)
    if misfit is not None:
        return misfit
    objects: dict[Hashable, Running] = {}
    begun = -1
    """The latest invocation so far. Every following operation takes effect after it."""
    for index in order:
        operation = left.pop(index, None)
        if operation is None:
            return f"operation {index} appears twice in the order, failed, or does not exist"
        begun = max(begun, operation.call)
        if operation.return_ is not None and operation.return_ < begun:
            return f"operation {index} is ordered after one that started after it had completed"
        part = model.partition(operation)
        if part not in objects:
            objects[part] = model.running()
        if not objects[part].play(model.action(operation)):
            return (
                f"operation {index} cannot return its recorded result at its position in the order"
            )
    for operation in left.values():
        if operation.outcome is Outcome.OK:
            return f"operation {operation.index} completed but is missing from the order"
    return None


def flaw_of_core(
    operations: Sequence[Operation], model: Model, core: CoreEvidence, configurations_max: int
) -> Flaw | None:
    """Return None if the core proves that the clients' `operations` are not linearizable."""
    by_index = {operation.index: operation for operation in operations}
    if not core.steps or core.steps[0].rule is not Rule.KEY:
        return Flaw("the first step does not name an object")
    named = by_index.get(-1 if core.steps[0].operation is None else core.steps[0].operation)
    if named is None:
        return Flaw("the first step names an operation that is not in the history")
    part = model.partition(named)
    on_it = [o for o in operations if model.partition(o) == part]
    misfit = _invalid_operation([o for o in on_it if o.outcome is not Outcome.FAILED], model)
    if misfit is not None:
        return Flaw(misfit)
    rest = RemainingHistory(on_it, model)
    if [step.rule for step in core.steps[1:]] == [Rule.VERSIONS]:
        return _flaw_of_versions(rest, core)
    steps = list(enumerate(core.steps, start=1))[1:]
    if steps and steps[0][1].rule is Rule.PART:
        happened = [o for o in on_it if o.outcome is not Outcome.FAILED]
        projection = _projected(happened, model, steps.pop(0)[1].parts or (), core.operations)
        if isinstance(projection, Flaw):
            return projection
        rest = RemainingHistory(happened, projection)
    return _flaw_of_steps(rest, steps, core, configurations_max)


def _flaw_of_steps(
    rest: RemainingHistory,
    steps: list[tuple[int, Step]],
    core: CoreEvidence,
    configurations_max: int,
) -> Flaw | None:
    for number, step in steps:
        if step.rule is Rule.ENTRIES and number == len(core.steps):
            return _flaw_of_entries(rest, step, core, configurations_max)
        reason = rest.take(step)
        if reason is not None:
            return Flaw(f"step {number} is not sound: {reason}")
    if set(rest.items) != set(core.operations):
        return Flaw("the steps do not lead to the operations of the core")
    return _flaw_by_brute_force(rest, configurations_max)


def _projected(
    operations: list[Operation], model: Model, parts: Sequence[Part], core: Sequence[int]
) -> Projection | Flaw:
    """Derive the model of a part of the state, and compare it with `step` itself."""
    kept = set(core)
    try:
        projection = Projection(traces := Traces(model, operations), parts)
        wrong = disagreement(
            traces, projection, operations, [o for o in operations if o.index in kept]
        )
    except UntraceableError as why:
        return Flaw(f"step 2 needs the source of the model's `step`, but {why}", is_undecided=True)
    if wrong is not None:
        return Flaw(
            f"step 2 is not sound: it rules out operation {wrong.index}, which `step` allows"
        )
    return projection


def _flaw_of_versions(rest: RemainingHistory, core: CoreEvidence) -> Flaw | None:
    kept = set(core.operations)
    if kept != set(core.steps[1].keep or ()) or not kept <= rest.items.keys():
        return Flaw("the steps do not lead to the operations of the core")
    items = [rest.items[index] for index in sorted(kept)]
    contradicts = is_contradiction if is_versioned(rest.model) else has_fallen
    if contradicts(items, list(rest.items.values()), rest.model):
        return None
    return Flaw("the versions in the core do not contradict each other")


def _flaw_of_entries(
    rest: RemainingHistory, step: Step, core: CoreEvidence, configurations_max: int
) -> Flaw | None:
    model, reads = rest.model, step.operations or ()
    if not isinstance(model, ClassModel) or step.layout is None or rest.initial != model.initial:
        return Flaw("the rule entries needs a layout, and an ordinary class in its initial state")
    # No order needs a read with an unknown outcome, so a proof may leave one out without naming it.
    idle = {
        index
        for index, item in rest.items.items()
        if item.action.output is UNKNOWN and model.is_observer(item.action)
    }
    reads = (*reads, *sorted(idle.difference(reads, core.operations)))
    if rest.items.keys() - set(reads) != set(core.operations):
        return Flaw("the steps do not lead to the operations of the core")
    kept = [rest.items[index] for index in sorted(set(core.operations))]
    deleted = [rest.items[index] for index in reads if index in rest.items]
    try:
        entries.refute(kept, deleted, model, step, configurations_max)
    except entries.UnsoundError as why:
        return Flaw(f"step {len(core.steps)} is not sound: {why}")
    except entries.TooLargeError:
        return Flaw("the entries have too many possible values", is_undecided=True)
    return None


def _flaw_by_brute_force(rest: RemainingHistory, configurations_max: int) -> Flaw | None:
    found = has_order(rest, configurations_max)
    if found is None:
        return Flaw(
            f"the core has {len(rest.items)} operations, and trying all of their orders takes "
            f"more than {configurations_max} configurations",
            is_undecided=True,
        )
    return Flaw("the core is linearizable, so it does not prove a violation") if found else None
