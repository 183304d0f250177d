"""Report two leaders of one term, and two lasting leaders before any fault."""

from collections.abc import Iterator

from gong.findings import Finding, Kind, Level
from gong.harness.cluster.rivals import LASTING_S, Rivals
from gong.harness.formatting.text import name_text
from gong.harness.run.checks.findings import EndedRun


def check_leaders(run: EndedRun) -> Iterator[Finding]:
    """Report the most telling rivals of each shard. Clients may never notice that there were two."""
    by_shard: dict[str, Rivals] = {}
    for each in sorted(run.observed.ends.rivals, key=lambda each: each.term is None):
        by_shard.setdefault(each.shard, each)
    for rivals in by_shard.values():
        level, text = _described(rivals, expects_losses=run.options.expect_losses)
        yield Finding(level, text, kind=Kind.TWO_LEADERS, time=rivals.time)


def _described(rivals: Rivals, *, expects_losses: bool) -> tuple[Level, str]:
    nodes = f"{', '.join(rivals.nodes[:-1])} and {rivals.nodes[-1]}"
    shard = f" shard {name_text(rivals.shard)}" if rivals.shard else ""
    if rivals.term is None:
        text = (
            f"{nodes} claimed to lead{shard} at the same time, for more than {LASTING_S:g} s and "
            "before any fault. Look for their elections in their logs, and check that they have "
            "the same list of peers"
        )
        advice = "" if shard else ". If they lead different shards, `leads` must return those"
        return Level.SUSPECT, text + advice
    text = f"{nodes} each claimed to lead{shard} in term {rivals.term}"
    if expects_losses and rivals.is_after_fault:
        return Level.NOTE, f"{text}. A system that may lose its data may also lose its votes."
    text += (
        ", which can have only one leader. Look in the logs for a node that voted twice in that "
        "term, or for a vote that was counted twice or too late"
    )
    if rivals.is_guess:
        return Level.SUSPECT, (
            f"{text}. `gong init` has guessed that this number is the term; if it is, delete "
            "`is_guess=True` from `leads`"
        )
    return Level.FAILURE, text
