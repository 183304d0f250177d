"""A server that root runs under another account reaches its data, which no third user can read."""

import os
import stat
from pathlib import Path

import pytest

import gong
from gong.harness.adapters import StartError
from gong.harness.adapters.accounts import Account
from gong.harness.cluster.project_files import Project
from gong.harness.cluster.servers import launch_of
from gong.harness.files.scratch import scratch_directory

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")


class System(gong.System):
    def command(self, node):
        return ["true"]

    def client(self, node):
        return None


@as_root
def test_other_users_can_pass_through_a_search_but_not_list_it(tmp_path):
    with scratch_directory(tmp_path) as folder:
        assert stat.S_IMODE(folder.stat().st_mode) == 0o711


@as_root
@pytest.mark.parametrize(
    ("owner", "before", "after"), [(65534, 0o755, 0o700), (65534, 0o770, 0o770), (0, 0o755, 0o755)]
)
async def test_data_that_an_adapter_has_given_away_is_closed(tmp_path, owner, before, after):
    os.chown(tmp_path, owner, owner)
    tmp_path.chmod(before)
    node = gong.Node(number=1, host="h", data=tmp_path, ports=len, links=None, group=list)
    await launch_of(System(), node, is_first=True)
    assert stat.S_IMODE(tmp_path.stat().st_mode) == after


@as_root
def test_the_program_of_another_user_is_found_in_the_project(tmp_path):
    (tmp_path / "server").touch()
    command = Account("nobody").command("./server 'a b'")
    assert command[0] == "setpriv"
    resolved = Project(tmp_path / "data", [tmp_path]).resolve(command)
    assert resolved == [*command[:-2], str(tmp_path / "server"), "a b"]
    with pytest.raises(StartError, match="no user 'no such user'"):
        Account("no such user").command("./server")


def test_an_account_changes_nothing_without_root(monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    account = Account("no such user")
    account.take_over(Path("/absent"))
    assert account.command(["./server", 1]) == ["./server", "1"]
