"""Read Compose files: their YAML, variables, `include` and `extends`, and how they are merged."""

import os
import re
from collections.abc import Mapping, Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml
from msgspec import ValidationError, convert

from gong.harness.applications.stack.compose.env_files import read_raw_variables, read_variables
from gong.harness.applications.stack.compose.interpolation import Interpolation
from gong.harness.applications.stack.compose.model import (
    Container,
    Source,
    absolute,
    listed,
    long_form,
)
from gong.harness.applications.stack.compose.scalars import as_boolean, as_variable
from gong.harness.applications.stack.procfile import text_of
from gong.harness.errors import InputError, as_input_error

type _Tree = dict[str, Any]
type _Place = tuple[str, ...]

_NAMES: Final = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
_OVERRIDES: Final = (
    *("compose.override.yml", "compose.override.yaml"),
    *("docker-compose.override.yml", "docker-compose.override.yaml"),
)
"""Of each of these two lists, Compose takes the first file that exists."""
_VARIABLES: Final = ("environment", "args")
_BOOLEANS: Final = (
    "disable",
    "external",
    "init",
    "internal",
    "nocopy",
    "privileged",
    "read_only",
    "required",
)
_REPLACED: Final = ("command", "entrypoint", "test")
"""A later file replaces these lists, and extends all others."""
_VALUES_MAX: Final = 200_000
_DEPTH_MAX: Final = 30
_MISTAKES: Final = (InputError, ValidationError, ValueError, RuntimeError, OSError)


class _Tagged(NamedTuple):
    """A value with `!override`, or None for `!reset`."""

    value: object


class _Unquoted(str):
    """A scalar that YAML may read as a number, a date or a boolean."""

    __slots__ = ()


class _Loader(yaml.SafeLoader):
    """Reads scalars as text. In PyYAML's YAML 1.1, `no` is false and `22:22` is 1342."""

    def construct_scalar(self, node: yaml.ScalarNode | yaml.MappingNode) -> str:
        text = str(super().construct_scalar(node))
        has_tag = str(node.start_mark.buffer).startswith("!!str", node.start_mark.pointer)
        return text if has_tag or getattr(node, "style", None) else _Unquoted(text)

    def tagged(self, node: yaml.Node) -> _Tagged:
        if node.tag == "!reset":
            return _Tagged(None)
        if isinstance(node, yaml.MappingNode):
            return _Tagged(self.construct_mapping(node, deep=True))
        if isinstance(node, yaml.SequenceNode):
            return _Tagged(self.construct_sequence(node, deep=True))
        assert isinstance(node, yaml.ScalarNode)
        return _Tagged(self.construct_scalar(node))


for _tag in "bool", "int", "float", "timestamp", "value":
    _Loader.add_constructor(f"tag:yaml.org,2002:{_tag}", _Loader.construct_scalar)
for _tag in "!reset", "!override":
    _Loader.add_constructor(_tag, _Loader.tagged)


class Files(NamedTuple):
    """The files of a project."""

    merged: list[Path]
    directory: Path
    """The directory in which the user would run Compose."""


def files_at(path: Path, variables: Mapping[str, str]) -> Files:
    """Return the Compose files that a file or a directory stands for. Raises InputError."""
    directory = path if path.is_dir() else path.parent
    standard = [directory / name for name in _NAMES if (directory / name).exists()]
    overrides = [directory / name for name in _OVERRIDES if (directory / name).exists()]
    if not path.is_dir():
        if [path] != standard[:1]:
            overrides = [each for each in overrides if each.stem == f"{path.stem}.override"]
        return Files([path, *overrides[:1]], directory)
    settings = _with_dotenv(directory, {**os.environ, **variables}, Interpolation({}))
    if names := settings.get("COMPOSE_FILE"):
        separator = settings.get("COMPOSE_PATH_SEPARATOR") or os.pathsep
        return Files([directory / name for name in names.split(separator)], directory)
    if not standard:
        raise InputError(f"{path} has none of {', '.join(_NAMES)}")
    return Files([standard[0], *overrides[:1]], directory)


