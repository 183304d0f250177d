"""Derive the links, the start order and the environments of a stack from its references."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from gong.harness.cluster.roles import CLIENTS_ROLE, Layout
from gong.harness.errors import InputError, as_input_error
from gong.harness.stack.dependencies import Dependency
from gong.harness.stack.procfile import outside_servers
from gong.harness.stack.references import ADDRESSES, OWN, referenced
from gong.harness.stack.service import Service

Part: TypeAlias = Service | Dependency

NODES_MAX: Final = 30
MIGRATE: Final = "migrate"
_ROLE: Final = re.compile(r"[A-Za-z]\w{0,39}", re.ASCII)
"""A hyphen would be ambiguous in the name of a link."""
_RESERVED: Final = (CLIENTS_ROLE, MIGRATE, *OWN)


@dataclass(frozen=True, slots=True)
class Wiring:
    """How the roles of a stack are connected."""

    layout: Layout
    shared: Mapping[str, str]
    """The environment variables of all services and migrations, with their placeholders."""


def wire(
    parts: Mapping[str, Part],
    *,
    env: Mapping[str, str],
    from_file: Mapping[str, str],
    migrations: Sequence[str],
) -> Wiring:
    """Connect the roles. `from_file` has the variables of a `.env` file. Raises InputError."""
    _validate(parts)
    services = {role: part for role, part in parts.items() if isinstance(part, Service)}
    fields = {role: _fields_of(part) for role, part in parts.items()}
    own = {}
    for role, service in services.items():
        with as_input_error(InputError, where=role):
            own[role] = referenced([service.script, *map(str, service.env.values())], fields)
    with as_input_error(InputError, where="env"):
        mentioned = referenced([*from_file.values(), *env.values()], fields)
    mentioned += (role for roles in own.values() for role in roles)
    shared = {**from_file, **dict(_conventional(parts, mentioned, from_file, env)), **env}
    for name in outside_servers(from_file, fields):
        if name not in env and shared[name] == from_file[name]:
            if not all(name in service.env for service in services.values()):
                raise InputError(
                    f"{name} in the .env file names a server outside the test; replace it, as in "
                    f'env={{"{name}": "{{ROLE.url}}"}}'
                )
            del shared[name]
    with as_input_error(InputError, where=MIGRATE):
        referenced(migrations, fields)
    calls = {}
    for role, service in services.items():
        inherited = [value for name, value in shared.items() if name not in service.env]
        called = dict.fromkeys((*own[role], *referenced(inherited, fields)))
        calls[role] = [each for each in called if each != role]
    return Wiring(_layout(parts, calls), shared)


def _validate(parts: Mapping[str, Part]) -> None:
    for role, part in parts.items():
        if not isinstance(part, Service | Dependency):
            raise InputError(
                f"{role} is {part!r}; expected a gong.Service(COMMAND), or a dependency such as "
                "gong.Postgres()"
            )
        if not _ROLE.fullmatch(role) or role in _RESERVED:
            raise InputError(
                f"{role!r} cannot be the name of a role; expected letters, digits and underscores, "
                f"and none of {', '.join(_RESERVED)}"
            )
    if not any(isinstance(part, Service) for part in parts.values()):
        raise InputError("a stack needs at least one service, such as api=gong.Service(COMMAND)")
    if (nodes := sum(part.count for part in parts.values())) > NODES_MAX:
        raise InputError(f"the stack has {nodes} nodes; the maximum is {NODES_MAX}")


def _fields_of(part: Part) -> tuple[str, ...]:
    if isinstance(part, Dependency):
        return (*ADDRESSES, *part.fields)
    return ADDRESSES if part.listens else ()


def _conventional(
    parts: Mapping[str, Part],
    mentioned: Collection[str],
    from_file: Collection[str],
    env: Collection[str],
) -> Iterator[tuple[str, str]]:
    """Yield the usual variable of each dependency that nothing mentions, or that a file sets."""
    dependencies = {role: part for role, part in parts.items() if isinstance(part, Dependency)}
    variables = [part.variable for part in dependencies.values()]
    for role, part in dependencies.items():
        is_free = variables.count(part.variable) == 1 and part.variable not in env
        if is_free and (role not in mentioned or part.variable in from_file):
            yield part.variable, f"{{{role}.url}}"
        elif role not in mentioned:
            raise InputError(
                f"no service gets the address of {role}; write {{{role}.url}} in a command or "
                "in env"
            )


def _layout(parts: Mapping[str, Part], calls: Mapping[str, Sequence[str]]) -> Layout:
    roles, first = {}, 1
    for role, part in parts.items():
        roles[role] = tuple(range(first, first := first + part.count))
    dependencies = [role for role in parts if role not in calls]
    listening = [role for role, part in parts.items() if _fields_of(part)]
    servers = [role for role in listening if role in calls]
    entries = [role for role in servers if not any(role in calls[each] for each in servers)]
    return Layout(
        roles=roles,
        calls=(
            *((caller, role) for caller, called in calls.items() for role in called),
            *((CLIENTS_ROLE, role) for role in entries or servers),
        ),
        stages=tuple(filter(None, (tuple(dependencies), *_stages(calls)))),
        listening=frozenset(listening),
        dependencies=frozenset(dependencies),
        restarted=frozenset(
            role for role, part in parts.items() if isinstance(part, Dependency) or part.restart
        ),
    )


def _stages(calls: Mapping[str, Sequence[str]]) -> Iterator[tuple[str, ...]]:
    """Yield the services after those that they call. In a cycle, the first one defined goes first."""
    waiting = list(calls)
    while waiting:
        ready = [role for role in waiting if not any(each in waiting for each in calls[role])]
        yield (stage := tuple(ready or waiting[:1]))
        waiting = [role for role in waiting if role not in stage]
