"""A process that asks for huge pages gets them for its objects, and still gives memory back."""

import subprocess
import sys
from pathlib import Path

import pytest

from gong.node.tuning.huge_pages import SETTINGS, ask_for_huge_pages
from gong.node.tuning.native_part import native_part

ARE_OFFERED = (
    native_part() is not None
    and SETTINGS.exists()
    and "[never]" not in (SETTINGS / "enabled").read_text()
    and int((SETTINGS / "hpage_pmd_size").read_text()) == 2 << 20
)
offered = pytest.mark.skipif(not ARE_OFFERED, reason="needs the native part and pages of 2 MiB")

LOOKING = """
def is_advised(thing):
    for line in open("/proc/self/smaps"):
        first, *rest = line.split()
        if not first.endswith(":"):
            start, end = (int(each, 16) for each in first.split("-"))
        elif first == "VmFlags:" and start <= id(thing) < end:
            return "hg" in rest

def resident_mb():
    return int(open("/proc/self/statm").read().split()[1]) * 4096 >> 20
"""
ASKING = "from gong.node.tuning.huge_pages import *; assert ask_for_huge_pages()"


def in_a_process(*lines: str) -> str:
    """What it prints; it keeps what it has asked for."""
    return subprocess.check_output([sys.executable, "-c", "\n".join([LOOKING, *lines])], text=True)


@offered
@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "expected"),
    [
        ("", "False"),  # Python itself may advise the arenas of small objects
        (ASKING, "True True"),
        (f"import os; os.environ['MALLOC_MMAP_THRESHOLD_'] = '131072'; {ASKING}", "True False"),
        ("from gong.harness.cli import group; group.get_command(None, 'node')", "True True"),
    ],
    ids=["not asked", "asked", "malloc is tuned", "gong node"],
)
def test_small_and_large_objects_lie_where_huge_pages_are_asked_for(
    before: str, expected: str
) -> None:
    said = in_a_process(
        before,
        "small = [bytes(100) for _ in range(50_000)]",
        "large = [bytes(10_000) for _ in range(400)]",
        "print(is_advised(small[-1]), is_advised(large[-1]))",
    )
    assert said.endswith(f"{expected}\n")


@offered
@pytest.mark.slow
def test_arenas_go_back_to_the_system_also_those_from_before() -> None:
    said = in_a_process(
        "old = [bytes(400) for _ in range(100_000)]",
        ASKING,
        "new = [bytes([i % 256]) * 400 for i in range(100_000)]",
        "assert all(each == bytes([i % 256]) * 400 for i, each in enumerate(new))",
        "full = resident_mb(); del old, new; print(full - resident_mb())",
    )
    assert int(said) > 70


@pytest.mark.parametrize(
    "files",
    [
        {},
        {"enabled": "always madvise [never]\n", "hpage_pmd_size": f"{2 << 20}\n"},
        {"enabled": "[always] madvise never\n", "hpage_pmd_size": f"{512 << 20}\n"},
    ],
    ids=["another system", "turned off", "pages too large"],
)
def test_huge_pages_are_not_requested_if_unavailable(files: dict[str, str], tmp_path: Path) -> None:
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert not ask_for_huge_pages(tmp_path)
