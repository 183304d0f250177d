"""A replica's connection over a stream that the test provides."""

import trio

from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.limits import Connections
from gong.node.settings import Limits
from gong.node.wire.messages import CLIENT_CODEC

LIMITS = Limits()


def connection_over(
    stream: trio.abc.Stream, *, greeted: bool = False, connections: Connections | None = None
) -> Connection:
    if connections is None:
        connections = Connections(LIMITS, LIMITS.connections_max)
    connection = Connection(
        stream,
        CLIENT_CODEC,
        connections=connections,
        output_bytes_max=LIMITS.output_bytes_max,
    )
    if greeted:
        connection.greeted()
    return connection
