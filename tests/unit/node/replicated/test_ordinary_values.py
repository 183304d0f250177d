"""Values that applications hold without thinking about them behave as in the plain object."""

import queue
import threading  # noqa: TID251 - applications keep its locks in their objects
from collections import defaultdict
from datetime import datetime

import pytest
from pydantic import BaseModel, HttpUrl, PostgresDsn

import gong
from gong.node.replicated.classes import Classes
from gong.node.replicated.values import Encoder, decode
from gong.node.state_machine.digest import hashed
from tests.support.node.object_log import Log


class Marker:
    def __init__(self, name):
        self.name = name


UNSET, _MISSING = Marker("unset"), object()


class Setting:
    DELETED = Marker("deleted")

    def __init__(self):
        self.values = [UNSET, _MISSING, self.DELETED, Marker("unset")]

    def add(self, value):
        self.values.append(value)
        return value

    def find(self):
        return [[it is one for it in self.values] for one in (UNSET, _MISSING, self.DELETED)]


class NewerSetting(Setting):
    HIDDEN = Marker("hidden")


async def test_a_sentinel_keeps_its_identity():
    log, plain = Log(Setting), Setting()
    assert log.call(1, "add", UNSET) is plain.add(UNSET)
    log.save(2)
    log.start(2, Setting)
    assert log.call(1, "find") == log.call(2, "find") == plain.find()
    assert len(log.digests()) == 1


def test_a_sentinel_is_compared_like_the_copy_in_an_old_snapshot():
    classes = Classes(Setting)
    encoder, values = Encoder(classes, [UNSET]), [[UNSET]]
    copies = decode(classes, encoder.old(values, ["it"]))
    assert copies[0][0] is not UNSET
    assert encoder.compared(copies, ["it"]) == encoder.both(values, ["it"])[1]
    assert encoder.digest(values, ["it"]).value == hashed(encoder.compared(values, ["it"]))


async def test_a_new_sentinel_waits_for_all_members():
    log = Log(Setting)
    log.start(1, NewerSetting)
    with pytest.raises(gong.Rejected, match="lacks HIDDEN"):
        log.call(1, "add", NewerSetting.HIDDEN)


class Order(BaseModel):
    at: datetime
    page: HttpUrl
    database: PostgresDsn


@pytest.mark.parametrize("zone", ["Z", "+02:00", "-09:30"])
async def test_what_pydantic_parses_can_be_stored(zone):
    order = Order(
        at=f"2024-05-01T12:00:00{zone}", page="https://example.org", database="postgres://a,b/c"
    )
    log = Log(Setting, size=2)
    log.call(1, "add", order)
    log.save(2)
    log.start(2, Setting)
    copy = log.call(2, "add", order)
    assert (copy, repr(copy)) == (order, repr(order))
    assert len(log.digests()) == 1


class Guarded:
    def __init__(self):
        self.lock, self.reentrant, self.count = threading.Lock(), threading.RLock(), 0
        self.same_lock = self.lock

    def add(self):
        with self.reentrant, self.reentrant:
            self.count += 1
        return self.count

    def try_lock(self):
        return self.lock.acquire(blocking=False)

    def unlock(self):
        self.same_lock.release()

    def hold(self):
        self.reentrant.acquire()


async def test_a_lock_keeps_its_state_and_its_identity_in_a_snapshot():
    log = Log(Guarded)
    assert log.call(1, "add") == 1
    assert log.call(1, "try_lock")
    log.save(2)
    log.start(2, Guarded)
    assert len(log.digests()) == 1
    assert not log.call(2, "try_lock")
    log.call(2, "unlock")
    assert log.call(2, "try_lock")
    assert log.call(2, "add") == 2
    assert len(log.digests()) == 1


async def test_an_rlock_that_a_method_has_left_held_is_not_saved_as_released():
    log = Log(Guarded)
    log.call(1, "hold")
    with pytest.raises(gong.NotEncodable, match=r"self\.reentrant .* a thread still holds"):
        log.save(1)


class Orders(queue.PriorityQueue):
    pass


@pytest.mark.parametrize("kind", [queue.Queue, queue.SimpleQueue, threading.Event, Orders])
def test_the_refusal_of_what_makes_threads_wait_names_a_replacement(kind):
    with pytest.raises(gong.NotEncodable, match="replace a queue with a deque"):
        Encoder(Classes(Setting), []).encode([kind()], ["it"])


def test_the_refusal_of_a_lambda_as_a_default_factory_names_a_replacement():
    with pytest.raises(gong.NotEncodable, match=r"it\.default_factory .* use a class"):
        Encoder(Classes(Setting), []).encode([defaultdict(lambda: 0)], ["it"])
