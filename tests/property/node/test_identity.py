"""Whoever begins without a journal must not take back what it has said before its directory was emptied.

Members start, are wiped and ask each other in any order, as long as a majority keeps its disks. Those who vote write
down what is chosen, a majority each time. The claims: each majority of those who may vote has somebody who knows it, and
when all run again, a majority votes.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from random import Random

import pytest

from gong.harness.store.mutants.founding import blind_to_directory_ids, content_with_a_majority
from gong.harness.store.mutants.mutant import Judge
from gong.node.runtime.identity import Founder, Identity, LostItsDisk, judge
from gong.node.types import ReplicaId, ReplicaInfo
from gong.node.wire.messages import IdentityReply


@dataclass
class Member:
    """One directory, and what its replica has heard since it was started."""

    directory_id: int
    has_journal: bool = False
    votes: bool = False
    is_down: bool = False
    knows: int = 0
    """The last of all that were chosen, as far as its journal says."""
    directory_ids: dict[ReplicaId, int] = field(default_factory=dict)
    replies: dict[ReplicaId, IdentityReply] = field(default_factory=dict)


class Cluster:
    """Some members that begin for the first time."""

    def __init__(self, size: int, random: Random, judge: Judge) -> None:
        self.numbers = tuple(ReplicaId(number) for number in range(1, size + 1))
        self.infos = tuple(ReplicaInfo(number, "", "") for number in self.numbers)
        self.quorum = size // 2 + 1
        self.random = random
        self.judge = judge
        self.directory_ids = 0
        self.chosen = 0
        self.lost: set[ReplicaId] = set()
        """Those whose journal is lost, and not made good."""
        self.emptied: set[ReplicaId] = set()
        """Those whose directory is another one than somebody may have begun with."""
        self.members = {number: Member(self.draw_directory_id()) for number in self.numbers}

    def draw_directory_id(self) -> int:
        self.directory_ids += 1
        return self.directory_ids

    def step(self) -> None:
        one, other = self.random.sample(self.numbers, 2)
        match self.random.randrange(12):
            case 0:
                self.wipe(one)
            case 1:
                self.members[one].replies.clear()  # started again, with its directory
                self.members[one].is_down = not self.members[one].is_down
            case 2:
                self.make_good(one)
            case 3:
                self.choose()
            case _:
                self.ask(one, other)

    def wipe(self, one: ReplicaId) -> None:
        if self.members[one].has_journal:
            if len(self.lost | {one}) >= self.quorum:
                return
            self.lost.add(one)
        self.emptied.add(one)
        self.members[one] = Member(self.draw_directory_id())

    def ask(self, one: ReplicaId, other: ReplicaId) -> None:
        asks, answers = self.members[one], self.members[other]
        if asks.has_journal or asks.is_down or answers.is_down:
            return
        directory_id = 0 if answers.has_journal else answers.directory_id
        your_directory_id = answers.directory_ids.get(one, 0)
        asks.replies[other] = IdentityReply(
            other,
            directory_id,
            self.infos,
            0,
            (),
            your_directory_id,
            is_rejoining=answers.has_journal and not answers.votes,
        )
        match self.judge(one, asks.directory_id, self.numbers, asks.replies):
            case Founder(directory_ids):
                asks.has_journal = asks.votes = True
                asks.directory_ids = dict(directory_ids)
            case LostItsDisk():
                asks.has_journal = True
            case _:
                pass  # it waits

    def make_good(self, one: ReplicaId) -> None:
        """What a lost disk takes: all others answer, and none of them lacks its own."""
        others = [member for number, member in self.members.items() if number != one]
        if self.members[one].has_journal and all(m.votes and not m.is_down for m in others):
            self.members[one].votes = True
            self.members[one].knows = max(other.knows for other in others)
            self.lost.discard(one)

    def choose(self) -> None:
        voting = [m for m in self.members.values() if m.votes and not m.is_down]
        if len(voting) >= self.quorum:
            self.chosen += 1
            for member in self.random.sample(voting, self.quorum):
                member.knows = self.chosen

    def settle(self) -> None:
        """Everybody runs, and has time."""
        for member in self.members.values():
            member.is_down = False
        for _ in self.numbers:
            for one in self.numbers:
                for other in self.numbers:
                    if one != other:
                        self.ask(one, other)
                self.make_good(one)

    @property
    def has_forgotten(self) -> bool:
        """Whether some who may vote are a majority, and do not know what was chosen."""
        behind = [m for m in self.members.values() if m.votes and m.knows < self.chosen]
        return len(behind) >= self.quorum


def forgets(seed: int, judge: Judge) -> bool:
    random = Random(seed)
    cluster = Cluster(random.choice((2, 3, 4, 5)), random, judge)
    for _ in range(200):
        cluster.step()
        if cluster.has_forgotten:
            return True
    return False


@pytest.mark.slow
def test_no_majority_forgets_what_was_chosen() -> None:
    assert [seed for seed in range(300) if forgets(seed, judge)] == []


def test_a_majority_of_answers_is_not_enough() -> None:
    """Of three, 3 was never started when 2 is wiped; and 1, which knows all, is down."""
    for judged, forgotten in ((content_with_a_majority, True), (judge, False)):
        cluster = Cluster(3, Random(1), judged)
        one, two, three = cluster.numbers
        if judged is judge:
            cluster.ask(one, three)
            cluster.ask(two, three)
        cluster.ask(one, two)
        cluster.ask(two, one)
        cluster.choose()
        assert cluster.chosen == 1
        cluster.wipe(two)
        cluster.members[one].is_down = True
        cluster.ask(two, three)
        cluster.ask(three, two)
        assert cluster.has_forgotten is forgotten


def test_ignoring_directory_ids_lets_a_majority_forget_chosen_values() -> None:
    assert any(forgets(seed, blind_to_directory_ids) for seed in range(300))


def waits_for_good(judge: Judge) -> tuple[int, int]:
    """In how many of some worlds too few come to vote, and in how many they do."""
    stuck, served = 0, 0
    for seed in range(300):
        random = Random(seed)
        cluster = Cluster(random.choice((3, 5)), random, judge)
        for _ in range(random.randrange(60)):
            cluster.step()
        if len(cluster.emptied) < cluster.quorum:
            cluster.settle()
            has_begun = sum(member.votes for member in cluster.members.values()) >= cluster.quorum
            stuck, served = stuck + (not has_begun), served + has_begun
    return stuck, served


@pytest.mark.slow
def test_a_new_replica_does_not_mistake_a_peers_lost_disk_for_its_own() -> None:
    stuck, served = waits_for_good(judge)
    assert stuck == 0
    assert served > 100

    def heeds_those_who_forgot(
        replica: ReplicaId,
        directory_id: int,
        named: tuple[ReplicaId, ...],
        replies: Mapping[ReplicaId, IdentityReply],
    ) -> Identity:
        heeded = {other: replace(reply, is_rejoining=False) for other, reply in replies.items()}
        return judge(replica, directory_id, named, heeded)

    assert waits_for_good(heeds_those_who_forgot)[0] > 0
