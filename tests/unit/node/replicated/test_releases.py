"""Calls are dropped only if no member can have revealed them."""

from random import Random

import msgspec
import pytest

from gong.node.replicated.caller import Caller
from gong.node.replicated.calls import Calls
from gong.node.replicated.offers import Offers, Roster
from gong.node.replicated.state import ObjectState
from gong.node.wire.messages import Opened
from tests.support.node.objects import Notes

MEMBERS = (1, 2, 3)
CALL = "a call of release 1"


def after_statements(log, *, overtaking=()):
    """Return the releases of members 1 and 2, which have release 2, once both have vouched."""
    states = [ObjectState(Calls(Notes), 2) for _ in (1, 2)]

    def execute(first_slot, bodies):
        for slot, body in enumerate(bodies, first_slot):
            for state in states:
                if body == CALL:
                    state.releases.note_call(slot)
                elif body.startswith(b"#"):
                    state.releases.take(slot, body)
                else:
                    state.shortage.take(slot, body, state.point)

    execute(1, [b'#{"type":"begin","release":1}', *log])
    statements = []
    for me, state in enumerate(states, 1):
        state.releases.cleanly_stopped = 1
        statements.append(state.releases.statement(me, MEMBERS))
    execute(100, [statements[0], *overtaking, statements[1]])
    return [(state.releases.in_force, state.releases.is_stalled) for state in states]


@pytest.mark.parametrize("log", [[b"?absent 3", CALL], [b"?absent 3", CALL, b"?absent 3"]])
def test_a_member_that_was_absent_before_the_calls_is_not_needed(log):
    assert after_statements(log) == [(2, False)] * 2


@pytest.mark.parametrize(
    "log", [[CALL], [CALL, b"?absent 3"], [b"?absent 3", b"?back 3", CALL], [b"?absent 2", CALL]]
)
def test_any_other_member_is_needed(log):
    assert after_statements(log) == [(1, True)] * 2


@pytest.mark.parametrize("overtaking", [[b"?back 3"], [b"?back 3", b"?absent 3"]])
def test_a_member_that_returns_before_the_last_statement_is_needed(overtaking):
    assert after_statements([b"?absent 3", CALL], overtaking=overtaking) == [(1, True)] * 2


def test_no_member_vouches_for_calls_that_an_outdated_member_could_save():
    releases = ObjectState(Calls(Notes), 2).releases
    releases.cleanly_stopped = 1
    releases.take(1, b'#{"type":"begin","release":1}')
    releases.note_call(2)
    assert releases.statement(1, MEMBERS)
    releases.take(3, releases.beginning())
    assert releases.statement(1, MEMBERS) is None


def test_an_offer_has_the_key_without_which_gong_0_10_would_excuse_no_member():
    announcement = Offers(Calls(Notes), 1, Roster(1, lambda: MEMBERS)).due()
    assert "#excusing" in msgspec.json.decode(announcement)["offer"]["required"]


async def test_a_member_that_has_loaded_a_snapshot_serves_only_after_a_later_session():
    """An earlier session would leave its statement valid, although it may now reveal the calls."""
    proposed = []
    caller = Caller(ObjectState(Calls(Notes)), Notes(), Random(1), repeat_s=1)
    caller.route(proposed.append)
    earlier = proposed[0].command
    caller.on_restored()
    later = proposed[-1].command
    caller.on_answer(Opened(earlier.client, 7))
    assert caller._session is None
    caller.on_answer(Opened(later.client, 8))
    assert caller._session == 8


def test_an_outdated_member_advises_a_release_that_was_never_used():
    releases = ObjectState(Calls(Notes), 1).releases
    releases.take(1, ObjectState(Calls(Notes), 2).releases.beginning())
    releases.skip(ObjectState(Calls(Notes), 5).releases.beginning())
    assert "first run a member with release 5" in releases.obstacle()
    assert "release=6" in releases.obstacle()
