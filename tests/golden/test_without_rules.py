"""What the golden files about shards end with when the rule that each is about is removed."""

from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Final

import pytest

from gong.node.core.mdl import Mdl
from gong.node.core.mdl.coordinator import Coordinator
from gong.node.core.mdl.leader import Parts
from gong.node.core.mdl.messages import Tag
from gong.node.core.mdl.orderer import Orderer
from gong.node.core.mdl.pending_operations import Operation
from gong.node.core.mdl.queries import Queries
from gong.node.core.mdl.recoverer import Recoverer
from gong.node.core.mdl.shards import Shards
from gong.node.dispatch import Announced, Standing, Term
from gong.node.state_machine.ordering import Order, OrderedStateMachine
from gong.node.state_machine.sessions import Told
from gong.node.types import ClientId, RequestNumber
from tests.support.datadriven import parse_directive
from tests.support.node.shards_scene import Scene

_FILES: Final = Path(__file__).parent / "testdata" / "mdl"


class CountsAnything(OrderedStateMachine):
    """Without F1."""

    def _counts(self, term: Term, decision: int) -> bool:
        del term, decision
        return True


class _BelievesAnybody(Shards):
    def is_believed(self, shard: int, term: Term) -> bool:
        del shard, term
        return True


class BelievesAnybody(Mdl):
    """Without F2."""

    shard_parts = Parts(shards=_BelievesAnybody)


class _WaitsForItself(Recoverer):
    def _is_left_open(self, tag: Tag) -> bool:
        return not self._pending.may_decide or super()._is_left_open(tag)


class WaitsForItself(Mdl):
    """Without F3: nobody is answered before the own recovery is done."""

    shard_parts = Parts(recoverer=_WaitsForItself)


class _TellsFailuresAtOnce(Orderer):
    def fail(self, operation: Operation) -> None:
        super().fail(operation)
        self.respond(self._machine.refusal(operation.client, operation.seq, "at once"))


class TellsFailuresAtOnce(Mdl):
    """Without F4."""

    shard_parts = Parts(orderer=_TellsFailuresAtOnce)


class ForgetsFailures(OrderedStateMachine):
    """Without F5: only the operation itself has failed."""

    def _has_failed(self, order: Order, seq: RequestNumber) -> bool:
        return order.failed_from == seq


class _VouchesForTheUnannounced(Coordinator):
    def _is_remembered(self, operation: Operation) -> bool:
        del operation
        return True


class VouchesForTheUnannounced(Mdl):
    """Without F6."""

    shard_parts = Parts(coordinator=_VouchesForTheUnannounced)


class _VouchesForWhatIsBehind(Coordinator):
    def _is_remembered(self, operation: Operation) -> bool:
        return operation.is_announced


class VouchesForWhatIsBehind(Mdl):
    """With half of it."""

    shard_parts = Parts(coordinator=_VouchesForWhatIsBehind)


class AnnouncesTwice(OrderedStateMachine):
    """Without F8."""

    def _is_done(self, order: Order, seq: RequestNumber, tell: Callable[[Told], None]) -> bool:
        del order, seq, tell
        return False


class _FindsNothing(Recoverer):
    def _found_announced(self) -> list[Announced]:
        return []


class FindsNothing(Mdl):
    """Without F10."""

    shard_parts = Parts(recoverer=_FindsNothing)


class DeniesTheForgotten(OrderedStateMachine):
    """Without F13: what is forgotten never was."""

    def standing(self, client: ClientId, seq: RequestNumber) -> Standing:
        found = super().standing(client, seq)
        return Standing.UNKNOWN if found is Standing.ANSWERED else found


class _AnswersAtOnce(Queries):
    def _is_safe_to_read(self) -> bool:
        return True


class AnswersAtOnce(Mdl):
    """Queries do not wait for what others were told."""

    shard_parts = Parts(queries=_AnswersAtOnce)


_SCENES: Final[dict[str, type[Mdl | OrderedStateMachine]]] = {
    "f1_decisions_behind_a_hole_are_void": CountsAnything,
    "f2_late_answers_of_old_leaders_are_not_believed": BelievesAnybody,
    "f4_failures_are_in_the_log_before_they_are_told": TellsFailuresAtOnce,
    "f5_what_comes_after_a_failure_fails": ForgetsFailures,
    "f6_what_was_never_announced_is_certain_when_it_is_executed": VouchesForTheUnannounced,
    "f6_nor_what_is_right_behind_it": VouchesForWhatIsBehind,
    "f8_an_old_announcement_comes_back": AnnouncesTwice,
}
_STUCK: Final[dict[str, type[Mdl | OrderedStateMachine]]] = {
    "f3_two_shards_recover_at_the_same_time": WaitsForItself,
    "f10_a_new_leader_asks_for_what_waits": FindsNothing,
    "f13_a_question_about_what_was_answered": DeniesTheForgotten,
}


@pytest.mark.medium
@pytest.mark.parametrize("name", list(_SCENES))
def test_removing_a_safety_rule_leaves_no_valid_order(name: str) -> None:
    assert "no history" in _last(name, _SCENES[name])


@pytest.mark.parametrize("name", list(_STUCK))
def test_removing_a_liveness_rule_changes_the_final_result(name: str) -> None:
    right = (_FILES / f"{name}.txt").read_text().rpartition("judge\n----\n")[2].strip()
    assert _last(name, _STUCK[name]) != right


def test_answering_a_query_without_waiting_causes_a_stale_read() -> None:
    name = "queries_see_what_others_were_told"
    assert "value=None" not in "\n".join(line for line in _all(name, Mdl) if "query" in line)
    printed = _all(name, AnswersAtOnce)
    assert any("query" in line and "value=None" in line for line in printed)
    assert "no history" in "\n".join(printed)


def _last(name: str, without: type[Mdl | OrderedStateMachine]) -> str:
    """What the last command of a file prints."""
    *_, last = _printed(name, without)
    return last


def _all(name: str, without: type[Mdl | OrderedStateMachine]) -> list[str]:
    """All lines that its commands print."""
    return "\n".join(_printed(name, without)).splitlines()


def _printed(name: str, without: type[Mdl | OrderedStateMachine]) -> list[str]:
    scene = Scene(core=without) if issubclass(without, Mdl) else Scene(machine=without)
    lines = (_FILES / f"{name}.txt").read_text().splitlines()
    return [
        scene.execute(parse_directive(line)) for line, below in pairwise(lines) if below == "----"
    ]
