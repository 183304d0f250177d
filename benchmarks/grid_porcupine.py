"""The cells of the grid judged by Porcupine: its source is the caller's, and so is Go.

`benchmarks/porcupine/main.go` has the models. It is built in a temporary directory, against the source;
it needs Linux, for the clocks of its threads.
"""

import json
import subprocess
from pathlib import Path
from typing import Final

from gong.history import Operation

_PROGRAM: Final = Path(__file__).parent / "porcupine" / "main.go"

_MODULE: Final = """module grid

go 1.18

require github.com/anishathalye/porcupine v0.0.0
replace github.com/anishathalye/porcupine => {source}
"""


def build(source: Path, directory: Path) -> Path:
    """The program, in `directory`."""
    (directory / "go.mod").write_text(_MODULE.format(source=source.resolve()))
    (directory / "main.go").write_text(_PROGRAM.read_text())
    command = ["go", "build", "-mod=mod", "-o", "grid", "."]
    subprocess.run(command, cwd=directory, check=True)  # noqa: S603  # whichever Go the caller has
    return directory / "grid"


def judge(program: Path, history: list[Operation], model: str, limit_s: float) -> tuple[str, float]:
    """The verdict, and the processor's seconds; "undecided" after `limit_s` of them."""
    last = 2 * len(history) + 1
    lines = "\n".join(
        json.dumps(
            {
                "f": operation.f,
                "value": operation.value if operation.session is None else operation.session,
                "output": operation.output,
                "key": operation.key or 0,
                "call": operation.call,
                "return": last if operation.return_ is None else operation.return_,
                "unknown": operation.return_ is None,
            },
            separators=(",", ":"),
        )
        for operation in history
    )
    command = [
        str(program),
        model if model == "mutex owned" else model.split(maxsplit=1)[0],
        str(limit_s),
    ]
    done = subprocess.run(  # noqa: S603  # just built
        command, input=lines, capture_output=True, text=True, check=True
    )
    verdict, seconds = done.stdout.split()
    return verdict, float(seconds)
