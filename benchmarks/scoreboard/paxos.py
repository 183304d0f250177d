"""A leaderless key-value store with one CASPaxos register for each key. Its bugs are in `lsm.py`.

The node that receives a request collects promises from a majority, applies the request to the newest
state that they report, and has a majority accept the result. There is no replicated log, and a node
that has missed a write catches up only when the key is used again.
"""

import asyncio  # noqa: TID251 - Trio would slow down every restart
import os
import random
import time
from collections import defaultdict
from pathlib import Path
from typing import Final

from benchmarks.scoreboard.lsm import Store
from benchmarks.scoreboard.network import Message, Node, abort_if_gone

ROUND_S: Final = 1.0
BACKOFF_S_MAX: Final = 0.5
UNWRITTEN: Final[Message] = {"ballot": [0, ""], "value": None, "latest": {}}
"""The initial state of a register. `latest` has the ID and result of each node's latest request."""


class NoQuorumError(Exception):
    """A round was refused or timed out."""


class Server(Node):
    """A proposer and an acceptor."""

    store_type = Store

    def __init__(self, name: str, peers: list[str], bug: str) -> None:
        super().__init__(name, peers, bug)
        self.store = self.store_type(Path(), bug)
        self.counter = 0
        """The highest ballot number that this process has seen."""
        self.locks: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.rounds: dict[str, asyncio.Queue[Message]] = {}
        """The responses to each round in flight, at most one from each node."""

    # The proposer

    async def execute(self, request: Message, client: asyncio.StreamReader) -> object:
        request["id"] = os.urandom(8).hex()
        async with self.locks[request["key"]]:  # `latest` has room for one request of this node
            began = time.monotonic()
            while True:
                abort_if_gone(client)
                try:
                    return await self._propose(request)
                except NoQuorumError:
                    backoff_s = min(BACKOFF_S_MAX, time.monotonic() - began)
                    await asyncio.sleep(random.uniform(0, backoff_s))

    async def _propose(self, request: Message) -> object:
        key = request["key"]
        if request["f"] == "get":
            first, *others = await self._round("read", key=key)
            if all(other == first for other in others):  # a majority accepted it, so it is chosen
                return first["value"]
        self.counter += 1
        ballot = [self.counter, self.name]
        states = await self._round("prepare", key=key, ballot=ballot)
        state = self._apply(request, max(states, key=lambda state: state["ballot"]))
        await self._round("accept", key=key, state=state | {"ballot": ballot})
        return state["value"] if request["f"] == "get" else state["latest"][self.name][1]

    def _apply(self, request: Message, state: Message) -> Message:
        latest_id, _ = state["latest"].get(self.name, (None, None))
        # An attempt that found no quorum may still have taken effect.
        if request["f"] == "get" or latest_id == request["id"]:
            return state
        matches = request["f"] == "put" or request["old"] == state["value"]
        return {
            "value": request["value"] if matches else state["value"],
            "latest": state["latest"] | {self.name: [request["id"], matches]},
        }

    async def _round(self, kind: str, **fields: object) -> list[Message]:
        """Send a message to all nodes, and return the states that a majority had before it."""
        round_id = os.urandom(8).hex()
        queue = self.rounds[round_id] = asyncio.Queue()
        for name in (*self.peers, self.name):
            self.send(name, kind, round=round_id, **fields)
        try:
            async with asyncio.timeout(ROUND_S):
                responses = [await queue.get() for _ in range(self.majority)]
        except TimeoutError:
            raise NoQuorumError from None
        finally:
            del self.rounds[round_id]
        if not all(response["ok"] for response in responses):
            raise NoQuorumError
        return [response["state"] for response in responses]

    def receive(self, message: Message) -> None:
        if message["kind"] != "response":
            self.send(message["from"], "response", round=message["round"], **self._vote(message))
        elif message["round"] in self.rounds:
            self.counter = max(self.counter, message["promised"][0])
            self.rounds[message["round"]].put_nowait(message)

    # The acceptor

    def _vote(self, message: Message) -> Message:
        kind, key = message["kind"], message["key"]
        state = self.store.values.get(f"state/{key}", UNWRITTEN)
        promised = max(state["ballot"], self.store.values.get(f"promise/{key}", state["ballot"]))
        self.counter = max(self.counter, promised[0])
        ok = True
        # No ballot is promised twice, so a proposer that has restarted cannot use one again.
        if kind == "prepare" and (ok := message["ballot"] > promised):
            self.store.put(f"promise/{key}", message["ballot"])
        if kind == "accept" and (ok := message["state"]["ballot"] >= promised):
            self.store.put(f"state/{key}", message["state"])
        return {"ok": ok, "promised": promised, "state": state}


if __name__ == "__main__":
    Server.main()
