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

from gong.harness.workloads.catalogue import (
    WORKLOADS as WORKLOADS,
    find_workload as find_workload,
)
from gong.harness.workloads.change import (
    filter_requests as filter_requests,
    map_requests as map_requests,
    on_update as on_update,
    rename as rename,
    trace as trace,
    validate as validate,
)
from gong.harness.workloads.choice import (
    mix as mix,
    shortest as shortest,
    soonest as soonest,
)
from gong.harness.workloads.clients import (
    concurrency_limit as concurrency_limit,
    each_client as each_client,
    each_process as each_process,
    on_clients as on_clients,
    process_limit as process_limit,
    reserve as reserve,
)
from gong.harness.workloads.gate import Gate as Gate
from gong.harness.workloads.keys import (
    Keys as Keys,
    hot as hot,
    uniform as uniform,
    zipf as zipf,
)
from gong.harness.workloads.load import (
    Answered as Answered,
    Context as Context,
    Load as Load,
    LoadError as LoadError,
    NotYet as NotYet,
    Request as Request,
    Source as Source,
    Step as Step,
)
from gong.harness.workloads.order import (
    all_ok as all_ok,
    concat as concat,
    cycle as cycle,
    flip_flop as flip_flop,
    limit as limit,
    phases as phases,
    repeat as repeat,
    synchronize as synchronize,
    until_ok as until_ok,
)
from gong.harness.workloads.pace import (
    cycle_times as cycle_times,
    delay as delay,
    log as log,
    open_loop as open_loop,
    sleep as sleep,
    stagger as stagger,
    time_limit as time_limit,
)
from gong.harness.workloads.playing import (
    Played as Played,
    Worker as Worker,
    play as play,
)
from gong.harness.workloads.simulating import (
    Imaginary as Imaginary,
    Simulated as Simulated,
    SimulatedService as SimulatedService,
    simulate as simulate,
)
from gong.harness.workloads.workload import Workload as Workload, WorkloadError as WorkloadError
