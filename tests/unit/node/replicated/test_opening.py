"""An invalid argument gets one clear error, before anything is written."""

import io

import pytest

import gong
from gong.node.errors import NodeError
from gong.node.replicated import Snapshots, Timing, Tls
from tests.support.node.objects import Notes


class Sized(Notes):
    def __init__(self, size):
        pass


class WithFile(Notes):
    def __init__(self):
        self.file = io.BytesIO()


class Huge(Notes):
    def __init__(self):
        self.data = bytes(1 << 20)


class Waiting:
    async def wait(self):
        pass


@pytest.mark.medium
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"kind": Notes()}, "expected a class"),
        ({"kind": object}, "no public method"),
        ({"kind": Sized}, "give each parameter a default"),
        ({"kind": WithFile}, "self.file cannot be encoded"),
        ({"kind": Huge}, "fill it in a method"),
        ({"kind": Waiting}, "Waiting.wait is async"),
        ({"me": 2}, "not one of the members"),
        ({"timeout_s": None}, "timeout_s: expected a number"),
        ({"timing": Timing(heartbeat_ticks=20)}, "more than half"),
        ({"snapshots": Snapshots(slots=0)}, "snapshots: .* >= 1"),
        ({"tls": "a.pem"}, "expected a gong.node.replicated.Tls"),
        ({"tls": Tls(certificate="a.pem", clients="any")}, "same port"),
        ({"metrics": 9100}, "metrics: .*HOST:PORT"),
        ({"caches": "SEEN"}, "caches: expected a list of names"),
        ({"caches": [{}]}, "caches: expected a list of names"),
        ({"trusted_network": "false"}, "trusted_network: expected True or False"),
    ],
)
async def test_an_invalid_argument_is_named(tmp_path, arguments, message):
    usual = {"kind": Notes, "members": {1: "127.0.0.1:1"}, "me": 1, "directory": tmp_path}
    with pytest.raises(NodeError, match=message):
        async with gong.open_replicated(**usual | arguments):
            pass
    assert not list(tmp_path.iterdir())
