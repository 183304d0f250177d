"""The recipes for jobs that run every minute, hour or day.

Midnight is a full minute, hour and day at once, so these runs start shortly before it. They then start
between now and the start of an ordinary run, so a certificate or a token that is valid at both times
is valid for them too. No other full hour ensures that.
"""

from dataclasses import replace
from typing import Final

from gong.harness.faults.fault import Kind, Need, Role
from gong.harness.planning.episodes.plans import is_basic
from gong.harness.planning.episodes.sequences import is_crash
from gong.harness.planning.memory import RECIPE
from gong.harness.planning.recipe import Drawn, Fixed, Recipe
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.situation import Situation

_ONE_MINUTE: Final = Drawn(
    drawn_faults=(), fault_order="full minutes", start_time="23:59:30", time_limit_s=55.0, rate=2.0
)
_THREE_MINUTES: Final = replace(_ONE_MINUTE, start_time="23:58:30", time_limit_s=165.0, rate=0.5)
"""This run is almost idle. It also reaches midnight if the services need over 30 s to start."""


class PeriodicJobs(Recipe):
    """For a stack's periodic job that runs twice, overlaps requests, or is interrupted.

    These runs also test the first start, because the saved set-up is from a later time than theirs.
    """

    name = "midnight"
    after_runs = 1

    def suits(self, situation: Situation) -> bool:
        """Require a clock that gong can set."""
        return situation.options.virtual_time

    def share(self, situation: Situation) -> Fixed:
        """Take a good part of the time, because these runs test the requests too."""
        return Fixed(0.15)

    def draw(self, situation: Situation) -> Drawn:
        """Take crashes, no faults, all faults and outages in turn. Each third run is long."""
        given, turn = situation.draft.given, situation.choices.memory.tries(RECIPE)[self.name]
        drawn = _THREE_MINUTES if turn % 3 == 2 and situation.is_open else _ONE_MINUTE
        start_time = given.get("start_time") or drawn.start_time
        start_from = given.get("start_from") or "nothing"
        if not situation.is_open:
            return Drawn(drawn_faults=(), start_time=start_time, start_from=start_from)
        drawn = replace(
            drawn,
            start_time=start_time,
            start_from=start_from,
            rate=None if "rate" in given else drawn.rate,
        )
        outages = _outages_of_services(situation)
        # A run has only one midnight, and a crash of all nodes cannot miss the one with the job.
        crashes = situation.in_mix(lambda kind: is_crash(kind) and kind.role is Role.CLUSTER)
        variants = (
            replace(drawn, drawn_faults=tuple([kind.name for kind in crashes] or outages)),
            replace(drawn, nemesis=()),  # faults may keep a job from racing with the requests
            drawn,
            replace(drawn, drawn_faults=tuple(outages)),
        )
        return variants[turn % len(variants)]


def _outages_of_services(situation: Situation) -> list[str]:
    layout = situation.draft.system.topology.layout(situation.options.replicas)
    kinds = situation.in_mix(lambda kind: bool(kind.among) and _stops_a_node(kind))
    return [kind.name for kind in kinds if layout.role_of(kind.among[0]) not in layout.dependencies]


def _stops_a_node(kind: Kind) -> bool:
    return kind.role is Role.NODE and tuple(kind.needs) in {(Need.KILL,), (Need.PAUSE,)}


class DailyMaintenance(Recipe):
    """For what a server does by the calendar, such as starting a new log or a new partition."""

    name = "midnight"
    after_runs = 8
    profile = Profile(rate=(5, 15), length_s=(55, 55), has_main_workload=True, is_length_fixed=True)

    def suits(self, situation: Situation) -> bool:
        """Require a clock that gong can set, and a workload for which a low rate suffices."""
        if not (situation.is_open and situation.options.virtual_time):
            return False
        return not situation.has_transactions and bool(situation.in_mix(_is_simple))

    def share(self, situation: Situation) -> Fixed:
        """Take little time, because most servers ignore the calendar."""
        return Fixed(0.03)

    def draw(self, situation: Situation) -> Drawn:
        """Inject crashes, pauses and partitions."""
        drawn = self.profile.draw([kind.name for kind in situation.in_mix(_is_simple)], situation)
        start_time = situation.options.start_time or _ONE_MINUTE.start_time
        return replace(drawn, fault_order="full minutes", start_time=start_time)


def _is_simple(kind: Kind) -> bool:
    return is_crash(kind) or _stops_a_node(kind) or is_basic(kind)
