"""Start an adapter's nodes, fit the workload to its client, and try that client before the load."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import trio
from msgspec import structs

from gong.findings import Kind
from gong.harness.adapters.text_clients import CommandClient, TextClient
from gong.harness.cluster.clients import READS, Client, closing_all
from gong.harness.cluster.interface import DEFECTS, Node, System
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.terms import terms_of
from gong.harness.errors import UnfitWorkload
from gong.harness.run.checks.mistakes import outline_of
from gong.harness.run.observations import ClientOutline, Loaded, Progress, Started
from gong.harness.run.phases.adapter_clients import UNUSED_PROCESS, Clients
from gong.harness.run.phases.client_methods import ClientClasses, returned_classes
from gong.harness.run.phases.load import write_once_keys
from gong.harness.run.phases.results import Results
from gong.harness.run.phases.value_probe import is_absent, longest_value
from gong.harness.run.system_under_test import RunContext
from gong.harness.run.topology import HEAL_TIMEOUT_S, Topology
from gong.harness.streams import stream
from gong.harness.user_code import with_place
from gong.harness.workloads import Request, Workload, WorkloadError, play
from gong.harness.workloads.catalogue import WORKLOADS
from gong.harness.workloads.custom import fitted
from gong.harness.workloads.effects import record_initial
from gong.harness.workloads.write_once import VALUE_BYTES, WRITE_ONCE_WORKLOADS
from gong.history import Event, Ok, Recorder, Response

_FIRST_REPLY_S: Final = 15.0
"""A cluster that is healthy may still have to elect its first leader."""


def refuse_unfit_workload(context: RunContext, find: Callable[[], ClientClasses | None]) -> None:
    """Raise UnfitWorkload if no client can have the methods that a built-in workload needs."""
    options = context.options
    if context.test.own_workload or options.workload not in WORKLOADS or not (classes := find()):
        return

    def problem_with(methods: Collection[str]) -> str | None:
        try:
            fitted(options.workload, methods, keys=options.keys)
        except WorkloadError as error:
            return str(error)
        return None

    if problem := problem_with(classes.methods):
        possible = classes.possible_methods()
        if possible is not None and problem_with(possible):
            raise UnfitWorkload(problem)


async def start_nodes(cluster: SystemCluster, progress: Progress) -> None:
    """Start all nodes; raises StartError."""
    try:
        await cluster.start_all(progress.note_wait)
    finally:
        progress.note_wait("")


async def start_adapter(cluster: SystemCluster, context: RunContext, results: Results) -> None:
    """Start the nodes of an adapter, unless its client lacks the workload. Raises StartError."""
    refuse_unfit_workload(context, lambda: returned_classes(cluster.system))
    try:
        await start_nodes(cluster, context.progress)
    finally:
        results.started = replace(results.started, program=cluster.program)


class Unfit(Exception):
    """The workload cannot run, because no client can be created or because it lacks a method."""

    def __init__(
        self, problem: str, started: Started | None = None, kind: Kind = Kind.CUT_SHORT
    ) -> None:
        super().__init__(problem)
        self.kind: Final = kind
        self.started: Final = started or Started()
        """It describes the adapter's client, if one could be created."""


class _Fitted(NamedTuple):
    """A workload as an adapter's client runs it."""

    workload: Workload
    client: object
    """One such client, which is closed."""
    started: Started


async def _fit_workload(
    workload: Workload | str,
    clients: Clients,
    places: Sequence[Node],
    *,
    keys: int | None,
    consistency: str | None,
) -> _Fitted:
    """Fit the workload to the methods of the adapter's client. Raises Unfit.

    A secondary may refuse to connect, so each of the nodes is tried.
    """
    problems = []
    for place in places:
        probe, started = clients.create(0, place), None
        creating = f"the {terms_of(probe.system).system}'s client()"
        limit_s = probe.system.start_timeout_s
        try:
            with trio.fail_after(limit_s):
                methods = await probe.methods()
                made = (await probe.session()).made
            started = Started(client=outline_of(made))
            if consistency == "causal" and workload == "kv":
                # The check must know which write each result came from, which these leave open.
                methods -= {"cas", "delete", "append"}
            return _Fitted(fitted(workload, methods, keys=keys), made, started)
        except WorkloadError as error:
            raise Unfit(str(error), started, Kind.UNFIT_WORKLOAD) from error
        except trio.TooSlowError as error:
            raise Unfit(f"{creating} took more than {limit_s:.0f} s") from error
        except Exception as error:
            problems.append(f"{creating} raised {with_place(error)}")
            if isinstance(error, DEFECTS):
                raise Unfit(problems[-1], started, Kind.MISTAKE) from error
        finally:
            await probe.close()
    raise Unfit(problems[0])


class TriedValues(NamedTuple):
    """What an adapter's client has shown about keys and values before the load."""

    knows_absent: bool
    """Whether it has reported a key as absent."""
    bytes_max: int | None
    """The limit for the values of write-once keys, or None if it cannot store such keys."""


