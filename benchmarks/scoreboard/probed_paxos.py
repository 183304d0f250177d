"""The correct leaderless server, which also reports when a bug of its store would have mattered."""

import asyncio  # noqa: TID251 - Trio would slow down every restart
import json
from pathlib import Path
from typing import Any

from benchmarks.scoreboard import lsm, paxos, probes
from benchmarks.scoreboard.network import Message


class Store(lsm.Store):
    """It works out what each bug would have lost in its recovery, but not in earlier recoveries."""

    def __init__(self, directory: Path, bug: str) -> None:
        self.damage: dict[str, dict[str, Any]] = {}
        """The older value that each bug would have left, for each key that it would have damaged."""
        if (directory / "manifest").exists():
            probes.hit("storage: a node recovers")
        else:
            probes.new_cluster()
        super().__init__(directory, bug)

    def put(self, key: str, value: object) -> None:
        self.damage.pop(key, None)
        number = self._number
        super().put(key, value)
        probes.hit("storage: a full log is flushed", when=self._number > number)

    def _flush(self) -> None:
        probes.hit("storage: tables are compacted", when=len(self._tables) == lsm.TABLES_MAX)
        super()._flush()

    def _replay(self, log: Path) -> None:
        content, before = log.read_bytes(), self.values | self._recent
        super()._replay(log)
        probes.hit("headerless-log: recovery would fail", when=not content.startswith(lsm.HEADER))
        lines = content[len(lsm.HEADER) :].splitlines()
        records = list(lsm.intact_records(lines))
        probes.hit("storage: a record is torn", when=len(records) < len(lines))
        if len(content) > lsm.LOG_BYTES_MAX and records:
            self._lose("early-checkpoint", before, records, kept=0)
        elif log.with_name(f"{self._number + 1}.table").exists() and records:
            self._lose("replay-checkpoint", before, records, kept=0)
        if large := [at for at, record in enumerate(records) if len(record) > lsm.BUFFER_BYTES]:
            self._lose("large-record", before, records, kept=large[0])

    def _lose(self, bug: str, before: dict[str, Any], records: list[bytes], *, kept: int) -> None:
        probes.hit(f"{bug}: recovery would lose records")
        values = dict(before)
        for record in records[:kept]:
            values |= json.loads(record)
        for record in records[kept:]:
            for key in json.loads(record):
                self.damage.setdefault(key, {})[bug] = values.get(key)


class Server(paxos.Server):
    """An acceptor adds to its response the state that it would have had with each bug."""

    store_type: type[lsm.Store] = Store

    def __init__(self, name: str, peers: list[str], bug: str) -> None:
        super().__init__(name, peers, bug)
        self._ballots: dict[str, object] = {}
        """The ballot of this node's last successful proposal for each key."""

    async def execute(self, request: Message, client: asyncio.StreamReader) -> object:
        result = await super().execute(request, client)
        if request["f"] != "get" and result:
            probes.acknowledged(request["key"], self._ballots[request["key"]])
        return result

    def _vote(self, message: Message) -> Message:
        response = super()._vote(message)
        assert isinstance(self.store, Store)
        damage = self.store.damage.get(f"state/{message['key']}", {})
        return response | {"state": response["state"] | {"damage": damage}}

    async def _round(self, kind: str, **fields: Any) -> list[Message]:  # noqa: ANN401
        read = probes.begin_read(fields["key"]) if kind == "read" else None
        states = await super()._round(kind, **fields)
        damages = [state.pop("damage") for state in states]
        if kind == "accept":
            self._ballots[fields["key"]] = fields["state"]["ballot"]
        elif read:
            _report_read(read, states, damages)
        return states


def _report_read(read: str, states: list[Message], damages: list[Message]) -> None:
    ballots = {}
    for bug in sorted({bug for damage in damages for bug in damage}):
        probes.hit(f"{bug}: a read meets the damage")
        pairs = zip(damages, states, strict=True)
        seen = _newest([damage.get(bug, state) or paxos.UNWRITTEN for damage, state in pairs])
        if seen["value"] != _newest(states)["value"]:
            ballots[f"{bug}: a client would be told"] = seen["ballot"]
    probes.hit_if_stale(read, ballots)


def _newest(states: list[Message]) -> Message:
    return max(states, key=lambda state: state["ballot"])


if __name__ == "__main__":
    Server.main()
