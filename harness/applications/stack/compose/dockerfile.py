"""Learn from a Dockerfile how its image starts, and where its files come from. Nothing is built."""

import json
import posixpath
import re
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.compose.interpolation import Interpolation
from gong.harness.applications.stack.compose.model import Build
from gong.harness.applications.stack.procfile import text_of
from gong.harness.errors import InputError

_HERE_DOCUMENT: Final = re.compile(
    r"""<<-?["']?(\w+)["']?.*?^\s*\1\s*$""", re.DOTALL | re.MULTILINE
)
_EXECUTABLE: Final = r"(?:\S*[+=][rw]*x\S*|0?[57]\d\d)"
_CHMOD: Final = re.compile(rf"\bchmod (?:-\S+ )*{_EXECUTABLE} ([^;&|]+)")
_MKDIR: Final = re.compile(r"\bmkdir ([^;&|]+)")


@dataclass(slots=True)
class Stage:
    """What one stage of a Dockerfile has set, or what the configuration of an image says."""

    base: str = ""
    directory: str = "/"
    entrypoint: list[str] = field(default_factory=list)
    command: list[str] = field(default_factory=list)
    env: dict[str, str] = field(default_factory=dict)
    exposed: list[str] = field(default_factory=list)
    places: list[tuple[str, Path]] = field(default_factory=list)
    """Paths in the container, each with the path on this machine that has been put there."""
    executables: list[Path] = field(default_factory=list)
    """The files and directories on this machine whose copies get the right to be executed."""
    created: list[str] = field(default_factory=list)
    """The directories in the container that `RUN mkdir` creates."""
    stop_signal: str = "SIGTERM"

    def inside(self, path: str) -> str:
        """Return a path in the container as an absolute one."""
        return posixpath.normpath(posixpath.join(self.directory, path))

    def on_machine(self, path: str) -> Path | None:
        """Return the path on this machine that a path in the container stands for, if any."""
        wanted = Path(self.inside(path))
        found = [
            (target, source / wanted.relative_to(target))
            for target, source in sorted(self.places, key=lambda each: len(each[0]))[::-1]
            if wanted.is_relative_to(target)
        ]
        existing = (each for _, each in found if posixpath.exists(each))
        return next(existing, None) or next((each for at, each in found if at != "/"), None)

    def matching(self, pattern: str) -> list[Path]:
        """Like `on_machine`, but the last part of the path may have wildcards."""
        folder, name = posixpath.split(path := self.inside(pattern))
        if not re.search(r"[*?]", name):
            return [*filter(None, [self.on_machine(path)])]
        parent = self.on_machine(folder)
        found = sorted(parent.glob(name.replace("**", "*"))) if parent else []
        return found + [source for target, source in self.places if Path(target).match(path)]


def read_stage(build: Build) -> Stage:  # noqa: PLR0912 - one case for each instruction
    """Return the stage that is built. Raises InputError."""
    context = Path(build.context)
    stages, stage, arguments = dict[str, Stage](), Stage(), dict[str, str]()
    text = build.dockerfile_inline or text_of(context / build.dockerfile)
    for instruction, rest in _instructions(text):
        words = _words(rest, arguments | stage.env)
        plain = [word for word in words if not word.startswith("--")]
        match instruction, plain:
            case "FROM", [base, *others]:
                stage = deepcopy(stages.get(base.lower())) or Stage(base)
                stages[others[-1].lower() if others else str(len(stages))] = stage
            case "ARG", _:
                for name, _, default in (word.partition("=") for word in words):
                    arguments[name] = build.args.get(name) or default or arguments.get(name, "")
            case "ENV", [name, *_]:
                pairs = words if "=" in name else [f"{name}={' '.join(words[1:])}"]
                stage.env.update(pair.partition("=")[::2] for pair in pairs)
            case "WORKDIR", [directory, *_]:
                stage.directory = stage.inside(directory)
            case "EXPOSE", _:
                stage.exposed += plain
            case "CMD" | "ENTRYPOINT", _:
                command = _json_form(rest)
                name = "command" if instruction == "CMD" else "entrypoint"
                setattr(stage, name, ["sh", "-c", rest] if command is None else command)
            case "COPY" | "ADD", [*sources, target]:
                named = (w.partition("=")[2].lower() for w in words if w.startswith("--from="))
                origin = next(
                    (stages.get(n, Stage()) for n in named), Stage(places=[("/", context)])
                )
                _copy(origin, sources, stage, target, options=rest)
            case "STOPSIGNAL", [signal, *_]:
                stage.stop_signal = signal
            case "RUN", _:
                _run(" ".join(words), stage)
            case _:
                pass
    if build.target and build.target.lower() not in stages:
        raise InputError(f"{context / build.dockerfile} has no stage {build.target}")
    return stages.get(build.target.lower(), stage)


def _run(script: str, stage: Stage) -> None:
    """Note the effects of `chmod` and `mkdir`."""
    for path in " ".join(_CHMOD.findall(script)).split():
        stage.executables += stage.matching(path)
    for path in " ".join(_MKDIR.findall(script)).split():
        if re.fullmatch(r"[\w.-]*/[\w./-]+|[A-Za-z][\w.-]*", path):
            stage.created.append(stage.inside(path))


def _copy(origin: Stage, sources: list[str], stage: Stage, target: str, *, options: str) -> None:
    stage.executables += origin.executables
    place = stage.inside(target)
    for source in sources:
        for each in origin.matching(posixpath.join("/", source)):
            is_into = each.is_file() and (target.endswith("/") or place == stage.directory)
            stage.places.append((posixpath.join(place, each.name) if is_into else place, each))
            if re.search(f"--chmod={_EXECUTABLE}", options):
                stage.executables.append(each)


def _instructions(text: str) -> Iterator[tuple[str, str]]:
    text = re.sub(r"(?m)^\s*#.*\n", "", _HERE_DOCUMENT.sub("", text))
    for line in re.sub(r"\\[ \t]*\n+", "", text).splitlines():
        if len(parts := line.split(None, 1)) == 2:
            yield parts[0].upper(), parts[1].strip()


def _json_form(text: str) -> list[str] | None:
    with suppress(ValueError):  # Docker then takes the text for the shell form too
        if isinstance(words := json.loads(text), list):
            return [*map(str, words)]
    return None


def _words(text: str, variables: Mapping[str, str]) -> list[str]:
    try:
        return [*map(Interpolation(variables), _json_form(text) or shlex.split(text))]
    except ValueError, InputError:  # this is shell code, as after RUN
        return text.split()
