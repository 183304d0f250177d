"""A client with a session can issue every request that the load adds to its bursts."""

from gong.harness.store.requests import operation_of
from gong.harness.workloads.write_once import writes_of
from gong.node.wire.kv import Cas, Put


def test_the_writes_of_write_once_keys_keep_their_operations():
    requests = [each for n in range(2) for each in writes_of("k", n, 0, ("get", "put", "cas"))]
    assert [*map(operation_of, requests)] == [
        Put("k", "v1000000"),
        Cas("k", "v1000001", "v10000010"),
        Cas("k", None, "v1000001"),
    ]
