"""Give each run of a search to the open obligation that has used the least CPU time.

All rounds owe the same, so a user can predict the cost of the next one. Later rounds differ in their
seeds, and try more combinations of sizes and workloads.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Final

from msgspec import structs

from gong.harness.faults.coverage.handover import Focus
from gong.harness.planning.costs import ALLOWANCE_MIN_S
from gong.harness.planning.memory import Assignment
from gong.harness.run.result import Owed, RunResult, Searched
from gong.harness.search.rounds.account import Account
from gong.harness.search.rounds.obligation import OF_KINDS, Measure, Obligation, Shape
from gong.harness.streams import stream

_OTHER_SHAPE_SHARE: Final = 0.5
"""After the first round, this share of the runs draw their size and their workload."""
_STRETCH_MAX: Final = 4
"""The runs of one obligation should still differ in their settings and their loads."""
_BEFORE_LONG_S: Final = 9 * ALLOWANCE_MIN_S
"""A run of three allowances waits for this much CPU time, so that it takes a quarter of a search at most."""
_SPARE_TRIALS: Final = 2
"""A trial may miss its aim, and another run would cost more than these."""


@dataclass(frozen=True, slots=True)
class Round:
    """The accounts of one round, in the order in which they take their first turns."""

    number: int
    """It counts the rounds of all searches of a record, from 1."""
    accounts: list[Account]

    @property
    def is_complete(self) -> bool:
        """Whether each obligation has been met or given up."""
        return not any(account.is_open for account in self.accounts)

    @property
    def share(self) -> float:
        """How much of the round's work is no longer owed."""
        total = sum(account.obligation.usual_runs for account in self.accounts)
        owed = sum(a.obligation.usual_runs * (1 - a.share) for a in self.accounts if a.is_open)
        return 1 - owed / total

    @property
    def waiting(self) -> list[Account]:
        """The accounts that probably need more runs than they have in progress."""
        return [account for account in self.accounts if account.needs_run]

    @property
    def essentials(self) -> Account | None:
        """The account that goes before all others, if the system has one."""
        first = self.accounts[0]
        return first if first.obligation.measure is Measure.ESSENTIALS else None

    def next_account(self, *, has_few_runs: bool = False) -> Account:
        """Return the account that gets the next run. Some account must be waiting."""
        if self.essentials and self.essentials.needs_run:
            return self.essentials
        if has_few_runs and (broad := [each for each in self.waiting if _is_broad(each)]):
            return broad[0]
        round_s = sum(account.used_s for account in self.accounts)
        for account in self.accounts:
            if account.is_below_share(round_s):
                return account
        due = [a for a in self.waiting if round_s >= _BEFORE_LONG_S or not a.obligation.is_long]
        return min(due or self.waiting, key=lambda account: account.rank)


