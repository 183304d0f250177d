"""The scoreboard's Raft server, with bugs whose damage a healing or a restart would hide."""

import asyncio  # noqa: TID251 - the server is written for asyncio

from benchmarks.scoreboard import raft


class Server(raft.Server):
    def _commit_replicated(self):
        if self.bug != "waits-for-all" or all(self.matched.values()):
            super()._commit_replicated()

    def _apply(self, request):
        if self.bug == "idle-followers" and self.leader != self.name:
            return None
        return super()._apply(request)

    def _follow(self, leader):
        super()._follow(leader)
        if self.bug == "spinning" and self.disk.log[-1]["term"]:  # it has had an earlier leader
            self._spin()

    def _spin(self):
        asyncio.get_running_loop().call_soon(self._spin)


if __name__ == "__main__":
    Server.main()
