"""Start an adapter's nodes, and fit the workload to its client."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Final

import trio
from msgspec import structs

from gong.harness.adapters.text_clients import CommandClient, TextClient
from gong.harness.cluster.clients import Client, closing_all
from gong.harness.cluster.interface import DEFECTS, System
from gong.harness.cluster.terms import terms_of
from gong.harness.run.checks.mistakes import outline_of
from gong.harness.run.phases.adapter_healing import HEAL_TIMEOUT_S
from gong.harness.run.phases.adapter_load import AdapterLoad
from gong.harness.run.phases.leaders import (
    note_replicas,
    record_shards,
    recording_leaders,
)
from gong.harness.run.phases.value_probe import is_absent, longest_value
from gong.harness.streams import stream
from gong.harness.user_code import with_place
from gong.harness.workloads import (
    Request,
    Workload,
    WorkloadError,
    play,
)
from gong.harness.workloads.custom import fitted
from gong.harness.workloads.effects import record_initial
from gong.harness.workloads.write_once import VALUE_BYTES, WRITE_ONCE_WORKLOADS
from gong.history import Ok, Recorder, Response

_FIRST_REPLY_S: Final = 15.0
"""A cluster that is healthy may still have to elect its first leader."""
UNUSED_PROCESS: Final = 2**31 - 1


class AdapterStart(AdapterLoad):
    """The phases before the load."""

    async def start(self) -> None:
        """Start all nodes; raises StartError."""
        try:
            await self.cluster.start_all(self._context.progress.note_wait)
        finally:
            self._context.progress.note_wait("")
            self._started = replace(self._started, program=self._program())

    def _program(self) -> str:
        return self.cluster.program

    @asynccontextmanager
    async def watched(self) -> AsyncIterator[None]:
        """Record the changes of leader during the block, and then the shards of its keys."""
        await note_replicas(self.cluster, self._context)
        async with recording_leaders(self.cluster, self._context):
            yield
        await record_shards(self.cluster, self._context)

    async def wait_ready(self) -> str | None:
        """Prepare the workload of the run. Return the reason if that fails."""
        options, custom = self._context.options, self._context.test.own_workload
        problem = await self.fit(custom or options.workload, keys=options.keys)
        if problem is not None:
            return problem
        has_plain_keys = not custom and options.keys and options.workload in WRITE_ONCE_WORKLOADS
        if len(keys := self._write_once_keys(self.workload)) > 1:
            await self._limit_values(keys[-1])
        elif has_plain_keys and isinstance(self.client, TextClient | CommandClient):
            await self._read_unwritten_key()
        return await self.read_initially()

    async def read_initially(self) -> str | None:
        """Perform the final reads before the load, to see which effects exist. Describe a bug in them.

        Another error may only mean that there is no data yet, so it is kept for later.
        """
        if not self._topology.waits_for_quiet(self.workload):
            return None
        scratch = Recorder(None, keep_events=True)
        client, errors = self._client(0).with_recorder(scratch), list[str]()

        async def perform(request: Request) -> Response:
            if not isinstance(response := await client.perform(request), Ok):
                errors.append(f"the final read {request.f} failed with {response.error}")
                trying.cancel()
            else:
                self._served_initially.append((request, response))
                self._context.progress.worked.add(request.f)
            return response

        async with closing_all([client]):
            with trio.move_on_after(HEAL_TIMEOUT_S) as trying:
                await play(self.workload.final(()), [perform], random=stream(0, "initial reads"))
        if problem := self._judge_initial_reads(client, "".join(errors[:1])):
            return problem
        if not trying.cancelled_caught and not errors:
            # They stand in for the final reads, when the load may have retired their process.
            self._initial_reads = [
                structs.replace(e, process=UNUSED_PROCESS) for e in scratch.events
            ]
        return record_initial(self.workload.invariants, scratch.events, self._context.recorder)

    def _judge_initial_reads(self, client: Client, error: str) -> str | None:
        """Ignore their errors, because a cluster may still be electing its first leader."""
        return None

    @property
    def _election_s(self) -> float:
        return min(_FIRST_REPLY_S, self._context.options.time_limit_s)

    async def _read_unwritten_key(self) -> None:
        """See whether the client knows an absent key. A load may write its few keys before any read."""
        read = self.workload.operations[0]
        knows_absent = await is_absent(self.cluster, "k0", read=read, wait_s=self._election_s)
        self._started = replace(self._started, knows_absent=knows_absent)

    async def _limit_values(self, spare_key: str) -> None:
        """Restrict the write-once keys to what the adapter can store. A declared limit is trusted."""
        is_declared = self._system.value_bytes_max != System.value_bytes_max
        sizes = [0] if is_declared else sorted(set(VALUE_BYTES))
        read, write = self.workload.operations[:2]
        longest = await longest_value(
            self.cluster, spare_key, sizes, read=read, write=write, wait_s=self._election_s
        )
        self._started = replace(self._started, knows_absent=longest is not None)
        if longest == sizes[-1]:
            return
        self._value_bytes_max = longest
        self._context.remarks.notes.append(
            f"Before the load, gong tried to write the new key {spare_key} and read it back, "
            "without success. The run therefore had no write-once keys, which look for lost "
            "writes. The adapter may have a fixed set of keys, or the server may have served a "
            "stale read."
            if longest is None
            else f"Values of {sizes[sizes.index(longest) + 1]:,} bytes were not tested, because "
            "gong could not write one and read it back before the load. Set the adapter's "
            "`value_bytes_max` to the length that the system supports."
        )

    async def fit(
        self, workload: Workload | str, *, keys: int | None, nodes: Sequence[int] = ()
    ) -> str | None:
        """Fit the workload to the methods of a client. Return the reason if that fails.

        A secondary may refuse to connect, so each of the nodes is tried, by default all.
        """
        problems = []
        for node in nodes or self.cluster.nodes:
            probe = self._client(0, self.cluster.client_places[node - 1])
            try:
                await self._fit_to(probe, workload, keys)
            except WorkloadError as error:
                return str(error)
            except trio.TooSlowError:
                limit_s = self._system.start_timeout_s
                return (
                    f"the {terms_of(self._system).system}'s client() took more than {limit_s:.0f} s"
                )
            except Exception as error:
                problems.append(
                    f"the {terms_of(self._system).system}'s client() raised {with_place(error)}"
                )
                if isinstance(error, DEFECTS):
                    return problems[-1]
            else:
                return None
            finally:
                await probe.close()
        return problems[0]

    async def _fit_to(self, probe: Client, workload: Workload | str, keys: int | None) -> None:
        with trio.fail_after(self._system.start_timeout_s):
            methods = await probe.methods()
            self.client = (await probe.session()).made
        self._started = replace(self._started, client=outline_of(self.client))
        if self._context.options.consistency == "causal" and workload == "kv":
            # The check must know which write each result came from, which these leave open.
            methods -= {"cas", "delete", "append"}
        self.workload = fitted(workload, methods, keys=keys)
        self._loaded = replace(self._loaded, asked=self.workload.operations)
