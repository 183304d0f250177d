"""A shared port passes on each connection unread, and keeps only a few silent ones."""

import trio
from trio.testing import wait_all_tasks_blocked

from gong.node.runtime.network import shared_port
from gong.node.wire.preface import Speaker, preface


async def test_a_connection_reaches_its_port_although_others_are_silent(nursery, monkeypatch):
    def echo(name):
        async def serve(stream):
            await stream.send_all(name + await stream.receive_some())

        return serve

    async def connect():
        near, far = map(trio.SocketStream, trio.socket.socketpair())
        nursery.start_soon(port.serve, far)
        await wait_all_tasks_blocked()
        return near

    monkeypatch.setattr(shared_port, "SILENT_MAX", 1)
    monkeypatch.setattr(shared_port, "HELLO_TIMEOUT_S", 600)
    port = shared_port.SharedPort(peers=echo(b"P"), clients=echo(b"C"))
    for name, data in (b"P", preface(Speaker.PEER)), (b"C", preface(Speaker.CLIENT)):
        with trio.fail_after(60):
            async with await connect() as silent, await connect() as stream:
                assert await silent.receive_some() == b""
                for part in data[:3], data[3:]:
                    await stream.send_all(part)
                    await wait_all_tasks_blocked()
                assert await stream.receive_some() == name + data
