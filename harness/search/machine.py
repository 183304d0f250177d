"""Find what this machine keeps a search from testing. Each reason includes its remedy."""

from dataclasses import dataclass, field
from typing import Final

from gong.harness.cluster.disk import mount
from gong.harness.cluster.network import namespaces
from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.fault import Kind, Need, Placement
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.faults import unsupported
from gong.harness.planning.situation import Situation
from gong.harness.virtual import supervisor

_PACKETS: Final = "packet loss, and partitions unless the nodes use `node.way_to`"


@dataclass(frozen=True, slots=True)
class MachineLimits:
    """The limits that matter to one test."""

    reasons: dict[str, str] = field(default_factory=dict)
    """What cannot be tested, with the reason."""
    proxied_faults: frozenset[str] = frozenset()
    """The kinds that have no effect if the nodes bypass gong's proxies, which only a run can show."""

    def described(self, *, is_bypassed: bool) -> dict[str, str]:
        """Return the `reasons`, given what the runs have shown."""
        names = {_PACKETS: "partitions and other faults between the nodes"} if is_bypassed else {}
        return {names.get(what, what): why for what, why in self.reasons.items()}


def limits_of(run: Situation, why_real_time: str | None) -> MachineLimits:
    """Return the limits of a run. A fault that the test rules out anyway is not the machine's lack."""
    options, draft = run.options, run.draft
    lacks = unsupported(options, draft.system, draft.chosen.get("network"), run.registry)
    reasons, proxied = {}, frozenset[str]()

    def reasons_for(need: Need | Ability) -> list[str]:
        return [why for name, why in lacks.items() if need in run.registry[name].needs]

    if (of_disks := reasons_for(Need.DISK)) and (why := mount.why_not(options.out)) in of_disks:
        reasons["power cuts and disk errors"] = why
    if not options.virtual_time and (of_packets := reasons_for(Ability.LOSE)):
        why = namespaces.why_not()
        if why and any(each.endswith(why) for each in of_packets):
            reasons[_PACKETS] = why
            kinds = {name for name, kind in KINDS.items() if _is_between_nodes(kind)}
            proxied = frozenset(kinds - {*options.named_faults})
    if why_real_time and (why := supervisor.why_not()) and why in why_real_time:
        reasons["stalled threads and long outages, which need virtual time"] = why
    return MachineLimits(reasons, proxied)


def _is_between_nodes(kind: Kind) -> bool:
    is_for_clients = Need.CLIENT_LINKS in kind.needs and Placement.DRILL not in kind.placement
    return not is_for_clients and any(isinstance(need, Ability) for need in kind.needs)