class Project:
    """The merged contents of some files. `variables` override all others. Raises InputError."""

    def __init__(self, given: Files, variables: Mapping[str, str]) -> None:
        self.files = files = given.merged
        self.directory = files[0].parent.resolve()
        self._values = 0
        self.variables = {**os.environ, "PWD": str(given.directory.resolve()), **variables}
        self.interpolation = Interpolation({})
        for directory in dict.fromkeys((given.directory.resolve(), self.directory)):
            self.variables = _with_dotenv(directory, self.variables, self.interpolation)
        self.interpolation.variables = self.variables
        self.name = self.variables["COMPOSE_PROJECT_NAME"] = self._name()
        tree = self._merged(files, self.directory, ())
        self.keys: dict[str, _Tree] = tree["services"]
        """All attributes of each service, including those that `Container` lacks."""
        self.networks: dict[str, _Tree] = tree["networks"]
        self.sections: dict[str, dict[str, _Tree]] = tree
        self.containers: dict[str, Container] = {}
        for name, service in tree["services"].items():
            with as_input_error(*_MISTAKES, where=f"{files[0]}: the service {name}"):
                if not re.fullmatch(r"[\w.-]+", name, re.ASCII):
                    raise InputError("expected a name of letters, digits and . _ -")
                self.containers[name] = convert(service, Container, strict=False)
        if not self.containers:
            raise InputError(f"{files[0]} has no `services`")
        with as_input_error(*_MISTAKES, where=f"{files[0]}: secrets or configs"):
            self.secrets = convert(tree["secrets"], dict[str, Source])
            self.configs = convert(tree["configs"], dict[str, Source])

    def environment_of(self, container: Container) -> dict[str, str | None]:
        """Return the variables of `env_file` and `environment`. Missing files are skipped.

        A variable that is None has no value, and the image's value does not apply either.
        """
        own = {
            name: self.variables.get(name) if value is None else value
            for name, value in container.environment.items()
        }
        outer = {name: value for name, value in own.items() if value is not None} | self.variables
        values: dict[str, str] = {}
        for file in container.env_file:
            if not (path := Path(file.path)).exists():
                continue
            if file.format == "raw":
                values |= read_raw_variables(path, outer)
            else:
                values = read_variables(path, outer, values, self.interpolation.using)
        return {**values, **own}

    def _name(self) -> str:
        """Return the name of the project, with which those of its images and volumes begin."""
        name = self.variables.get("COMPOSE_PROJECT_NAME")
        for file in reversed(self.files):
            if not name and isinstance(given := _load(file).get("name"), str):
                with as_input_error(InputError, where=f"{file}: name"):
                    name = self.interpolation(given)
        return re.sub(r"[^a-z0-9_-]", "", (name or self.directory.name).lower()).lstrip("_-")

    def _merged(self, files: Sequence[Path], directory: Path, chain: tuple[Path, ...]) -> _Tree:
        merged: _Tree = {}
        for file in files:
            tree, tagged = self._read(file, directory)
            with as_input_error(*_MISTAKES, where=str(file)):
                if file in chain:
                    raise InputError("the file includes itself")
                for entry in listed(tree.pop("include", None)):
                    merged = _merge(merged, self._included(entry, directory, (*chain, file)))
                services = {n: self._extended(n, tree, tagged, directory) for n in tree["services"]}
            for place in tagged:
                _remove(merged, place)
            merged = _merge(merged, tree | {"services": services})
        for service in merged.get("services", {}).values():
            service.get("build", {}).setdefault("context", str(directory))
        return merged

    def _included(self, entry: object, directory: Path, chain: tuple[Path, ...]) -> _Tree:
        given = entry if isinstance(entry, dict) else {"path": entry}
        if not (files := [Path(absolute(each, directory)) for each in listed(given.get("path"))]):
            raise InputError("include: expected a path")
        own = Path(absolute(given.get("project_directory", str(files[0].parent)), directory))
        outer = self.interpolation.variables
        named = [Path(absolute(name, directory)) for name in listed(given.get("env_file"))]
        self.interpolation.variables = _with_files(named or _dotenv(own), outer, self.interpolation)
        tree = self._merged(files, own, chain)
        self.interpolation.variables = outer
        return tree

    def _extended(
        self, name: str, tree: _Tree, tagged: list[_Place], directory: Path, depth: int = 0
    ) -> _Tree:
        if name not in tree["services"] or depth > _DEPTH_MAX:
            raise InputError(f"extends: the service {name!r} is missing, or extends itself")
        service: _Tree = deepcopy(tree["services"][name])
        if not (extends := service.pop("extends", None)):
            return service
        given = (
            {"service": extends} if isinstance(extends, str) else convert(extends, dict[str, str])
        )
        source = tree, tagged
        if "file" in given:
            file = Path(absolute(given["file"], directory))
            source = self._read(file, directory := file.parent)
        base = self._extended(given.get("service", ""), *source, directory, depth + 1)
        for place in tagged:
            _remove({"services": {name: base}}, place)
        return _merge(base, service)

    def _read(self, file: Path, directory: Path) -> tuple[_Tree, list[_Place]]:
        """Return a file in the long form, and the places whose earlier values it discards."""
        tagged: list[_Place] = []
        loaded = _load(file)
        with as_input_error(*_MISTAKES, where=str(file)):
            tree = self._plain(loaded, (), tagged)
        for section in "services", "secrets", "configs", "networks", "volumes":
            with as_input_error(*_MISTAKES, where=f"{file}: {section}"):
                entries = convert(tree.get(section) or {}, dict[str, dict[str, Any] | None])
            tree[section] = {name: {} for name in entries}
            for name, entry in entries.items():
                for key, value in (entry or {}).items():
                    with as_input_error(*_MISTAKES, where=f"{file}: {section}.{name}.{key}"):
                        if key == "file":
                            tree[section][name][key] = absolute(value, directory)
                        elif value is not None or key in _REPLACED:
                            tree[section][name][key] = long_form(key, value, directory)
        return tree, tagged

    def _plain(self, value: object, place: _Place, tagged: list[_Place]) -> Any:  # noqa: ANN401
        """Return a copy of a value without tags and aliases, with its variables replaced."""
        self._values += 1
        if self._values > _VALUES_MAX or len(place) > _DEPTH_MAX:
            raise InputError("its aliases refer to themselves, or expand to too many values")
        if isinstance(value, _Tagged):
            tagged.append(place)
            value = value.value
        if isinstance(value, dict):
            plain = {k: self._plain(v, (*place, str(k)), tagged) for k, v in value.items()}
            return {str(k): v for k, v in plain.items() if value[k] != _Tagged(None)}
        if isinstance(value, list):
            return [self._plain(each, (*place, str(n)), tagged) for n, each in enumerate(value)]
        if not isinstance(value, str):
            return value
        is_variable = place[-2:-1] and place[-2] in _VARIABLES
        if is_variable and isinstance(value, _Unquoted):
            value = as_variable(value)
        with as_input_error(InputError, where=".".join(place)):
            text = self.interpolation(value)
        return as_boolean(text) if place[-1] in _BOOLEANS and not is_variable else text


