"""A search leaves virtual time if a program in a container rules it out."""

import json
import shutil
import subprocess
import sys

import pytest

from gong.harness.virtual.supervisor import why_not
from tests.support.harness.images import write_image
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SERVER = r"""
#include <mqueue.h>
#include <netinet/in.h>
#include <unistd.h>

int main(void) {
  char request[4096], response[] = "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n";
  mq_send(-1, "", 0, 0);  // virtual time lacks message queues
  const int server = socket(AF_INET, SOCK_STREAM, 0);
  const struct sockaddr_in address = {AF_INET, htons(80)};
  if (bind(server, (struct sockaddr*)&address, sizeof address) || listen(server, 99)) return 1;
  for (int peer; (peer = accept(server, 0, 0)) >= 0; close(peer)) {
    if (read(peer, request, sizeof request) > 0) write(peer, response, sizeof response - 1);
  }
}
"""
TEST = """
import gong

class Client(gong.StackClient):
    def ask(self):
        self.api.get("/")

stack = gong.Stack.from_compose(".", client=Client, settle_s=0.5, images="images")
load = gong.Workload(lambda _: gong.Request("ask"), invariants=[lambda _: ()])
test = gong.Test(stack, load, faults=["all"], time_limit_s=2)
"""


@pytest.mark.usefixtures("image_cache")
def test_a_search_of_containers_changes_to_real_time(tmp_path):
    if problem := why_not():
        pytest.skip(problem)
    compiler = shutil.which("cc") or is_missing("apt install gcc")
    build = [compiler, "-w", "-xc", "-", "-o", tmp_path / "server", "-lrt"]
    subprocess.run(build, input=SERVER, text=True, check=True)
    (tmp_path / "images").mkdir()
    write_image(tmp_path / "images", "api", programs=(str(tmp_path / "server"),), Cmd=["server"])
    (tmp_path / "compose.yaml").write_text("services: {api: {image: api, expose: [80]}}")
    (tmp_path / "shop.py").write_text(TEST)
    command = [sys.executable, "-m", "gong", "run", "shop.py", "--search=1", "--jobs=1", "--json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    result = json.loads(done.stdout)
    assert any("changed to real time" in each and "mq_" in each for each in result["notes"])
    assert result["ok"] > 0
    assert result["outcome"] != "failed", result["reason"]
