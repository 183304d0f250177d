"""The commands of test templates are found, chosen and started as Antithesis documents it."""

import ctypes
from collections import Counter
from random import Random
from types import SimpleNamespace

import pytest
import trio

import gong
from gong.harness.applications.antithesis.checks import describe_suspects
from gong.harness.applications.antithesis.commands import Command, Kind, kind_of, select
from gong.harness.applications.antithesis.load import Pace, load_of
from gong.harness.applications.antithesis.system import _Peers
from gong.harness.cluster import assertions
from gong.harness.faults.kinds import KINDS
from gong.harness.loading.jobs import prepare
from gong.harness.planning.options import RunOptions
from gong.harness.virtual.supervisor import why_no_sandbox
from gong.harness.workloads import Gate, play
from gong.history import Ok
from gong.native_parts import path_of, why_missing
from tests.support.harness.images import entry, symlink, write_image
from tests.support.harness.planned_searches import planned_search

V1 = "opt/antithesis/test/v1"
SCRIPT = "#!/bin/sh\n"


def commands(*names):
    return [Command(*name.split("/"), kind_of(name.split("/")[1]), ("a", "b")) for name in names]


ALL = commands(
    *(f"main/{kind.value}{number}" for kind in Kind for number in (1, 2)), "other/anytime_1"
)


def test_a_run_draws_one_timeline_of_one_template():
    seen = Counter()
    for seed in range(300):
        drawn = select(ALL, (), Random(seed), varies=True)
        seen.update(drawn)
        assert select(ALL, [each.name for each in drawn], Random(0), varies=True) == drawn
        if drawn[0].template == "main":
            kinds = Counter(each.kind for each in drawn)
            assert kinds[Kind.FIRST] == kinds[Kind.EVENTUALLY] == 1
            assert kinds[Kind.SINGLETON] == (0 if kinds[Kind.PARALLEL] + kinds[Kind.SERIAL] else 1)
    assert seen.keys() == set(ALL)


@pytest.mark.parametrize(
    ("names", "problem"),
    [
        (["mian"], "there is no mian; the templates are main, other; did you mean main"),
        (["main/anytime_1", "other"], "must belong to one template"),
        (["main/first_1"], "needs a driver"),
        (["main/anytime_1", "main/first_1", "main/first_2"], "at most one first_"),
        (["main/singleton_driver_1", "main/serial_driver_1"], "the only driver"),
    ],
)
def test_an_impossible_choice_of_commands_is_refused(names, problem):
    with pytest.raises(gong.InputError, match=problem):
        select(ALL, names, Random(0), varies=False)


async def overlaps_in(*names, faults=0):
    """Return the kinds of the commands that were running whenever one had started."""
    gate, stop, random = Gate(), trio.Event(), Random(1)
    pace, running, seen, hit = Pace(random, gate.steering), [], [], []

    async def perform(request):
        running.append(kind := kind_of(request.f.partition("/")[2]))
        seen.append(Counter(running))
        await trio.sleep(random.uniform(0.5, 3))
        running.remove(kind)
        return Ok(process=request.client, f=request.f)

    async def inject():
        for _ in range(faults):
            await trio.sleep(20)
            await pace.wait_busy()
            hit.append(bool(running))
        await trio.sleep(600)
        stop.set()

    rate = 0.001 if faults else 1
    load = load_of(commands(*names), pace, drivers=4, rate=rate, delay_s=50)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(inject)
        await play(load, [perform] * 5, random=random, stop=stop, gate=gate)
    assert hit == [True] * faults
    return seen


@pytest.mark.slow
async def test_only_anytime_commands_overlap_a_serial_driver(autojump_clock):
    seen = await overlaps_in("t/parallel_driver_a", "t/serial_driver_a", "t/anytime_a")
    assert {each[Kind.PARALLEL] for each in seen} == {0, 1, 2, 3, 4}
    serial = [each for each in seen if each[Kind.SERIAL]]
    assert {(each[Kind.SERIAL], each[Kind.PARALLEL]) for each in serial} == {(1, 0)}
    assert any(each[Kind.ANYTIME] for each in serial)


async def test_a_singleton_runs_once_and_meets_the_first_fault(autojump_clock):
    assert await overlaps_in("t/singleton_driver_a", faults=1) == [{Kind.SINGLETON: 1}]


async def test_each_fault_meets_a_driver_however_low_the_rate_is(autojump_clock):
    assert len(await overlaps_in("t/parallel_driver_a", faults=10)) >= 10


@pytest.fixture
def load(tmp_path, image_cache):
    def with_entries(*entries, services="client: {image: app}"):
        entries = (*entries, entry("usr/bin/sh", "\x7fELF"), entry("usr/bin/env", "\x7fELF"))
        write_image(tmp_path / "images", "app", programs=(), entries=entries, Cmd=["sleep"])
        (tmp_path / "compose.yaml").write_text(f"services: {{{services}}}")
        return gong.template_test(tmp_path / "compose.yaml", images=tmp_path / "images")

    return with_entries