def _load(file: Path) -> _Tree:
    try:
        loaded = yaml.load(text_of(file), _Loader)  # noqa: S506 - it is a SafeLoader
    except yaml.MarkedYAMLError as error:
        line = error.problem_mark.line + 1 if error.problem_mark else 1
        raise InputError(f"{file}, line {line}: this is not YAML: {error.problem}") from error
    except (yaml.YAMLError, RecursionError) as error:
        raise InputError(f"{file} is not YAML: {str(error).splitlines()[0]}") from error
    if not isinstance(loaded, dict | None):
        raise InputError(f"{file}: expected a mapping with the key `services`")
    return loaded or {}


def _dotenv(directory: Path) -> list[Path]:
    return [directory / ".env"] if (directory / ".env").is_file() else []


def _with_dotenv(
    directory: Path, outer: Mapping[str, str], interpolation: Interpolation
) -> dict[str, str]:
    """Add the variables of `.env`, or of the files that the shell names instead."""
    files = [directory / name for name in outer.get("COMPOSE_ENV_FILES", "").split(",") if name]
    if not files and outer.get("COMPOSE_DISABLE_ENV_FILE", "").lower() not in ("1", "t", "true"):
        files = _dotenv(directory)
    return _with_files(files, outer, interpolation)


def _with_files(
    files: Sequence[Path], outer: Mapping[str, str], interpolation: Interpolation
) -> dict[str, str]:
    values: dict[str, str] = {}
    for file in files:
        values = read_variables(file, outer, values, interpolation.using)
    return {**values, **outer}


def _remove(tree: object, place: _Place) -> None:
    if isinstance(tree, dict) and len(place) > 1:
        _remove(tree.get(place[0]), place[1:])
    elif isinstance(tree, dict):
        tree.pop(place[0], None)


def _merge(earlier: _Tree, later: _Tree) -> _Tree:
    merged = earlier | later
    for key, new in later.items():
        old = earlier.get(key)
        if isinstance(old, dict) and isinstance(new, dict):
            merged[key] = _merge(old, new)
        elif isinstance(old, list) and isinstance(new, list) and key not in _REPLACED:
            merged[key] = [*{_identity(key, each): each for each in (*old, *new)}.values()]
    return merged


def _identity(key: str, item: object) -> str:
    """Return what two items of a list have in common if the later one replaces the earlier one."""
    if isinstance(item, dict) and key in ("volumes", "secrets", "configs", "env_file"):
        return str(item.get("target") or item.get("source") or item.get("path"))
    return repr(item)
