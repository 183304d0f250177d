"""Work out what the container of one service would run, and how to run that on this machine."""

import os
import re
import shlex
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from gong.harness.errors import InputError
from gong.harness.stack.commands import path_of_services
from gong.harness.stack.compose.dockerfile import Image, read_image
from gong.harness.stack.compose.files import Project
from gong.harness.stack.compose.model import port_range
from gong.harness.stack.private_files import WRITTEN
from gong.harness.stack.procfile import read_env_file, text_of
from gong.harness.stack.references import FromFile

_OF_THE_IMAGE: Final = re.compile(
    r"(LD_LIBRARY_|GO|GEM_|NODE_)?PATH|(JAVA_|GEM_|PYTHON|CARGO_|PNPM_)?HOME|VIRTUAL_ENV|LD_PRELOAD"
    r"|(BUNDLE|UV|POETRY|PIP)_.*"
)
"""These variables lead to the programs of the image, and would hide those of this machine."""
_OF_THE_SYSTEM: Final = re.compile(
    r"/((dev|proc|sys|run|var/run|etc|usr/share/zoneinfo)(/.*)?|tmp)?"
)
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
_LOCAL_URL: Final = re.compile(r"(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::(\d+))?(/[\w./?=-]*)?")


class Resolved:
    """A service of the file, together with its Dockerfile and its other files."""

    def __init__(self, name: str, project: Project) -> None:
        self.container = container = project.containers[name]
        self._project = project
        self.needs: list[str] = []
        self.secrets: dict[str, bytes] = {}
        self.volumes: list[Path] = []
        """The volumes to which the service may write."""
        # One service often builds the image that others only name.
        same = (each for each in project.containers.values() if each.image == container.image != "")
        build = container.build or next((each.build for each in same if each.build), None)
        self.context = Path(build.context) if build and Path(build.context).is_dir() else None
        self.image, self.why_no_image = Image(container.image), ""
        try:
            self.image = read_image(build) if build else self.image
        except InputError as error:  # it matters only if the command is unknown
            self.why_no_image = str(error)
        image = self.image
        if container.entrypoint is not None:
            image.entrypoint, image.command, image.exposed = container.entrypoint, [], []
        if container.command is not None:
            image.command, image.exposed = container.command, []
        image.directory = image.inside(container.working_dir)
        self.words = [*image.entrypoint, *image.command]
        self._mount_volumes()
        self._mount_files()
        self.env = self._environment()

    def _mount_volumes(self) -> None:
        image = self.image
        mounts = {image.inside(each.target): each for each in self.container.volumes}
        for target, mount in sorted(mounts.items(), key=lambda each: each[1].type != "bind"):
            source = Path(mount.source)
            is_known = source.is_relative_to(self._project.directory) or os.path.lexists(source)
            if mount.type != "bind" or not is_known:
                # Such a volume starts with the files of the image, as with `node_modules`.
                own = WRITTEN / "volumes" / (mount.source or target).replace("/", "-")
                source = image.on_machine(target) or own
            if not _OF_THE_SYSTEM.fullmatch(str(source)) or source.is_relative_to(WRITTEN):
                kept = (each for each in image.places if not Path(each[0]).is_relative_to(target))
                image.places = [*(kept if mount.type == "bind" else image.places), (target, source)]
                self.volumes.append(source)

    def _mount_files(self) -> None:
        project = self._project
        for mount in self.container.configs:
            if (source := project.configs.get(mount.source)) and source.file:
                self.image.places.append((mount.target or f"/{mount.source}", Path(source.file)))
            else:
                self.needs.append(f"the config {mount.source} must be a `file`")
        for mount in self.container.secrets:
            source, name = (
                project.secrets.get(mount.source),
                Path(mount.target or mount.source).name,
            )
            if source and source.environment in project.variables:
                self.secrets[name] = os.fsencode(project.variables[source.environment])
            elif source and Path(source.file).is_file():
                self.secrets[name] = Path(source.file).read_bytes()
            else:
                origin = (source and (source.file or source.environment)) or "a `file`"
                self.needs.append(f"the secret {mount.source} needs {origin}")

    def _environment(self) -> dict[str, str]:
        env, variables = dict(self.image.env), self._project.variables
        for file in self.container.env_file:
            if not (path := Path(file.path)).exists():
                self.needs += [f"create {path}"] * file.required
            elif file.format == "raw":
                env.update(re.findall(r"(?m)^(\w+)=(.*)", text_of(path)))
            else:
                env |= read_env_file(path, variables)
        for name, value in self.container.environment.items():
            if value is not None or name in variables:
                env[name] = variables[name] if value is None else value
        return {name: value for name, value in env.items() if not _OF_THE_IMAGE.fullmatch(name)}

    def env_with_secrets(self) -> dict[str, str]:
        """Return the variables as the images of servers read them: NAME_FILE stands for NAME."""
        return self.env | {
            name.removesuffix("_FILE"): os.fsdecode(self.secrets[Path(value).name]).rstrip("\n")
            for name, value in self.env.items()
            if name.endswith("_FILE") and Path(value).name in self.secrets
        }

    def local_env(self) -> dict[str, str]:
        """Return the variables with the paths of this machine. The path of a URL is not a file."""
        return {
            name: FromFile(
                value
                if re.search(r"URL|URI|PREFIX|ROUTE|ENDPOINT|(BASE|ROOT)_PATH", name)
                and value[:1] == "/"
                else self.image.translated(value)
            )
            for name, value in self.env.items()
        }

    @property
    def source(self) -> Path | None:
        """The directory that stands for the working directory, if the service has any source."""
        found = self.image.on_machine(".")
        if found and found.is_dir():
            return found
        # The directory may have been filled file by file.
        inside = Path(self.image.directory)
        parents = [p.parent for at, p in self.image.places if Path(at) == inside / p.name]
        own = [each for each in parents if self.context and each.is_relative_to(self.context)]
        return own[-1] if own else self.context

    def local_command(self, directory: Path) -> tuple[list[str], str]:
        """Return the command with this machine's paths, and its program if that is missing."""
        words, image = self.words, self.image
        while words[1:] and Path(words[0]).name in _INITS:
            words = words[1:]
        program, arguments = words[0], [*map(image.translated, words[1:])]
        path, name = path_of_services(), Path(program).name
        places = [program] if "/" in program else [f"/usr/local/bin/{name}", f"/usr/bin/{name}"]
        own = [
            *map(image.on_machine, places),
            directory / program if program[:1] != "/" and "/" in program else None,
        ]
        if file := next((each for each in own if each and each.is_file()), None):
            image.executables.append(file)
        is_found = file or shutil.which(name, path=path)
        return [*map(FromFile, (str(file or name), *arguments))], "" if is_found else program

    def scripts(self) -> Iterator[Path]:
        """Yield the files that may be executed in the image, but not on this machine."""
        for path in dict.fromkeys(self.image.executables):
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

    def main_port(self, called: Iterable[int]) -> int | None:
        """Return the port on which it serves. `called` are those that other services name."""
        container, command = self.container, shlex.join(self.words)
        texts = [each.target for each in container.ports if each.protocol == "tcp"]
        declared = [port for text in (*texts, *container.expose) for port in port_range(text)[:1]]
        declared += called
        shown = [self.health()[0], *(int(a or b) for a, b in _LISTENS.findall(command)[::-1])]
        guessed = [int(each) for each in [self.env.get("PORT", "")] if each.isdecimal()]
        exposed = [port for text in self.image.exposed for port in port_range(text)[:1]]
        usual = [port for words, port in _DEFAULT_PORTS.items() if re.search(words, command)]
        agreed = [port for port in (*shown, *guessed, *exposed, *usual) if port in declared]
        fallback = [*guessed, *exposed, *usual] if exposed or usual else []
        return next(filter(None, (*agreed, *shown, *declared, *fallback)), None)

    def health(self) -> tuple[int | None, str | None]:
        """Return the port and the path that the health check fetches, if it uses HTTP."""
        check = self.container.healthcheck
        text = check.test if isinstance(check.test, str) else " ".join(check.test)
        is_http = re.search(r"http://|curl|wget", text) and not re.search(r"https:|\$", text)
        if check.disable or not is_http or not (url := _LOCAL_URL.search(text)):
            return None, None
        return int(url[1] or 80), None if url[2] == "/" else url[2]


def _is_script(path: Path) -> bool:
    if not (os.access(path, os.R_OK) and path.is_file()):
        return False
    with path.open("rb") as file:
        return file.read(2) == b"#!"
