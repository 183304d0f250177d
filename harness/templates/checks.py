"""Decide a run of test templates by the exit statuses of its commands.

The assertions have the same check as in any other run. This module only says where they came from.
"""

from collections.abc import Iterator, Sequence
from textwrap import indent
from typing import Final

from gong.harness.cluster.assertions import DELAY_MAX_S, Assertion
from gong.harness.formatting.plurals import count_of
from gong.harness.run.checks.findings import IF_FAILED, UNLESS_FAILED, EndedRun, Finding, Level
from gong.harness.run.result import FindingKind
from gong.harness.templates.commands import Command, Kind, of_kind
from gong.harness.templates.running import ending_of, launch_of
from gong.harness.workloads.effects import Violation
from gong.history import History, Operation, Outcome
from gong.history.analysis import NS_PER_S

_QUOTED_LINES: Final = 8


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


def reporter_of(assertion: Assertion, operations: Sequence[Operation]) -> Operation | None:
    """Return the command that has reported an assertion, if gong can tell."""
    for each in operations:
        if launch_of(each.call_time) == assertion.launch:
            return each
    # A script writes to the container's own file, so only the time shows which command it was.
    running = [
        each
        for each in operations
        if each.node == assertion.node
        and each.call_time <= assertion.time
        and assertion.time <= (each.return_time or assertion.time) + DELAY_MAX_S * NS_PER_S
    ]
    return running[0] if assertion.launch == "shared" and len(running) == 1 else None


def reporters_in(run: EndedRun) -> dict[str, Operation]:
    """Return the first command that has broken each assertion."""
    found: dict[str, Operation] = {}
    for each in run.assertions:
        if each.result == "broken" and (command := reporter_of(each, run.history.operations)):
            found.setdefault(each.message, command)
    return found


def check_commands(run: EndedRun, commands: Sequence[Command]) -> Iterator[Finding]:
    """A command must have run to its end under faults. A pass names those that have not."""
    operations = run.history.operations
    drawn = [each for each in commands if each.name in run.options.commands]
    finished = {each.f for each in operations if each.outcome is Outcome.OK}
    errors = {each.f: str(each.error) for each in operations if each.outcome is not Outcome.OK}
    for message, command in reporters_in(run).items():
        text = f'{command.f} on {command.node} has broken "{message}". {_output_of(command)}'
        yield Finding(Level.NOTE, text.replace("\n", "\n  "), IF_FAILED)

    def why_unfinished(command: Command) -> str:
        return f"{command.name} ({errors.get(command.name, 'it was never started')})"

    needed = of_kind(drawn, Kind.PARALLEL, Kind.SERIAL, Kind.SINGLETON) or of_kind(
        drawn, Kind.ANYTIME
    )
    if run.observed.problem is None and finished.isdisjoint(each.name for each in needed):
        yield Finding(
            Level.INCONCLUSIVE,
            f"no driver ran to its end: {', '.join(map(why_unfinished, needed))}. Keep its "
            "container running, as with `sleep infinity`, or raise --time-limit",
            kind=FindingKind.NO_SUCCESS,
        )
    else:
        for each in drawn:
            if each.name in errors and each.name not in finished:
                text = f"a command never ran to its end: {why_unfinished(each)}"
                yield Finding(
                    Level.WARNING, text, ["passed"], kind=FindingKind.NOT_REACHED, subject=each.name
                )
    started, template = {each.f for each in operations}, drawn[0].template
    unused = dict.fromkeys(
        each.name if each.template == template else f"the template {each.template}"
        for each in commands
        if each.name not in started
    )
    if unused:
        text = f"This run did not use {', '.join(unused)}."
        untested = count_of(sum(each.name not in started for each in commands), "command")
        yield Finding(Level.NOTE, text, UNLESS_FAILED, untested=untested)
