"""The leader follows from who acknowledges writes."""

import pytest

from gong.harness.cluster.sole_writer import SoleWriter


def after(writes):
    """Each write has the node of its client, and the node that acknowledged it, if any."""
    found = SoleWriter("abc", faults=["kill-leader"])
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
    assert bool(after(writes).findings()) == (leader is None)


@pytest.mark.parametrize("before", ["", "aa b c"])
async def test_nodes_that_keep_acknowledging_writes_end_the_guess_permanently(before):
    found = after(f"{before} aa bb cc aa bb cc aa b c aa b c")
    assert (found.leader, found.is_withdrawn) == (None, True)
    [finding] = found.findings()
    assert finding.level.outcome == "undecided"
    assert "(a, b, c). If followers forward writes, kill-leader needs" in finding.text


@pytest.mark.parametrize("term", ["bb a aa b", "bb ab aa ba", "bb aa b bb a aa b"])
async def test_many_elections_do_not_end_the_guess(term):
    assert after(" ".join(["aa b c", *[term] * 9])).leader == "a"


async def test_a_node_that_leads_again_after_each_restart_does_not_end_the_guess():
    found = after("aa b c")
    for time, (old, new) in enumerate(["ab", "ba"] * 9, start=3):
        found.forget(old)
        found.note_write(new, writer=new, called=time, now=time + 0.5)
    assert found.leader == "a"


async def test_neither_a_late_response_nor_a_restarted_node_leads():
    found = after("aa b c bb")
    found.note_write("a", writer="a", called=1, now=9)
    assert found.leader == "b"
    found.forget("b")
    assert found.leader is None
