"""What a client concludes from what replicas say, and how it numbers what it asks."""

import pytest
import trio
from trio.testing import MockClock

from gong.clients import Indeterminate, NoSpace, Overloaded, Rejected, open_client
from gong.clients.attempt_timeout import ATTEMPT_TIMEOUT_S
from gong.clients.connection import ReplicaConnection
from gong.clients.routing import Router
from gong.clients.session import IDLE_S, PATIENT_ATTEMPTS, Session
from gong.node.types import OPEN_SESSION, ClientId, Query, RequestNumber
from gong.node.wire.kv import Done, decode_result
from gong.node.wire.messages import COMMAND_BYTES_MAX, NO_SPACE, Request
from tests.support.node.streams import FakeNetwork, Talker, fake_network
from tests.unit.clients.scripted import (
    A,
    Reaction,
    ScriptedReplica,
    answer_late,
    client_of,
    execute,
    expire,
    expire_as_older_versions,
    hang_up,
    interrupt,
    no_space,
    opening,
    overloaded,
    refuse,
    too_large,
)


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    return fake_network(monkeypatch)


def test_numbers_count_up_and_answers_move_the_watermark_without_gaps() -> None:
    session = Session(ClientId(1))
    assert session.answered == OPEN_SESSION
    first, second, third = (session.next_number() for _ in range(3))
    assert (first, second, third) == (1, 2, 3)
    assert session.answered == 0
    session.finish(second)
    assert session.answered == 0, "1 is still out"
    session.finish(first)
    assert session.answered == 2
    session.finish(third)
    assert session.answered == 3
    assert session.next_number() == 4
    assert session.answered == 3


