"""Name the command that follows a search or the check of a fix, with the options that the user gave."""

import os
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from gong.findings import Kind
from gong.harness.adapters.catalogue import MAELSTROM_TEST
from gong.harness.diagnosis.next_step import to_check
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import is_shrunk
from gong.harness.run.stored.secret_settings import masked
from gong.harness.run.user_tests.references import PYTEST, UNNAMED
from gong.harness.search.retries import Retry
from gong.harness.search.tally import Tally

_FOLDER: Final = "failures"


@dataclass(frozen=True, slots=True, kw_only=True)
class CommandLine:
    """What the user has typed."""

    arguments: Sequence[str]
    """Those after `gong`. They name a checked run by its directory, because `latest` may move."""
    settings: Sequence[str] = ()
    failures: str | None = None

    def after(
        self, result: RunResult, tally: Tally, checked: Retry | None, *, lacks_time: bool
    ) -> str | None:
        """Return the next command, or None if that depends on a decision of the user."""
        if result.outcome == "failed":
            if checked and checked.has_recurred:
                return to_check(checked.source, checked.recurrence)
            return _check_of_stored_run(tally) or result.next
        if any(masked(each) != each for each in self.settings):  # results are stored and shared
            return None
        if result.outcome == "passed":
            return self._after_fix(checked) if checked and checked.scenario.anomaly else None
        kinds = [each.kind for each in result.findings if each.level != "note"]
        lacks_time |= Kind.MISSED_ESSENTIAL in kinds and tally.owes_essentials
        if lacks_time or kinds == [Kind.INCOMPLETE_ROUNDS]:
            return self._longer(tally)
        if checked and not (tally.problem or result.findings_of("suspect")) and result.ok:
            if checked.needs_more_runs:
                return self._longer(tally, checked.shortfall)
            return self._new_search(checked)
        return result.next

    def _after_fix(self, checked: Retry) -> str | None:
        """Keep the failure, and then look for others. A plain replay would not say that it is fixed."""
        if self.failures is None:
            return self._with({self._time_flag: "1", "--failures": _FOLDER})
        return self._new_search(checked)

    def _new_search(self, checked: Retry) -> str | None:
        test, system = checked.named.get("test"), checked.named.get("system") or ""
        if test in {UNNAMED, PYTEST} or system.startswith(f"{MAELSTROM_TEST}:"):
            return None
        words = ["gong", "search", *([test] if test else ["--system", system] if system else [])]
        words += (word for each in self.settings for word in ("--setting", each))
        return shlex.join([*words, *(["--failures", self.failures] if self.failures else [])])

    def _longer(self, tally: Tally, shortfall: float = 1) -> str:
        limits, flags = tally.longer_limits(shortfall), {"--time": self._time_flag}
        return self._with({flags.get(flag, flag): value for flag, value in limits.items()})

    @property
    def _time_flag(self) -> str:
        return "--time" if self.arguments[0] == "search" else "--search"

    def _with(self, values: Mapping[str, str]) -> str:
        """Return the command with other values for these flags."""
        end = [*self.arguments, "--"].index("--")
        kept, words = ["gong"], iter(self.arguments[:end])
        for word in words:
            if word in values:
                next(words, None)
            elif word.partition("=")[0] not in values:
                kept.append(word)
        added = (word for pair in values.items() for word in pair)
        return shlex.join([*kept, *added, *self.arguments[end:]])


def _check_of_stored_run(tally: Tally) -> str | None:
    """Return the check of the shrunk run behind a stored failure that has recurred, if that run applies.

    Unlike the run that has just failed, it knows its recurrence and the run from which it was shrunk.
    """
    retry = tally.failures[0].retry if tally.failures else None
    if not (retry and retry.has_recurred and retry.first and (run := retry.first.replay)):
        return None
    return to_check(os.path.relpath(run.resolve()), retry.recurrence) if is_shrunk(run) else None
