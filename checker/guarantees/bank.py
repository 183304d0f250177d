"""Jepsen's bank test: transfers move money between accounts, so every read must see the same total.

A Jepsen history does not record the total. Unless the initial state gives it, the total of the first
read is taken as the correct one. That choice affects only which reads are blamed, because two
different totals cannot both be correct.
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from typing import ClassVar, Final, NamedTuple

from gong.checker.guarantee import GuaranteeModel
from gong.checker.guarantees.final_reads import READS
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.errors import ModelError
lazy from gong.checker.guarantees.eventual_counter import WRONG_TOTAL
lazy from gong.checker.guarantees.rows import Row, by_key, rows_of
lazy from gong.checker.guarantees.tally import Tally, integer, member_name, refusal
lazy from gong.checker.limits import watched
lazy from gong.checker.values import Value, show
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History

NO_OVERDRAFT: Final = "no-overdraft"
NEGATIVE_BALANCE: Final = "negative balance"
NULL_BALANCE: Final = "null balance"
UNEXPECTED_ACCOUNT: Final = "unexpected account"


class _Opening(NamedTuple):
    """What the user has said about the accounts before the first transfer."""

    total: int | None = None
    accounts: frozenset[Hashable] | None = None


@has_record(BUILT_IN["bank"])
class Bank(GuaranteeModel):
    """`transfer` moves an amount between two accounts, and `read` returns all balances."""

    name = "bank"
    operations: ClassVar[tuple[str, ...]] = ("transfer", *READS)
    guarantees: ClassVar[tuple[str, ...]] = ("balanced", NO_OVERDRAFT)

    def parse_initial(self, value: Value) -> _Opening:
        """Accept the total, or the balances in the form in which a read returns them."""
        if type(value) is int:
            return _Opening(value)
        balances = _by_account(value)
        if not balances or set(map(type, balances.values())) != {int}:
            raise ModelError(
                'the model bank takes the total, such as 100, or the balances, such as {"0": 100, '
                f'"1": 0}}, not {show(value)}'
            )
        return _Opening(sum(balances.values()), frozenset(map(member_name, balances)))

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check the total of every read and, for `no-overdraft`, that no balance is negative."""
        groups = by_key(rows_of(history, self))
        opening: _Opening = self.initial or _Opening()
        tally = Tally(figures={"totals": []})
        with tally.keeping_anomalies():
            _check_accounts(groups, opening, guarantee, tally)
        return tally.verdict(guarantee, len(groups))


def _check_accounts(
    groups: Sequence[Sequence[Row]], opening: _Opening, guarantee: str, tally: Tally
) -> None:
    is_tested = False
    for group in groups:
        reads = [o for o in group if o.f in READS and o.is_ok]
        transfers = [o for o in group if o.f == "transfer" and o.is_ok]
        totals = [_checked_total(read, opening, guarantee, tally) for read in watched(reads)]
        _compare_totals(reads, totals, opening.total, tally)
        tally.add("checked", len(reads))
        if transfers and len(reads) > (opening.total is None):
            is_tested |= any(o.output and o.end > transfers[0].call for o in reads)
    if not is_tested:
        tally.lacks(
            None,
            "the history proves nothing: it needs a successful transfer, a later read of the "
            "balances, and another read or the initial total to compare that read with",
        )
    tally.add("unbalanced", tally.counts.get(WRONG_TOTAL, 0))
    tally.summarize("Reads", "checked", "unbalanced", "overdrawn")
    if opening.total is None and (found := tally.figures["totals"]):
        total = f"total of {found[0]['expected']}" if len(found) == 1 else "total of each key"
        tally.summary.append(f"The {total} is that of the first read; pass --initial to set it.")
    if guarantee != NO_OVERDRAFT and tally.count("overdrawn"):
        tally.summary.append(
            f"Negative balances are allowed; pass --consistency {NO_OVERDRAFT} to forbid them."
        )


def _by_account(value: Value) -> Mapping[Hashable, Value] | None:
    """Return the balances, or None for another kind of value. Older Jepsen tests record a list."""
    if isinstance(value, dict | frozendict):
        return value
    return dict(enumerate(value or ())) if isinstance(value, list | tuple | None) else None


def _checked_total(read: Row, opening: _Opening, guarantee: str, tally: Tally) -> int | None:
    """Report what is wrong with single accounts. Return the total, unless a balance is null."""

    def report(anomaly: str, account: Hashable, problem: str, rule: str) -> None:
        if tally.is_first(anomaly, read):
            step = read, f"a read returned {show(read.output)}"
            tally.explain(anomaly, read.key, f"account {show(account)} {problem}", [step], rule)

    balances = _by_account(read.output)
    if balances is None:
        raise refusal(read, "return an object or a list of balances", read.output)
    if opening.accounts and (
        unknown := [account for account in balances if member_name(account) not in opening.accounts]
    ):
        report(UNEXPECTED_ACCOUNT, unknown[0], "was read", "The initial state has no such account.")
    if set(map(type, balances.values())) != {int}:
        if nulls := [account for account, balance in balances.items() if balance is None]:
            report(NULL_BALANCE, nulls[0], "has no balance", "Every balance must be a number.")
            return None
        balances = {a: integer(read, b, "return integers as balances") for a, b in balances.items()}
    if (lowest := min(balances.values(), default=0)) < 0:
        tally.add("overdrawn", 1)
        if guarantee == NO_OVERDRAFT:
            account = min(balances, key=balances.__getitem__)
            rule = "A transfer must fail if its source account has less than the amount."
            report(NEGATIVE_BALANCE, account, f"has the balance {lowest}", rule)
    return int(sum(balances.values()))


def _compare_totals(
    reads: Sequence[Row], totals: Sequence[int | None], given: int | None, tally: Tally
) -> None:
    counts = Counter(total for total in totals if total is not None)
    if not counts:
        return
    key, expected = reads[0].key, next(iter(counts)) if given is None else given
    tally.figures["totals"].append(
        {"key": key, "expected": expected, "least": min(counts), "most": max(counts)}
    )
    if not (wrong := counts.total() - counts[expected]):
        return
    first = next(at for at, total in enumerate(totals) if total not in (expected, None))
    if tally.is_first(WRONG_TOTAL, reads[first], wrong):
        shown = [*[at for at in range(first) if totals[at] == expected][-1:], first]
        tally.explain(
            WRONG_TOTAL,
            key,
            f"the balances of a read sum to {totals[first]} instead of {expected}",
            [
                (reads[at], f"a read returned {show(reads[at].output)}, a total of {totals[at]}")
                for at in shown
            ],
            "Transfers do not change the total, but the reads returned totals from "
            f"{min(counts)} to {max(counts)}.",
        )


MODEL: Final[Bank] = Bank()
