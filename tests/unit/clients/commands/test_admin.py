"""`gong admin` and `gong node --join`: what is wrong before anybody is asked."""

import dataclasses
from collections.abc import Callable

import pytest
import trio
from trio.testing import MockClock

from gong.clients.admin.cluster_status import (
    View,
    all_to_json,
    all_to_lines,
    to_json,
    to_lines,
)
from gong.clients.admin.discovery import Contact, Found
from gong.clients.commands import admin
from gong.clients.connection import CannotConnect
from gong.harness.cli import ExitCode, main
from gong.node.types import LOST_DISK, Address, ReplicaId, ReplicaInfo
from gong.node.wire.messages import (
    LOADING,
    AddRequest,
    ChangeReply,
    ConditionReply,
    Located,
    PeerState,
    RemoveRequest,
    StatusReply,
    leads_not,
)

NOBODY = "127.0.0.1:1"


@pytest.mark.medium
@pytest.mark.parametrize(
    ("arguments", "code", "says"),
    [
        (["admin", "--master", "here", "status"], 254, "--master: 'here' is not HOST:PORT"),
        (["admin", "--master", NOBODY, "add", "4", "x"], 254, "HOST:PORT: 'x' is not HOST:PORT"),
        (["admin", "--master", NOBODY, "add", "4", NOBODY], 254, "start it first, with --join"),
        (["admin", "--master", NOBODY, "remove", "x"], 254, "'x' is not a valid integer"),
        (["admin", "--master", NOBODY, "remove", "4"], 1, "the master does not answer"),
        (["admin", "--master", NOBODY, "status"], 1, "the master does not answer"),
        (["admin", "--replica", NOBODY, "status"], 1, "cannot connect to 127.0.0.1:1: Connection"),
        (["admin", "--replica", "x", "--replica", NOBODY, "status"], 254, "'x' is not HOST:PORT"),
        (["admin", "--master", NOBODY, "--replica", NOBODY, "status"], 254, "pass one of them"),
        (["kv", "--master", NOBODY, "--replica", NOBODY, "get", "k"], 254, "pass one of them"),
        (["kv", "--replica", NOBODY, "get", "k"], 1, "not done: cannot connect to 127.0.0.1:1"),
        (["node", "--config", "f", "--id", "4", "--join", "--lost-disk"], 254, "no earlier data"),
    ],
)
def test_one_line_says_what_is_wrong(
    arguments: list[str], code: int, says: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        main(arguments)
    assert ended.value.code == code
    error = capsys.readouterr().err
    assert says in error
    assert len(error.splitlines()) == 1


def info(replica: int) -> ReplicaInfo:
    return ReplicaInfo(ReplicaId(replica), f"peer:{replica}", f"client:{replica}")


def status(replica: int, role: str, *, members: tuple[int, ...], slot: int) -> StatusReply:
    number = ReplicaId(replica)
    return StatusReply(
        number,
        role,
        3,
        ReplicaId(1),
        ReplicaId(1),
        9,
        9,
        9,
        peers=tuple(PeerState(each, True, True, 0) for each in (1, 2, 3, 4) if each != replica),
        members=tuple(info(member) for member in members),
        configured_in=slot,
        is_settled=slot == 0,
        change="waits" if role == "leader" else "",
    )


def test_the_member_list_comes_from_the_replica_with_the_latest_change() -> None:
    view = View(
        tuple(info(replica) for replica in (1, 2, 3, 4)),
        {
            ReplicaId(1): status(1, "leader", members=(1, 2, 4), slot=7),
            ReplicaId(2): status(2, "follower", members=(1, 2, 3), slot=0),
            ReplicaId(3): status(3, "follower", members=(1, 2, 3), slot=0),
        },
    )
    told = to_json(view)
    assert (told["leader"], told["members"], told["configured_in"]) == (1, [1, 2, 4], 7)
    assert [each["is_member"] for each in told["replicas"]] == [True, True, False, True]
    assert [each["answers"] for each in told["replicas"]] == [True, True, True, False]
    assert to_lines(view) == [
        "id  role                    ballot  chosen  executed  client address  peer address",
        "1   leader                  3.1     9       9         client:1        peer:1",
        "2   follower                3.1     9       9         client:2        peer:2",
        "3   follower, not a member  3.1     9       9         client:3        peer:3",
        "4   unreachable                                       client:4        peer:4",
        "the membership changed in slot 7, and the previous members are still needed",
        "in progress: waits",
    ]


def test_slow_elections_are_reported_for_a_follower() -> None:
    slow = dataclasses.replace(
        status(2, "follower", members=(1, 2), slot=0), change="elections are slow"
    )
    view = View((info(2),), {ReplicaId(2): slow})
    assert to_json(view)["change"] == "", "about members nothing is under way"
    assert to_json(view)["replicas"][0]["elections"] == "elections are slow"
    assert to_lines(view)[-1] == "replica 2: elections are slow"


def test_an_unreachable_replica_is_reported_with_the_reason() -> None:
    answers = dataclasses.replace(status(2, "follower", members=(1, 2), slot=0), change="")
    view = View((info(1), info(2)), {ReplicaId(2): answers}, {ReplicaId(1): "no route"})
    assert [each["not_heard"] for each in to_json(view)["replicas"]] == ["no route", ""]
    assert to_lines(view)[-1] == "replica 1 is unreachable: no route"


def test_a_cluster_is_shown_even_if_no_replica_responds() -> None:
    view = View((info(1),), {})
    told = to_json(view)
    assert (told["leader"], told["members"], told["is_settled"]) == (None, [], True)
    assert to_lines(view)[1].split() == ["1", "unreachable", "client:1", "peer:1"]


@pytest.mark.parametrize("protocol", ["epaxos", "spaxos", "own.module:PROTOCOL"])
def test_every_replica_of_a_leaderless_protocol_is_a_member(protocol: str) -> None:
    statuses = {ReplicaId(1): status(1, "equal", members=(), slot=0)}
    view = View((info(1), info(2)), statuses, protocol=protocol)
    assert to_json(view)["members"] == [1, 2]
    assert [each["is_member"] for each in to_json(view)["replicas"]] == [True, True]
    assert f"protocol {protocol} has no leader, and its membership is fixed" in to_lines(view)


def test_a_replica_that_is_still_starting_does_not_hide_the_members() -> None:
    statuses = {
        ReplicaId(1): status(1, "follower", members=(), slot=0),
        ReplicaId(2): status(2, "leader", members=(1, 2), slot=0),
    }
    assert to_json(View((info(1), info(2)), statuses))["members"] == [1, 2]


@pytest.mark.parametrize(
    ("protocol", "shards", "arguments", "reason"),
    [
        *((name, 1, ["remove", "2"], "a fixed membership") for name in ("epaxos", "spaxos")),
        *((name, 1, ["add", "4", NOBODY], "a fixed membership") for name in ("epaxos", "spaxos")),
        *((name, 1, ["transfer", "3"], "no leader") for name in ("epaxos", "spaxos")),
        ("mdl", 2, ["add", "4", NOBODY], "a fixed membership when there are several shards"),
        ("mdl", 2, ["remove", "2"], "a fixed membership when there are several shards"),
    ],
)
def test_a_change_that_the_protocol_does_not_support_is_refused_at_once(
    *,
    protocol: str,
    shards: int,
    arguments: list[str],
    reason: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    async def find(_: Contact) -> Found:
        await trio.lowlevel.checkpoint()
        return Found(protocol, (Located((), None),) * shards)

    monkeypatch.setattr(Contact, "find", find)
    with pytest.raises(SystemExit) as ended:
        main(["admin", "--endpoints", NOBODY, "--timeout", "5", *arguments])
    assert ended.value.code == 1
    assert capsys.readouterr().err.startswith(f"gong: not done: protocol {protocol} has {reason}")


def test_shards_are_shown_one_after_the_other() -> None:
    views = (
        View((info(1),), {ReplicaId(1): status(1, "leader", members=(1,), slot=0)}),
        View((), {}),
    )
    assert all_to_json(views) == {"shards": [to_json(view) for view in views]}
    lines = all_to_lines(views)
    assert [line for line in lines if line.startswith("shard")] == [
        "shard 0: replica 1 leads",
        "shard 1: no leader",
    ]
    assert all_to_lines(views[:1]) == to_lines(views[0])


# ── What may have begun ──────────────────────────────────────────────────────────────────────────

Look = View | CannotConnect
MASTER = Contact(Address("127.0.0.1", 1))
AWAY = CannotConnect("the master does not answer")


def led_by_one(*members: int, slot: int = 0) -> View:
    leads = dataclasses.replace(
        status(1, "leader", members=members, slot=slot), change="", client_address="127.0.0.1:7001"
    )
    return View((info(1),), {ReplicaId(1): dataclasses.replace(leads, is_settled=True)})


@pytest.fixture
def script(monkeypatch: pytest.MonkeyPatch) -> Callable[[list[Look], list[str | None]], None]:
    """What is seen, the last for ever, and what the leader answers; None is no answer."""

    def install(looks: list[Look], problems: list[str | None]) -> None:
        async def look(_: Contact) -> tuple[View, ...]:
            await trio.lowlevel.checkpoint()
            seen = looks.pop(0) if len(looks) > 1 else looks[0]
            if isinstance(seen, CannotConnect):
                raise seen
            return (seen,)

        async def ask(*_: object) -> ChangeReply | None:
            await trio.lowlevel.checkpoint()
            problem = problems.pop(0)
            return None if problem is None else ChangeReply(problem)

        monkeypatch.setattr(admin, "look", look)
        monkeypatch.setattr(admin, "request_change", ask)

    return install


async def remove_two() -> ExitCode:
    request = RemoveRequest(ReplicaId(2))
    return await admin._change(admin._Admin(MASTER), request, ReplicaId(2))


@pytest.mark.parametrize("answer", ["", None], ids=["begun", "no answer"])
async def test_a_master_that_goes_away_after_the_change_began_does_not_undo_it(
    answer: str | None,
    script: Callable[[list[Look], list[str | None]], None],
    autojump_clock: MockClock,
) -> None:
    script([led_by_one(1, 2, 3), AWAY, AWAY, led_by_one(1, 3, slot=8)], [answer])
    assert await remove_two() is ExitCode.VALID


async def test_a_master_that_is_down_before_the_change_is_reported(
    script: Callable[[list[Look], list[str | None]], None],
) -> None:
    script([AWAY], [])
    with pytest.raises(CannotConnect):
        await remove_two()


async def test_a_refusal_counts_only_while_nothing_can_have_begun(
    script: Callable[[list[Look], list[str | None]], None], autojump_clock: MockClock
) -> None:
    """The first attempt took effect between a look and the second one."""
    script(
        [led_by_one(1, 2, 3), led_by_one(1, 2, 3), led_by_one(1, 3, slot=8)],
        [None, "replica 2 is no member"],
    )
    assert await remove_two() is ExitCode.VALID
    script([led_by_one(1, 2, 3)], ["replica 2 is no member"])
    with pytest.raises(admin._Impossible):
        await remove_two()


async def test_a_not_leader_response_is_retried(
    script: Callable[[list[Look], list[str | None]], None], autojump_clock: MockClock
) -> None:
    script(
        [led_by_one(1, 2, 3), led_by_one(1, 2, 3), led_by_one(1, 3, slot=8)],
        [leads_not(ReplicaId(1), None), ""],
    )
    assert await remove_two() is ExitCode.VALID


# ── What would stop the store ────────────────────────────────────────────────────────────────────


def three(third="follows", *, chosen_upto=9, leads=1):
    """Return a view of three members, of which the third is in the given state."""
    links = [PeerState(each, True, each != 3 or third != "cut off", 0) for each in (1, 2, 3)]
    base = dataclasses.replace(led_by_one(1, 2, 3).leader, peers=tuple(links), leader=leads)
    statuses = {
        each: dataclasses.replace(
            base, replica=each, role="leader" if each == leads else "follower"
        )
        for each in (1, 2, 3)
    }
    remark = f"{LOST_DISK}, and votes again later" if third == "lost its disk" else ""
    statuses[3] = dataclasses.replace(statuses[3], change=remark, chosen_upto=chosen_upto)
    if third == "dead":
        del statuses[3]
    return View(base.members, statuses)


@pytest.mark.parametrize("third", ["dead", "cut off", "lost its disk"])
async def test_only_a_removal_that_leaves_a_live_majority_is_allowed(third, script, autojump_clock):
    script([three(third)], [])
    await admin._require_majority_without(admin._Admin(MASTER), 3)
    for healthy in (1, 2):
        with pytest.raises(
            admin._Impossible, match=r"no live majority, because replica 3.*--force"
        ):
            await admin._require_majority_without(admin._Admin(MASTER), healthy)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("third", "problem", "advice"),
    [
        ("dead", "", "nothing was changed"),
        ("follows", "", "may still take effect"),
        ("follows", leads_not(ReplicaId(1), None), "nothing was changed"),
    ],
)
def test_a_timeout_says_whether_a_change_was_requested(
    third, problem, advice, *, script, monkeypatch, capsys
):
    async def find(_, **__):
        await trio.lowlevel.checkpoint()
        return Found("multipaxos", (Located((), None),))

    monkeypatch.setattr(Contact, "find", find)
    script([three(third)], [problem] * 100)
    with pytest.raises(SystemExit) as ended:
        main(["admin", "--endpoints", NOBODY, "--timeout", "0.5", "remove", "2"])
    assert ended.value.code == 2
    assert advice in capsys.readouterr().err


async def test_a_removal_waits_a_moment_for_the_links_of_a_new_leader(script, autojump_clock):
    looks = [three("cut off"), three("cut off"), three(), AWAY]
    script(looks, [])
    await admin._require_majority_without(admin._Admin(MASTER), 2)
    assert looks == [AWAY]


@pytest.mark.parametrize(
    ("view", "requests"),
    [(three("dead"), 0), (three("cut off"), 0), (three(chosen_upto=2), 0), (three(), 1)],
    ids=["dead", "cut off", "lagging", "does not take over"],
)
async def test_a_transfer_that_fails_pauses_the_leader_at_most_once(
    view, requests, script, autojump_clock
):
    answers = [""] * 100
    script([view], answers)
    with pytest.raises(trio.TooSlowError), trio.fail_after(5):
        await admin._transfer(admin._Admin(MASTER), 3)
    assert 100 - len(answers) == requests


async def test_a_transfer_begins_when_its_target_returns(script, autojump_clock, capsys):
    answers = [""]
    script([three("dead"), three("dead"), three(), three(leads=3)], answers)
    await admin._transfer(admin._Admin(MASTER), 3)
    assert answers == []
    assert capsys.readouterr().err == "gong: waiting, because replica 3 does not respond\n"


def linked(replica, *peers, leader=None, change=""):
    """Return the status of a member of three, which has links to `peers`."""
    return dataclasses.replace(
        status(replica, "follower", members=(1, 2, 3), slot=0),
        leader=leader,
        change=change,
        peers=tuple(PeerState(each, each in peers, each in peers, 0) for each in (1, 2, 3)),
    )


STARTING = StatusReply(2, "follower", 0, 0, None, 0, 0, 0, change="it has no journal")


@pytest.mark.parametrize(
    ("protocol", "statuses", "problem"),
    [
        ("multipaxos", [linked(1, 2, leader=2), linked(2, 1, leader=2)], ""),
        ("multipaxos", [linked(1, 2, 3, leader=2)], ""),  # only the command is cut off
        ("epaxos", [linked(1, 2), linked(2, 1)], ""),
        ("multipaxos", [], "but replicas 1, 2 and 3 do not respond"),
        ("multipaxos", [linked(1, leader=2)], "but replicas 2 and 3 do not respond"),
        ("mdl", [linked(1, 2, 3)], "but replicas 2 and 3 do not respond"),  # they are frozen
        ("spaxos", [linked(3)], "but replicas 1 and 2 do not respond"),
        ("epaxos", [linked(1), linked(2), linked(3)], "no majority is connected"),
        ("multipaxos", [linked(1, 2), linked(2, 1)], "there is no leader"),
        ("multipaxos", [linked(1), STARTING], "replica 2 cannot vote (it has no journal)"),
        (
            "multipaxos",
            [linked(1, 2, leader=1), linked(2, 1, change=LOST_DISK)],
            "but replica 3 does not respond, and replica 2 cannot vote (it lost its disk)",
        ),
    ],
)
def test_the_status_says_why_a_shard_cannot_serve(protocol, statuses, problem):
    by_id = {each.replica: each for each in statuses}
    view = View((info(1), info(2), info(3)), by_id, protocol=protocol)
    assert problem in to_json(view)["problem"]
    assert (to_lines(view)[-1] == view.problem) == bool(view.problem) == bool(problem)


def test_full_disks_and_progress_are_shown() -> None:
    full = ConditionReply(is_disk_full=True, lacks_snapshot_space=False, lag="")
    conditions = {1: full, 2: dataclasses.replace(full, lag="it has half")}
    statuses = {1: linked(1, 2, 3, leader=1), 2: linked(2, 1, leader=1), 3: linked(3, 1, leader=1)}
    view = View((info(1), info(2), info(3)), statuses, conditions=conditions)
    assert to_lines(view)[-4:] == [
        "replica 1: its disk is full, so it cannot store writes",
        "replica 2: its disk is full, so it cannot store writes",
        "replica 2: it is catching up: it has half",
        "writes cannot succeed: the disk is full on 2 of 3 replicas",
    ]
    assert [each["is_disk_full"] for each in to_json(view)["replicas"]] == [True, True, None]


def test_a_loading_replica_is_not_shown_as_a_follower() -> None:
    loading = StatusReply(1, "follower", 0, 0, None, 0, 0, 0, change=f"{LOADING} from the disk")
    lines = to_lines(View((info(1),), {1: loading}))
    assert lines[1].split()[:2] == ["1", "loading"]
    assert lines[2] == "replica 1: it is loading its data from the disk"


async def test_the_progress_of_a_new_replica_is_printed(script, autojump_clock, capsys):
    lag = ConditionReply(is_disk_full=False, lacks_snapshot_space=False, lag="it has half")
    adding = dataclasses.replace(led_by_one(1).statuses[1], change="members 1, 2")
    waits = View((info(1), info(2)), {1: adding}, conditions={2: lag})
    script([led_by_one(1), *[waits] * 30, led_by_one(1, 2, slot=9)], [""])
    contact = Contact(Address("master", 1))
    await admin._change(admin._Admin(contact), AddRequest(info(2)), ReplicaId(2))
    assert (
        capsys.readouterr().err == "gong: waiting for replica 2; it is catching up: it has half\n"
    )
