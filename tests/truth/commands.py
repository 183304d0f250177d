"""Perform commands of gong in a folder, and collect the properties that they break."""

import json
import os
import re
import runpy
import select
import shlex
import signal
import sys
import traceback
from contextlib import suppress
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryFile

from gong.harness.virtual.usage import tree_cpu_s
from tests.support.system_calls import pidfd_open

CPU_LIMIT_S = 200
"""A command that needs more counts as one that never ends. Real time would depend on the machine."""
STATUSES = {"passed": 0, "failed": 1, "undecided": 2}
PASSED, FAILED, UNDECIDED = STATUSES.values()
REFUSED = 254
IN_NEW_PROCESSES = ("run", "judge")
"""These load the code of a test. The other commands run in a fork of this process."""


@dataclass
class Answer:
    words: list[str]
    status: int
    out: str
    err: str

    @property
    def json(self):
        """Empty if the command has printed none."""
        with suppress(ValueError):
            return json.loads(self.out)
        return {}


@dataclass
class Broken:
    """`kind` is the same for all violations of one property."""

    kind: str
    detail: str
    command: str


@dataclass
class Shell:
    folder: Path
    answers: list[Answer] = field(default_factory=list)
    broken: list[Broken] = field(default_factory=list)

    def gong(self, *words):
        """Perform a command, which must not crash."""
        answer = Answer([*words], *self._perform(words))
        self.answers.append(answer)
        with (self.folder / "transcript.txt").open("a") as transcript:
            transcript.write(f"$ gong {shlex.join(answer.words)}\n{answer.out}{answer.err}")
            transcript.write(f"[status {answer.status}]\n\n")
        has_traceback = "Traceback (most recent call last)" in answer.err
        if has_traceback or answer.status not in (*STATUSES.values(), REFUSED):
            places = re.findall(r'File ".*?([^/]+)", line \d+, in (\S+)', answer.err)
            where = ":".join(places[-1]) if places else f"status {answer.status}"
            self.expect(False, f"crash in {where}", answer, answer.err[-1500:])
        return answer

    def expect(self, holds, kind, answer, detail=None):
        if not holds:
            detail = (answer.err[-500:] + answer.out[:1000]) if detail is None else detail
            self.broken.append(Broken(kind, detail, f"gong {shlex.join(answer.words)}"))
        return holds

    def _perform(self, words):
        with TemporaryFile() as out, TemporaryFile() as err, TemporaryFile() as modules:
            if not (pid := os.fork()):
                status = 255
                try:
                    os.chdir(self.folder)
                    for number, file in enumerate((Path(os.devnull).open("rb"), out, err)):  # noqa: SIM115
                        os.dup2(file.fileno(), number)
                    status = _be_gong(words, self.folder / "home", modules)
                except BaseException:  # the parent reports the traceback
                    traceback.print_exc()
                finally:
                    os._exit(status)
            status = _wait(pid)
            *texts, names = (os.pread(f.fileno(), 1 << 26, 0).decode() for f in (out, err, modules))
        for name in names.split():
            import_module(name)
        return status, *texts


def _be_gong(words, home, modules):
    """Imports are most of a short check, so the parent imports what this lists in `modules`."""
    # The variables are few and fixed, because they shift the schedule of a run in virtual time.
    variables = {"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "GONG_STRICT_PROOFS": "1"}
    os.environ.clear()
    os.environ.update(variables, HOME=str(home))
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    if words[0] in IN_NEW_PROCESSES:
        os.execv(sys.executable, [sys.executable, "-P", "-m", "gong", *words])
    sys.argv = ["gong", *words]
    try:
        runpy.run_module("gong", run_name="__main__")
    except SystemExit as left:
        return int(left.code)
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
        names = [name for name in sys.modules if name.startswith("gong.")]
        os.write(modules.fileno(), " ".join(names).encode())
    return 0


def _wait(pid):
    ended = pidfd_open(pid)
    try:
        while not select.select([ended], [], [], 1)[0]:
            if tree_cpu_s(pid) > CPU_LIMIT_S:
                break
    finally:
        for number in (signal.SIGTERM, signal.SIGKILL):  # they do nothing if it has ended
            os.kill(pid, number)
            select.select([ended], [], [], 90)
        os.close(ended)
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return status
