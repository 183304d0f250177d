"""Decide which writes with unknown outcome took effect, and at which revisions.

Most need no guess, because a client saw their value. A delete has no value, so the replay asks for one
when a key has vanished, or when a watch shows a delete that has no response. The first guess, the
latest write that fits, is nearly always good enough. If a guess leads to a mismatch, the search returns
to the latest guess that had a part in it (conflict-directed backjumping; Prosser 1993). A mismatch in
which no guess has a part is therefore reported at once.

A delete that returned only a revision may have found nothing. It is the first guess for that revision.

If the store must use every revision, the replay also asks for a write at each revision that no client saw.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final

lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import check_limits
lazy from gong.checker.mvcc.replay import Mismatch, Repair, Replay
lazy from gong.checker.mvcc.writers import WriteClass, Writers

_STEPS_MIN: Final = 300_000
_STEPS_PER_STOP: Final = 10
"""The search gives up after so many steps. A history without guesses takes one step for each stop."""


@dataclass(slots=True)
class _Guess:
    mismatch: Mismatch | None
    """The best explanation if no option works."""
    revision: int
    """Where the current option is."""
    options: Iterator[tuple[int, WriteClass]] = field(init=False)
    blamed: set[int] = field(default_factory=set)
    """The revisions of the earlier guesses that had a part in ruling out options."""
    kind: WriteClass | None = None
    adds_stop: bool = False


class LogSearch:
    """Completes the log of changes with writes of unknown outcome."""

    def __init__(self, replay: Replay, writers: Writers) -> None:
        self._replay, self._writers = replay, writers
        self._guesses: list[_Guess] = []
        self._guessed: list[int] = []
        """The revisions of `_guesses`, in ascending order."""

    def run(self, tally: Tally) -> None:
        """Report a mismatch that no choice of writes avoids, or that the search gave up."""
        try:
            self._search(tally)
        finally:
            # The options refer back to this search, and would keep all records in memory.
            for guess in self._guesses:
                guess.options = iter(())

    def _search(self, tally: Tally) -> None:
        replay = self._replay
        steps_max = _STEPS_MIN + _STEPS_PER_STOP * len(replay.stops)
        while (obstacle := replay.advance()) is not None:
            if replay.steps > steps_max:
                revision = obstacle if isinstance(obstacle, int) else obstacle.revision
                tally.cannot_pass(
                    None,
                    f"the writes with unknown outcome can be combined in too many ways, and none "
                    f"that was tried explains the results up to revision {revision}",
                )
                return
            if (mismatch := self._resolve(self._guess_for(obstacle))) is not None:
                has_candidates = any(map(self._kinds_for, mismatch.repairs))
                remark = "No write with unknown outcome explains the result."
                mismatch.finding.report(tally, remark if has_candidates else "")
                return

    def _guess_for(self, obstacle: Mismatch | int) -> _Guess:
        writers = self._writers
        if isinstance(obstacle, int) and obstacle not in writers.open:
            guess = _Guess(Mismatch(writers.unwritten(obstacle), obstacle), obstacle)
            guess.options = chain(self._claims(obstacle), self._any_write(guess, obstacle))
            return guess
        if isinstance(obstacle, int):
            guess = _Guess(None, obstacle)
            others = self._options(guess, [obstacle], [*writers.kinds_for(obstacle)])
            guess.options = chain(self._claims(obstacle), others)
            return guess
        guess = _Guess(obstacle, obstacle.revision)
        for cause in obstacle.causes:
            guess.blamed.update(self._between(cause - 1, cause))
        options = [] if obstacle.revision in writers.at else [self._claims(obstacle.revision)]
        for repair in obstacle.repairs:
            if kinds := self._kinds_for(repair):
                guess.blamed.update(self._between(repair.low, repair.high))
                options.append(self._options(guess, self._replay.unused(repair), kinds))
        guess.options = chain(*options)
        return guess

    def _claims(self, revision: int) -> Iterator[tuple[int, WriteClass]]:
        return ((revision, kind) for kind in self._writers.claimants(revision))

    def _kinds_for(self, repair: Repair) -> list[WriteClass]:
        writers, key = self._writers, repair.key
        if not repair.removes:
            return writers.putting(key)
        # A put decides whether a revocation deletes the key.
        return writers.deleting(key) + (writers.putting(key) if key in writers.leased else [])

    def _between(self, low: int, high: int) -> list[int]:
        """Return the guessed revisions above `low`, up to `high`."""
        return self._guessed[bisect_right(self._guessed, low) : bisect_right(self._guessed, high)]

    def _options(
        self, guess: _Guess, revisions: Iterable[int], kinds: Sequence[WriteClass]
    ) -> Iterator[tuple[int, WriteClass]]:
        for revision in revisions:
            check_limits()
            deadline, latest = self._writers.deadline(revision), []
            for kind in kinds:
                if count := kind.count_before(deadline):
                    latest.append((kind.unused[count - 1].row.call, kind))
                elif kind.example.row.call < deadline:
                    guess.blamed |= kind.revisions
            latest.sort(key=lambda pair: -pair[0])
            yield from ((revision, kind) for _, kind in latest)

    def _any_write(self, guess: _Guess, revision: int) -> Iterator[tuple[int, WriteClass]]:
        deadline = self._writers.deadline(revision)
        for kind in self._writers.latest_kinds(deadline):
            if kind.count_before(deadline):
                yield revision, kind
            else:
                guess.blamed |= kind.revisions

    def _resolve(self, guess: _Guess) -> Mismatch | None:
        """Take the next option of this guess or of one that it blames. Without one, return why."""
        while (option := next(guess.options, None)) is None:
            failed = guess
            mismatch = failed.mismatch or Mismatch(
                self._writers.unwritten(failed.revision), failed.revision
            )
            if not failed.blamed:
                return mismatch
            # An explanation should not rest on a write of which no client saw a trace.
            is_assumed = any(
                cause in failed.blamed
                and cause not in self._writers.open
                and cause not in self._writers.claims
                for cause in mismatch.causes
            )
            while (guess := self._undo()).revision not in failed.blamed:
                pass
            guess.blamed |= failed.blamed - {guess.revision}
            known = guess.mismatch
            is_claim = guess.kind and guess.kind.example in self._writers.claims.get(
                guess.revision, ()
            )
            if known is None or is_claim or (not is_assumed and mismatch.revision > known.revision):
                guess.mismatch = mismatch
        self._place(guess, *option)
        return None

    def _place(self, guess: _Guess, revision: int, kind: WriteClass) -> None:
        stops = self._replay.stops
        self._replay.rewind(revision)
        place = bisect_left(stops, revision)
        guess.revision, guess.kind, guess.adds_stop = revision, kind, stops[place] != revision
        if guess.adds_stop:
            stops.insert(place, revision)
        self._writers.at[revision] = kind.take(revision, self._writers.deadline(revision))
        self._guesses.append(guess)
        insort(self._guessed, revision)

    def _undo(self) -> _Guess:
        guess, stops = self._guesses.pop(), self._replay.stops
        assert guess.kind is not None
        self._replay.rewind(guess.revision)
        guess.kind.give_back(guess.revision, self._writers.at.pop(guess.revision))
        del self._guessed[bisect_left(self._guessed, guess.revision)]
        if guess.adds_stop:
            del stops[bisect_left(stops, guess.revision)]
        return guess
