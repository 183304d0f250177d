"""Work out what the container of one service runs, from its image or from its source."""

import os
import re
import shlex
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.commands import path_of_services
from gong.harness.applications.stack.compose.dockerfile import Stage, read_stage
from gong.harness.applications.stack.compose.files import Project
from gong.harness.applications.stack.compose.model import Build, Source, duration_s, port_range
from gong.harness.containers.container import Bind, Copy, File
from gong.harness.containers.images import HealthCheck, Image
from gong.harness.errors import InputError

_OF_THE_IMAGE: Final = re.compile(
    r"(LD_LIBRARY_|GO|GEM_|NODE_)?PATH|(JAVA_|GEM_|PYTHON|CARGO_|PNPM_)?HOME|VIRTUAL_ENV|LD_PRELOAD"
    r"|(BUNDLE|UV|POETRY|PIP)_.*"
)
"""These variables lead to the programs of the image, and would hide those of this machine."""
_OF_THE_SYSTEM: Final = re.compile(r"/((dev|proc|sys|run(?!/media)|var/run)(/.*)?|tmp)?")
_INITS: Final = ("tini", "dumb-init", "--")
_LISTENS: Final = re.compile(
    r"(?:0\.0\.0\.0:|\[::\]:|(?:--bind|-b|--http)[= ]:|runserver |http\.server )(\d{2,5})\b"
    r"|(?:0\.0\.0\.0|uvicorn|flask|fastapi|daphne|rails|puma)[^;&]* (?:--port|-p)[= ](\d{2,5})\b"
)
_DEFAULT_PORTS: Final = {
    r"\b(uvicorn|gunicorn|runserver|fastapi (run|dev))\b": 8000,
    r"\bflask\b.* run\b": 5000,
    r"\brails s(erver)?\b": 3000,
}
_NOT_FOR_CLIENTS: Final = (22, 2222, 5005, 5678, 9229)
"""The usual ports of SSH and of debuggers."""
_LOCAL_URL: Final = re.compile(r"(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::(\d+))?(/[\w./?=-]*)?")


def build_of(name: str, project: Project) -> Build | None:
    """Return how a service's image is built. One service often builds the image that others name."""
    container = project.containers[name]
    same = (each for each in project.containers.values() if each.image == container.image != "")
    return container.build or next((each.build for each in same if each.build), None)


