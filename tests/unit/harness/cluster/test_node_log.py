"""What an adapter sees of a node's log."""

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
