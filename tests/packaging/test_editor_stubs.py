"""The stubs for Pyright lead from each module's name to its real file."""

import shutil
import subprocess
import sys

from tests.support.paths import ROOT


def test_the_stubs_offer_all_names_of_the_real_files_and_follow_a_move(tmp_path):
    def stubs():
        subprocess.run([sys.executable, "src/editor_stubs.py", "out"], cwd=tmp_path, check=True)
        folder = tmp_path / "out/gong"
        return {str(f.relative_to(folder)): f.read_text() for f in folder.rglob("*.pyi")}

    (tmp_path / "src/gong").mkdir(parents=True)
    (tmp_path / "src/gong/__init__.py").touch()
    (tmp_path / "src/gong/node").symlink_to("../../node")
    shutil.copy(ROOT / "src/editor_stubs.py", tmp_path / "src")
    (node := tmp_path / "node").mkdir()
    (node / "__init__.py").write_text("__all__ = []\nLIMIT: int = 1\n")
    (node / "log.py").write_text("class Log: ...\nasync def _sync(): ...\n")
    assert stubs() == {
        "__init__.pyi": "from src.gong import *\n",
        "node/__init__.pyi": "from node import *\nfrom node import LIMIT as LIMIT\n",
        "node/log.pyi": "from node.log import *\nfrom node.log import _sync as _sync\n",
    }
    (node / "log.py").rename(node / "journal.py")
    assert stubs().keys() == {"__init__.pyi", "node/__init__.pyi", "node/journal.pyi"}
