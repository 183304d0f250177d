"""A client can be a program that exchanges JSON lines."""

import re
import runpy
import shutil
import subprocess
from contextlib import closing
from random import Random

import pytest

from gong.harness.adapters import NotExecuted
from gong.harness.adapters.json_lines import ClientBug, RemoteError
from gong.harness.adapters.program_client import ProgramClient
from gong.harness.cluster.nodes import open_system
from tests.support.paths import ROOT
from tests.support.processes import TIMEOUT_S, gong, processes_naming

pytestmark = pytest.mark.process

EXAMPLES = ROOT / "examples" / "clients"
GUIDE = ROOT / "docs" / "examples" / "own_server"
PAGE = (ROOT / "docs" / "databases/client-protocol.md").read_text()
GREET = """echo '{"methods": ["get"]}';"""


def shell(script, *arguments):
    return closing(ProgramClient(["sh", "-c", script, *arguments], timeout_s=TIMEOUT_S))


def require(program):
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed")


@pytest.mark.parametrize(
    ("response", "error", "message"),
    [
        ('{"id": 1, "error": "busy"}', RemoteError, "busy"),
        ('{"id": 1, "error": "busy", "definite": true}', NotExecuted, "busy"),
        ('{"id": 1, "error": "busy", "definite": "false"}', ClientBug, "Expected `bool`"),
        ('{"id": 1, "error": "busy", "result": 3}', ClientBug, "expected either"),
        ('{"id": 1}', ClientBug, "expected either"),
        ('{"id": 1, "value": 3}', ClientBug, "unknown field `value`"),
        ('{"id": 0, "result": 3}', ClientBug, 'expected "id": 1'),
        ("connecting", ClientBug, "'connecting': expected JSON"),
    ],
)
def test_only_a_valid_result_counts_as_success(response, error, message):
    with (
        shell(GREET + 'read x; echo "$0"', response) as client,
        pytest.raises(error, match=message),
    ):
        client.get("k")


@pytest.mark.parametrize(
    ("script", "error", "message"),
    [
        ("echo no driver >&2; exit 3", ConnectionError, "exited with status .*: no driver"),
        ("echo {}", ClientBug, "expected a greeting"),
        ("""echo '{"methods": ["close"]}'""", ClientBug, "close is reserved"),
        ("cat /dev/zero", ClientBug, "more than 16 MB"),
    ],
)
def test_a_program_that_does_not_greet_is_explained(script, error, message):
    with pytest.raises(error, match=message):
        shell(script)


def test_long_requests_and_logs_do_not_block_each_other():
    script = GREET + """seq 99999 >&2; printf '{"id": 1, "result": %s}\\n' "$(head -n 1)" """
    with shell(script) as client:
        assert client.get("k" * 200_000) == {"id": 1, "f": "get", "args": ["k" * 200_000]}


def test_a_program_that_hangs_is_ended_with_its_children(tmp_path):
    with pytest.raises(TimeoutError, match="wrote no line"):
        ProgramClient(["sh", "-c", "(sleep 600; :) & wait", tmp_path], timeout_s=0.2)
    assert processes_naming(tmp_path) == {}


@pytest.mark.slow
@pytest.mark.parametrize("program", ["go", "node"])
async def test_the_examples_read_write_and_classify_a_refused_connection(tmp_path, program):
    require(program)
    command = ["node", EXAMPLES / "client.mjs"]
    if program == "go":
        command = [tmp_path / "client"]
        subprocess.run(["go", "build", "-o", *command, EXAMPLES / "client.go"], check=True)  # noqa: ASYNC221
    system = runpy.run_path(str(GUIDE / "adapter.py"))["System"]()
    async with open_system(system, directory=tmp_path, random=Random()) as cluster:
        address = cluster.places[0].address()
        with closing(ProgramClient([*command, address], timeout_s=TIMEOUT_S)) as client:
            with pytest.raises(NotExecuted):
                client.put("k", 1)
            await cluster.start_all()
            client.put("k", [1, "é"])
            assert (client.get("k"), client.get("absent")) == ([1, "é"], None)


def test_the_javascript_example_reports_its_own_bug_with_the_line(tmp_path):
    require("node")
    broken = tmp_path / "client.mjs"
    broken.write_text((EXAMPLES / "client.mjs").read_text().replace("await fetch(", "await ftch("))
    with (
        closing(ProgramClient(["node", broken], timeout_s=TIMEOUT_S)) as client,
        pytest.raises(ClientBug, match=r"(?s)ftch is not defined.*client\.mjs:9"),
    ):
        client.get("k")


@pytest.mark.slow
async def test_the_adapter_of_the_page_finds_the_stale_cache_of_the_guide(tmp_path):
    require("node")
    (tmp_path / "adapter.py").write_text(re.findall(r"(?s)```python\n(.*?)```", PAGE)[0])
    server = (GUIDE / "server.py").read_text()
    (tmp_path / "server.py").write_text(server)
    shutil.copy(EXAMPLES / "client.mjs", tmp_path)
    options = ("--clients", 2, "--keys", 1, "--rate", 100, "--time-limit", 30, "--fail-fast")
    done = await gong("run", "--system", tmp_path / "adapter.py", *options, "--out", tmp_path)
    assert (done.code, "Stale read" in done.out) == (1, True), done.out + done.err


def test_a_program_that_chooses_its_servers_names_no_node():
    with closing(ProgramClient(["sh", "-c", GREET], chooses_node=True)) as client:
        assert client.served_by is None
    with shell(GREET) as client:
        assert not hasattr(client, "served_by")
