"""Claim: a backup has every acknowledged update, and a new cluster begins from it or from one disk."""

import json
import shutil
from contextlib import suppress
from itertools import count

import pytest
import trio

import gong
from gong.node.backup_file import Writer
from gong.node.config import load_config
from gong.node.errors import ConfigError
from gong.node.replicated import Snapshots, backup, core
from gong.node.replicated.calls import Calls
from gong.node.runtime.bootstrap.founding import _id_without_journal
from gong.node.runtime.persistence.disk import OsDisk
from tests.support.node.objects import OFTEN, Notes, open_group, until
from tests.support.processes import gong as run_gong, write_config

pytestmark = pytest.mark.process


class Private:
    """Only members that are given this class can store it."""


async def notes_in(file, directory):
    async with open_group(Notes, directory, count=1, restore=file) as group:
        return await group[1].object.all()


async def saved(tmp_path, name, *notes):
    async with open_group(Notes, tmp_path / f"source of {name}", count=1, types=[Private]) as group:
        for note in notes:
            await group[1].object.add(note)
        await group[1].backup(tmp_path / name)
    return tmp_path / name


async def test_backups_during_leader_kills_have_every_update_acknowledged_before(tmp_path):
    acknowledged, before, notes, kills = {}, {}, count(), []

    async def write(caller):
        while True:
            note = next(notes)
            with suppress(gong.Rejected, gong.Indeterminate):
                acknowledged[await caller().object.add(note)] = note
            await trio.sleep(0.02)

    async def kill_leaders():
        while True:
            await group[leader := await group.leader()].changed()
            await group.crash(leader)
            kills.append(leader)
            await group.leader()
            await group.start(leader)  # it lags, and is asked for a backup at once

    async def by_member(file):
        await group[kills[-1] if kills and kills[-1] in group else min(group)].backup(file)

    async def by_command(file):
        endpoints = ",".join(group.addresses.values())
        done = await run_gong("admin", "backup", file, "--endpoints", endpoints, "--timeout=60")
        assert done.code == 0, done.err

    async def take(ways):
        for way in ways:
            file = tmp_path / f"{way.__name__}-{next(notes)}.gong"
            while not file.exists():
                before[file] = dict(acknowledged)
                with suppress(gong.Rejected):  # that member was killed
                    await way(file)
            seen = len(kills)
            await until(lambda: len(kills) > seen)  # noqa: B023

    async with open_group(Notes, tmp_path, snapshots=OFTEN) as group, group.connect() as client:
        async with trio.open_nursery() as load:
            load.start_soon(write, lambda: client)
            load.start_soon(write, lambda: group[max(group)])
            await until(lambda: acknowledged)
            load.start_soon(kill_leaders)
            async with trio.open_nursery() as taking:
                taking.start_soon(take, [by_member] * 6)
                taking.start_soon(take, [by_command] * 2)
            load.cancel_scope.cancel()
        final = await client.object.all()
    assert len(kills) >= 6
    for file, known in before.items():
        found = await notes_in(file, file.with_suffix(""))
        assert known.items() <= dict(enumerate(found, start=1)).items()
        assert found == final[: len(found)]


async def test_a_member_that_lags_saves_nothing_old(tmp_path, monkeypatch):
    async with open_group(Notes, tmp_path) as group:
        leader, behind = group[await group.leader()], group[await group.follower()]
        await behind.object.all()
        step = core.ObjectCore.step
        with monkeypatch.context() as deaf:
            deaf.setattr(core.ObjectCore, "step", lambda c, e: c.replica == behind.me or step(c, e))
            deaf.setattr(behind._host, "_timeout_s", 0.3)
            await leader.object.add("new")
            with pytest.raises(gong.Rejected):
                await behind.backup(tmp_path / "file")
        assert not list(tmp_path.glob("file*"))


async def test_an_object_that_cannot_be_encoded_is_not_saved_and_goes_on_serving(tmp_path):
    class Careless(Notes):
        def keep(self):
            self.notes.append(lambda: None)

        def drop(self):
            self.notes.pop()

    file = tmp_path / "file.gong"
    async with open_group(Careless, tmp_path, count=1) as group:
        await group[1].object.keep()
        with pytest.raises(gong.NotEncodable, match=r"self.notes\[0\]"):
            await group[1].backup(file)
        assert "self.notes[0]" in group[1].alarm
        done = await run_gong(
            "admin", "backup", file, "--timeout=3", "--endpoints", group.addresses[1]
        )
        assert (done.code, "self.notes[0]" in done.err) == (1, True), done
        assert not list(tmp_path.glob("file*"))
        await group[1].object.drop()
        await group[1].backup(file)
        assert group[1].alarm is None


