"""Check that the run reached its end, and that the servers stayed up and available."""

from collections.abc import Iterator
from typing import Final

from gong.harness.run.checks.findings import IF_FAILED, EndedRun, Finding, Level, findings
from gong.harness.run.result import FindingKind

_BUSY_MIN_S: Final = 5.0
"""A server that recovers may compute for a few seconds."""


def check_completion(run: EndedRun) -> Iterator[Finding]:
    """The run must have reached its end, with a working adapter."""
    if problem := run.observed.problem:
        # Stopping for lack of a success causes no failure, so a server's crash still fails the run.
        kind = run.observed.problem_kind
        level = Level.INCONCLUSIVE if kind is FindingKind.NO_SUCCESS else Level.INCOMPLETE
        yield Finding(level, problem, kind=kind, comes_first=level is Level.INCONCLUSIVE)
    if failure := run.observed.early_failure:
        ended = f"gong ended the load after {run.observed.load_s:.0f} s, because {failure}"
        yield Finding(Level.NOTE, f"{ended}. --full-length lets it go on.", IF_FAILED)
        text = f"{ended}, but the final check did not confirm that; pass --full-length"
        yield Finding(Level.INCONCLUSIVE, text, ["undecided"], kind=FindingKind.CUT_SHORT)
    busy = run.observed.busy
    if busy and not busy.is_hung and busy.cpu_s >= _BUSY_MIN_S and run.observed.stuck:
        yield Finding(Level.WARNING, str(busy))
    if defects := run.observed.defects:
        yield Finding(
            Level.INCOMPLETE,
            f"the {run.topology.terms.client} has a bug: {'; '.join(defects)}",
            kind=FindingKind.MISTAKE,
        )


def check_servers(run: EndedRun) -> Iterator[Finding]:
    """The system must recover after healing, and no server may exit unexpectedly."""
    if run.observed.stuck is not None:
        yield Finding(Level.FAILURE, f"stuck: {run.observed.stuck}", kind=FindingKind.STUCK)
    exits = dict.fromkeys(run.observed.unexpected_ends)
    statuses = {each.text: f"status {each.status}" for each in run.observed.last_words.exits}
    for text in exits:
        yield Finding(
            Level.FAILURE,
            text,
            reason="; ".join(exits),
            kind=FindingKind.SERVER_EXITED,
            subject=statuses.get(text, ""),
        )


def check_outages(run: EndedRun) -> Iterator[Finding]:
    """No outage may be longer than `--max-unavailable`."""
    limit_s = run.options.max_unavailable_s
    if limit_s is not None and run.figures.outages.longest_s > limit_s:
        longest = max(run.figures.outages.windows, key=lambda outage: outage.seconds)
        yield Finding(
            Level.FAILURE,
            f"unavailable: no operation succeeded for {longest.seconds:.2f} s, starting at "
            f"{longest.begin_s:.1f} s; --max-unavailable allows {limit_s:g} s",
            kind=FindingKind.UNAVAILABLE,
        )


def pass_on_remarks(run: EndedRun) -> Iterator[Finding]:
    """Pass on what the load, the disks and the streaming checker have remarked."""
    observed = run.observed
    yield from findings(Level.WARNING, [*observed.warnings, *observed.streaming.notes])
    if observed.half_open:
        text = (
            "connections that had died in silence were still open at the end of the run: "
            f"{', '.join(observed.half_open)}. They have no keepalives, so a caller that waits "
            "there without a timeout waits forever"
        )
        yield Finding(Level.WARNING, text, IF_FAILED)
    yield from findings(Level.NOTE, observed.coverage_notes, kind=FindingKind.COVERAGE)
    yield from findings(Level.NOTE, observed.notes)
