"""Carry the remainder of a round from one search to the next."""

from collections.abc import Callable

from msgspec.structs import replace

from gong.harness.search.record.contents import AccountEntry, RoundEntry
from gong.harness.search.rounds.obligation import Measure
from gong.harness.search.rounds.schedule import Round, Rounds


def entry_of(rounds: Rounds, options: str, masked: Callable[[str], str]) -> RoundEntry:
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
    return RoundEntry(number=current.number, options=options, share=current.share, accounts=entries)


def fits(stored: RoundEntry, rounds: Rounds, options: str, masked: Callable[[str], str]) -> bool:
    """Return whether a search can continue a stored round, although its checklist may have changed."""
    if stored.options is not None:
        return stored.options == options
    # An older record cannot show its options, but its items must at least all be on the checklist.
    names = {masked(account.obligation.name) for account in rounds.current.accounts}
    return all(entry.owed.name in names for entry in stored.accounts)


def continued(stored: RoundEntry, rounds: Rounds, masked: Callable[[str], str]) -> Round:
    """Return the rest of a stored round that `fits`, or else the round after it."""
    rest = rounds.new_round(stored.number)
    entries = {entry.owed.name: entry for entry in stored.accounts}
    is_worth_it = False
    for account in rest.accounts:
        if (entry := entries.get(masked(account.obligation.name))) is None:
            continue
        # Each search must test what its own pass needs, and a failure calls for a change of the code.
        if account.obligation.measure in {Measure.NAMED, Measure.ESSENTIALS} or entry.has_failed:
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
