"""A run does not pass in silence if a service never worked, or requests hung without a fault."""

import socket
import subprocess
from dataclasses import replace
from math import inf
from types import SimpleNamespace

import pytest

from gong.findings import Level
from gong.harness.applications.run.application import may_serve
from gong.harness.applications.run.checks import why_suspect
from gong.harness.cluster.lifetimes import Lifetimes, OwnExit, Suspect
from gong.harness.run.checks.hangs import hung_requests
from gong.harness.timeline.availability import Service
from gong.harness.timeline.faults import Fault
from gong.harness.timeline.timeline import Timeline
from gong.history import History, Operation, Outcome

SECOND = 10**9


def fault(start_s, end_s):
    start = start_s * SECOND
    return Fault(name="kill", nodes=(), start=start, in_place=start, end=end_s * SECOND, value={})


@pytest.mark.parametrize(
    ("exits", "longest_s", "is_silent", "level"),
    [
        ([(1, 0, 30)], 0, True, Level.INCONCLUSIVE),
        ([], 60, True, Level.NOTE),
        ([(1, 0, 2), (1, 3, 5)], 1, False, Level.INCONCLUSIVE),
        ([(1, 0, 2), (1, 3, 5)], 40, False, Level.NOTE),  # it waited for another service
        ([(1, 0, 20)], 40, False, Level.SUSPECT),  # it crashed under load
        ([(1, 61, 62)], 50, False, None),  # its database was still recovering
        ([(0, 0, 2), (0, 3, 5)], 1, False, None),  # it exits after each batch
        ([(1, 0, 51), (1, 52, 53), (1, 54, 55)], 1, False, None),  # its database was down
        ([(1, 0, 51), (1, 52, 90)], 51, False, Level.SUSPECT),  # the fault was long over
    ],
)
def test_a_service_is_blamed_only_for_what_no_fault_explains(exits, longest_s, is_silent, level):
    own = [OwnExit(status, launched * SECOND, ended * SECOND) for status, launched, ended in exits]
    suspect = Suspect(
        name="worker",
        role="worker",
        lifetimes=Lifetimes(exits=own, longest_ns=longest_s * SECOND),
        is_silent=is_silent,
        last_words="ImportError",
    )
    found = why_suspect(suspect, [fault(50, 60)], since=10 * SECOND)
    assert (found and found[0]) == level
    assert found is None or found[1].endswith(": ImportError")


@pytest.mark.parametrize(
    ("status", "killed", "warns"), [(0, "db", True), (1, "api", True), (1, "db", False)]
)
def test_only_a_fault_elsewhere_explains_the_exit_of_a_server(status, killed, warns):
    lifetimes = Lifetimes(exits=[OwnExit(status, 60 * SECOND, 61 * SECOND)], longest_ns=50 * SECOND)
    api = Suspect(
        name="api", role="api", lifetimes=lifetimes, is_silent=False, last_words="", serves=True
    )
    assert bool(why_suspect(api, [replace(fault(50, 60), nodes=(killed,), is_crash=True)])) == warns


def request(start_s, seconds, error=None):
    return Operation(
        index=0,
        process=0,
        f="order",
        outcome=Outcome.UNKNOWN if error else Outcome.OK,
        call=0,
        return_=None,
        call_time=start_s * SECOND,
        return_time=(start_s + seconds) * SECOND,
        error=error,
    )


@pytest.mark.parametrize(
    ("operation", "faults", "has_hung"),
    [
        (request(20, 5, "timed out"), [], True),
        (request(20, 15, "no answer in time"), [fault(40, inf)], True),
        (request(80, 5, "ReadTimeout: "), [fault(20, 30)], True),
        (request(20, 5, "timed out"), [fault(24, 30)], False),
        (request(35, 5, "timed out"), [fault(20, 30)], False),  # a connection may be stale
        (request(0, 5, "timed out"), [], False),  # the system has not started to serve
        (request(20, 5, "500 Internal Server Error"), [], False),
        (request(20, 0.01, "504 Gateway Timeout"), [], False),
    ],
)
def test_a_timeout_needs_a_fault_that_explains_it(operation, faults, has_hung):
    served = [request(10, 1), request(70, 1)]
    service = Service(Timeline(History(operations=[*served, operation])))
    assert bool(hung_requests(service, faults)) == has_hung


def test_a_service_with_a_udp_socket_is_not_called_idle():
    def serves_with(*sockets):
        descriptors = [each.fileno() for each in sockets]
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=descriptors) as process:
            cluster = SimpleNamespace(network=None, processes=lambda _: [process.pid])
            return may_serve(cluster, 1)

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        assert serves_with(server)
        assert not serves_with()
