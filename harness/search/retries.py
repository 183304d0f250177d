"""Try the steps of an earlier failure again, and say what that has shown."""

from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from gong.harness.plurals import count_of, times
from gong.harness.run.result import RunResult
from gong.harness.search.scenario import Attempt, Scenario, reached_by


@dataclass(slots=True)
class Retry:
    """The runs that a search spends on one earlier failure."""

    source: Path
    """Its run directory or its file."""
    scenario: Scenario
    first: tuple[str, ...] = ()
    """The arguments of a replay that goes first, because it is exact if nothing has changed."""
    started: int = 0
    outcomes: Counter[str] = field(default_factory=Counter)
    _reached: Counter[str] = field(default_factory=Counter)
    """How many of the runs that passed have reached each fault and event."""
    _seen: set[str] = field(default_factory=set)
    _obstacles: set[str] = field(default_factory=set)
    """Events that seem to be gone. Waiting for one uses up the time of the later steps, which may be
    those that matter, so every second pair of runs skips them."""

    def next_arguments(self, usual: list[str]) -> list[str]:
        """Return the arguments of the next run, given those of a new run of the search."""
        number = self.started - bool(self.first)
        self.started += 1
        if number < 0:
            return [*self.first]
        skipped = self._obstacles - self._seen if number // 2 % 2 else ()
        attempt = Attempt(self.scenario.without(skipped), number)
        return [*usual, f"--attempt={msgspec.json.encode(attempt).decode()}"]

    def add(self, result: RunResult) -> None:
        """Count a run. One that is undecided shows nothing, whatever it has reached."""
        self.outcomes[result.outcome] += 1
        self._seen |= reached_by(result)
        if (self.outcomes.total() - bool(self.first)) % 4 == 2:
            known = self._seen | self._obstacles
            self._obstacles.update([goal for goal in self.scenario.goals if goal not in known][:1])
        if result.outcome == "passed":
            self._reached.update(reached_by(result))

    @property
    def times_reached(self) -> int:
        """The number of runs that passed and reached a step, for the step with the fewest."""
        counts = (self._reached[goal] for goal in self.scenario.goals)
        return min(counts, default=self.outcomes["passed"])

    @property
    def had_its_chance(self) -> bool:
        """Whether there is an answer, or else one of the runs had extra time to reach the steps."""
        has_answer = self.times_reached or self.outcomes["failed"]
        return bool(has_answer) or self.outcomes.total() >= 2 + bool(self.first)

    def why_untested(self) -> str:
        """Say why `times_reached` is 0."""
        runs = count_of(self.outcomes.total(), "run")
        if not (missed := [goal for goal in self.scenario.goals if goal not in self._seen]):
            return f"the steps were not all reached with a verdict in {runs}"
        # The wait for the first may have left no time for the others, so they are not named.
        own = {
            f"the fault {each.kind}" for each in self.scenario.steps if each.steps or each.points
        }
        later = [goal for goal in missed[1:] if goal not in own]
        more = f", nor {count_of(len(later), 'later step')}" if later else ""
        return f"the code no longer reaches the steps: {runs} did not reach {missed[0]}{more}"

    def evidence(self) -> str:
        """Say what the runs have shown, if none has failed."""
        runs, count = count_of(self.outcomes.total(), "run"), times(self.times_reached)
        if not self.scenario.steps:
            return f"The load, which had no faults, was repeated {count}, and it did not fail."
        return f"The steps were reached {count} in {runs}, and it did not fail."

    def comparison(self, failure: RunResult) -> str:
        """Say how a run of the scenario has failed."""
        if not self.scenario.anomaly:
            return f"It fails with the steps of {self.source}, which did not fail."
        before = ": ".join(filter(None, (self.scenario.anomaly, self.scenario.subject)))
        other = (
            ""
            if self.scenario.is_shown_by(failure)
            else f", but in another way than before ({before})"
        )
        return f"It still fails with the steps of {self.source}{other}."
