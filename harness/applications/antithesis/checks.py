"""Decide a run of test templates by the exit statuses of its commands.

The assertions have the same check as in any other run. This module only says where they came from.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from textwrap import indent
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind as FindingKind, Level
from gong.harness.applications.antithesis.commands import Command, Kind, drivers_among, of_kind
from gong.harness.applications.antithesis.running import TIMED_OUT, ending_of, launch_of, remedy_for
from gong.harness.cluster.assertions import DELAY_MAX_S, Assertion
from gong.harness.formatting.plurals import times
from gong.harness.formatting.text import visible
from gong.harness.run.checks.evidence import operation_check, ran, skipped
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.checks.hangs import calm_since
from gong.harness.run.rows import Row
from gong.harness.workloads.effects import Violation
from gong.history import History, Operation, Outcome
from gong.history.analysis import NS_PER_S

_QUOTED_LINES: Final = 8
_QUOTED_COMMANDS: Final = 2


def commands_succeed(history: History) -> Iterator[Violation]:
    """Each command that has run to its end must have exited with status 0."""
    for each in history.operations:
        if each.outcome is Outcome.OK and (status := each.output["status"]) != 0:
            yield Violation(
                anomaly=f"failed command {each.f}",
                summary=f"it {ending_of(status)}",
                lines=[(each, f"{each.f} {ending_of(status)}")],
                reason=_output_of(each),
                count=1,
                is_permanent=True,
            )


def _output_of(command: Operation) -> str:
    if command.outcome is not Outcome.OK:
        return f"Its output is in logs/{command.node}.commands.log."
    lines = str(command.output["output"]).splitlines()[-_QUOTED_LINES:]
    return (
        "Its output ends with:\n" + indent("\n".join(lines), "  ")
        if lines
        else "It printed nothing."
    )


def suspects_for(assertion: Assertion, operations: Sequence[Operation]) -> list[Operation]:
    """Return the command that has reported an assertion, or else all that may have."""
    if assertion.launch != "shared":
        return [each for each in operations if launch_of(each.call_time) == assertion.launch]
    # A script writes to the container's own file, so only the time shows which command it was.
    return [
        each
        for each in operations
        if each.node == assertion.node
        and each.outcome is not Outcome.FAILED
        and each.call_time <= assertion.time
        and assertion.time <= (each.return_time or assertion.time) + DELAY_MAX_S * NS_PER_S
    ]


def reporters_of_failures(run: EndedRun, findings: Sequence[Finding]) -> Iterator[str]:
    """Yield lines that name the commands behind each assertion that has failed the run."""
    failed = {
        (each.subject, each.time) for each in findings if each.kind == FindingKind.BROKEN_ASSERTION
    }
    for each in run.assertions:
        if each.result == "broken" and (key := (each.message, int(each.time))) in failed:
            failed.remove(key)
            if suspects := suspects_for(each, run.history.operations):
                yield from map(visible, describe_suspects(each.message, suspects).split("\n"))


def describe_suspects(message: str, commands: Sequence[Operation]) -> str:
    """Name the commands of one container that may have broken an assertion, with their output."""
    first, counts = commands[0], Counter(each.f for each in commands)
    if len(commands) == 1:
        return f'{first.f} on {first.node} has broken "{message}". {_output_of(first)}'
    names = (f if count == 1 else f"{f} ({times(count)})" for f, count in counts.items())
    heading = (
        f'These commands were running on {first.node} when "{message}" was broken: '
        f"{', '.join(names)}. Their output is in logs/{first.node}.commands.log."
    )
    ended = (each for each in commands if each.outcome is Outcome.OK)
    quotes = dict.fromkeys(
        f"{each.f}: {_output_of(each)}" for each in ended if each.output["output"]
    )
    return "\n".join((heading, *islice(quotes, _QUOTED_COMMANDS)))


def check_commands(run: EndedRun, commands: Sequence[Command]) -> Iterator[Finding]:
    """A command must have run to its end under faults. None may hang without a reason."""
    operations = run.history.operations
    drawn = [each for each in commands if each.name in run.options.commands]
    finished = {each.f for each in operations if each.outcome is Outcome.OK}
    errors = {each.f: str(each.error) for each in operations if each.outcome is not Outcome.OK}

    def why_unfinished(command: Command) -> str:
        return f"{command.name} ({errors.get(command.name, 'it was never started')})"

    needed = drivers_among(drawn)
    if run.observed.problem is None and finished.isdisjoint(each.name for each in needed):
        more_time = run.more_time.capitalize()
        remedies = dict.fromkeys(
            remedy_for(errors[each.name]) if each.name in errors else more_time for each in needed
        )
        yield Finding(
            Level.INCONCLUSIVE,
            f"no driver ran to its end: {', '.join(map(why_unfinished, needed))}. "
            + ". ".join(remedies),
            kind=FindingKind.NO_SUCCESS,
            comes_first=True,
        )
    else:
        yield from _hung_commands(run)
    started, template = {each.f for each in operations}, drawn[0].template
    unused = dict.fromkeys(
        each.name if each.template == template else f"the template {each.template}"
        for each in commands
        if each.name not in started
    )
    if unused:
        text = f"This run did not use {', '.join(unused)}."
        names = {each.name for each in commands} - started
        untested = f"the command {min(names)}" if len(names) == 1 else f"{len(names)} commands"
        yield Finding(Level.NOTE, text, UNLESS_FAILED, untested=untested)


def _hung_commands(run: EndedRun) -> Iterator[Finding]:
    """A command that gong had to kill leaves the run undecided."""
    hung = [each for each in run.history.operations if str(each.error).startswith(TIMED_OUT)]
    first: dict[tuple[str, bool], Operation] = {}
    for each in hung if run.observed.problem is None else ():
        met_fault = each.call_time < calm_since(run.timeline.faults, each.return_time or 0)
        first.setdefault((each.f, met_fault), each)
    for (f, met_fault), each in first.items():
        when = "even after the faults had been healed" if met_fault else "without any fault"
        text = f"{f} hung on {each.node} {when}: {each.error}. {remedy_for(each.error)}"
        level = Level.SUSPECT if met_fault else Level.INCONCLUSIVE
        kind = FindingKind.HUNG if met_fault else FindingKind.HUNG_RUN
        yield Finding(level, text, UNLESS_FAILED, kind=kind, subject=f)


def evidence_of_commands(run: EndedRun, commands: Sequence[Command]) -> Iterator[Row]:
    """Yield the commands that were due and did not finish, and those that have broken an assertion."""
    operations = run.history.operations
    for assertion in (each for each in run.assertions if each.result == "broken"):
        for each in suspects_for(assertion, operations):
            yield ran(operation_check(each.f), has_failed=True)
    if run.observed.problem or run.observed.healing.stuck:
        return
    drawn = [each for each in commands if each.name in run.options.commands]
    unfinished = {each.f: each for each in operations if each.outcome is not Outcome.OK}
    killed = next((each for each in operations if each.outcome is Outcome.UNKNOWN), None)
    finals = of_kind(drawn, Kind.FINALLY)
    for command in drawn:
        check = operation_check(command.name)
        if attempt := unfinished.get(command.name):
            yield skipped(check, f"of this error: {attempt.error}")
        elif command in finals and killed:
            why = (
                f"a finally_ command starts only if no command was killed, and {killed.f} was. An "
                "eventually_ command also runs after a kill"
            )
            yield skipped(check, why)
        elif command.kind is Kind.ANYTIME:
            yield skipped(check, "the load ended before its first start")
