"""Carry the remainder of a round from one search to the next."""

from collections.abc import Callable

from msgspec.structs import replace

from gong.harness.search.record.contents import AccountEntry, RoundEntry
from gong.harness.search.rounds.obligation import Measure
from gong.harness.search.rounds.schedule import Round, Rounds


def entry_of(rounds: Rounds, terms: str, masked: Callable[[str], str]) -> RoundEntry:
    """Return the current round as a record stores it. All of its text passes through `masked`."""
    current, entries = rounds.current, []
    for account, owed in zip(current.accounts, rounds.described(current.accounts), strict=True):
        shown = replace(
            owed,
            name=masked(owed.name),
            missing=[*map(masked, owed.missing)],
            reason=owed.reason and masked(owed.reason),
        )
        entry = AccountEntry(
            owed=shown,
            # The next search would not recognize a target whose name is masked.
            hits={name: count for name, count in account.hits.items() if masked(name) == name},
            runs=account.runs,
            cpu_s=round(account.cpu_s, 1),
            misses=account.misses,
            has_failed=account.has_failed,
        )
        entries.append(entry)
    return RoundEntry(number=current.number, terms=terms, share=current.share, accounts=entries)


def continued(stored: RoundEntry, rounds: Rounds) -> Round:
    """Return the rest of a stored round that had the same terms, or else the round after it."""
    rest = rounds.new_round(stored.number)
    is_worth_it = False
    for account, entry in zip(rest.accounts, stored.accounts, strict=False):
        # Each search must test the named faults itself, and a failure calls for a change of the code.
        if account.obligation.measure is Measure.NAMED or entry.has_failed:
            continue
        if not entry.owed.amount:  # it did not apply, which may have changed
            continue
        account.credit(entry.hits)
        account.runs, account.cpu_s, account.misses = entry.runs, entry.cpu_s, entry.misses
        if entry.owed.reason:  # the cause may have been fixed, so it gets one more chance
            account.misses = 1
        # A search that had only the obligations whose runs have missed would probably test nothing.
        is_worth_it |= account.is_open and not account.misses
    if is_worth_it and stored.share < 1:
        return rest
    return rounds.new_round(stored.number + 1)
