"""Injected bugs for spaxos. Each class breaks one rule in one component."""

from gong.node.core.spaxos import Spaxos
from gong.node.core.spaxos.acceptor import Acceptor
from gong.node.core.spaxos.log import Log
from gong.node.core.spaxos.messages import (
    AcceptRecord,
    Entry,
    Promise,
    PromiseRecord,
)
from gong.node.core.spaxos.proposer import AHEAD, Proposer


class _PassesOverNoOps(Proposer):
    def newest(self, promises: list[Promise]) -> Entry | None:
        with_commands = [
            each for each in promises if each.accepted is not None and each.accepted.commands
        ]
        return super().newest(with_commands)


class OverwritesNoOps(Spaxos):
    """A proposer ignores a no-op that an acceptor has voted for."""

    proposer_class: type[Proposer] = _PassesOverNoOps


class _Skips(Proposer):
    def may_skip(self, slot: int) -> bool:
        return slot - AHEAD in self._context.log.slots


class AnybodySkips(Spaxos):
    """Any replica may skip phase 1."""

    proposer_class: type[Proposer] = _Skips


class _SkipsAgain(Proposer):
    def may_skip(self, slot: int) -> bool:
        naming = self._context.log.slots.get(slot - AHEAD)
        chosen = None if naming is None else naming.chosen
        return chosen is not None and chosen.proposer == self._context.me


class SkipsAfterRestart(Spaxos):
    """A restarted replica skips phase 1, which only its previous incarnation was allowed to do."""

    proposer_class: type[Proposer] = _SkipsAgain


class _ForgetsPromises(Log):
    def replay(self, record: object) -> None:
        if not isinstance(record, PromiseRecord):
            super().replay(record)


class PromiseUnsaved(Spaxos):
    """A promise is lost at a restart."""

    log_class: type[Log] = _ForgetsPromises


class _RebuildsTheFirst(Log):
    def replay(self, record: object) -> None:
        if isinstance(record, AcceptRecord):
            state = self.slots.get(record.slot)
            if state is not None and state.accepted is not None:
                return
        super().replay(record)


class StaleRebuild(Spaxos):
    """A restart recovers the first value that was accepted in a slot instead of the last."""

    log_class: type[Log] = _RebuildsTheFirst


class _NothingIsTruncated(Log):
    def is_truncated(self, slot: int) -> bool:
        return False


class RevivesTruncatedSlot(Spaxos):
    """A truncated slot is treated as a new one."""

    log_class: type[Log] = _NothingIsTruncated


class _VotesForAll(Acceptor):
    def is_too_low(self, request: object, state: object) -> bool:
        return False


class IgnoresPromises(Spaxos):
    """An acceptor votes in a ballot below its promise."""

    acceptor_class: type[Acceptor] = _VotesForAll
