"""The metrics port answers a probe completely or not at all."""

from trio.testing import memory_stream_pair

from gong.node.runtime.monitoring.metricsport import MetricsPort, NoMetrics


async def test_the_headers_and_the_body_leave_together():
    probe, served = memory_stream_pair()
    writes = []

    async def on_write():
        writes.append(served.send_stream.get_data_nowait())

    served.send_stream.send_all_hook = on_write
    await probe.send_all(b"GET /ready HTTP/1.1\r\nHost: replica\r\n\r\n")
    await MetricsPort(NoMetrics(), replica=1, obstacle=lambda: "it is starting").serve(served)
    [response] = writes
    assert response.startswith(b"HTTP/1.1 503")
    assert response.endswith(b'"it is starting"}\n')
