"""What an adapter sees of a node's log."""

import os
from types import SimpleNamespace

import gong
from gong.harness.cluster.node_log import NodeLog


def test_the_last_match_is_in_a_whole_line_of_the_running_server(tmp_path):
    log = NodeLog(tmp_path / "n1.log")
    assert log.last_match(r"is \w+") is None
    with log.path.open("ab", buffering=0) as file:
        for written, expected in [
            (b"is candidate\nis \x1b[1mleader\n", "is leader"),
            (b"\xff\nis foll", "is leader"),
            (b"ower\n", "is follower"),
        ]:
            file.write(written)
            for each in log, NodeLog(log.path):
                assert (each.last_match(r"is \w+") or [""])[0] == expected
    log.forget()
    assert log.last_match(r"is \w+") is None


def test_the_last_node_to_log_may_have_a_clock_that_is_behind(tmp_path):
    nodes = []
    nodes += (SimpleNamespace(output=NodeLog(tmp_path / name), all=nodes) for name in "abc")

    def log(number, clock_s):
        with nodes[number].output.path.open("a") as file:
            file.write("won\n")
        os.utime(file.name, (clock_s, clock_s))

    for number, clock_s in (0, 1060), (2, 940), (1, 1000), (2, 950):
        log(number, clock_s)
        assert gong.Node.last_to_log(nodes[0], "won") is nodes[number]
    log(1, 1001)
    log(0, 1002)
    assert gong.Node.last_to_log(nodes[2], "won") is nodes[0]
