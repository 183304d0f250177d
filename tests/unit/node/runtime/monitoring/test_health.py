"""What load balancers and supervisors are told: alive always, ready only who counts for a quorum."""

import dataclasses
import json

import pytest

from gong.node.core.ballot import NO_BALLOT
from gong.node.core.interface import Status
from gong.node.runtime.monitoring.health import obstacle, told
from gong.node.types import Configuration, ReplicaId, ReplicaInfo, Role
from gong.node.wire.messages import ConditionReply

ONE, TWO = ReplicaId(1), ReplicaId(2)
WELL = ConditionReply(is_disk_full=False, lacks_snapshot_space=False, lag="")
FOLLOWS = Status(
    replica=ONE, role=Role.FOLLOWER, ballot=NO_BALLOT, leader=TWO, chosen_upto=9, accepted_upto=9
)
OTHERS = Configuration(7, (ReplicaInfo(TWO, "peer:2", "client:2"),))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({}, ""),
        ({"role": Role.LEADER, "leader": ONE}, ""),
        ({"leader": None}, "it knows of no leader"),
        ({"leader": None, "change": "elections are slow"}, "elections are slow"),
        ({"is_rejoining": True}, "lost its disk"),
        ({"configuration": OTHERS}, "not a member"),
    ],
)
def test_a_replica_that_cannot_serve_reports_the_reason(
    changes: dict[str, object], reason: str
) -> None:
    found = obstacle(dataclasses.replace(FOLLOWS, **changes), WELL, linked=0, group=3)  # type: ignore[arg-type]
    assert reason in found
    assert bool(found) == bool(reason)


def test_a_leaderless_replica_must_reach_a_majority() -> None:
    equal = dataclasses.replace(FOLLOWS, role=Role.EQUAL, leader=None)
    assert obstacle(equal, WELL, linked=1, group=3) == ""
    assert (
        obstacle(equal, WELL, linked=0, group=3)
        == "it reaches 1 of 3 replicas, which is not a majority"
    )


def test_only_the_readiness_check_can_fail() -> None:
    code, body = told(ONE, "nobody leads", asks_whether_ready=False)
    assert (code, json.loads(body)) == (200, {"replica": 1, "alive": True})
    code, body = told(ONE, "nobody leads", asks_whether_ready=True)
    assert code == 503
    assert json.loads(body)["reason"] == "nobody leads"
    code, body = told(ONE, "", asks_whether_ready=True)
    assert (code, json.loads(body)["ready"]) == (200, True)


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"is_disk_full": True}, "its disk is full, so it cannot store writes"),
        ({"lag": "it has half"}, "it is catching up: it has half"),
        ({"lacks_snapshot_space": True}, ""),
    ],
)
def test_a_follower_is_not_ready_while_it_cannot_take_over(changes, reason) -> None:
    assert obstacle(FOLLOWS, dataclasses.replace(WELL, **changes), linked=2, group=3) == reason
