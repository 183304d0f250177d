"""A run keeps the secrets of an adapter's `environment` from its readers."""

import re
import stat
import subprocess
import sys

import pytest

from gong.harness.virtual.supervisor import why_not

pytestmark = pytest.mark.process
_TEST = """
import sys

import gong

SERVER = '''
import os, socket, sys, time
print("starting with", os.environ["ADMIN_TOKEN"], flush=True)
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
time.sleep(1000)
'''


class Forgetful:
    def put(self, key, value):
        pass

    def get(self, key):
        return None


class System(gong.System):
    nodes, value_bytes_max = 1, 0

    def command(self, node):
        return [sys.executable, "-S", "-c", SERVER, node.host, node.port()]

    def client(self, node):
        return Forgetful()

    def environment(self, node):
        return {"ADMIN_TOKEN": f"made-up-{node.port()}"}


test = gong.Test(System, rate=50, clients=2, keys=2, time_limit_s=1)
"""


@pytest.mark.parametrize("options", [[], ["--virtual-time"]])
def test_no_file_has_the_secret_and_the_data_is_closed(tmp_path, options):
    if options and (problem := why_not()):
        pytest.skip(problem)
    (tmp_path / "store.py").write_text(_TEST)
    command = [sys.executable, "-m", "gong", "run", "store.py", *options]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 1, done.stderr
    run = (tmp_path / "runs/latest").resolve()
    assert "starting with ********" in (run / "logs/n1.log").read_text()
    files = [path for path in run.rglob("*") if path.is_file()]
    assert not [path for path in files if re.search(rb"made-up-\d", path.read_bytes())]
    assert not [path for path in files if "secrets" in path.name]
    assert stat.S_IMODE((run / "data").stat().st_mode) == 0o700
