"""Workloads as values: which requests clients send, at what rate, and which final reads follow.

    workload = find_workload("kv", methods={"get", "put", "cas"})
    stop = trio.Event()

    def worker(client: Client, number: int) -> Worker:
        async def perform(request: Request) -> Response:    # never cancelled by `stop`
            call = recorder.invoke(process, request.f, request.value, key=request.key)
            try:
                answer = await getattr(client, request.f)(*request.arguments)
            except Exception as why:
                return recorder.info(call, repr(why))       # or recorder.fail, if definite
            return recorder.ok(call, answer)
        return perform

    workers = [worker(client, number) for number, client in enumerate(clients)]
    load = time_limit(stagger(workload.load, rate=500), 30)
    played = await play(load, workers, random=Random(seed), stop=stop, gate=gate)
    ...                                                     # heal the faults
    await play(workload.final(played.keys), workers, random=Random(seed))

`play` returns when the load has ended or `stop` is set, and every request in flight has completed.
While `await gate.gather(size, timeout_s=1)` waits, clients are held back until `size` of them are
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
from gong.harness.workloads.simulating import Imaginary, Simulated, SimulatedService, simulate
from gong.harness.workloads.workload import Workload, WorkloadError

__all__ = [
    "WORKLOADS",
    "Answered",
    "Context",
    "Gate",
    "Imaginary",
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
