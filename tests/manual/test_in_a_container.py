"""The first tutorial with the permissions of a default container: no namespaces and no mounts."""

import shlex
import shutil
import sys

from tests.support.needed import is_missing
from tests.support.pages import Step, follows
from tests.support.programs import confined

LIMITS = r"(?s)cannot test power cuts.*cannot test partitions and.*cannot test stalled threads"


@follows(
    "tutorial.md",
    Step("gong run cluster.py", seconds=6, prints=r"kill-leader \d+; the leader changed"),
    Step("--time 2m", replace={"2m": "60"}, add="--jobs 1", seconds=None, prints=LIMITS),
)
def test_the_gate_of_the_tutorial_passes_and_names_what_it_could_not_test(page):
    # The release that the page installs has a bug, which would fail these runs once in a while.
    if (etcd := shutil.which("etcd", path="/usr/bin")) is None:
        is_missing("apt install etcd-server")
    page.shell(f'mkdir bin && ln -s {etcd} bin && PATH="$PWD/bin:$PATH"')
    wrapper = shlex.join([sys.executable, "-P", confined.__file__])
    page.shell(f'gong() {{ {wrapper} gong "$@"; }}')
    page.follow()
