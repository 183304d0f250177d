"""Report each process of a node that a signal has ended, unless gong has sent that signal."""

from collections.abc import Iterator, Sequence
from signal import SIGKILL

from gong.findings import Finding, Kind, Level
from gong.harness.cluster.fatal_signals import CRASHES, FatalSignal, read_fatal_signals
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.formatting.plurals import times
from gong.harness.formatting.text import quoting
from gong.harness.run.checks.findings import EndedRun


def check_crashes(run: EndedRun) -> Iterator[Finding]:
    """No process may crash, even if its parent replaces it. Only a failing disk excuses that."""
    groups: dict[tuple[str, int, str, Level], list[FatalSignal]] = {}
    for each in read_fatal_signals(run.directory.path / "logs"):
        if not _is_known_exit(each, run):
            key = each.node, each.number, each.program, _level_of(each, run)
            groups.setdefault(key, []).append(each)
    for (*_, level), group in groups.items():
        yield _finding(group, level, run)
    yield from _unexplained_exits(run)
    if nodes := run.observed.ends.with_unwatched_processes:
        yield Finding(
            Level.NOTE,
            f"A crash of a child process of {', '.join(nodes)} may show only if a log mentions it. "
            "In real time, gong needs Linux 6.15 to see such crashes, and watches a limited number "
            "of processes. In virtual time, it sees every process.",
            ["passed"],
            kind=Kind.COVERAGE,
            untested="crashes of child processes",
        )


def _unexplained_exits(run: EndedRun) -> Iterator[Finding]:
    """Report each server that has exited during a disk fault which affected none of its operations."""
    for each in run.observed.ends.last_words.allowed_exits:
        # Signals have their own rules. gong itself kills a server that its disk holds.
        if each.status < 0 or each.status == 128 + SIGKILL:
            continue
        active = (f for f in run.timeline.faults if f.start <= each.noticed <= f.end)
        faults = [f for f in active if f.excuses_crashes and each.node in f.nodes]
        if not faults or any(fault.has_effect for fault in faults):
            continue
        # A full disk also reports that it has no free space, which fails no operation.
        is_full = any(fault.value.get("fault") == "full" for fault in faults)
        doubt = ", although the server may have seen that no space was free" if is_full else ""
        yield Finding(
            Level.INCONCLUSIVE if is_full else Level.FAILURE,
            f"{each.node} exited with status {each.status} during a {faults[0].name} that affected "
            f"no disk I/O{doubt}: {each.text}",
            kind=Kind.SERVER_EXITED,
            subject=f"status {each.status}",
            time=each.noticed,
        )


def _is_known_exit(signal: FatalSignal, run: EndedRun) -> bool:
    """Return whether the signal has ended the whole node, which another check reports."""
    statuses = (-signal.number, 128 + signal.number)  # a shell passes on the second form
    ends = run.observed.ends
    if any(each.node == signal.node and each.status in statuses for each in ends.last_words.exits):
        return True
    suspects = (each for each in ends.suspects if each.name == signal.node)
    return bool(run.history.operations) and any(
        own.status in statuses and own.launched <= signal.time <= own.ended
        for each in suspects
        for own in each.lifetimes.exits
    )


def _level_of(signal: FatalSignal, run: EndedRun) -> Level:
    """A master may end its workers, and a pipeline ends with SIGPIPE. Those signals get a note."""
    is_crash = signal.is_own and signal.name in CRASHES
    return Level.FAILURE if is_crash and not _is_excused(signal, run) else Level.NOTE


def _is_excused(signal: FatalSignal, run: EndedRun) -> bool:
    return any(fault.excuses_crash(signal.node, signal.time) for fault in run.timeline.faults)


def _finding(group: Sequence[FatalSignal], level: Level, run: EndedRun) -> Finding:
    first = group[0]
    count = f" {times(len(group))}, first" if group[1:] else ""
    text = f"process {first.program} of {first.node} died of {first.name}{count} "
    text += _when(first.time, run)
    if level is Level.NOTE:
        if first.is_own is None and not all(_is_excused(each, run) for each in group):
            text += (
                "; only a run in virtual time shows whether another process has sent that signal"
            )
            return Finding(level, f"The {text}.", kind=Kind.HINT)
        why = ", while its disk was failing" if first.name in CRASHES else ""
        if first.is_own is False:
            why = "; another process had sent that signal"
        return Finding(level, f"The {text}{why}.", kind=Kind.COVERAGE)
    words = excerpt(run.directory.path / "logs" / f"{first.node}.log")
    text = f"crash: the {text}{quoting(words)}"
    return Finding(level, text, kind=Kind.CRASH, subject=first.name, time=first.time)


def _when(time: int, run: EndedRun) -> str:
    calls = run.timeline.timings.calls
    if not calls or time < calls[0]:
        return "before the load"
    return "after the last request" if time > calls[-1] else f"at {(time - calls[0]) / 1e9:.1f} s"
