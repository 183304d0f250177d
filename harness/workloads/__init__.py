"""Workloads as values: which requests clients send, at what rate, and which final reads follow.

`play` runs a load without gong's runner, under Trio. It takes one function for each client:

    recorded = recorder.client()  # holds the process ID; create one for each client

    async def perform(request):
        call = recorder.invoke(recorded.process, request.f, request.value, key=request.key)
        try:
            result = await getattr(client, request.f)(*request.arguments)
        except Exception as why:
            recorded.retire()  # the outcome is unknown, so the client continues as a new process
            return recorder.info(call, repr(why))
        return recorder.ok(call, result)

    played = await play(load, [perform], random=Random(7), stop=stop)

For a workload, play `workload.load`, heal the faults, and then play `workload.final(played.keys)`.

`play` returns when the load has ended or `stop` is set, and every request in flight has completed.
If it has a `gate`, `await gate.gather(size, timeout_s=1)` holds clients back until `size` of them are
about to send. `request.at` is the intended start of a request on the clock `trio.current_time()`,
and latency is measured from it.

To run a workload in virtual time without a real system, use `simulate(workload, clients=20,
operations=1000).history`.

Start reading with `load`, which defines what a load is, and then `catalogue` and `playing`. The
combinators are in `order`, `pace`, `choice`, `clients` and `change`.
"""

from gong.harness.workloads.catalogue import WORKLOADS, find_workload
from gong.harness.workloads.change import (
    filter_requests,
    map_requests,
    on_update,
    rename,
    trace,
    validate,
)
from gong.harness.workloads.choice import mix, shortest, soonest
from gong.harness.workloads.clients import (
    concurrency_limit,
    each_client,
    each_process,
    on_clients,
    process_limit,
    reserve,
)
from gong.harness.workloads.gate import Gate
from gong.harness.workloads.keys import Keys, hot, uniform, zipf
from gong.harness.workloads.load import (
    Answered,
    Context,
    Load,
    LoadError,
    NotYet,
    Request,
    Source,
    Step,
)
from gong.harness.workloads.order import (
    all_ok,
    concat,
    cycle,
    flip_flop,
    limit,
    phases,
    repeat,
    synchronize,
    until_ok,
)
from gong.harness.workloads.pace import (
    cycle_times,
    delay,
    log,
    open_loop,
    sleep,
    stagger,
    time_limit,
)
from gong.harness.workloads.playing import Played, Worker, play
from gong.harness.workloads.simulating import Simulated, SimulatedService, simulate
from gong.harness.workloads.workload import Workload, WorkloadError

__all__ = [
    "WORKLOADS",
    "Answered",
    "Context",
    "Gate",
    "Keys",
    "Load",
    "LoadError",
    "NotYet",
    "Played",
    "Request",
    "Simulated",
    "SimulatedService",
    "Source",
    "Step",
    "Worker",
    "Workload",
    "WorkloadError",
    "all_ok",
    "concat",
    "concurrency_limit",
    "cycle",
    "cycle_times",
    "delay",
    "each_client",
    "each_process",
    "filter_requests",
    "find_workload",
    "flip_flop",
    "hot",
    "limit",
    "log",
    "map_requests",
    "mix",
    "on_clients",
    "on_update",
    "open_loop",
    "phases",
    "play",
    "process_limit",
    "rename",
    "repeat",
    "reserve",
    "shortest",
    "simulate",
    "sleep",
    "soonest",
    "stagger",
    "synchronize",
    "time_limit",
    "trace",
    "uniform",
    "until_ok",
    "validate",
    "zipf",
]
