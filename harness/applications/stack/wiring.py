"""Derive the links, the start order and the environments of a stack from its references."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from gong.harness.applications.stack.addresses import Addresses, addresses_of
from gong.harness.applications.stack.dependency import Dependency
from gong.harness.applications.stack.deployment import Deployment, Job, Part
from gong.harness.applications.stack.procfile import outside_servers
from gong.harness.applications.stack.references import ADDRESSES, OWN, referenced
from gong.harness.applications.stack.service import Server, Service
from gong.harness.cluster.roles import CLIENTS_ROLE, MIGRATE, Layout
from gong.harness.errors import InputError, as_input_error

NODES_MAX: Final = 30
_ROLE: Final = re.compile(r"[A-Za-z]\w{0,39}", re.ASCII)
"""A hyphen would be ambiguous in the name of a link."""
RESERVED: Final = (CLIENTS_ROLE, MIGRATE, *OWN)


@dataclass(frozen=True, slots=True)
class Wiring:
    """How the roles of a stack are connected."""

    layout: Layout
    shared: Mapping[str, str]
    """The environment variables of all services and migrations, with their placeholders."""
    addresses: Addresses
    first_service: int
    """The node that starts first after the dependencies."""
    first_migrated: int
    """The node that starts first after the migrations."""
    jobs: Mapping[int | None, Sequence[Job]]
    """The jobs that run before each node starts. Those of None run when all have started."""

    def starts_after_migrations(self, node: int) -> bool:
        """Return whether a node starts later than `first_migrated`."""
        order = [number for stage in self.layout.stages for number in self.layout.nodes_in(stage)]
        return order.index(node) > order.index(self.first_migrated)


def wire(
    parts: Mapping[str, Part],
    *,
    env: Mapping[str, str],
    from_file: Mapping[str, str],
    jobs: Sequence[Job],
    deployment: Deployment,
) -> Wiring:
    """Connect the roles. `from_file` has the variables of a `.env` file. Raises InputError."""
    _validate(parts, deployment)
    services = {role: part for role, part in parts.items() if isinstance(part, Service)}
    fields = {role: _fields_of(part) for role, part in {**parts, **deployment.like}.items()}
    addresses = addresses_of(parts, deployment)

    def called_by(where: str, texts: Sequence[tuple[str, str]]) -> list[str]:
        with as_input_error(InputError, where=where):
            roles = referenced([text for text, _ in texts], fields)
        return roles + [
            role for each in texts for role in addresses.called_in(*each) if fields[role]
        ]

    own = {role: called_by(role, service.texts) for role, service in services.items()}
    mentioned = called_by("env", _texts(env.items())) + referenced(from_file.values(), fields)
    mentioned += (role for roles in own.values() for role in roles)
    # The application finds these by itself, so nothing needs to mention them.
    fixed = [role for role, part in parts.items() if deployment.roles or part.needs_own_network]
    usual = _conventional(parts, [*mentioned, *fixed], from_file, env)
    shared = {**from_file, **dict(usual), **env}
    for name in outside_servers(from_file, fields):
        if (
            name not in env
            and shared[name] == from_file[name]
            and not addresses.named_in(shared[name])
        ):
            if not all(name in service.env for service in services.values()):
                raise InputError(
                    f"{name} in the .env file names a server outside the test; replace it, as in "
                    f'env={{"{name}": "{{ROLE.url}}"}}'
                )
            del shared[name]
    trusted = [role for role, part in parts.items() if isinstance(part, Dependency | Server)]
    calls = {}
    for role, service in services.items():
        inherited = [each for each in shared.items() if each[0] not in service.env]
        called = [*own[role], *called_by("env", _texts(inherited) if role not in trusted else [])]
        called += (each for each in _probably_called(role, deployment) if fields[each])
        calls[role] = [each for each in dict.fromkeys(called) if each != role]
    used = {role for called in calls.values() for role in called}
    for role in (each for each in calls if each not in trusted):
        calls[role] += (each for each in trusted if each in fixed and each not in used)
    # A service that a migration names is a server, unless it may itself need the migrated data.
    named = called_by(MIGRATE, [t for job in jobs if not job.is_late for t in job.command.texts])
    of_services = {each for role in calls if role not in trusted for each in calls[role]}
    early = [
        r
        for r in calls
        if r in named and r in of_services and not (calls[r] or r in trusted or deployment.roles)
    ]
    groups = _groups(calls, trusted, early, deployment)
    layout = _layout(parts, calls, groups, deployment, learns_links=bool(fixed))
    first, migrated = (layout.roles[each[0][0]][0] for each in (groups[1] or groups[2], groups[2]))
    return Wiring(layout, shared, addresses, first, migrated, _schedule(jobs, layout, migrated))


def _probably_called(role: str, deployment: Deployment) -> Sequence[str]:
    """Return the roles on which one depends. An image may be a proxy, which calls only the nearest."""
    needed = deployment.depends_on.get(role, ())
    if role not in deployment.with_image:
        return needed
    indirect = {each for other in needed for each in deployment.depends_on[other]}
    return [each for each in needed if each not in indirect]


def _groups(
    calls: Mapping[str, Sequence[str]],
    trusted: Sequence[str],
    early: Sequence[str],
    deployment: Deployment,
) -> list[list[tuple[str, ...]]]:
    """Return the stages of the dependencies, of the services that migrations call, and of the rest."""
    with_image = deployment.with_image
    needed = {
        each for role in with_image if role in trusted for each in deployment.depends_on[role]
    }
    first = [*trusted, *(role for role in calls if role in needed and role not in trusted)]
    late = [role for role in calls if role not in (*first, *early)]
    if not late:
        first, late = [], first
    # Containers start as `depends_on` says, because they often become healthy only together.
    order = {role: called for role, called in calls.items() if role not in with_image}
    return [[*_stages(roles, order, deployment.depends_on)] for roles in (first, early, late)]


def _schedule(
    jobs: Sequence[Job], layout: Layout, first_migrated: int
) -> dict[int | None, list[Job]]:
    """Run each job before the first stage that waits for it."""
    schedule: dict[int | None, list[Job]] = {}
    for job in jobs:
        waiting = {*job.before} if job.is_late else {*job.before, layout.role_of(first_migrated)}
        due = (layout.nodes_in(stage)[0] for stage in layout.stages if waiting & {*stage})
        schedule.setdefault(next(due, None), []).append(job)
    return schedule


def _awaited_after(
    groups: Sequence[Sequence[tuple[str, ...]]], deployment: Deployment
) -> Iterator[tuple[str, int]]:
    """Yield each role with an image, and the last stage that can start before the role is healthy."""
    stages, end = [stage for group in groups for stage in group], 0
    for group in groups:
        end += len(group)
        for role in (role for stage in group for role in stage if role in deployment.with_image):
            waiting = {each for each, awaited in deployment.awaits.items() if role in awaited}
            yield role, min([end, *(n for n, stage in enumerate(stages) if waiting & {*stage})]) - 1


def _texts(variables: Iterable[tuple[str, str]]) -> list[tuple[str, str]]:
    return [(value, name) for name, value in variables]


def _validate(parts: Mapping[str, Part], deployment: Deployment) -> None:
    for role, part in parts.items():
        if not isinstance(part, Service | Dependency):
            raise InputError(
                f"{role} is {part!r}; expected a gong.Service(COMMAND), or a dependency such as "
                "gong.Postgres()"
            )
        if isinstance(part, Server) and not part.listens:
            raise InputError(
                f"{role}: a server must listen; write {{port}} in its command, or pass `port`"
            )
        if not (_ROLE.fullmatch(role) or role in deployment.hosts) or role in RESERVED:
            raise InputError(
                f"{role!r} cannot be the name of a role; expected letters, digits and underscores, "
                f"and none of {', '.join(RESERVED)}"
            )
    is_all_trusted = all(isinstance(part, Dependency | Server) for part in parts.values())
    if is_all_trusted and not deployment.with_image:
        raise InputError("a stack needs at least one service, such as api=gong.Service(COMMAND)")
    if (nodes := sum(part.count for part in parts.values())) > NODES_MAX:
        raise InputError(f"the stack has {nodes} nodes; the maximum is {NODES_MAX}")


def _fields_of(part: Part) -> tuple[str, ...]:
    if isinstance(part, Dependency):
        return (*ADDRESSES, *part.fields)
    further = (f"{name}_{field}" for name in part.ports for field in ("address", "port"))
    return (*ADDRESSES, *further) if part.listens else ()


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
        is_free = variables.count(part.variable) == 1 and part.variable not in ("", *env)
        if is_free and (role not in mentioned or part.variable in from_file):
            yield part.variable, f"{{{role}.url}}"
        elif role not in mentioned and part.variable:
            raise InputError(
                f"no service gets the address of {role}; write {{{role}.url}} in a command or "
                "in env"
            )


def _layout(
    parts: Mapping[str, Part],
    calls: Mapping[str, Sequence[str]],
    groups: Sequence[Sequence[tuple[str, ...]]],
    deployment: Deployment,
    *,
    learns_links: bool,
) -> Layout:
    """`groups` has the stages of the dependencies, and then those of the services."""
    roles, first = {}, 1
    for role, part in parts.items():
        roles[role] = tuple(range(first, first := first + part.count))
    # A file with only well-known images tests those servers themselves.
    trusted = {role for stage in groups[0] for role in stage}
    dependencies = [r for r in parts if r in trusted and isinstance(parts[r], Dependency | Server)]
    listening = [role for role, part in parts.items() if _fields_of(part)]
    servers = [role for role in listening if role not in dependencies]
    entries = [role for role in servers if not any(role in calls[each] for each in servers)]
    return Layout(
        roles=roles,
        calls=(
            *((caller, role) for caller, called in calls.items() for role in called),
            *((CLIENTS_ROLE, role) for role in entries or servers),
        ),
        stages=tuple(stage for group in groups for stage in group),
        learns_links=learns_links,
        listening=frozenset(listening),
        dependencies=frozenset(dependencies),
        restarted=frozenset(
            role for role, part in parts.items() if isinstance(part, Dependency) or part.restart
        ),
        finishing=frozenset(deployment.finishing),
        restart_limits=deployment.restart_limits,
        awaited_after=dict(_awaited_after(groups, deployment)),
    )


def _stages(
    roles: Sequence[str], calls: Mapping[str, Sequence[str]], after: Mapping[str, Sequence[str]]
) -> Iterator[tuple[str, ...]]:
    """Yield the roles after those that they call. In a cycle, the first one defined goes first."""
    waiting = list(roles)
    while waiting:
        allowed = [role for role in waiting if {*waiting}.isdisjoint(after.get(role, ()))]
        ready = [role for role in allowed if {*waiting}.isdisjoint(calls.get(role, ()))]
        yield (stage := tuple(ready or allowed[:1]))
        waiting = [role for role in waiting if role not in stage]
