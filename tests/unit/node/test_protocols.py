"""Protocols by name, and what a record of one refuses."""

from dataclasses import replace

import pytest

from gong.node.core.multipaxos.messages import Accept
from gong.node.protocols import PROTOCOLS, UnknownProtocol, find_protocol
from gong.node.protocols.epaxos import EPAXOS
from gong.node.protocols.mdl import MDL
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.protocols.parts import parts_of
from gong.node.protocols.spaxos import SPAXOS


def test_built_in_protocols_are_found_by_name() -> None:
    assert [parts_of(find_protocol(name)) for name in PROTOCOLS] == [
        MULTIPAXOS, MDL, EPAXOS, SPAXOS,
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("raft", ("there is no protocol 'raft'; expected one of multipaxos, mdl, epaxos, "
                 "spaxos, or package.module:NAME")),
        ("nowhere:RAFT", "nowhere:RAFT: cannot import 'nowhere'"),
        (":RAFT", ":RAFT: cannot import ''"),
        ("gong.node.protocols:RAFT", "gong.node.protocols has no 'RAFT'"),
        ("gong.node.protocols:PROTOCOLS", "expected a Protocol, found {"),
    ],
)  # fmt: skip
def test_an_invalid_protocol_is_named(name: str, why: str) -> None:
    with pytest.raises(UnknownProtocol) as caught:
        find_protocol(name)
    assert why in str(caught.value)


def test_a_tag_that_two_messages_claim_is_refused() -> None:
    mistaken = replace(MULTIPAXOS, messages={**MULTIPAXOS.messages, 93: Accept})
    with pytest.raises(ValueError, match="tag 93 is both Accept and PeerHello"):
        _ = mistaken.peer_codec
    mistaken = replace(MULTIPAXOS, records={7: Accept})
    with pytest.raises(ValueError, match="tag 7 is both Accept and BeginRecord"):
        _ = mistaken.record_codec
