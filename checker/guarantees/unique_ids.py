"""A generator of IDs, which must never return the same ID twice."""

from collections.abc import Hashable, Sequence
from typing import ClassVar, Final

from gong.checker.guarantee import GuaranteeModel
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.guarantees.rows import Row, by_key, rows_of, tokens
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.values import show
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.findings import Kind
lazy from gong.history import History

DUPLICATE_ID: Final = "duplicate id"


@has_record(BUILT_IN["unique-ids"])
class UniqueIds(GuaranteeModel):
    """`generate` returns an ID, which may be any value but null. Each key is a separate generator."""

    name = "unique-ids"
    operations: ClassVar[tuple[str, ...]] = ("generate",)
    guarantees: ClassVar[tuple[str, ...]] = ("unique",)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check that the IDs of each key are distinct."""
        groups = by_key(rows_of(history, self))
        tally = Tally()
        with tally.keeping_anomalies():
            if max([_check_generator(group, tally) for group in groups], default=0) < 2:
                tally.lacks(None, "fewer than two IDs were generated, so none can be a duplicate")
            tally.summarize("IDs", "attempted", "acknowledged", "duplicated")
        return tally.verdict(guarantee, len(groups))


def _check_generator(group: Sequence[Row], tally: Tally) -> int:
    """Check the operations on one key, and return the number of its IDs."""
    done = [operation for operation in group if operation.is_ok]
    first: dict[Hashable, Row] = {}
    second: dict[Hashable, Row] = {}
    ids = tokens([operation.output for operation in done])
    for one, operation in watched(zip(ids, done, strict=True)):
        if first.setdefault(one, operation) is not operation:
            second.setdefault(one, operation)
    if None in first:
        where = place(first[None].operation)
        reason = f"a generate succeeded without an ID ({where})"
        tally.cannot_pass(group[0].key, reason, Kind.UNCHECKED_RESULT)
    tally.add("attempted", len(group))
    tally.add("acknowledged", len(done))
    tally.add_items("duplicated", group[0].key, list(second))
    if second and tally.is_first(DUPLICATE_ID, next(iter(second.values())), len(second)):
        one, again = next(iter(second.items()))
        words = f"generate returned {show(one)}"
        tally.explain(
            DUPLICATE_ID,
            again.key,
            f"{show(one)} was generated more than once",
            [(first[one], words), (again, words)],
            "Each call of generate must return a different ID.",
        )
    return len(done)


MODEL: Final[UniqueIds] = UniqueIds()
