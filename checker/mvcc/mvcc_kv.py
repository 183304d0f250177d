"""A multi-version key-value store, such as etcd, in which every response has a revision.

A history is valid if there is one log of changes, with one write at each used revision, such that

- each acknowledged write is at the revision that it returned, and each write with unknown outcome is
  at one revision at most, except that a delete may have found nothing at the revision that it returned;
- each transaction took the branch that its conditions selected;
- each read returned the rows of its range as they were at its revision, which the store had reached;
- each watch delivered the changes of its keys in order, from its start up to the last revision that it
  showed;
- no operation returned a change before the write of that change had started.

Strict serializability adds the rules of `gong.checker.mvcc.real_time`, and a write that returned no
revision is subject to the rule of `gong.checker.mvcc.unlocated`. A gapless store must also have a
write at every revision after the first one that it returned, and each write must change a key.
"""

from functools import partial
from typing import ClassVar, Final

from gong.checker.guarantee import GuaranteeModel
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.errors import OperationError
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.guarantees.rows import Row, RowStream
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.input.scope import why_untested
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search import REFERENCE
lazy from gong.checker.mvcc.findings import MvccFinding, Words, line
lazy from gong.checker.mvcc.gaps import unseen_revisions
lazy from gong.checker.mvcc.guesses import LogSearch
lazy from gong.checker.mvcc.initial_events import separate_initial_events
lazy from gong.checker.mvcc.native import prove_natively
lazy from gong.checker.mvcc.real_time import RevisionFrontier, check_real_time
lazy from gong.checker.mvcc.records import Records
lazy from gong.checker.mvcc.replay import Replay
lazy from gong.checker.mvcc.streams import segments_of
lazy from gong.checker.mvcc.summary import Coverage, coverage_of, summarize
lazy from gong.checker.mvcc.unlocated import skipped_puts
lazy from gong.checker.mvcc.writers import Writers
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.findings import Kind
lazy from gong.history import History, HistoryError

_STRICT: Final = "strict-serializable"
_GAPLESS: Final = "gapless-strict-serializable"
"""What etcd guarantees if the history contains all of its writes."""

_MAY_BE_INITIAL: Final = (
    "the history is valid only if a watch without a revision begins with the current state, as "
    'in Kubernetes; add "initial": true or false to the arguments of such watches'
)


@has_record(BUILT_IN["mvcc-kv"])
class MvccStore(GuaranteeModel):
    """Writes return their revision, and reads return a revision with the rows at that revision."""

    name = "mvcc-kv"
    operations: ClassVar[tuple[str, ...]] = (
        "put", "delete", "delete-range", "write-many", "get", "range", "watch", "compact", "set",
        "txn", "revoke",
    )  # fmt: skip
    guarantees: ClassVar[tuple[str, ...]] = (_STRICT, "serializable", _GAPLESS)
    needs_revisions: ClassVar[bool] = True
    """Whether every acknowledged write must return its revision."""
    allows_initial_events: ClassVar[bool] = False
    """Whether a watch may begin with the current state although its argument does not say so."""

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check the history, and see whether undeclared initial events would explain a violation."""
        rows, partial_result = RowStream(history, self), partial(_partial_result, history)
        if engine != REFERENCE and guarantee != _GAPLESS:
            coverage = prove_natively(rows, self, partial_result, in_real_time=guarantee == _STRICT)
            if coverage is not None:
                return self._summarized(Tally(), coverage).verdict(guarantee, 1)
        records = Records(rows, partial_result, needs_revisions=self.needs_revisions)
        separate_initial_events(records, [w for w in records.watches if w.has_initial_events])
        tally = self._check(records, guarantee)
        if tally.examples and (
            unsure := [w for w in records.watches if w.has_initial_events is None]
        ):
            separate_initial_events(records, unsure)
            if not (again := self._check(records, guarantee)).examples:
                if self.allows_initial_events:
                    otherwise = next(iter(tally.examples.values())).explanation.splitlines()
                    again.summary = ["Without initial events, this is a violation:", *otherwise]
                    again.undecided, again.doubt = _MAY_BE_INITIAL, Kind.UNCONFIRMED_VIOLATION
                    return again.verdict(guarantee, 1)
                tally.summary.append(f"Note: {_MAY_BE_INITIAL}.")
        return tally.verdict(guarantee, 1)

    def _check(self, records: Records, guarantee: str) -> Tally:
        tally = Tally()
        with tally.keeping_anomalies():
            self._examine(records, guarantee, tally)
        return tally

    def _examine(self, records: Records, guarantee: str, tally: Tally) -> None:
        """Run the checks that need no log, and then replay the log."""
        for row, revision in records.premature:
            _future_read(row, revision).report(tally)
        segments = segments_of(records.watches, tally)
        frontier = RevisionFrontier(records.reached) if guarantee in (_STRICT, _GAPLESS) else None
        writers = Writers(records, frontier, tally)
        if frontier is not None:
            check_real_time(records, frontier, tally)
        for finding in skipped_puts(records):
            finding.report(tally)
        unseen = unseen_revisions(records, writers, tally) if guarantee == _GAPLESS else None
        if not tally.examples:
            LogSearch(Replay(records, segments, writers, unseen), writers).run(tally)
        self._summarized(tally, coverage_of(records, segments, writers))

    def _summarized(self, tally: Tally, coverage: Coverage) -> Tally:
        summarize(coverage, tally)
        if (reason := self.lacks(tally)) is not None:
            tally.lacks(None, reason)
        return tally

    def lacks(self, tally: Tally) -> str | None:
        """Return why a history with these figures is too empty to pass, or None."""
        return None if tally.count("snapshots") else why_untested("read")


def _partial_result(history: History, row: Row) -> Value:
    try:
        return history.completions and history.completions(row.operation, watched).partial_result
    except HistoryError as why:
        raise OperationError(f"cannot read the events of watches that broke: {why}") from why


def _future_read(row: Row, revision: int) -> MvccFinding:
    return MvccFinding(Anomaly.FUTURE_READ, row, lambda: Words(
        row.key, "a read succeeded at a revision that the store had not reached",
        [line(row, f"succeeded, but reported that the store was at revision {revision}")],
        "A read of a future revision must fail, because later writes can still change that state.",
    ))  # fmt: skip


MODEL: Final[MvccStore] = MvccStore()
