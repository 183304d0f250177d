"""Today's members read the data of a replicated object, and agree with older members on its digest."""

from contextvars import Context
from random import Random
from zlib import crc32

import attrs
import pydantic
import pytest

from gong.harness.cluster.network.ports import free_ports
from gong.node.errors import ClassMismatch
from gong.node.replicated.calls import Calls
from gong.node.replicated.reading import comparable
from gong.node.replicated.shortage import Point
from gong.node.replicated.state import ObjectState
from gong.node.replicated.values import Encoder, decode
from tests.compatibility.project import object_locks, object_members, object_rounding
from tests.compatibility.project.object_releases import till
from tests.compatibility.project.replicated_object import Shelf, newer_values, values
from tests.compatibility.samples import with_samples
from tests.support.node.objects import Notes, open_group


@pytest.mark.slow
@with_samples("object/*/journal")
async def test_an_object_keeps_the_values_of_its_snapshot_and_its_log(sample):
    snapshot = max(sample.glob("object/*/snapshot-*")).read_bytes()
    is_switched = b"is_switched" in snapshot
    async with open_group(Shelf, sample / "object", count=1) as group:
        for key in ("snapshot", "log"):
            found = await group[1].object.get(key)
            assert repr(found) == repr(values())
            assert found[0] is found[1]
        if is_switched:
            assert await group[1].object.get("newer") == newer_values()
    # The members of a rolling upgrade compare digests of these bytes.
    calls = Calls(Shelf)
    state = ObjectState(calls)
    state.offers.is_switched = is_switched
    state.execute(state.missing(Shelf()))
    if is_switched:
        state.execute(calls.encode("put", ("newer", newer_values()), {}))
    state.execute(calls.encode("put", ("snapshot", values()), {}))
    assert comparable(state.capture()) in snapshot


@pytest.mark.slow
@pytest.mark.parametrize("name", ["saved.gong", "rescued.gong"])
@with_samples("rescued.gong")
async def test_an_object_is_restored_from_a_backup(sample, name):
    async with open_group(Shelf, sample / "new", count=1, restore=sample / name) as group:
        for key in ("snapshot", "log"):
            assert repr(await group[1].object.get(key)) == repr(values())


@pytest.mark.slow
@pytest.mark.parametrize("name", ["members-saved.gong", "members-rescued.gong"])
@with_samples("members-rescued.gong")
async def test_sentinels_nans_and_omitted_defaults_are_restored(sample, name):
    kind, expected = object_members.Drawer, object_members.values()
    async with open_group(kind, sample / "new", count=1, restore=sample / name) as group:
        unset, constant, nan, same_nan, *others = await group[1].object.get()
        assert group[1].version == 2
    assert unset is expected[0]
    assert constant is expected[1]
    assert nan is same_nan is not constant
    assert others == expected[4:]
    assert others[0].tags is not others[1].tags


@pytest.mark.slow
@with_samples("unnumbered.gong")
async def test_a_stored_digest_and_a_stored_release_still_count(sample):
    for fee, directory in ((2, "unnumbered"), (1, "numbered")):
        with pytest.RaisesGroup(ClassMismatch):
            async with open_group(till(fee), sample / directory, count=1):
                pass
    for directory, options, total in (
        ("unnumbered", {}, 1),
        ("new", {"restore": sample / "unnumbered.gong"}, 1),
        ("numbered", {"release": 3}, 3),
    ):
        async with open_group(till(1), sample / directory, count=1, **options) as group:
            assert await group[1].object.get() == total


@pytest.mark.slow
@with_samples("excusing/*/journal")
async def test_an_upgrade_goes_on_after_a_statement_that_excuses_an_absent_member(sample):
    assert b'"type":"excusing"' in (sample / "excusing/replica-1/journal").read_bytes()
    async with open_group(till(2), sample / "excusing", release=2) as group:
        await group[1].object.charge()
        for member in group.values():
            assert await member.object.get() == 1 + 2  # the unexecuted call was dropped


@pytest.mark.slow
@pytest.mark.parametrize(("directory", "backup"), [("locks", None), ("new", "locks.gong")])
@with_samples("locks.gong")
async def test_locks_frozendicts_and_sentinels_are_kept(sample, directory, backup):
    kind, restore = object_locks.Cabinet, backup and sample / backup
    async with open_group(kind, sample / directory, count=1, restore=restore) as group:
        assert not await group[1].object.try_lock()
        for key in ("snapshot", "log"):
            found = await group[1].object.get(key)
            assert repr(found) == repr(object_locks.labels())
            assert found["b"][0] is object_locks.MISSING


@pytest.mark.slow
@pytest.mark.parametrize("loop", ["trio", "blocking"])
@with_samples("blocking/*/journal")
def test_a_log_keeps_its_rounding_and_new_calls_have_the_applications(sample, loop, monkeypatch):
    monkeypatch.chdir(sample)
    is_old = b"begins_context" not in (sample / loop / "replica-1/journal").read_bytes()
    first = "0.12" if is_old and loop == "blocking" else "0.13"
    [port] = free_ports(1, Random())
    charges = Context().run(object_rounding.charge, f"127.0.0.1:{port}", loop)
    assert charges == [(first, "0.333"), ("0.13", "0.333")]


def test_attrs_and_pydantic_keep_their_bytes_until_all_members_are_upgraded():
    @attrs.frozen
    class Policy:
        retries: int = 3

    class Job(pydantic.BaseModel):
        name: str
        n: int = 0

    classes, policy = Calls(Notes, [Policy, Job]).classes, Policy()
    value = [policy, policy, Job(name="a")]
    data = Encoder(classes, ()).old([value], ["it"])
    assert crc32(data) == 3897610277  # as computed with 0.7.0
    assert decode(classes, data) == [value]


def test_absences_and_confirmations_keep_their_bytes():
    shortage = ObjectState(Calls(Notes)).shortage
    shortage.restore(b'{"absent_since":{"3":0},"reports":{"1":[1,7]}}')
    for body in (b"?absent 4", b"?absent 5", b"?back 5", b"?2 1 7"):
        shortage.take(1, body, Point(1, 7))
    assert shortage.take(2, b"?confirm 0 1 7 1 2 3", Point(1, 7))
    assert shortage.save() == b'{"absent_since":{"3":0,"4":1},"absent_in":{"4":1},"reports":{}}'
