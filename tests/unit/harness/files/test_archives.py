"""An archive gives a directory and a disk the same files as the original has."""

import os

import pytest

from gong.harness.cluster.disk.volume import Volume
from gong.harness.files.archives import pack, unpack


def described(top):
    return {
        path.relative_to(top): (
            path.lstat().st_mode,
            path.lstat().st_uid,
            path.readlink() if path.is_symlink() else path.is_file() and path.read_bytes(),
        )
        for path in (top, *top.rglob("*"))
    }


@pytest.mark.parametrize("mode", [0o755, 0o700, 0o750])
def test_both_ways_to_unpack_restore_the_original(tmp_path, mode):
    original, copy, backing, exported = folders = [tmp_path / name for name in "abcd"]
    for folder in folders:
        folder.mkdir()
        folder.chmod(mode if folder is original else 0o755)
    (deep := original / ("long" * 40) / "é").mkdir(parents=True)
    (deep / "empty").touch(0o600)
    (deep / "program").write_bytes(bytes(range(256)) * 99)
    (deep / "program").chmod(0o751)
    (original / "link").symlink_to("nowhere")
    if os.geteuid() == 0:
        os.chown(deep / "program", 1, 1)
    pack(original, archive := tmp_path / "archive")

    unpack(archive, copy)
    (volume := Volume(backing)).load(archive)
    assert not volume.cut_power(None).details
    volume.export(exported)
    assert described(copy) == described(exported) == described(original)

    os.utime(next(copy.rglob("program")), (1, 1))
    pack(copy, again := tmp_path / "again")
    assert again.read_bytes() == archive.read_bytes()
