"""Perform commands of gong in a folder, and collect the properties that they break."""

import json
import os
import re
import shlex
import subprocess
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryFile

from gong.harness.virtual.usage import tree_cpu_s

CPU_LIMIT_S = 200
"""A command that needs more counts as one that never ends. Real time would depend on the machine."""
STATUSES = {"passed": 0, "failed": 1, "undecided": 2}
REFUSED = 254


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
        answer = Answer([*map(str, words)], *self._perform(words))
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
        # The variables are few and fixed, because they shift the schedule of a run in virtual time.
        variables = {"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "GONG_STRICT_PROOFS": "1"}
        variables |= {"HOME": str(self.folder / "home")}
        command = [sys.executable, "-P", "-m", "gong", *words]
        with TemporaryFile() as out, TemporaryFile() as err:
            streams = {"stdin": subprocess.DEVNULL, "stdout": out, "stderr": err}
            process = subprocess.Popen(command, cwd=self.folder, env=variables, **streams)
            try:
                while process.poll() is None and tree_cpu_s(process.pid) < CPU_LIMIT_S:
                    with suppress(subprocess.TimeoutExpired):
                        process.wait(1)
                is_endless = process.poll() is None
            finally:
                process.terminate()
                with suppress(subprocess.TimeoutExpired):
                    process.wait(90)
                process.kill()
                process.wait()
            texts = [os.pread(each.fileno(), 1 << 26, 0).decode() for each in (out, err)]
        return (-1 if is_endless else process.returncode), *texts
