"""The recipes for jobs that run every minute, hour or day.

Midnight is a full minute, hour and day at once, so these runs start shortly before it. They then start
between now and the start of an ordinary run, so a certificate or a token that is valid at both times
is valid for them too. No other full hour ensures that.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gong.harness.faults.fault import Kind, Need, Role
from gong.harness.planning.episodes.plans import is_basic
from gong.harness.planning.memory import RECIPE
from gong.harness.planning.recipe import Drawn, Recipe
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.recipes.swarms import added
from gong.harness.planning.situation import Situation

_ONE_MINUTE: Final = Drawn(
    fault_order="full minutes", start_time="23:59:30", time_limit_s=55.0, rate=2.0
)
_THREE_MINUTES: Final = replace(_ONE_MINUTE, start_time="23:58:30", time_limit_s=165.0, rate=0.5)
"""This run is almost idle. It also reaches midnight if the services need over 30 s to start."""
_LENGTH_MIN_S: Final = 40.0
"""A shorter run would end before the faults at midnight."""
_OF_A_SERVER: Final = Profile(
    rate=(5, 15), length_s=(55, 55), has_main_workload=True, is_length_fixed=True
)


def _draw_periodic_jobs(_: Sequence[str], situation: Situation) -> Drawn:
    """Take crashes, no faults, all faults and outages in turn. Each third run is long."""
    given, turn = situation.draft.given, situation.choices.memory.tries(RECIPE)[PERIODIC_JOBS.name]
    options, has_length = situation.options, "time_limit_s" in situation.draft.chosen
    has_timing = options.nemesis_interval_s or options.max_unavailable_s
    is_free = not (situation.names_all_faults or has_timing)
    drawn = _THREE_MINUTES if turn % 3 == 2 and is_free and not has_length else _ONE_MINUTE
    start_time = given.get("start_time") or drawn.start_time
    start_from = given.get("start_from") or "nothing"
    if not is_free or situation.length_max_s < _LENGTH_MIN_S:
        return Drawn(start_time=start_time, start_from=start_from)
    drawn = replace(
        drawn,
        start_time=start_time,
        start_from=start_from,
        rate=None if "rate" in given else drawn.rate,
        time_limit_s=None if has_length else drawn.time_limit_s,
    )
    outages = _outages_of_services(situation)
    # A run has only one midnight, and a crash of all nodes cannot miss the one with the job.
    crashes = situation.in_mix(lambda kind: _is_crash(kind) and kind.role is Role.CLUSTER)
    variants = (
        replace(drawn, drawn_faults=tuple(crashes or outages)),
        replace(drawn, nemesis=()),  # faults may keep a job from racing with the requests
        drawn,
        replace(drawn, drawn_faults=tuple(outages)),
    )
    return variants[turn % len(variants)]


PERIODIC_JOBS: Final = Recipe(
    name="midnight",
    faults=lambda situation: [] if situation.options.virtual_time else None,
    draw=_draw_periodic_jobs,
    conflicts=(),
    named=lambda situation: added(situation) if situation.names_all_faults else (),
    named_max=3,
)
"""For a stack's periodic job that runs twice, overlaps requests, or is interrupted.

These runs also test the first start, because the saved set-up is from a later time than theirs.
"""


def _outages_of_services(situation: Situation) -> list[str]:
    layout = situation.draft.system.topology.layout(situation.options.replicas)
    stops = [kind for kind in situation.mix if kind.among and _stops_a_node(kind)]
    return [kind.name for kind in stops if layout.role_of(kind.among[0]) not in layout.dependencies]


def _stops_a_node(kind: Kind) -> bool:
    return kind.role is Role.NODE and tuple(kind.needs) in {(Need.KILL,), (Need.PAUSE,)}


def _is_crash(kind: Kind) -> bool:
    """Return whether the fault just kills one node or all nodes, perhaps by cutting their power."""
    is_plain = {*kind.needs} - {Need.DISK} == {Need.KILL} and not kind.chooses_moment
    return is_plain and not kind.is_momentary and kind.role in {Role.NODE, Role.CLUSTER}


def _simple_faults(situation: Situation) -> list[str] | None:
    """Require a clock that gong can set, and a workload for which a low rate suffices."""
    if not situation.options.virtual_time or situation.has_transactions:
        return None
    return situation.in_mix(lambda k: _is_crash(k) or _stops_a_node(k) or is_basic(k)) or None


def _draw_daily_maintenance(faults: Sequence[str], situation: Situation) -> Drawn:
    start_time = situation.options.start_time or _ONE_MINUTE.start_time
    drawn = _OF_A_SERVER.draw(faults, situation)
    return replace(drawn, fault_order="full minutes", start_time=start_time)


DAILY_MAINTENANCE: Final = Recipe(
    name="midnight",
    faults=_simple_faults,
    draw=_draw_daily_maintenance,
    length_min_s=_LENGTH_MIN_S,
)
"""For what a server does by the calendar, such as starting a new log or a new partition."""