class Rounds:
    """The rounds of one search. The next round begins while the last runs of one are in progress."""

    def __init__(self, obligations: Sequence[Obligation], *, wanted: int | None = None) -> None:
        assert obligations
        self._obligations = obligations
        self.wanted: Final = wanted
        """The number of rounds after which the search ends."""
        self._excluded = frozenset[str]()
        self._rounds = [self.new_round(1)]
        self._earlier_share = 0.0
        self._running: dict[int, tuple[Round, Account]] = {}
        """What each run in progress is for, by its seed."""

    def new_round(self, number: int) -> Round:
        """Return a round of which nothing is done."""
        return Round(number, [Account(each, excluded=self._excluded) for each in self._obligations])

    def exclude(self, kinds: frozenset[str]) -> None:
        """Take these kinds of fault off the checklist of every round."""
        self._excluded = kinds
        for round_ in self._rounds:
            for account in round_.accounts:
                account.excluded = kinds

    @property
    def useless_recipes(self) -> list[str]:
        """The recipes that need an excluded kind of fault."""
        useless = (each for each in self._obligations if self._excluded & {*each.needs})
        return [*dict.fromkeys(str(each.assignment.recipe) for each in useless)]

    @property
    def essentials(self) -> Account | None:
        """The essentials of the first round. Without them, the search cannot pass."""
        return self._rounds[0].essentials

    def may_be_costly(self, assignment: Assignment) -> bool:
        """Return whether a run has the essentials, or takes several allowances on purpose."""
        own = (each for each in self._obligations if each.assignment.recipe == assignment.recipe)
        return any(each.is_long or each.measure is Measure.ESSENTIALS for each in own)

    def begin_with(self, first: Round) -> None:
        """Continue the round of an earlier search. Call this before the first run."""
        assert not first.is_complete
        self._rounds = [first]
        self._earlier_share = first.share

    @property
    def current(self) -> Round:
        """The first round that is incomplete, or else the last."""
        return next((each for each in self._rounds if not each.is_complete), self._rounds[-1])

    @property
    def completed(self) -> int:
        """The number of rounds that this search has completed."""
        return self.current.number - self._rounds[0].number + self.current.is_complete

    @property
    def is_finished(self) -> bool:
        """Whether the wanted rounds are complete."""
        return self.completed == self.wanted

    @property
    def needs_run(self) -> bool:
        """Whether `start` may be called. Otherwise the runs in progress may finish the search."""
        may_add = len(self._rounds) < (self.wanted or inf)
        return may_add or any(each.waiting for each in self._rounds)

    def start(self, seed: int, *, has_few_runs: bool = False) -> Assignment:
        """Decide what the run with this seed is for. If the runs are few, the broad items go first."""
        assert self.needs_run
        if not any(each.waiting for each in self._rounds):
            self._rounds.append(self.new_round(self._rounds[-1].number + 1))
        round_ = next(each for each in self._rounds if each.waiting)
        account = round_.next_account(has_few_runs=has_few_runs)
        account.running += 1
        self._running[seed] = round_, account
        assignment = _assignment(account, _shape(account.obligation, round_, seed))
        for other in round_.accounts:
            if other.is_open and other.obligation.is_continued_by(assignment.recipe):
                assignment = replace(assignment, focus=_focus(other))
        return replace(assignment, earlier_rounds=round_.number - 1, excluded=self._excluded)

    def item_of(self, seed: int | None) -> str:
        """Return the name of the obligation that a run in progress is for, or "" if it has none."""
        running = None if seed is None else self._running.get(seed)
        return running[1].obligation.name if running else ""

    def follows_miss(self, seed: int) -> bool:
        """Return whether a run in progress is for an obligation whose last run has added nothing."""
        _, account = self._running[seed]
        return account.misses > 0

    def finish(self, seed: int, result: RunResult | None) -> None:
        """Count a run towards all that it has met. Without a result, the run was discarded."""
        round_, own = self._running.pop(seed)
        own.running -= 1
        if result is None:
            return
        own.add_own(result)
        if result.outcome == "passed":
            for account in round_.accounts:
                account.note_survey(result)
                if account is not own:
                    account.credit(account.obligation.met_by_any(result))

    def described(self, accounts: Sequence[Account]) -> list[Owed]:
        """Return these accounts with the estimated cost of their rest."""
        first = self._rounds[0].accounts
        runs = sum(account.runs for account in first)
        usual_run_s = sum(account.cpu_s for account in first) / max(1, runs)
        return [account.as_owed(usual_run_s) for account in accounts]

    def owed(self) -> list[Owed]:
        """Return what the current round still owes, in the order of the next turns."""
        accounts = [account for account in self.current.accounts if account.is_open]
        return self.described(sorted(accounts, key=lambda account: account.rank))

    def added_to(self, searched: Searched) -> Searched:
        """Fill in the fields of a search's result that are about its rounds."""
        unmet = []
        for accounts in zip(*(each.accounts for each in self._rounds), strict=True):
            if all(account.missing for account in accounts):
                unmet += [account for account in accounts if account.reason][:1]
        return structs.replace(
            searched,
            rounds=self.completed,
            round_share=0.0 if self.current.is_complete else self.current.share,
            earlier_share=self._earlier_share,
            owed=[] if self.completed >= (self.wanted or 1) else self.owed(),
            unmet=self.described(unmet),
        )


def _is_broad(account: Account) -> bool:
    """Return whether an account has had no run, and one run has many kinds of fault, as a storm does."""
    obligation = account.obligation
    has_many_kinds = obligation.cpu_share > 0 or obligation.measure is Measure.KINDS
    return has_many_kinds and not (account.runs or account.running)


def _shape(obligation: Obligation, round_: Round, seed: int) -> Shape:
    best, random = obligation.shapes[0], stream(seed, "shape")
    if round_.number > 1 and random.random() < _OTHER_SHAPE_SHARE:
        return random.choice(obligation.shapes)
    if obligation.carries_workloads:
        workloads = [a for a in round_.waiting if a.obligation.measure is Measure.WORKLOAD]
        for account in sorted(workloads, key=lambda each: (each.running, each.share)):
            shape = Shape(best.nodes, account.obligation.shapes[0].workload)
            if shape in obligation.shapes:
                return shape
    return best


def _focus(account: Account) -> Focus | None:
    """Tell a drill which of an account's targets need no further trial."""
    focus, missing = account.obligation.assignment.focus, account.missing
    if focus is None:
        return None
    met = tuple(target for target in account.hits if target not in missing)
    return structs.replace(focus, met=met)


def _assignment(account: Account, shape: Shape) -> Assignment:
    """Aim a run at the targets that an account still lacks."""
    obligation, missing = account.obligation, account.missing
    faults = obligation.kinds
    settings = obligation.assignment.settings
    if account.misses:  # a target that cannot be met must not keep the others from their turns
        missing.reverse()
    if obligation.measure in OF_KINDS:
        faults = tuple(missing)
    elif obligation.measure is Measure.SETTINGS:
        settings = tuple(missing)
    stretch, trials_max = 1, None
    # The first run has the usual size, so that a short search stays broad. Later ones fit the rest.
    if account.runs and obligation.measure in {Measure.REQUESTS, Measure.WORKLOAD}:
        stretch = min(account.runs_left, _STRETCH_MAX)
    elif account.runs and obligation.measure in {Measure.FAULTS, Measure.POINTS}:
        trials_max = account.amount - account.done + _SPARE_TRIALS
    return replace(
        obligation.assignment,
        stretch=stretch,
        trials_max=trials_max,
        nodes=shape.nodes,
        workload=shape.workload,
        settings=settings,
        faults=faults,
        focus=_focus(account),
    )
