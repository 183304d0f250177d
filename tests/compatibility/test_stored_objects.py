"""Today's members read the data of a replicated object, and agree with older members on its digest."""

import pytest

from gong.node.replicated.calls import Calls
from gong.node.replicated.state import ObjectState
from tests.compatibility.project.replicated_object import Shelf, values
from tests.compatibility.samples import with_samples
from tests.support.node.objects import open_group


@pytest.mark.slow
@with_samples("object/*/journal")
async def test_an_object_keeps_the_values_of_its_snapshot_and_its_log(sample):
    snapshot = max(sample.glob("object/*/snapshot-*")).read_bytes()
    async with open_group(Shelf, sample / "object", count=1) as group:
        for key in ("snapshot", "log"):
            found = await group[1].object.get(key)
            assert repr(found) == repr(values())
            assert found[0] is found[1]
    # The members of a rolling upgrade compare digests of these bytes.
    calls = Calls(Shelf)
    state = ObjectState(calls)
    state.execute(state.missing(Shelf()))
    state.execute(calls.encode("put", ("snapshot", values()), {}))
    assert state.capture() in snapshot


@pytest.mark.slow
@pytest.mark.parametrize("name", ["saved.gong", "rescued.gong"])
@with_samples("rescued.gong")
async def test_an_object_is_restored_from_a_backup(sample, name):
    async with open_group(Shelf, sample / "new", count=1, restore=sample / name) as group:
        for key in ("snapshot", "log"):
            assert repr(await group[1].object.get(key)) == repr(values())
