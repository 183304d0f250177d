"""The disk faults of a run use every kind of failure that a disk offers."""

from random import Random
from unittest.mock import AsyncMock, MagicMock

import pytest

from gong.harness.cluster.disk.volume import Loss
from gong.harness.faults.actions.disk import DiskErrors, PowerCut, TornWrite
from gong.harness.faults.kinds import KINDS


def cluster_with(disk, left_out=()):
    cluster = MagicMock(
        kill=AsyncMock(), cut_power=AsyncMock(), start=AsyncMock(), sleep=AsyncMock()
    )
    cluster.running.return_value, cluster.disks.return_value = [1], [disk]
    cluster.leaves_out = left_out.__contains__
    return cluster


async def test_errors_may_be_transient_and_only_read_errors_begin_with_a_restart():
    cluster, seen = cluster_with(disk := AsyncMock()), set()
    for seed in range(150):
        starts = cluster.start.await_count
        await DiskErrors().inject(cluster, Random(seed))
        (error,), settings = disk.inject.await_args
        assert cluster.start.await_count - starts == (error == "read-error")
        seen.add(("short" if settings["is_short"] else error, settings["times"] is None))
    kinds = "short", "write-error", "sync-error", "read-error"
    assert seen == {(kind, lasts) for kind in kinds for lasts in (False, True)}


async def test_a_single_kind_of_error_can_be_named_and_may_hit_one_call_or_two():
    for error, counts in ("write-error", {1, 2}), ("sync-error", {1, 2}), ("read-error", {2}):
        cluster = cluster_with(disk := AsyncMock())
        for seed in range(20):
            await KINDS[f"disk-{error}"]().inject(cluster, Random(seed))
        seen = {(*call.args, call.kwargs["times"]) for call in disk.inject.await_args_list}
        assert seen == {(error, times) for times in (None, *counts)}


@pytest.mark.parametrize("error", DiskErrors.errors)
async def test_an_error_that_is_left_out_is_never_chosen(error):
    cluster = cluster_with(disk := AsyncMock(), left_out=(f"disk-{error}",))
    for seed in range(30):
        await DiskErrors().inject(cluster, Random(seed))
    assert {call.args[0] for call in disk.inject.await_args_list} == {*DiskErrors.errors} - {error}


async def test_no_read_is_spared_until_the_fault_has_had_an_effect():
    for effects in ({}, {"disk-error": 1}):
        cluster = cluster_with(disk := AsyncMock())
        cluster.stats.effects = effects
        for seed in range(20):
            await DiskErrors().inject(cluster, Random(seed))
        assert any(call.kwargs["after"] for call in disk.inject.await_args_list) == bool(effects)


async def test_the_first_power_cut_loses_everything_and_the_next_two_a_random_part():
    disk = AsyncMock(losses=[])
    disk.cut_power.return_value = nothing = Loss(0, 0, is_torn=False)
    for _ in range(4):
        cut, cluster = PowerCut(), cluster_with(disk)
        await cut.inject(cluster, Random(1))
        await cut.heal(cluster)
        disk.losses.append(nothing)
    is_total = [call.args == (None,) for call in disk.cut_power.await_args_list]
    assert is_total == [True, False, False, True]


@pytest.mark.parametrize("is_torn", [False, True])
async def test_a_torn_write_has_an_effect_only_if_it_tears_a_write(is_torn):
    cluster = cluster_with(disk := AsyncMock())
    cluster.results, disk.cut_power.return_value = {}, Loss(1, 0, is_torn=is_torn)
    await TornWrite().heal(cluster)
    cluster.count_effect.assert_called_once_with(int(is_torn))
