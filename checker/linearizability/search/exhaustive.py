"""The exhaustive search of a whole object, as one of several searches that take turns."""

from gong.checker.linearizability.search.lowering import SLICE, Lowered, NativeRun, NativeSearch
lazy from gong.checker.limits import current_meter
lazy from gong.checker.linearizability.search.culprit import find_culprit
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.turns import Result, Slices
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted


class ExhaustiveSearch:
    """It uses nothing but the model's declarations, and what has been proved about the model."""

    def __init__(
        self, native: NativeSearch, problem: Problem, lowered: Lowered, *, apart: Lowered
    ) -> None:
        """`apart` is `lowered` without merged states."""
        self.native, self.problem = native, problem
        self.lowered, self.apart = lowered, apart
        self._run = NativeRun(native, problem.table, lowered)
        self._reached_before = 0

    @property
    def reached(self) -> int:
        """The last response that the search got to."""
        return max(self._reached_before, self._run.reached)

    def replace_with(self, proven: Lowered) -> None:
        """Search a problem with more declarations instead."""
        self._reached_before = self.reached
        self.lowered = self.apart = proven
        self._run = NativeRun(self.native, self.problem.table, proven)

    def advance(self, work: int = SLICE) -> Result | None:
        """Continue for about this much work."""
        if (answer := self._run.advance(work)) is None:
            return None
        if answer.status == "found":
            return SearchAccepted(answer.order)
        self._reached_before, native = self.reached, self.native
        self._run = NativeRun(native, self.problem.table, self.lowered)  # this frees the memory
        return find_culprit(
            native, self.problem, self.lowered, answer, current_meter(), apart=self.apart
        )

    def slices(self) -> Slices:
        """Search until there is a result."""
        while True:
            yield self.advance()