async def test_a_rescue_during_the_alarm_is_refused_until_the_class_leaves_the_value_out(tmp_path):
    class Careless(Notes):
        def keep(self):
            self.callback = lambda: None

    class Repaired(Careless):
        def __getstate__(self):
            return {"notes": self.notes}

    async with open_group(Careless, tmp_path / "old", count=1) as group:
        await group[1].object.keep()
        await group[1].object.add("after")
    file = tmp_path / "file.gong"
    done = await run_gong("admin", "rescue", file, "--directory", tmp_path / "old", "--id=1")
    assert done.code == 0, done
    with pytest.RaisesGroup(pytest.RaisesExc(ConfigError, match="self.callback")):
        async with open_group(Careless, tmp_path / "new", count=1, restore=file):
            pass
    async with open_group(Repaired, tmp_path / "new", count=1, restore=file) as group:
        assert await group[1].object.all() == ["after"]


async def test_a_counter_in_a_closure_prevents_a_backup_until_it_is_declared(tmp_path):
    calls = []

    class Counted(Notes):
        def add(self, note):
            calls.append(note)
            return super().add(note)

    async with open_group(Counted, tmp_path, count=1) as group:
        await group[1].object.add("a")
        with pytest.raises(gong.NotEncodable, match=r'caches=\["calls"\]'):
            await group[1].backup(tmp_path / "a")
        await group.stop(1)
        await group.start(1, caches=["calls"])
        await group[1].backup(tmp_path / "a")
    new = tmp_path / "new"
    async with open_group(Counted, new, count=1, restore=tmp_path / "a", caches=["calls"]) as group:
        assert await group[1].object.all() == ["a"]


async def test_a_large_object_is_restored_once_and_survives_restarts_and_lost_disks(tmp_path):
    large = [bytes([number]) * 900_000 for number in range(3)]
    file = await saved(tmp_path, "monday.gong", *large)
    async with open_group(Notes, tmp_path, restore=file) as group:
        assert await group[2].object.add("new") == 4
        assert group[2].version == 4
        await group.crash(1, 2, 3)
        shutil.rmtree(tmp_path / "replica-3")
        await group.start(1)
        await group.start(2, restore=tmp_path / "missing")
        await group.start(3, restore=await saved(tmp_path, "another.gong", "wrong"))
        await group.join(4, through=1, restore=None)
        for member in group.values():
            assert await member.object.all() == [*large, "new"]
        await group.crash(3)
        await group.start(3)
        assert await group[3].object.all() == [*large, "new"]


@pytest.mark.parametrize("has_file", [False, True])
async def test_founders_with_different_initial_states_wait(tmp_path, caplog, has_file):
    file = await saved(tmp_path, "right.gong", "right")
    async with open_group(Notes, tmp_path, count=0) as group:
        group.add_addresses(1, 2, 3)
        await group.start(1, restore=file)
        other = await saved(tmp_path, "wrong.gong", "wrong") if has_file else None
        for me in (2, 3):
            await group.start(me, restore=other)
        await until(lambda: "initial state: the backup with the checksum" in caplog.text)
        assert not any(member.leader for member in group.values())
        await group.crash(2, 3)
        for me in (2, 3):
            await group.start(me, restore=file)
        assert await group[3].object.all() == ["right"]


async def test_a_founder_is_another_one_once_its_initial_state_has_changed(tmp_path):
    file = await saved(tmp_path, "file.gong", "a")
    async with open_group(Notes, tmp_path / "first", count=1) as group:
        config = (await until(lambda: group[1]._host.replica)).config
    shutil.rmtree(config.data_dir)

    def directory_id(file):
        backup.prepare_founding(OsDisk(), config.journal_path(1), Calls(Notes), Notes(), file)
        return _id_without_journal(config, 1, OsDisk())

    first, again, without, once_more = map(directory_id, (file, file, None, file))
    assert first == again
    assert len({first, without, once_more}) == 3


@pytest.mark.parametrize("snapshots", [OFTEN, Snapshots()], ids=["snapshot", "log"])
async def test_the_advised_rescue_saves_the_object_from_one_directory(tmp_path, snapshots):
    data, file = tmp_path / "data", tmp_path / "last.gong"
    rescue = ("admin", "rescue", file, "--directory", data, "--id", 1)
    async with open_group(Notes, data, count=2, snapshots=snapshots, name="notes") as group:
        async with group.connect() as client:
            for note in range(23):
                await (client if note % 2 else group[2]).object.add(note)
        await group.crash(2)
        shutil.rmtree(data / "replica-2")
        await group.start(2)
        advice = str(await until(lambda: group.errors.get(2)))
        assert "gong admin rescue FILE --directory DIR --id ID" in advice
        assert "is still running" in (await run_gong(*rescue)).err
    before = {path: path.read_bytes() for path in data.glob("replica-1/*")}
    done = await run_gong(*rescue)
    assert (done.code, "the object of cluster 'notes'" in done.out) == (0, True), done
    assert before == {path: path.read_bytes() for path in data.glob("replica-1/*")}
    async with open_group(Notes, tmp_path / "new", restore=file) as group:
        assert await group[3].object.all() == list(range(23))