async def test_a_session_is_opened_once_and_each_request_has_its_own_number(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    replica = ScriptedReplica(execute)
    async with client_of(network, a=replica) as client:
        assert decode_result(await client.execute(b"x")) == Done(None)
        await client.execute(b"y")
    assert [hello.cluster for hello in replica.hellos] == ["test"]
    assert [(r.number, r.answered, r.body) for r in replica.requested] == [
        (0, 0, b""),
        (1, 0, b"x"),
        (2, 1, b"y"),
    ]
    assert client.retries == 0


async def test_a_request_refused_by_all_replicas_until_the_deadline_is_rejected(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    a = ScriptedReplica(*opening(refuse))
    b = ScriptedReplica(overloaded)
    async with client_of(network, a=a, b=b) as client:
        with pytest.raises(Rejected, match=r"refused: .*attempts: \d+"):
            await client.execute(b"x")
    assert len(a.requests) > 2
    assert len(b.requests) > PATIENT_ATTEMPTS


async def test_a_request_is_rejected_if_no_replica_is_reachable(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    assert network.listeners == {}
    async with open_client(shards=[[A]], protocol="multipaxos", timeout_s=2) as client:
        with pytest.raises(Rejected, match="cannot connect to replica-a:1"):
            await client.execute(b"x")
        assert trio.current_time() >= 2


async def test_sent_and_then_cut_off_is_indeterminate_when_time_is_up(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    async with client_of(network, a=ScriptedReplica(*opening(hang_up, refuse))) as client:
        with pytest.raises(Indeterminate):
            await client.execute(b"x")


async def test_no_refusal_takes_back_what_an_earlier_attempt_may_have_done(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    """The attempt that was interrupted may still be executed, whatever later ones are told."""
    async with client_of(network, a=ScriptedReplica(*opening(interrupt, refuse))) as client:
        with pytest.raises(Indeterminate, match="refused: not-leader"):
            await client.execute(b"x")


async def test_silence_is_indeterminate_and_ends_at_the_deadline(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async def say_nothing(talker: Talker) -> None:
        while await talker.hear() is not None:
            pass

    async with (
        network.serve(A, say_nothing),
        open_client(shards=[[A]], protocol="multipaxos", timeout_s=3) as client,
    ):
        began = trio.current_time()
        # Opening a session changes nothing that clients can see, so even here nothing was done.
        with pytest.raises(Rejected, match="no session could be opened: no answer before the"):
            await client.execute(b"x")
        assert 3 <= trio.current_time() - began < 3 + ATTEMPT_TIMEOUT_S


@pytest.mark.parametrize("protocol", ["multipaxos", "mdl"])
async def test_answers_that_take_longer_than_usual_are_waited_for(
    network: FakeNetwork, autojump_clock: MockClock, protocol: str
) -> None:
    """Or each would come to nobody, and be asked for again."""
    async with (
        network.serve(A, answer_late),
        open_client(shards=[[A]], protocol=protocol, timeout_s=20) as client,
    ):
        for _ in range(3):
            assert decode_result(await client.execute(b"x")) == Done(None)
        assert client.retries <= 1, "the first one told how long it takes"


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["multipaxos", "mdl"])
async def test_time_without_a_leader_does_not_count_as_response_time(
    network: FakeNetwork, autojump_clock: MockClock, protocol: str
) -> None:
    """Or the client would wait as long for the next replica that falls silent."""
    heard: list[float] = []

    async def lead_after_a_while(talker: Talker) -> None:
        while (request := await talker.hear()) is not None:
            if not isinstance(request, Request):
                continue
            if request.number == 2 and trio.current_time() < 10:
                return
            if request.number == 3:
                heard.append(trio.current_time())
                if len(heard) == 1:
                    continue
            await talker.say(execute(request))

    async with (
        network.serve(A, lead_after_a_while),
        open_client(shards=[[A]], protocol=protocol, timeout_s=60) as client,
    ):
        for _ in range(3):
            await client.execute(b"x")
    assert heard[1] - heard[0] < 2 * ATTEMPT_TIMEOUT_S


async def test_a_deadline_that_cuts_an_attempt_short_does_not_make_the_next_ones_longer(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """Only silence for as long as the client waits by itself shows that answers may take longer."""

    async def say_nothing(talker: Talker) -> None:
        while await talker.hear() is not None:
            pass

    async with (
        network.serve(A, say_nothing),
        open_client(shards=[[A]], protocol="multipaxos", timeout_s=2.5) as client,
    ):
        for s in (1, 2):  # after 1 s another replica is asked, then after 2 s
            with pytest.raises(Rejected, match=rf"timed out; before that: .* {s} s \(attempts: 2"):
                await client.execute(b"x")


async def test_a_lost_answer_is_asked_for_again_elsewhere_under_the_same_number(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    a = ScriptedReplica(*opening(hang_up))
    b = ScriptedReplica(execute)
    async with client_of(network, a=a, b=b) as client:
        await client.execute(b"x")
        assert client.retries == 1
    assert a.requests[1:] == b.requests
    assert b.numbers == [1]


async def test_an_interrupted_request_that_is_then_executed_is_executed(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    replica = ScriptedReplica(*opening(interrupt, interrupt, execute))
    async with client_of(network, a=replica) as client:
        assert decode_result(await client.execute(b"x")) == Done(None)
    assert replica.numbers == [0, 1, 1, 1]


async def test_a_request_that_was_only_refused_is_repeated_in_a_new_session(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(*opening(refuse, expire, execute))
    async with client_of(network, a=replica) as client:
        await client.execute(b"x")
    assert replica.numbers == [0, 1, 1, 0, 1]


async def test_a_request_is_not_repeated_if_an_older_replica_has_forgotten_its_session(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """That replica may have installed a snapshot that holds both the write and the eviction."""
    replica = ScriptedReplica(*opening(expire_as_older_versions, execute))
    async with client_of(network, a=replica) as client:
        with pytest.raises(Indeterminate, match="forgotten"):
            await client.execute(b"x")
        await client.execute(b"y")
    assert [request.body for request in replica.requested] == [b"", b"x", b"", b"y"]


@pytest.mark.parametrize("reaction", [hang_up, interrupt])
async def test_a_forgotten_session_is_indeterminate_if_an_attempt_was_not_refused(
    network: FakeNetwork, autojump_clock: MockClock, reaction: Reaction
) -> None:
    replica = ScriptedReplica(*opening(reaction, expire, execute))
    async with client_of(network, a=replica) as client:
        with pytest.raises(Indeterminate, match="forgotten"):
            await client.execute(b"x")
        await client.execute(b"y")
    assert replica.numbers == [0, 1, 1, 0, 1]


async def test_a_long_idle_client_tests_its_connection_with_a_new_session(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(*opening(execute, hang_up, execute))
    async with client_of(network, a=replica) as client:
        await client.execute(b"x")
        await trio.sleep(IDLE_S + 1)
        await client.execute(b"y")
    assert replica.numbers == [0, 1, 0, 0, 1]


async def test_requests_are_not_repeated_while_earlier_responses_keep_arriving(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async def answer_in_turn(talker: Talker) -> None:
        while (request := await talker.hear()) is not None:
            if isinstance(request, Query):
                await trio.sleep(ATTEMPT_TIMEOUT_S / 4)
                await talker.say(execute(request))

    async with (
        network.serve(A, answer_in_turn),
        open_client(shards=[[A]], protocol="multipaxos", timeout_s=60) as client,
        trio.open_nursery() as nursery,
    ):
        for _ in range(40):
            nursery.start_soon(client.query, b"x")
    assert client.retries == 0


async def test_after_an_unknown_outcome_the_next_request_opens_a_new_session(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    replica = ScriptedReplica(*opening(interrupt, execute))
    async with client_of(network, a=replica, timeout_s=0.01) as client:
        with pytest.raises(Indeterminate):
            await client.execute(b"x")
        await client.execute(b"y")
    assert replica.numbers == [0, 1, 0, 1]


async def test_a_rejected_request_does_not_hold_the_watermark_back(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """The cluster keeps every result above the watermark: one held back would grow for ever."""
    replica = ScriptedReplica(*opening(refuse, execute))
    async with client_of(network, a=replica, timeout_s=0.01) as client:
        with pytest.raises(Rejected):
            await client.execute(b"x")
        await client.execute(b"y")
    assert [(r.number, r.answered) for r in replica.requested] == [(0, 0), (1, 0), (2, 1)]


async def test_a_cancelled_request_gives_its_session_up(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """Nobody will ask for its result, and its number would hold the watermark back for ever."""
    asked = trio.Event()

    def note(_request: object) -> None:
        asked.set()

    replica = ScriptedReplica(*opening(note, execute))
    async with client_of(network, a=replica) as client:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(client.execute, b"x")
            await asked.wait()
            nursery.cancel_scope.cancel()
        await client.execute(b"y")
    assert replica.numbers == [0, 1, 0, 1]


async def test_many_requests_share_one_session_and_one_connection(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(execute)
    async with client_of(network, a=replica) as client, trio.open_nursery() as nursery:
        for _ in range(5):
            nursery.start_soon(client.execute, b"x")
    assert sorted(replica.numbers) == [0, 1, 2, 3, 4, 5]
    assert len(replica.hellos) == 1


async def test_a_command_that_is_too_long_is_rejected_before_anything_is_sent(
    network: FakeNetwork,
    autojump_clock: MockClock,
) -> None:
    replica = ScriptedReplica(execute)
    async with client_of(network, a=replica) as client:
        with pytest.raises(Rejected, match="1048577 bytes, but at most 1048576 are allowed"):
            await client.execute(bytes(COMMAND_BYTES_MAX + 1))
    assert replica.requests == []


@pytest.mark.parametrize(
    ("reaction", "error"), [(refuse, Rejected), (interrupt, Indeterminate)], ids=["no", "unknown"]
)
async def test_errors_propagate_unwrapped_from_a_client_block(
    network: FakeNetwork, autojump_clock: MockClock, reaction: Reaction, error: type[Exception]
) -> None:
    """`except Rejected` would miss a group of one, which is what leaves a nursery."""
    caught: BaseException | None = None
    async with network.serve(A, ScriptedReplica(*opening(reaction)).handle):
        try:
            async with open_client(shards=[[A]], protocol="multipaxos", timeout_s=0.1) as client:
                await client.execute(b"x")
        except BaseException as raised:
            caught = raised
    assert type(caught) is error


async def test_an_overloaded_cluster_is_retried_with_increasing_backoff(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """Mostly at the same replica, which probably is the one that could."""
    a, b = ScriptedReplica(execute, overloaded), ScriptedReplica(overloaded)
    async with client_of(network, timeout_s=10, a=a, b=b) as client:
        with pytest.raises(Overloaded, match="refused: too much"):
            await client.execute(b"x")
        asked = len(a.requests) + len(b.requests)
        assert 10 < asked < 25, "a steady back-off of 20 ms would be hundreds"
        assert a.numbers[:5] == [0, 1, 1, 1, 1]
        assert len(a.hellos) + len(b.hellos) <= asked / 4 + 1


async def test_temporary_overload_only_delays_a_request(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(*opening(overloaded, overloaded, execute))
    async with client_of(network, a=replica) as client:
        assert decode_result(await client.execute(b"x")) == Done(None)
    assert replica.numbers == [0, 1, 1, 1]


async def test_a_cluster_that_cannot_even_open_a_session_is_overloaded_too(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async with client_of(network, a=ScriptedReplica(overloaded)) as client:
        with pytest.raises(Overloaded, match="no session could be opened"):
            await client.execute(b"x")


async def test_a_leaders_full_disk_stays_the_reason_when_another_replica_is_tried_last(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """Who does not lead only says so."""
    async with client_of(network, a=ScriptedReplica(no_space, refuse)) as client:
        with pytest.raises(NoSpace, match=NO_SPACE):
            await client.execute(b"x")


async def test_a_command_that_the_cluster_finds_too_large_is_rejected_at_once(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(*opening(too_large, execute))
    async with client_of(network, a=replica) as client:
        with pytest.raises(Rejected, match="the command has 4 bytes, but at most 3 are allowed"):
            await client.execute(b"four")
        await client.execute(b"two")
    assert replica.numbers == [0, 1, 2], "asked once, and the session goes on"


async def test_too_large_after_an_attempt_without_an_answer_is_indeterminate(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(*opening(hang_up, too_large))
    async with client_of(network, a=replica) as client:
        with pytest.raises(Indeterminate, match="3 are allowed"):
            await client.execute(b"four")


# ── Queries ──────────────────────────────────────────────────────────────────────────────────────


async def test_a_query_needs_no_session_and_keeps_its_number_when_asked_again(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    replica = ScriptedReplica(interrupt, hang_up, refuse, execute)
    async with client_of(network, a=replica) as client:
        assert decode_result(await client.query(b"x")) == Done(None)
        await client.query(b"y")
    first, *_, second = replica.requests
    assert isinstance(first, Query)
    assert replica.requests == [first] * 4 + [Query(first.client, RequestNumber(2), b"y")]
    assert second.body == b"y"


@pytest.mark.parametrize("reaction", [interrupt, hang_up, refuse])
async def test_a_query_without_an_answer_is_rejected_since_nothing_can_have_changed(
    network: FakeNetwork, autojump_clock: MockClock, reaction: Reaction
) -> None:
    async with client_of(network, a=ScriptedReplica(reaction), timeout_s=0.1) as client:
        with pytest.raises(Rejected):
            await client.query(b"x")


async def test_a_query_that_is_too_long_is_rejected_without_asking(network: FakeNetwork) -> None:
    replica = ScriptedReplica(execute)
    async with client_of(network, a=replica) as client:
        with pytest.raises(Rejected, match="are allowed"):
            await client.query(b"x" * (COMMAND_BYTES_MAX + 1))
    assert replica.requests == []


async def test_a_connection_that_is_ready_after_the_deadline_is_not_used(
    network: FakeNetwork, mock_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The write was never sent, so it is rejected, and the error reports no negative duration."""
    connection = Router.connection

    async def late_connection(router: Router) -> ReplicaConnection:
        ready = await connection(router)
        mock_clock.jump(1.00004)
        return ready

    mock_clock.autojump_threshold = 0
    replica = ScriptedReplica(execute)
    async with client_of(network, a=replica, timeout_s=1) as client:
        await client.execute(b"first")
        monkeypatch.setattr(Router, "connection", late_connection)
        with pytest.raises(Rejected, match=r"^no connection in time \(attempts: 1\)$"):
            await client.execute(b"second")
    assert replica.numbers == [0, 1]


@pytest.mark.parametrize(("margin_s", "error"), [(0, Indeterminate), (0.25, Rejected)])
async def test_a_margin_keeps_the_deadline_from_cutting_a_refusal_short(
    network, autojump_clock, margin_s, error
):
    class Slow(ScriptedReplica):
        async def handle(self, talker):
            say = talker.say

            async def say_late(answer):
                await trio.sleep(0.2)
                await say(answer)

            talker.say = say_late
            await super().handle(talker)

    async with client_of(network, a=Slow(*opening(refuse))) as client:
        client._shards[0].retry_margin_s = margin_s
        with pytest.raises(error):
            await client.execute(b"refused")
