"""Check that an application has not crashed, and that a pass rests on work that it has done."""

from collections import Counter
from collections.abc import Iterator, Sequence
from math import inf
from signal import Signals
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.cluster.fatal_signals import CRASHES
from gong.harness.cluster.lifetimes import Suspect
from gong.harness.formatting.plurals import times
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.checks.hangs import calm_since
from gong.harness.run.rows import Due, Row
from gong.harness.timeline.faults import Fault
from gong.harness.workloads.effects import Effects
from gong.harness.workloads.validity import has_succeeded
from gong.history.analysis import NS_PER_S

_REQUESTS_MIN: Final = 10
_SUCCESSES_MIN: Final = 0.2
"""The share of successes below which a run gets a note."""

_START_S: Final = 10.0
"""A process that runs for longer has probably started to work."""
_CRASHES: Final = {
    status: name
    for name in CRASHES - {"SIGABRT"}
    for status in (-Signals[name], 128 + Signals[name])
}
"""A shell reports the signal of its child in the second form. C++ and .NET abort at any uncaught
error, such as a lost database, so a service that is meant to be restarted may do that after a fault."""
_KINDS: Final = {
    Level.INCONCLUSIVE: Kind.NEVER_WORKED,
    Level.SUSPECT: Kind.SERVER_EXITED,
}


def check_refusals(run: EndedRun) -> Iterator[Finding]:
    """Faults test nothing if the application turns away the requests."""
    faults, workload = run.timeline.faults, run.test.own_workload
    start, since = (faults[0].start, " after the first fault had begun") if faults else (0, "")
    invariants = workload.invariants if workload else ()
    counted = {each.request for each in invariants if isinstance(each, Effects)}
    later = [
        o for o in run.history.operations if o.call_time >= start and o.f in run.observed.load.asked
    ]
    for f in run.observed.load.asked:
        sent = [each for each in later if each.f == f]
        errors = Counter(str(o.error or "the result False") for o in sent if not has_succeeded(o))
        served = len(sent) - errors.total()
        if len(sent) >= _REQUESTS_MIN and served < _SUCCESSES_MIN * len(sent):
            is_empty = not served and (f in counted or not any(map(has_succeeded, later)))
            prefix = "too quiet: " if is_empty else ""
            yield Finding(
                Level.INCONCLUSIVE if is_empty else Level.NOTE,
                f"{prefix}{f'only {served:,}' if served else 'none'} of "
                f"{len(sent):,} requests of {f} succeeded{since}; the most common error was "
                f"{errors.most_common(1)[0][0]}",
                UNLESS_FAILED,
                kind=Kind.NO_SUCCESS if is_empty else Kind.TOO_QUIET,
                subject=f,
            )


def check_services(run: EndedRun) -> Iterator[Finding | Row]:
    """A service must not crash, even if gong restarts it. One that never works is not tested."""
    faults, until = run.timeline.faults, run.timeline.repeated_outages_at
    ends = run.observed.ends
    idle = {*ends.unused, *(each.role for each in ends.suspects if each.is_silent)}
    layout = run.topology.layout(run.options.nodes)
    roles = dict.fromkeys(map(layout.role_of, range(1, len(layout.names) + 1)))
    yield from (Row.done(Due.ROLE, role) for role in roles if role not in idle)
    for suspect in ends.suspects if run.history.operations else ():
        if crash := _crash_of(suspect, faults):
            yield crash
        elif found := why_suspect(
            suspect, faults, since=run.timeline.timings.calls[0], until=until
        ):
            level, text = found
            if suspect.is_silent and level is Level.NOTE:
                yield Row.missed(Due.ROLE, suspect.role, text)
            else:
                kind = _KINDS.get(level, Kind.HINT)
                yield Finding(level, text, UNLESS_FAILED, kind=kind, subject=suspect.role)


def check_roles(run: EndedRun) -> Iterator[Row]:
    """A role whose address no service uses is not a part of the test."""
    for role in run.observed.ends.unused if run.history.operations else ():
        yield Row.missed(
            Due.ROLE,
            role,
            f"no service connected to {role}, so faults there test nothing; check that the "
            f"application reads the variable or the argument that holds {{{role}.url}}",
        )


def _crash_of(suspect: Suspect, faults: Sequence[Fault]) -> Finding | None:
    """Return the failure for a crash, which a restart does not excuse. Only a failing disk does."""
    for status, _, ended in suspect.lifetimes.exits:
        if status in _CRASHES and not any(f.excuses_crash(suspect.name, ended) for f in faults):
            text = (
                f"{suspect.name} crashed with status {status} ({_CRASHES[status]}), and gong "
                f"restarted it: {suspect.last_words}"
            )
            kind = Kind.SERVER_EXITED
            return Finding(Level.FAILURE, text, kind=kind, subject=f"status {status}")
    return None


def why_suspect(
    suspect: Suspect, faults: Sequence[Fault], *, since: float = -inf, until: float = inf
) -> tuple[Level, str] | None:
    """Say why a service may never have worked, or has exited without a reason.

    The load has begun at `since`. After `until`, gong has caused outages that are not among the faults.
    """
    name, exits, words = suspect.name, suspect.lifetimes.exits, suspect.last_words
    crashes = [each for each in exits if each.status]
    unprovoked = [
        crash
        for crash in crashes
        if not any(fault.start <= crash.ended and crash.launched <= fault.end for fault in faults)
    ]
    if not crashes and exits and suspect.serves:  # a worker may exit after each batch
        return Level.NOTE, f"{name} exited by itself {times(len(exits))}, with status 0: {words}"
    if not crashes:
        silent = f"{name} never connected to another role, so it may have done no work: {words}"
        return (Level.NOTE, silent) if suspect.is_silent else None
    exited = f"exited {times(len(crashes))}, first with status {crashes[0].status}"
    if suspect.is_silent:
        return Level.INCONCLUSIVE, f"{name} never connected to another role, and {exited}: {words}"
    longest_ns = max(each.ended - each.launched for each in crashes)
    has_stayed_up = (
        len(crashes) < len(exits)
        or longest_ns > _START_S * NS_PER_S
        or suspect.lifetimes.longest_ns > 2 * longest_ns + NS_PER_S
    )
    if unprovoked and len(crashes) > 1 and not has_stayed_up:
        return Level.INCONCLUSIVE, f"{name} never stayed up, and {exited}: {words}"
    in_load = [each for each in crashes if each.ended >= since]
    # A later crash may be an after-effect, such as that of a database which is still recovering.
    if in_load and all(in_load[0].ended < fault.start for fault in faults):
        return Level.SUSPECT, f"{name} exited with an error before any fault: {words}"
    # A service must get over its own earlier kill.
    others = [fault for fault in faults if not (fault.is_crash and fault.nodes == (name,))]
    if any(calm_since(others, each.ended) <= each.ended < until for each in in_load):
        return Level.SUSPECT, f"{name} exited with an error that no fault explains: {words}"
    if len(in_load) < len(crashes):  # it may have started before a service that it needs
        return Level.NOTE, f"{name} exited with an error before the load: {words}"
    return None