async def test_a_backup_of_an_unrelated_class_is_refused(tmp_path):
    class Unrelated:
        def __init__(self):
            self.total = 0

        def add(self, amount):
            self.total += amount

    class SameAttribute:
        __init__ = Notes.__init__

        def count(self):
            return len(self.notes)

    renamed = type("Renamed", (), {k: v for k, v in vars(Notes).items() if callable(v)})
    shrunk = type("Notes", (), {"all": Notes.all})
    file = await saved(tmp_path, "file.gong", "a")
    for kind, part in ((Unrelated, "attribute notes"), (SameAttribute, "method add")):
        with pytest.raises(ConfigError, match=f"another class Notes, which has the {part}"):
            backup.prepare_founding(
                OsDisk(), tmp_path / "no" / "journal", Calls(kind), kind(), file
            )
    for kind in (renamed, shrunk):
        async with open_group(kind, tmp_path / kind.__name__, count=1, restore=file) as group:
            assert await group[1].object.all() == ["a"]


async def test_a_rescued_log_is_not_replayed_with_other_results(tmp_path):
    await saved(tmp_path, "unused.gong", "a", "b")
    file, data = tmp_path / "last.gong", tmp_path / "source of unused.gong"
    assert (await run_gong("admin", "rescue", file, "--directory", data, "--id", 1)).code == 0

    class Changed(Notes):
        def add(self, note):
            return -super().add(note)

    async with open_group(Changed, tmp_path, count=0) as group:
        group.add_addresses(1)
        with pytest.raises(ConfigError, match="other results"):
            await group.start(1, restore=file)


async def test_no_command_succeeds_after_saving_or_restoring_nothing(tmp_path):
    file, out = await saved(tmp_path, "file.gong", "a"), tmp_path / "out.gong"
    config = write_config(tmp_path / "cluster.toml", replicas=1)
    data = load_config(config).data_dir
    (tmp_path / "source of file.gong").rename(data)
    async with open_group(Notes, tmp_path / "blank", count=0) as group:
        group.add_addresses(1, 2)
        await group.start(1)
    disguised = config.with_name("disguised.toml")
    name = load_config(config).cluster
    disguised.write_text(config.read_text().replace(f'"{name}"', '"object (object)"', 1))
    for arguments, code, message in (
        (("rescue", out, "--config", config, "--id=1"), 254, f"pass --directory {data}"),
        (("rescue", out, "--config", disguised, "--id=1"), 1, "holds no key"),
        (("rescue", out, "--directory", tmp_path / "blank", "--id=1"), 1, "never received"),
        (("restore", file, "--config", config), 254, "gong.open_replicated(…, restore="),
    ):
        done = await run_gong("admin", *arguments)
        assert (done.code, message in done.err) == (code, True), done
        assert not list(tmp_path.glob("out*"))
    described = json.loads((await run_gong("admin", "describe", file, "--json")).out)
    assert (described["protocol"], described["keys"]) == ("object", None)


async def test_a_file_that_cannot_be_restored_is_refused_before_anything_is_founded(tmp_path):
    file = await saved(tmp_path, "file.gong", "a")
    (tmp_path / "cut.gong").write_bytes(file.read_bytes()[:-20])
    await saved(tmp_path, "private.gong", Private())
    writer = Writer(tmp_path / "keys.gong")
    writer.begin(cluster="demo", protocol="multipaxos", shards=1)
    writer.finish()
    async with open_group(Notes, tmp_path / "new", count=0) as group:
        group.add_addresses(1)
        for name, message in (
            ("missing.gong", "No such file"),
            ("cut.gong", "is truncated"),
            ("keys.gong", "is a backup of a key-value store"),
            ("private.gong", "cannot be restored with this Notes.*Private"),
        ):
            with pytest.raises(ConfigError, match=f"restore: .*{name}: .*{message}"):
                await group.start(1, restore=tmp_path / name)
        await group.start(1, restore=file)
        assert await group[1].object.add("b") == 2
        with pytest.raises(gong.InputError, match="already exists; pass overwrite=True"):
            await group[1].backup(file)
        await group[1].backup(file, overwrite=True)
    assert await notes_in(file, tmp_path / "again") == ["a", "b"]
