"""Say where threads had stalled when a run failed."""

from collections.abc import Iterator
from dataclasses import replace
from math import inf

from gong.checker import Invalid, NotLinearizable, Verdict
from gong.findings import IF_FAILED, Finding, Level
from gong.harness.run.checks.findings import EndedRun
from gong.harness.timeline.stalls import stalls_in_words, stalls_of
from gong.history import History


def with_stalls(verdict: Verdict, history: History) -> Verdict:
    """Return the verdict, with the places of stalls between its evidence and its faults."""
    if not isinstance(verdict, NotLinearizable | Invalid) or not (stalls := stalls_of(history)):
        return verdict
    found = verdict.counterexample
    operations = [history.operations[index] for index in found.operations]
    until = max((each.return_time or each.call_time for each in operations), default=inf)
    evidence, *faults = found.explanation.rsplit("\n", found.fault_lines)
    places = stalls_in_words(stalls, operations, until=until)
    explanation = "\n".join((evidence, *places, *faults))
    return replace(verdict, counterexample=replace(found, explanation=explanation))


def remark_on_stalls(run: EndedRun) -> Iterator[Finding]:
    """Name the last stalls before a failure that has no counterexample, such as a crash."""
    if run.is_violated:
        return
    stalls = stalls_of(run.history)
    exited = [each.node for each in run.observed.ends.last_words.exits]
    stalls = [each for each in stalls if each.node in exited] or stalls
    until = min((each.time for each in run.assertions if each.result == "broken"), default=inf)
    if lines := stalls_in_words(stalls, (), until=until):
        yield Finding(Level.NOTE, "\n".join(lines), IF_FAILED)
