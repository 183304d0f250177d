"""Decide what becomes of each service of a Compose file, and collect all that is still needed.

a well-known image                     a dependency
`build`, or a command with its source  a service, or a migration if it runs only once
a console, or an inactive profile      nothing
"""

import re
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Final

from gong.harness.errors import InputError
from gong.harness.stack.compose.containers import Resolved
from gong.harness.stack.compose.files import Project
from gong.harness.stack.compose.images import dependency_for, is_console, is_runtime, kind_of
from gong.harness.stack.dependency import Dependency
from gong.harness.stack.deployment import Deployment, Part
from gong.harness.stack.private_files import WRITTEN
from gong.harness.stack.service import Server, Service
from gong.harness.stack.wiring import MIGRATE, RESERVED

_ONE_SHOT: Final = re.compile(
    r"(?i)(^|[-_.])(migrat(e|ions?|or)|seed(er|s)?|init(db)?|setup|prestart|bootstrap|fixtures"
    r"|create.?buckets?)($|[-_.])"
)
_CLIENT: Final = re.compile(r"\b(psql|createdb|pg_restore|mysql|mariadb|redis-cli|mc) ")


class Translation:
    """The roles and the migrations of a project. Raises InputError.

    `given` replaces, removes or adds roles. The variables in `env` override those of the file.
    """

    def __init__(
        self,
        files: Sequence[Path],
        *,
        given: Mapping[str, Part | None],
        counts: Mapping[str, int],
        profiles: Collection[str],
        env: Mapping[str, str],
        migrations: Sequence[Service] | None,
    ) -> None:
        self._project = project = Project(files, env)
        self._containers, self._env, self._file = project.containers, env, files[0]
        self.deployment = Deployment(protected=[project.directory])
        self.migrations: list[Service] = []
        self._needs: list[str] = []
        self._without_command: list[str] = []
        self._late: set[str] = set()
        """The services that run only after the migrations."""
        spelled = {_keyword(name): name for name in self._containers}
        self._given = {spelled.get(name, name): part for name, part in given.items()}
        self._counts = {spelled.get(name, name): count for name, count in counts.items()}
        self._counts |= {name: 0 for name, part in self._given.items() if part is None}
        for name, part in dict[str, object](given).items():
            if not isinstance(part, Service | Dependency | None):
                raise InputError(
                    f"{name} is {part!r}; expected a gong.Service, a dependency or None"
                )
        if migrations is not None and MIGRATE in self._containers:
            self._counts[MIGRATE] = 0
        if unknown := [name for name in self._counts if name not in self._containers]:
            raise InputError(
                f"{files[0]} has no {unknown[0]}; it has {', '.join(self._containers)}"
            )
        self._translate(self._active(profiles))
        self.deployment.roles |= {
            n: p for n, p in self._given.items() if p and n not in self._containers
        }
        if unset := dict.fromkeys(project.interpolation.unset):
            self.deployment.remarks.append(f"These variables are not set: {', '.join(unset)}.")
        self._refuse_if_incomplete()
        self.migrations += map(self._like_a_service, migrations or ())

    def _like_a_service(self, command: Service) -> Service:
        """Give the user's migration the variables and the directory of the service that it suits."""
        if MIGRATE in self._containers:
            self._resolved[MIGRATE] = Resolved(MIGRATE, self._project)
            model = self._service(MIGRATE, command, None, is_client=False, count=1)
        else:
            services = [each for each in self.deployment.roles.values() if type(each) is Service]
            model = next((each for each in services if each.listens), services[0])
        assert model is not None
        directory = model.directory if command.directory == "." else command.directory
        return replace(command, env={**model.env, **command.env}, directory=directory)

    def _before(self, name: str) -> list[str]:
        container = self._containers[name]
        named = [*container.depends_on, *(link.partition(":")[0] for link in container.links)]
        return [each for each in named if each in self._containers]

    def _all_before(self, name: str) -> list[str]:
        found = self._before(name)
        for each in found:
            found += [other for other in self._before(each) if other not in found]
        return found

    def _count(self, name: str) -> int:
        replicas = (container := self._containers[name]).deploy.replicas
        return self._counts.get(name, container.scale if replicas is None else replicas)

    def _active(self, profiles: Collection[str]) -> list[str]:
        """Return the services that take part, each after those on which it depends."""
        containers = self._containers
        known = sorted({each for container in containers.values() for each in container.profiles})
        if unknown := [each for each in profiles if each not in known]:
            listed = ", ".join(known) or "none"
            raise InputError(f"{self._file} has no profile {unknown[0]}; it has {listed}")
        chosen = {*(profiles or self._project.variables.get("COMPOSE_PROFILES", "").split(","))}
        try:
            order = [*TopologicalSorter({n: self._before(n) for n in containers}).static_order()]
        except CycleError as error:
            cycle = " → ".join(error.args[1])
            raise InputError(f"{self._file}: depends_on has the cycle {cycle}") from error
        active, required = list[str](), {*self._given, *self._counts}
        for name in reversed(order):
            container = containers[name]
            is_enabled = not container.profiles or chosen & {"*", *container.profiles}
            if self._count(name) and (is_enabled or name in required):
                active.insert(0, name)
                needed = [n for n, each in container.depends_on.items() if each.required]
                required.update(n for n in needed if n in containers and containers[n].profiles)
                self._needs += [
                    f"{name} depends on {n}, which the file lacks"
                    for n in needed
                    if n not in containers
                ]
        if known and not active:
            self._needs.append(f"choose `profiles` among {', '.join(known)}")
        return active

    def _translate(self, names: Sequence[str]) -> None:
        self._resolved: dict[str, Resolved] = {}
        for name in names:
            with self._collecting(name):
                resolved = Resolved(name, self._project)
                if name in self._given or not is_console(resolved.image.base):
                    self._resolved[name] = resolved
        for name in self._resolved:
            with self._collecting(name):
                self._add(name)
        if left_out := [name for name in self._containers if name not in self._resolved]:
            self.deployment.remarks.append(f"These services are left out: {', '.join(left_out)}.")

    @contextmanager
    def _collecting(self, name: str) -> Iterator[None]:
        try:
            yield
        except (InputError, ValueError, OSError) as error:
            self._needs.append(f"{name}: {error}")

    def _hosts(self, name: str) -> list[str]:
        own = self._containers[name]
        links = (link.partition(":") for each in self._containers.values() for link in each.links)
        aliases = [alias for target, _, alias in links if target == name]
        aliases += (alias for network in own.networks.values() for alias in network.aliases)
        return [*filter(None, (name, own.hostname, own.container_name, *aliases))]

    def _called_ports(self, name: str) -> list[int]:
        hosts = "|".join(map(re.escape, self._hosts(name)))
        address = re.compile(
            rf"(?:^|//|[@\s,=])(?:{hosts}):(\d{{2,5}})(?![\w@])|http://(?:{hosts})(?:/|$)"
        )
        texts = (t for each in self._resolved.values() for t in (*each.words, *each.env.values()))
        return [int(port or 80) for text in texts for port in address.findall(text)]

    def _runs_once(self, name: str) -> bool:
        conditions = (each.depends_on.get(name) for each in self._containers.values())
        if any(each and each.condition == "service_completed_successfully" for each in conditions):
            return True
        own, words = self._containers[name], self._resolved[name].words
        if own.ports or own.expose or own.restart in {"always", "unless-stopped"}:
            return False
        return bool(_ONE_SHOT.search(name)) or words[-1:] in (["migrate"], ["db:migrate"])

    def _add(self, name: str) -> None:
        deployment, resolved, part = self.deployment, self._resolved[name], self._given.get(name)
        role = _role_of(name)
        kind, port = kind_of(resolved.image.base), resolved.main_port(self._called_ports(name))
        is_client = self._runs_once(name) and _CLIENT.search(" ".join(resolved.words))
        if not isinstance(part, Dependency):
            self._needs += resolved.needs
        if part is None and kind and not is_client:
            part, ignored = dependency_for(kind, resolved.image, resolved.env_with_secrets())
            if ignored:
                deployment.remarks.append(f"gong ignores {', '.join(ignored)} of {name}.")
        elif isinstance(part, Service | None):
            if (
                part := self._service(
                    name, part, port, is_client=bool(is_client), count=self._count(name)
                )
            ) is None:
                return
            if self._runs_once(name) and not isinstance(part, Server):
                self._add_one_shot(name, part)
                return
            if not isinstance(part, Server):
                self._late.add(name)
        deployment.roles[role], deployment.hosts[role] = part, self._hosts(name)
        deployment.images[role] = resolved.image.base
        if port and (part.listens if isinstance(part, Service) else not kind):
            deployment.ports[role] = port
        deployment.published |= {at: (role, own) for at, own in resolved.published().items()}
        before = map(_role_of, self._all_before(name))
        deployment.depends_on[role] = [each for each in before if each in deployment.roles]

    def _add_one_shot(self, name: str, command: Service) -> None:
        is_late = not self._late.isdisjoint(self._all_before(name))
        (self.deployment.late_commands if is_late else self.migrations).append(command)
        when = "after the services have started" if is_late else "as a migration"
        self.deployment.remarks.append(f"{name} runs once, {when}.")

    def _service(
        self, name: str, given: Service | None, port: int | None, *, is_client: bool, count: int
    ) -> Service | None:
        """Return a service with the file's settings, or None if its command is unknown."""
        deployment, resolved = self.deployment, self._resolved[name]
        directory = resolved.source or self._project.directory
        env = {key: value for key, value in resolved.local_env().items() if key not in self._env}
        deployment.secrets |= resolved.secrets
        deployment.volumes += resolved.volumes
        written = (directory, resolved.context or directory, *resolved.volumes)
        deployment.protected += [each for each in written if not each.is_relative_to(WRITTEN)]
        checked, health = resolved.health()
        if given is None:
            has_code = resolved.source or is_runtime(resolved.image.base) or is_client
            if not (has_code and resolved.words) or resolved.words[0].startswith("-"):
                command = resolved.words and f", which runs `{shlex.join(resolved.words):.60}`"
                what = resolved.why_no_image or resolved.image.base or "no image"
                self._without_command.append(" ".join(f"{name} ({what}{command or ''})".split()))
                return None
            words, missing = resolved.local_command(directory)
            if missing:
                deployment.missing.append(
                    f"{name} runs {missing}, which is missing: install or build it, or pass "
                    f"{_keyword(name)}=gong.Service(COMMAND)"
                )
            given = Service(words, port=port or False, health=health if checked == port else None)
        deployment.scripts += resolved.scripts()
        return replace(
            given,
            env={**env, **given.env},
            count=given.count if given.count > 1 else count,
            port=port if given.port is None and not given.takes_port else given.port,
            directory=str(directory) if given.directory == "." else given.directory,
        )

    def _refuse_if_incomplete(self) -> None:
        needs, parts = self._needs, self.deployment.roles.values()
        if required := dict.fromkeys(self._project.interpolation.required):
            needs.append(f"set {', '.join(required)} in .env, in the environment or in `env`")
        if self._without_command:
            needs.append(
                "gong runs no containers, and has no command for "
                f"{', '.join(self._without_command)}"
                ": for each, pass NAME=gong.Service(COMMAND), NAME=gong.Server(COMMAND) for a "
                "dependency, or NAME=None to leave it out"
            )
        elif not needs and not any(type(part) is Service for part in parts):
            needs.append("it has only dependencies, so add api=gong.Service(COMMAND, port=8000)")
        if needs:
            absent = (part.adapter({}).missing() for part in parts if isinstance(part, Dependency))
            every = dict.fromkeys(filter(None, (*needs, *self.deployment.missing, *absent)))
            numbered = "; ".join(f"({number}) {each}" for number, each in enumerate(every, start=1))
            raise InputError(f"{self._file} needs more before gong can run it: {numbered}")


def _keyword(name: str) -> str:
    return re.sub(r"\W", "_", name)


def _role_of(name: str) -> str:
    is_free = name not in RESERVED and name[0].isalpha()
    return ("" if is_free else "service_") + name.replace(".", "_")
