"""Starting nodes: in order, with a first command of their own, and explaining a failure."""

from random import Random

import pytest
import trio

from gong.harness.adapters import System
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import StartError
from gong.harness.run.display import progress_line
from gong.harness.run.observations import Progress


class Joining(System):
    nodes = 2
    start_in_order = True

    def __init__(self):
        self.steps = []

    def client(self, node):
        raise NotImplementedError

    def set_up(self, node):
        self.steps.append(f"set up {node.name}")

    def first_command(self, node):
        self.steps.append(f"found {node.name}")
        return ["sleep", "60"]

    def command(self, node):
        self.steps.append(f"rejoin {node.name}")
        return ["sleep", "60"]

    def is_healthy(self, node):
        self.steps.append(f"{node.name} is healthy")
        return True


@pytest.mark.slow
async def test_nodes_start_in_order_and_only_the_first_start_uses_the_first_command(tmp_path):
    system = Joining()
    async with open_system(system, directory=tmp_path, random=Random()) as cluster:
        await cluster.start_all()
        cluster.kill(1)
        await cluster.start(1)
    assert system.steps == [
        *("set up n1", "found n1", "n1 is healthy", "set up n2", "found n2", "n2 is healthy"),
        *("rejoin n1", "n1 is healthy"),
    ]


@pytest.mark.slow
async def test_the_progress_line_says_what_the_start_waits_for(tmp_path):
    lines = []
    async with open_system(Joining(), directory=tmp_path, random=Random()) as cluster:
        await cluster.start_all(
            lambda what: lines.append(progress_line(Progress(waits_for=what), 0))
        )
    assert lines[:3] == [
        "starting: waiting for the set-up of n1 …",
        "starting: waiting for n1 to be healthy …",
        "starting …",
    ]


class Aborts(Joining):
    def first_command(self, node):
        return ["sh", "-c", "echo '[ERROR] no provider'; seq 50; echo Aborting"]

    def is_healthy(self, node):
        return False


@pytest.mark.slow
async def test_a_failed_start_shows_the_error_that_precedes_the_last_lines(tmp_path):
    async with open_system(Aborts(), directory=tmp_path, random=Random()) as cluster:
        with pytest.raises(StartError) as raised:
            await cluster.start_all()
    shown = [line.strip() for line in str(raised.value).splitlines()]
    assert shown[0] == "n1 did not start: n1.log says:"
    assert shown[1:6] == ["[ERROR] no provider", "…", "49", "50", "Aborting"]
    assert shown[6].startswith(f"to run it by hand: (cd {tmp_path}/data/n1 && sh -c ")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "cure"),
    [
        ("./absent", "Build or install it"),
        ("LEVEL=debug true", "put `env` before LEVEL=debug"),
        ("./test_starting.py", "not an executable file"),
        ("cat test_starting.py", "If the nodes may share it"),
        ("echo Address already in use", "port of another node"),
        ("true", "in the foreground"),
    ],
)
async def test_a_failed_start_names_the_likely_cure(tmp_path, command, cure):
    class Failing(Aborts):
        def first_command(self, node):
            return command

    async with open_system(Failing(), directory=tmp_path, random=Random()) as cluster:
        with pytest.raises(StartError, match=cure):
            await cluster.start_all()


class SlowToRecover(Joining):
    start_timeout_s = 0.1

    async def is_healthy(self, node):
        await trio.sleep(0.2)
        return True


@pytest.mark.slow
async def test_a_grace_period_extends_the_time_limit_of_a_start(tmp_path):
    async with open_system(SlowToRecover(), directory=tmp_path, random=Random()) as cluster:
        for node in cluster.places:
            node.data.mkdir(parents=True)
        await cluster.start(1, grace_s=60)
        with pytest.raises(StartError, match="n2 was not healthy"):
            await cluster.start(2)


def test_an_excerpt_has_neither_earlier_launches_nor_control_characters(tmp_path):
    log = tmp_path / "n1.log"
    log.write_bytes(b"old error\n\x1b[31mnew\x1b[0m\x07 error\n")
    assert excerpt(log, since=len("old error\n")) == "new error"


class Sealed(Joining):
    """A server serves only after it has been unsealed, which it refuses twice after each start."""

    nodes, async_library = 1, "trio"

    def __init__(self):
        super().__init__()
        self.refusals, self.is_sealed = 0, True

    async def command(self, node):
        self.refusals, self.is_sealed = 2, True
        return ["sleep", "60"]

    first_command = command

    async def after_start(self, node):
        if self.refusals:
            self.refusals -= 1
            raise ConnectionRefusedError
        self.is_sealed = False


@pytest.mark.slow
async def test_a_hook_finishes_each_start_even_if_the_wait_for_it_was_given_up(tmp_path):
    system = Sealed()
    async with open_system(system, directory=tmp_path, random=Random()) as cluster:
        await cluster.start_all()
        assert not system.is_sealed
        cluster.kill(1)
        await cluster.start(1)
        assert not system.is_sealed
        cluster.kill(1)
        await cluster.launch(1)
        with trio.fail_after(30):
            while not await cluster.is_healthy(1):  # noqa: ASYNC110
                await trio.sleep(0.01)
        assert not system.is_sealed


@pytest.mark.slow
@pytest.mark.parametrize(("error", "timeout_s"), [(OSError, 1), (AttributeError, 600)])
async def test_a_hook_that_keeps_failing_is_the_reason_for_a_failed_start(
    tmp_path, error, timeout_s
):
    class Failing(Sealed):
        start_timeout_s = timeout_s

        async def after_start(self, node):
            raise error("no key")

    async with open_system(Failing(), directory=tmp_path, random=Random()) as cluster:
        with pytest.raises(StartError, match=r"after_start\(\) raised .*no key.*test_starting.py"):
            await cluster.start_all()