class Resolved:
    """A service of the file, together with its image or its Dockerfile, and its other files."""

    def __init__(self, name: str, project: Project, image: Image | None = None) -> None:
        self.name, self.image, self._project = name, image, project
        self.container = container = project.containers[name]
        self.needs: list[str] = []
        self.has_lost_init = False
        """Whether `local_command` has left out a program such as tini."""
        build = build_of(name, project)
        self.context = Path(build.context) if build and Path(build.context).is_dir() else None
        self.stage, self.why_no_stage = Stage(container.image), ""
        try:
            self.stage = read_stage(build) if build else self.stage
        except InputError as error:  # it matters only if the command is unknown
            self.why_no_stage = str(error)
        if image is not None:
            self.stage = _stage_of(image, base=self.stage.base)
        stage = self.stage
        if container.entrypoint is not None:
            stage.entrypoint = [] if container.entrypoint == [""] else container.entrypoint
            stage.command, stage.exposed = [], []
        if container.command is not None:
            stage.command, stage.exposed = container.command, []
        stage.directory = stage.inside(container.working_dir)
        self.words = [*stage.entrypoint, *stage.command]
        self.copies = [Copy(*place) for place in stage.places]
        self.files = [*self._files("config"), *self._files("secret")]
        self._note_mounts()
        self.env = self._environment()

    def _note_mounts(self) -> None:
        """Let the stage know which files of this machine are mounted over its own."""
        stage = self.stage
        for mount in self.container.volumes:
            target, source = stage.inside(mount.target), Path(mount.source)
            if mount.type == "bind" and source.exists() and not is_of_the_system(source):
                kept = (each for each in stage.places if not Path(each[0]).is_relative_to(target))
                stage.places = [*kept, (target, source)]
        for mount in self.container.configs:
            if (config := self._project.configs.get(mount.source)) and config.file:
                stage.places.append((mount.target or f"/{mount.source}", Path(config.file)))

    def _files(self, kind: str) -> Iterator[File | Bind]:
        """Yield the service's files of the kind "secret" or "config"."""
        project, is_secret = self._project, kind == "secret"
        sources = project.secrets if is_secret else project.configs
        for mount in self.container.secrets if is_secret else self.container.configs:
            source = sources.get(mount.source) or Source()
            target = str(Path("/run/secrets" if is_secret else "/", mount.target or mount.source))
            mode = _mode_of(mount.mode or "0444")
            if source.content is not None:
                yield File(target, os.fsencode(source.content), mode, is_secret)
            elif source.environment in project.variables:
                yield File(
                    target, os.fsencode(project.variables[source.environment]), mode, is_secret
                )
            elif source.file and Path(source.file).is_dir():
                yield Bind(target, Path(source.file), read_only=True)
            elif source.file and Path(source.file).is_file():
                if os.access(source.file, os.X_OK):
                    mode |= 0o111
                yield File(target, Path(source.file).read_bytes(), mode, is_secret)
            else:
                origin = source.file or source.environment or "a `file`"
                self.needs.append(f"the {kind} {mount.source} needs {origin}")

    def _environment(self) -> dict[str, str]:
        absent = (f for f in self.container.env_file if f.required and not Path(f.path).exists())
        self.needs += [f"create {file.path}" for file in absent]
        given = {**self.stage.env, **self._project.environment_of(self.container)}
        env = {name: value for name, value in given.items() if value is not None}
        if self.image is not None:
            return env
        return {name: value for name, value in env.items() if not _OF_THE_IMAGE.fullmatch(name)}

    def env_with_secrets(self) -> dict[str, str]:
        """Return the variables as the images of servers read them: NAME_FILE stands for NAME."""
        contents = {each.target: each.contents for each in self.files if isinstance(each, File)}
        return self.env | {
            name.removesuffix("_FILE"): os.fsdecode(contents[value]).rstrip("\n")
            for name, value in self.env.items()
            if name.endswith("_FILE") and value in contents
        }

    @property
    def source(self) -> Path | None:
        """The directory that stands for the working directory, if the service has any source."""
        found = self.stage.on_machine(".")
        if found and found.is_dir():
            return found
        # The directory may have been filled file by file.
        inside = Path(self.stage.directory)
        parents = [p.parent for at, p in self.stage.places if Path(at) == inside / p.name]
        own = [each for each in parents if self.context and each.is_relative_to(self.context)]
        return own[-1] if own else self.context

    def local_command(self, directory: Path) -> tuple[list[str], str]:
        """Return the command with a program that this machine has, and that program if it is missing."""
        words, stage = self.words, self.stage
        while words[1:] and Path(words[0]).name in _INITS:
            words, self.has_lost_init = words[1:], True
        program, name = words[0], Path(words[0]).name
        places = [program] if "/" in program else [f"/usr/local/bin/{name}", f"/usr/bin/{name}"]
        own = [(place, stage.on_machine(place)) for place in places]
        if "/" in program and not program.startswith("/"):
            own.append((program, directory / program))
        for place, file in own:
            if file and file.is_file():
                stage.executables.append(file)
                return [place, *words[1:]], ""
        return [name, *words[1:]], "" if shutil.which(name, path=path_of_services()) else program

    def scripts(self) -> Iterator[Path]:
        """Yield the files that may be executed in the image, but not on this machine."""
        for path in dict.fromkeys(self.stage.executables):
            files = [path]
            for directory, folders, names in os.walk(path):
                folders[:] = sorted(n for n in folders if n[0] != "." and n != "node_modules")
                files += filter(_is_script, (Path(directory, name) for name in sorted(names)))
            yield from (each for each in files if each.is_file() and not os.access(each, os.X_OK))

    def published(self) -> dict[int, int]:
        """Return the container's TCP port for each port of localhost."""
        return {
            outer: inner
            for each in self.container.ports
            if each.protocol == "tcp"
            for outer, inner in zip(
                port_range(each.published), port_range(each.target), strict=False
            )
        }

    def declared_ports(self) -> list[int]:
        """Return the TCP ports of `ports` and `expose`. The first of a range stands for all."""
        texts = [each.target for each in self.container.ports if each.protocol == "tcp"]
        texts += (each for each in self.container.expose if not each.endswith("/udp"))
        return [port for text in texts for port in port_range(text)[:1]]

    def likely_ports(self, called: Iterable[int]) -> list[int]:
        """Return the ports on which it may serve, likeliest first. Other services name `called`."""
        command = shlex.join(self.words)
        declared = [*self.declared_ports(), *called]
        shown = [self.health()[0], *(int(a or b) for a, b in _LISTENS.findall(command)[::-1])]
        guessed = [int(each) for each in [self.env.get("PORT", "")] if each.isdecimal()]
        exposed = [port for text in self.stage.exposed for port in port_range(text)[:1]]
        usual = [port for words, port in _DEFAULT_PORTS.items() if re.search(words, command)]
        # An image lists its ports by their numbers, so only the order of the file says anything.
        exposed.sort(key=lambda port: declared.index(port) if port in declared else len(declared))
        agreed = [port for port in (*shown, *guessed, *exposed, *usual) if port in declared]
        fallback = [*guessed, *exposed, *usual] if exposed or usual else []
        ports = dict.fromkeys(filter(None, (*agreed, *shown, *declared, *fallback)))
        return sorted(ports, key=lambda port: port in _NOT_FOR_CLIENTS)

    def health_check(self) -> HealthCheck | None:
        """Return the check of a service with an image. The file overrides the image's settings."""
        assert self.image is not None
        given, config = self.container.healthcheck, self.image.config
        check = config.health_check or HealthCheck(())
        match ["CMD-SHELL", given.test] if isinstance(given.test, str) else given.test:
            case [] | ["CMD-SHELL", ""]:
                command = check.command
            case ["CMD", *words]:
                command = tuple(words)
            case ["CMD-SHELL", *words]:
                command = (*config.shell, *words)
            case ["NONE", *_]:
                command = ()
            case _:
                raise InputError("healthcheck.test must begin with CMD, CMD-SHELL or NONE")
        if given.disable or not command:
            return None
        return HealthCheck(
            command,
            interval_s=duration_s(given.interval, 0) or check.interval_s,
            timeout_s=duration_s(given.timeout, 0) or check.timeout_s,
            start_period_s=duration_s(given.start_period, check.start_period_s),
            start_interval_s=duration_s(given.start_interval, 0) or check.start_interval_s,
            retries=given.retries or check.retries,
        )

    def health(self) -> tuple[int | None, str | None]:
        """Return the port and the path that the health check fetches, if it uses HTTP."""
        check = self.container.healthcheck
        text = check.test if isinstance(check.test, str) else " ".join(check.test)
        is_http = re.search(r"http://|curl|wget", text) and not re.search(r"https:|\$", text)
        if check.disable or not is_http or not (url := _LOCAL_URL.search(text)):
            return None, None
        return int(url[1] or 80), None if url[2] == "/" else url[2]


def is_of_the_system(source: Path) -> bool:
    """Return whether the source of a mount belongs to the running system, like Docker's socket."""
    is_special = source.exists() and not (source.is_dir() or source.is_file())
    return is_special or bool(_OF_THE_SYSTEM.fullmatch(str(source)))


def _mode_of(text: str) -> int:
    """Read permissions as YAML does: they are octal if they begin with a zero."""
    return int(text, 8 if text.startswith("0") else 10) & 0o777


def _stage_of(image: Image, *, base: str) -> Stage:
    config = image.config
    return Stage(
        base=base,
        directory=config.working_dir,
        entrypoint=[*config.entrypoint],
        command=[*config.command],
        env=dict(config.env),
        exposed=[str(port) for port, protocol in config.exposed_ports if protocol == "tcp"],
        stop_signal=str(config.stop_signal),
    )


def _is_script(path: Path) -> bool:
    if not (os.access(path, os.R_OK) and path.is_file()):
        return False
    with path.open("rb") as file:
        return file.read(2) == b"#!"
