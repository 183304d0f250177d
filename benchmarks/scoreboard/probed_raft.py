"""The correct Raft server, which also reports when a bug would have mattered."""

import asyncio  # noqa: TID251 - Trio would slow down every restart

from benchmarks.scoreboard import probes, raft
from benchmarks.scoreboard.network import Message


class Server(raft.Server):
    """Each method reports its conditions, and leaves the work to the correct server."""

    def __init__(self, name: str, peers: list[str], bug: str) -> None:
        super().__init__(name, peers, bug)
        self._term_at_start = self.disk.term
        self._written_at: dict[str, int] = {}
        """The index at which each request has changed its key."""
        if not self.disk.term:
            probes.new_cluster()

    async def execute(self, request: Message, client: asyncio.StreamReader) -> object:
        if request["f"] == "get":
            request["read"] = probes.begin_read(request["key"])
        return await super().execute(request, client)

    def _on_submit(self, message: Message) -> None:
        request = message["request"]
        if self.leader == self.name and request["f"] == "get":
            is_new = self.disk.log[self.committed]["term"] < self.disk.term
            probes.hit("new-leader-reads: a read precedes the first commit", when=is_new)
            bug = "new-leader-reads" if is_new else "deposed-leader-reads"
            probes.hit_if_stale(request["read"], {f"{bug}: a client would be told": self.committed})
        super()._on_submit(message)

    def _apply(self, request: Message) -> object:
        result = super()._apply(request)
        if request["f"] != "get" and result is not False:
            self._written_at[request["id"]] = self.committed
        return result

    def _respond(self, request: Message, result: object) -> None:
        index = self._written_at.get(request["id"], 0)
        is_repeated = 0 < index < self.committed
        differs = is_repeated and result and self.values[request["key"]] != request["old"]
        probes.hit("double-apply: a write is committed twice", when=is_repeated)
        probes.hit("double-apply: its result would differ", when=differs)
        facts = {"key": request["key"], "index": index, "differs": differs}
        self._send(request["origin"], "response", id=request["id"], result=result, **facts)

    def _on_response(self, message: Message) -> None:
        response = self.waiting.get(message["id"])
        if response is not None and not response.done() and message["index"]:
            probes.acknowledged(message["key"], message["index"])
            probes.hit("double-apply: a client would be told", when=message["differs"])
        super()._on_response(message)

    def _on_elect(self, message: Message) -> None:
        if message["last"] < self._last():
            is_longer = message["last"][1] >= len(self.disk.log)
            probes.hit("elections: a candidate's log is long enough, but too old", when=is_longer)
        elif self.disk.vote not in {None, message["from"]}:
            probes.hit("forgotten-vote: a voter meets a second candidate")
            has_restarted = self.disk.term == self._term_at_start
            probes.hit("forgotten-vote: it has restarted since its vote", when=has_restarted)
        super()._on_elect(message)

    def _on_vote(self, message: Message) -> None:
        if self.leader is None and len(self.votes | {message["from"]}) >= self.majority:
            log = self.disk.log
            probes.hit("elections: a leader is elected")
            if self.committed and len({entry["term"] for entry in log[self.committed + 1 :]}) > 1:
                probes.hit("elections: it inherits open entries of two terms")
            probes.hit("stale-next-index: a leader is elected again", when=self.next)
            is_shorter = max(self.next.values(), default=0) > len(log) + 1
            probes.hit("stale-next-index: it would crash", when=is_shorter)
        super()._on_vote(message)

    def _on_entries(self, message: Message) -> None:
        before = self.disk.log[message["at"] :]
        super()._on_entries(message)
        for old, new in zip(before, self.disk.log[message["at"] :], strict=False):
            if old["term"] != new["term"]:
                probes.hit("logs: an entry is replaced")
                probes.hit("logs: an older entry replaces it", when=new["term"] < old["term"])
                break

    def receive(self, message: Message) -> None:
        if message["term"] < self.disk.term:
            if self.leader == self.name and message["kind"] in {"stored", "gap"}:
                probes.hit("late messages: a leader gets a response of an earlier term")
            if self.votes and not self.leader and message["kind"] == "vote":
                probes.hit("late messages: a candidate gets a vote of an earlier term")
        super().receive(message)


if __name__ == "__main__":
    Server.main()
