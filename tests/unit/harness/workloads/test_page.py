"""The programs of the page on workloads, and of the package's docstring, run."""

import ast
import re
from pathlib import Path
from random import Random
from textwrap import dedent
from typing import Final

import trio

import gong
from gong.harness import workloads
from gong.harness.workloads import Played, find_workload, limit, play
from gong.history import pair

PAGE: Final = (Path(__file__).parents[4] / "docs" / "databases/workloads.md").read_text()
PROGRAMS: Final = re.findall(r"^```python\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)


def test_the_programs_of_the_page_run() -> None:
    assert len(PROGRAMS) == 2
    names: dict[str, object] = {}
    for program in PROGRAMS:
        exec(program, names)


class Forgetful:
    """A client of a register, whose every third answer is lost."""

    def __init__(self) -> None:
        self._value: object = None
        self._asked = 0

    async def read(self) -> object:
        self._answer()
        return self._value

    async def write(self, value: object) -> None:
        self._value = value
        self._answer()

    def _answer(self) -> None:
        self._asked += 1
        if self._asked % 3 == 0:
            raise TimeoutError


async def test_the_client_of_the_docstring_goes_on_after_a_lost_answer() -> None:
    program = dedent("".join(re.findall(r"(?m)^    .*\n", workloads.__doc__)))
    recorder = gong.Recorder(None, keep_events=True)
    names = {
        "recorder": recorder,
        "client": Forgetful(),
        "load": limit(find_workload("register", keys=0).load, 30),
        "stop": trio.Event(),
        "Random": Random,
        "play": play,
    }
    code = compile(program, "<docstring>", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    await eval(code, names)
    played = names["played"]
    assert isinstance(played, Played)
    assert (played.ok, played.unknown) == (20, 10)
    operations = pair(enumerate(recorder.events, start=1)).operations
    assert gong.check(operations, gong.find_model("register"))
