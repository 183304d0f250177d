"""An error may report an absence only if it concerns the data."""

import pytest

from gong.checker.doubting.absences import late_absences
from gong.history import History, Operation, Outcome

OF_DATA = {
    "get": [
        "not found",
        "NOTFOUND",
        ":not-found",
        404,
        "missing",
        "empty",
        "no such key",
        "NoSuchKey",
        "nosuchkey",
        "KeyNotFoundException",
        "key x is missing",
        "key 3 doesn't exist",
        "zk: node does not exist",
        "NoNodeError",
        "KeeperErrorCode = NoNode for /x",
        "Order matching query does not exist.",
        "order not found on shard 3",
        "the server returned 404 Not Found",
        "connection 5: key not found",
        "host not found, and then: key not found",
        '{"error": "not_found"}',
        "open /data/x: no such file or directory",
        "FileNotFoundError: [Errno 2] No such file or directory: 'x'",
    ],
    "dequeue": [
        "queue.Empty",
        "IndexError: pop from an empty deque",
        "queue jobs is empty",
        "NoSuchElementException",
        "no more messages",
    ],
    "remove": ["not a member"],
    "add": ["already exists", "duplicate key value violates unique constraint"],
}
OF_THE_WAY = {
    "get": [
        "dial unix kv.sock: connect: no such file or directory",
        "FileNotFoundError: [Errno 2] No such file or directory",
        "No such file or directory (os error 2)",
        'connection to server on socket "/tmp/.s.PGSQL.5432" failed: No such file or directory',
        "Error 2 connecting to /tmp/redis. No such file or directory.",
        "getaddrinfo ENOTFOUND n1",
        "lookup n1: no such host",
        "NoNodeAvailableException",
        "no node was available to execute the query",
        "no node for slot 5",
        "region 5 not found",
        "replicas are missing",
        "No such process",
        "No such device or address",
        "upstream not found",
        "ModuleNotFoundError",
        "missing authorization",
        "no keyspace has been specified",
    ],
    "dequeue": [
        "empty reply from server",
        "pool exhausted",
        "RESOURCE_EXHAUSTED",
        "retries exhausted",
        "no data received",
    ],
    "add": ["duplicate request"],
}


def is_absence(f, error):
    def operation(index, **fields):
        call, end = 2 * index, 2 * index + 1
        times = {"call": call, "return_": end, "call_time": call, "return_time": end}
        return Operation(index=index, process=0, **times, **fields)

    written = operation(0, f="put", value=1, outcome=Outcome.OK)
    failed = operation(1, f=f, outcome=Outcome.FAILED, error=error)
    return late_absences(History(operations=[written, failed])) == [1]


@pytest.mark.parametrize("f", OF_DATA)
def test_an_error_about_the_data_may_be_an_absence(f):
    assert [error for error in OF_DATA[f] if not is_absence(f, error)] == []


@pytest.mark.parametrize("f", OF_THE_WAY)
def test_an_error_about_the_way_to_the_data_is_none(f):
    assert [error for error in OF_THE_WAY[f] if is_absence(f, error)] == []