async def try_values(
    cluster: SystemCluster, context: RunContext, workload: Workload, client: object
) -> TriedValues:
    """Find out which write-once keys the adapter can store. A declared limit is trusted."""
    options, declared = context.options, cluster.system.value_bytes_max
    wait_s = min(_FIRST_REPLY_S, options.time_limit_s)
    if len(keys := write_once_keys(workload, options)) > 1:
        sizes = [0] if declared != System.value_bytes_max else sorted(set(VALUE_BYTES))
        read, write = workload.operations[:2]
        longest = await longest_value(
            cluster, keys[-1], sizes, read=read, write=write, wait_s=wait_s
        )
        if longest == sizes[-1]:
            return TriedValues(knows_absent=True, bytes_max=declared)
        context.remarks.note(_note_on_values(keys[-1], sizes, longest))
        return TriedValues(knows_absent=longest is not None, bytes_max=longest)
    is_built_in = not context.test.own_workload
    has_plain_keys = is_built_in and options.keys and options.workload in WRITE_ONCE_WORKLOADS
    if has_plain_keys and isinstance(client, TextClient | CommandClient):
        # A load may write its few keys before any read.
        knows_absent = await is_absent(cluster, "k0", read=workload.operations[0], wait_s=wait_s)
        return TriedValues(knows_absent=knows_absent, bytes_max=declared)
    return TriedValues(knows_absent=False, bytes_max=declared)


def _note_on_values(spare_key: str, sizes: Sequence[int], longest: int | None) -> str:
    if longest is None:
        return (
            f"Before the load, gong tried to write the new key {spare_key} and read it back, "
            "without success. The run therefore had no write-once keys, which look for lost "
            "writes. The adapter may have a fixed set of keys, or the server may have served a "
            "stale read."
        )
    return (
        f"Values of {sizes[sizes.index(longest) + 1]:,} bytes were not tested, because "
        "gong could not write one and read it back before the load. Set the adapter's "
        "`value_bytes_max` to the length that the system supports."
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class InitialReads:
    """The final reads as they went before the load."""

    served: Sequence[tuple[Request, Ok]] = ()
    events: Sequence[Event] = ()
    """If all succeeded, their events. They stand in for the final reads during the wait for effects."""
    error: str = ""
    """How one of them failed, if that counts. It may only mean that there is no data yet."""
    problem: str | None = None
    """A bug in the reads or in the invariants, which ends the run."""


async def read_initially(
    workload: Workload, clients: Clients, context: RunContext, topology: Topology
) -> InitialReads:
    """Perform the final reads before the load, if the invariants count the effects that exist."""
    if not topology.waits_for_quiet(workload):
        return InitialReads()
    scratch = Recorder(None, keep_events=True)
    client = clients.create(0).with_recorder(scratch)
    served, error = await _read_until_error(workload, client, context.progress)
    if topology.serves_when_healthy and client.defects:
        context.remarks.problem_kind = Kind.MISTAKE
        return InitialReads(problem=f"the client has a bug: {client.defects[0]}")
    # The load may retire their process.
    events = [structs.replace(each, process=UNUSED_PROCESS) for each in scratch.events]
    return InitialReads(
        served=served,
        events=events if error is None else (),
        error=(error or "") if topology.serves_when_healthy else "",
        problem=record_initial(workload.invariants, scratch.events, context.recorder),
    )


async def _read_until_error(
    workload: Workload, client: Client, progress: Progress
) -> tuple[list[tuple[Request, Ok]], str | None]:
    """Return the reads that succeeded, and the error. That is "" if they did not end in time."""
    served, errors = list[tuple[Request, Ok]](), list[str]()

    async def perform(request: Request) -> Response:
        if not isinstance(response := await client.perform(request), Ok):
            errors.append(f"the final read {request.f} failed with {response.error}")
            trying.cancel()
        else:
            served.append((request, response))
            progress.worked.add(request.f)
        return response

    async with closing_all([client]):
        with trio.move_on_after(HEAL_TIMEOUT_S) as trying:
            await play(workload.final(()), [perform], random=stream(0, "initial reads"))
    if errors:
        return served, errors[0]
    return served, "" if trying.cancelled_caught else None


@dataclass(frozen=True, slots=True, kw_only=True)
class Ready:
    """What the start passes on to the load."""

    workload: Workload
    """The workload as the client runs it."""
    clients: Clients
    client: object
    """One of the adapter's clients, which is closed."""
    outline: ClientOutline
    reads: Collection[str]
    """The operations that need a result. For a user's workload, only the final check can tell."""
    value_bytes_max: int | None
    initial_reads: InitialReads = InitialReads()


async def fit(
    workload: Workload | str,
    clients: Clients,
    places: Sequence[Node],
    results: Results,
    *,
    keys: int | None,
    consistency: str | None,
) -> Ready:
    """Fit the workload to a client of one of these nodes, and try nothing else. Raises Unfit."""
    program = results.started.program
    try:
        found = await _fit_workload(workload, clients, places, keys=keys, consistency=consistency)
    except Unfit as unfit:
        results.started = replace(unfit.started, program=program)
        raise
    results.started = replace(found.started, program=program)
    results.loaded = Loaded(asked=found.workload.operations)
    return Ready(
        workload=found.workload,
        clients=clients,
        client=found.client,
        outline=found.started.client,
        reads=READS if isinstance(workload, str) else (),
        value_bytes_max=clients.system.value_bytes_max,
    )


async def get_ready(
    cluster: SystemCluster,
    context: RunContext,
    topology: Topology,
    clients: Clients,
    results: Results,
) -> Ready | str:
    """Prepare the workload of a run, or return the reason why it cannot run."""
    options, places = context.options, [cluster.client_places[node - 1] for node in cluster.nodes]
    workload = context.test.own_workload or options.workload
    try:
        ready = await fit(
            workload, clients, places, results, keys=options.keys, consistency=options.consistency
        )
    except Unfit as unfit:
        context.remarks.problem_kind = unfit.kind
        return str(unfit)
    tried = await try_values(cluster, context, ready.workload, ready.client)
    results.started = replace(results.started, knows_absent=tried.knows_absent)
    initial = await read_initially(ready.workload, clients, context, topology)
    return initial.problem or replace(ready, value_bytes_max=tried.bytes_max, initial_reads=initial)
