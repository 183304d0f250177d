"""The faults that a run still injects after its outages have exceeded their share."""

import trio

from gong.harness.concurrency.waiting import notify
from gong.harness.faults.execution.downtime import Downtime


async def test_an_overdrawn_budget_admits_only_faults_without_an_outage(autojump_clock):
    began = trio.current_time()
    downtime = Downtime(lambda: int(trio.current_time() > began + 6), began + 10)
    downtime.note_faults(("kill-all",))
    async with trio.open_nursery() as tasks:
        tasks.start_soon(downtime.measure)
        await trio.sleep(6.1)
        notify()
        await downtime.wait_recovered()
        tasks.cancel_scope.cancel()
    assert downtime.affords(("lag",), 0.0)
    assert not downtime.affords(("kill",), 1.0)