def test_commands_come_from_images_links_and_mounts(load, tmp_path):
    (mounted := tmp_path / "mounted").mkdir()
    (mounted / "anytime_c").write_text(SCRIPT)
    (mounted / "anytime_c").chmod(0o755)
    stack = load(
        entry(f"{V1}/main/first_a", SCRIPT),
        entry("scripts/b", "#!/usr/bin/env sh\n"),
        symlink(f"{V1}/main/serial_driver_b", "/scripts/b"),
        entry(f"{V1}/main/helper_x", SCRIPT),
        entry(f"{V1}/main/data/y", SCRIPT),
        entry(f"{V1}/main/notes.txt", "text"),
        services="setup: {image: app, scale: 2}, "
        f"two: {{image: app, volumes: [./mounted:/{V1}/more]}}",
    ).system
    assert {each.name: each.nodes for each in stack.commands} == {
        "main/first_a": ("setup-1", "setup-2", "two"),
        "main/serial_driver_b": ("setup-1", "setup-2", "two"),
        "more/anytime_c": ("two",),
    }
    assert stack.ignored == ["main/notes.txt"]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("file", "problem"),
    [
        (entry(f"{V1}/t/anytime_a", SCRIPT, mode=0o644), "anytime_a in client is not executable"),
        (entry(f"{V1}/t/driver_a", SCRIPT), "driver_a in client has an unknown prefix; expected"),
        (entry(f"{V1}/t/anytime_a", "true", mode=0o755), "is not a program; begin a script"),
        (entry(f"{V1}/t/anytime_a", "#!/bin/sh\r\n"), "has Windows line ends"),
        (entry(f"{V1}/t/anytime_a", "#!/bin/bash -e\n"), "needs the interpreter /bin/bash, which"),
        (entry(f"{V1}/t/anytime_a", "#!/usr/bin/env node\n"), "needs the interpreter node, which"),
        (symlink(f"{V1}/t/anytime_a", "/nowhere"), "link to a file that does not exist"),
        (entry(f"{V1}/anytime_a", SCRIPT), "anytime_a in client belongs in a template"),
        (entry(f"{V1}/t/first_a", SCRIPT), "the template t needs a driver"),
    ],
)
def test_a_mistake_in_a_template_is_named(load, file, problem):
    with pytest.raises(gong.InputError, match=problem):
        load(file)


def test_a_file_without_templates_gets_a_test_that_loads(load, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(gong.InputError, match="has a test template") as refusal:
        load(services="worker: {image: app}, web-api: {image: app, ports: ['80:80']}")
    starter = str(refusal.value).partition("\n\n")[2]
    assert 'self.web_api.post("/orders"' in starter
    names = {"__name__": "app_test"}
    exec(starter, names)
    assert [*names["test"].system.layout.roles] == ["worker", "web-api"]


def test_default_kills_spare_the_container_of_a_singleton(load):
    stack = load(
        entry(f"{V1}/t/singleton_driver_a", SCRIPT),
        entry(f"{V1}/t/parallel_driver_a", SCRIPT),
        services="a: {image: app, expose: [80]}, b: {image: app, expose: [80]}",
    ).system

    def kinds(command, *named, drawn=()):
        options = RunOptions(commands=(command,), faults=("all", *named), drawn_faults=drawn)
        return _Peers(stack).kinds(dict(KINDS), options)

    [host] = stack.commands[1].nodes
    number = stack.layout.names.index(host) + 1
    spared = kinds("t/singleton_driver_a")
    assert not spared[f"kill:{host}"].in_all
    assert spared["kill-all"].among == (3 - number,)
    assert spared["calls"].never_killed == (number,)
    assert not kinds("t/singleton_driver_a", "kill-all")["kill-all"].among
    assert kinds("t/singleton_driver_a", "kill-all", drawn=("kill-all",))["kill-all"].among
    assert kinds("t/parallel_driver_a")[f"kill:{host}"].in_all


def test_all_commands_that_may_have_broken_an_assertion_are_named():
    running = [
        SimpleNamespace(
            f=f"t/anytime_{f}", node="box", outcome=gong.Outcome.OK, output={"output": said}
        )
        for f, said in (("a", ""), ("b", "3 rows"), ("a", ""))
    ]
    text = describe_suspects("sums", running)
    assert text.endswith("t/anytime_b: Its output ends with:\n  3 rows")
    assert '"sums" was broken: t/anytime_a (2 times), t/anytime_b.' in text


def test_only_templates_take_commands():
    with pytest.raises(gong.InputError, match="--command is for the test templates"):
        prepare({"commands": ("main",)})


@pytest.mark.skipif(bool(why_no_sandbox()), reason="containers need namespaces of their own")
def test_a_search_takes_the_templates_in_turn(load):
    test = load(*(entry(f"{V1}/{name}/parallel_driver_a", SCRIPT) for name in ("one", "two")))
    for seed in range(3):
        given = {"clients": 3, "already_tried": ("template: one",), "virtual_time": False}
        options = planned_search(test, 1, first_seed=seed, **given).runs[0].options
        assert (options.commands, options.clients) == (("two/parallel_driver_a",), 3)
        assert options.rate == test.system.recommended["rate"]
        assert ("focus: all faults", True) in options.choices


@pytest.mark.slow
@pytest.mark.skipif(bool(why_no_sandbox()), reason="containers need namespaces of their own")
def test_a_round_tries_each_command_and_reports_those_that_never_succeeded(load):
    names = [f"one/singleton_driver_{number}" for number in range(12)]
    test = load(*(entry(f"{V1}/{name}", SCRIPT) for name in names))
    runs, tally = planned_search(test, 99, rounds=1, virtual_time=False)
    assert {name for run in runs for name in run.options.commands} == {*names}
    unmet = {each.name for each in tally.result(None).search.unmet}
    assert unmet >= {f"the command {name}" for name in names}  # these runs were only planned


def test_the_library_for_the_sdks_ignores_a_file_that_gong_does_not_read(tmp_path, monkeypatch):
    if (library := path_of("voidstar")) is None:
        pytest.skip(why_missing("voidstar"))
    own = assertions.output_file(tmp_path / "n1.log", 1)
    for path in own, tmp_path / "sdk.jsonl":
        monkeypatch.setenv(assertions.VARIABLE, str(path))
        ctypes.CDLL(str(library)).fuzz_json_data(b"{}", ctypes.c_size_t(2))
    assert [*tmp_path.iterdir()] == [own]
