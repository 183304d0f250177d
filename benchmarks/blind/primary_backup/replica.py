"""One of three replicas, which elect a primary for each epoch. Backups pull the primary's log.

A node that misses its primary polls the others, and then requests their votes. A vote seals the
voter's log against earlier epochs, and counts only if that log is not ahead of the candidate's.
No result depends on a clock.

Invariant: a message leaves only after a sync, except for those of a primary.
"""

import json
import random
import time
from functools import partial
from typing import Any

from benchmarks.blind.journal import BUG
from benchmarks.blind.primary_backup.backup import Backup
from benchmarks.blind.primary_backup.primary import Primary
from benchmarks.blind.primary_backup.storage import Storage
from benchmarks.blind.server import Connection, Server, run

_ELECTION_TIMEOUT_S = (0.8, 1.4)
_LOYAL_S = 0.6
"""A backup rejects polls for so long after a response of its primary."""
_APPLIED_IN_TURN = 32
"""A backup applies no more entries between two fetches, and the rest at its next tick."""
_CHECKPOINT_ENTRIES = 128
_CHECKPOINT_PAUSE_S = 2.0


class Replica(Server):
    """Each message begins with its sender and the sender's epoch."""

    def __init__(self) -> None:
        super().__init__()
        self.storage = Storage()
        self.data = dict(self.storage.checkpoint.items)
        self.committed = self.applied = self.storage.base
        self._primary: Primary | None = None
        self._backup: Backup | None = None
        self._campaign: tuple[str, int] | None = None
        """The stage of this node's election, "poll" or "vote", and the epoch that it is for."""
        self._outbox: list[tuple[int, str, tuple[object, ...]]] = []
        self._heard = self._checkpointed = float("-inf")
        self._reported: tuple[int, int] | None = None
        self._handshake_link: Connection | None = None
        self._has_led = self._is_alone = False
        self._postpone_election()
        print(f"became backup in epoch {self.storage.epoch} with {self.storage.last} entries")
        has_led = self.storage.vote == self.me and self.storage.last_epoch == self.storage.epoch
        if has_led and BUG == "resumed-primary":
            self._lead()

    def serve(self) -> None:
        """Run until the process is killed, or tell the peers that the disk has failed."""
        try:
            super().serve()
        except OSError:
            for peer, link in self._links.items():
                self.send(peer, "failing")
                self._flush(link)
            raise

    def post(self, peer: int, kind: str, *fields: object) -> None:
        """Send a message at the end of this turn."""
        self._outbox.append((peer, kind, (self.storage.epoch, *fields)))

    def parse_requests(self, client: Connection) -> None:
        """Serve, forward or refuse requests."""
        for line in client.take_lines():
            reply = partial(self._reply, client)
            if self._primary:
                self._primary.request(reply, json.loads(line))
            elif self._backup and self._backup.has_caught_up:
                self._backup.forward(reply, json.loads(line))
            else:
                reply("refused", "this node has no primary")

    def tick(self) -> None:
        """Send heartbeats, repeat requests, and begin elections."""
        self._apply(self.committed)
        if self._primary:
            if not self._primary.tick():
                self._leave()
        elif time.monotonic() < self._election_at or self._is_hung():
            if self._backup:
                self._backup.tick()
        else:
            self._poll()

    def persist(self) -> None:
        """Sync, apply and respond."""
        if self._primary:
            self._primary.commit()
            self._apply(self.committed)
            self._primary.respond()
        else:
            self.storage.sync()
            self._apply(min(self.committed, self.applied + _APPLIED_IN_TURN))
        if (
            self.applied - self.storage.checkpoint.last >= _CHECKPOINT_ENTRIES
            and time.monotonic() - self._checkpointed > _CHECKPOINT_PAUSE_S
        ):
            last = self.committed if BUG == "unapplied-checkpoint" else self.applied
            self._take_checkpoint(last)
        for peer, kind, fields in self._outbox:
            self.send(peer, kind, *fields)
        self._outbox.clear()

    def on_forward(self, sender: int, _: int, ticket: int, command: list[str]) -> None:
        """Serve the request of a backup's client."""
        reply = partial(self.post, sender, "result", ticket)
        if self._primary:
            self._primary.request(reply, command)
        else:
            reply("refused", "the primary has stepped down")

    def on_result(self, sender: int, _: int, ticket: int, status: str, text: str) -> None:
        """Pass the primary's response on to the client."""
        if self._backup and (reply := self._backup.forwarded.pop(ticket, None)):
            reply(status, text)

    def on_announce(self, sender: int, epoch: int) -> None:
        """Follow the primary of the latest epoch, and depose an earlier one."""
        if self._is_hung() or (self._backup and self._backup.epoch == epoch):
            return
        self._observe(epoch)
        if epoch < self.storage.epoch:
            self.post(sender, "outdated")
            return
        self._leave()
        print(f"following node {sender} in epoch {epoch}")
        self._backup, self._is_alone = Backup(self, sender), False
        self._handshake_link = self._links.get(sender)

    def on_outdated(self, sender: int, epoch: int) -> None:
        """Learn of a later epoch."""
        self._observe(epoch)

    def on_failing(self, sender: int) -> None:
        """Learn that a peer stops because of its disk."""
        if self._primary:
            self._primary.exclude(sender)

    def on_request(
        self, sender: int, _: int, epoch: int, number: int, kind: str, *fields: int
    ) -> None:
        """Serve a backup that follows this node in this epoch."""
        if self._primary and epoch == self.storage.epoch:
            self._primary.hear(sender)
            getattr(self._primary, f"serve_{kind}")(sender, number, *fields)
        else:
            self.post(sender, "response", number, "declined")

    def on_response(self, sender: int, epoch: int, number: int, kind: str, *fields: object) -> None:
        """Pass the response to the request in flight to the backup role."""
        if not (backup := self._backup) or number != backup.number:
            return
        if kind == "declined":
            self._leave()
            return
        self._heard = time.monotonic()
        self._postpone_election()
        getattr(backup, f"take_{kind}")(*fields)
        if kind == "batch":
            self._reported = epoch, backup.reported
        if backup.has_caught_up:
            self._has_led = False

    def on_canvass(self, sender: int, _: int, stage: str, epoch: int) -> None:
        """Respond to a poll, which changes nothing, or to a request for a vote."""
        storage = self.storage
        if self._abstains():
            return
        if stage == "poll":
            is_loyal = self._primary or time.monotonic() - self._heard < _LOYAL_S
            is_granted = epoch > storage.epoch and not is_loyal
        else:
            if BUG != "unsealed-vote" or not self._backup:
                self._observe(epoch)
            is_granted = epoch > storage.epoch or (epoch == storage.epoch and not storage.vote)
            if is_granted:
                print(f"voting for node {sender} in epoch {epoch}")
                storage.set_vote(epoch, sender)
                self._postpone_election()
        self.post(sender, "ballot", [stage, epoch], is_granted, [storage.last_epoch, storage.last])

    def on_ballot(
        self, sender: int, epoch: int, campaign: list[Any], is_granted: bool, position: list[int]
    ) -> None:
        """Advance the election if one peer supports it and is not ahead."""
        storage = self.storage
        if self._is_hung():
            return
        if self._campaign:
            self._is_alone = False
        self._observe(epoch)
        if self._reported and BUG == "stale-position":
            position = [*self._reported]
        is_ahead = position > [storage.last_epoch, storage.last]
        if tuple(campaign) != self._campaign or not is_granted or is_ahead:
            return
        if campaign[0] == "poll":
            print(f"requesting votes for epoch {campaign[1]}")
            storage.set_vote(campaign[1], self.me)
            self._canvass("vote", storage.epoch)
        else:
            storage.append([storage.epoch])
            self._lead()

    def _reply(self, client: Connection, status: str, text: str) -> None:
        self.write(client, json.dumps([status, text]).encode() + b"\n")

    def _poll(self) -> None:
        if self._abstains() or (self._is_alone and BUG == "abandoned-election"):
            return
        self._leave()
        self._is_alone = True
        self._canvass("poll", self.storage.epoch + 1)

    def _canvass(self, stage: str, epoch: int) -> None:
        self._campaign = stage, epoch
        self._postpone_election()
        for peer in self.peers:
            self.post(peer, "canvass", stage, epoch)

    def _lead(self) -> None:
        print(f"became primary in epoch {self.storage.epoch}")
        self._primary, self._campaign = Primary(self), None
        self._has_led, self._reported, self._handshake_link = True, None, None
        for peer in self.peers:
            self.post(peer, "announce")

    def _observe(self, epoch: int) -> None:
        if epoch > self.storage.epoch:
            self._leave()
            self.storage.set_vote(epoch, 0)

    def _leave(self) -> None:
        """End the present role or election."""
        if self._primary:
            print(f"became backup after epoch {self.storage.epoch}")
            self._primary.close()
        if self._backup:
            self._backup.close()
        self._primary = self._backup = self._campaign = None
        self._postpone_election()

    def _postpone_election(self) -> None:
        self._election_at = time.monotonic() + random.uniform(*_ELECTION_TIMEOUT_S)

    def _is_hung(self) -> bool:
        if BUG != "endless-handshake" or not (self._backup and self._backup.is_in_handshake):
            return False
        return bool(self._handshake_link and self._handshake_link.is_open)

    def _abstains(self) -> bool:
        is_rejoining = self._has_led and self._handshake_link is not None
        return self._is_hung() or (is_rejoining and BUG == "rejoining-abstains")

    def _apply(self, last: int) -> None:
        for _, *command in self.storage.between(self.applied, last):
            self.applied += 1
            if not command:
                continue
            kind, key, *values = command
            previous = self.data.get(key, "")
            if kind == "put" or previous == values[0]:
                self.data[key] = values[-1]
            if self._primary and (reply := self._primary.writes.pop(self.applied, None)):
                reply("ok", previous if kind == "cas" else "")

    def _take_checkpoint(self, last: int) -> None:
        data = dict(self.data)
        self._apply(last)  # the checkpoint drops the entries up to there
        self.storage.take_checkpoint(last, data)
        self._checkpointed = time.monotonic()
        print(f"took a checkpoint at index {last}")


if __name__ == "__main__":
    run(Replica)
