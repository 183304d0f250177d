"""SAQ 0.26.4 on Redis loses a job if the worker that recovers it stops within five seconds.

The exit status is 1 if the bug shows. This needs redis-server and `pip install 'saq[redis]==0.26.4'`.
As a control, pass --no-fault to stop that worker after it has recovered the job.
"""

import asyncio
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager, suppress

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

from saq import Queue, Status, Worker  # noqa: E402

FAULT = "--no-fault" not in sys.argv


async def task(context):
    if context["job"].attempts == 1:
        await asyncio.sleep(60)


async def work(url):
    await Worker(Queue.from_url(url), [task], timers={"sweep": 1}).start()


@contextmanager
def redis_server():
    """Start Redis in a temporary directory, and yield its port."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with (
        tempfile.TemporaryDirectory() as directory,
        subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL) as server,
    ):
        try:
            while server.poll() is None:
                with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                    break
                time.sleep(0.1)
            yield port
        finally:
            server.kill()


@contextmanager
def worker(url):
    """Run a worker, and then stop it with SIGTERM, as a deployment does."""
    with subprocess.Popen([sys.executable, __file__, "worker", url]) as process:
        try:
            yield process
        finally:
            process.terminate()


async def reaches(job, status, seconds=20):
    for _ in range(10 * seconds):
        await job.refresh()
        if job.status == status:
            return True
        await asyncio.sleep(0.1)
    return False


async def main(url):
    queue = Queue.from_url(url)
    job = await queue.enqueue("task", retries=100, timeout=3)
    with worker(url) as first:
        assert await reaches(job, Status.ACTIVE)
        first.kill()
    with worker(url):
        assert await reaches(job, Status.ABORTING)  # The sweep has found the job.
        await asyncio.sleep(1 if FAULT else 8)
    with worker(url):
        completed = await reaches(job, Status.COMPLETE)
    counts = {kind: await queue.count(kind) for kind in ("queued", "active", "incomplete")}
    print(f"The job is {job.status.value} after {job.attempts} of 100 attempts. Jobs: {counts}.")
    return not completed


if sys.argv[1:2] == ["worker"]:
    asyncio.run(work(sys.argv[2]))
else:
    with redis_server() as port:
        sys.exit(asyncio.run(main(f"redis://127.0.0.1:{port}")))
