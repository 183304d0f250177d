"""The leader follows from who acknowledges writes."""

import pytest

from gong.harness.cluster.sole_writer import SoleWriter


def after(writes):
    """Each write has the node of its client, and the node that acknowledged it, if any."""
    found = SoleWriter("abc")
    for time, write in enumerate(writes.split()):
        found.note_write(write[0], writer=write[1:] or None, called=time, now=time + 0.5)
    return found


@pytest.mark.parametrize(
    ("writes", "leader"),
    [
        ("aa b c", "a"),
        ("aa ba ca", "a"),
        ("aa b c a bb", "b"),
        ("b c aa", None),
        ("aa b cc aa b", None),
    ],
)
async def test_a_writer_leads_only_if_the_others_have_refused(writes, leader):
    assert after(writes).leader == leader
    assert bool(after(writes).hints()) == (leader is None)


async def test_neither_a_late_response_nor_a_restarted_node_leads():
    found = after("aa b c bb")
    found.note_write("a", writer="a", called=1, now=9)
    assert found.leader == "b"
    found.forget("b")
    assert found.leader is None
