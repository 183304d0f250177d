"""Decide what becomes of each service of a Compose file, and collect all that is still needed.

With images, each service is a container of its own image. Otherwise:

a well-known image                     a dependency
`build`, or a command with its source  a container with the files of this machine
a proxy                                nothing

A container is a role, or a job if it runs only once. Inactive profiles are left out, and so are
consoles that no other service names.
"""

import re
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.compose.containers import Resolved, build_of
from gong.harness.applications.stack.compose.dockerfile import Stage
from gong.harness.applications.stack.compose.files import Files, Project
from gong.harness.applications.stack.compose.images import (
    dependency_for,
    is_console,
    is_proxy,
    is_runtime,
    kind_of,
    starts_server,
)
from gong.harness.applications.stack.compose.keys import OWN_IPC, ignored_in_sections, ignored_keys
from gong.harness.applications.stack.compose.model import duration_s, size_bytes
from gong.harness.applications.stack.compose.mounts import Mounting
from gong.harness.applications.stack.compose.networks import attachment_of, subnets_of
from gong.harness.applications.stack.dependency import Dependency
from gong.harness.applications.stack.deployment import Deployment, Job, Part
from gong.harness.applications.stack.references import FromFile, from_compose
from gong.harness.applications.stack.service import Server, Service, require_port
from gong.harness.applications.stack.stand_ins.mail import Mail
from gong.harness.applications.stack.wiring import RESERVED
from gong.harness.cluster.roles import MIGRATE
from gong.harness.containers.container import Container
from gong.harness.containers.images import Image, ImageSource, Wanted, find_images
from gong.harness.errors import InputError
from gong.harness.formatting.secret_values import masking_errors

_ONE_SHOT: Final = re.compile(
    r"(?i)(^|[-_.])(migrat(e|ions?|or)|seed(er|s)?|init(db)?|setup|prestart|bootstrap|fixtures"
    r"|create.?buckets?)($|[-_.])"
)
_CLIENT: Final = re.compile(r"\b(psql|createdb|pg_restore|mysql|mariadb|redis-cli|mc) ")
_STAYS: Final = re.compile(r"\bsleep inf|\btail -[fF] ")
"""A service that prepares something often keeps running in this way."""
_COMPLETED: Final = "service_completed_successfully"
_OF_TESTS: Final = re.compile(r"(?i)e2e|test")
_POLICIES: Final = {"none": "no", "any": "always", "unless-stopped": "always"}
"""Other names of the restart policies "no" and "always"."""


class Translation:
    """The roles and the jobs of a project. Raises InputError.

    `given` replaces, removes or adds roles. The variables in `env` override those of the file.
    The directories of given services are relative to `directory`. With `has_peers`, no service is
    taken for a trusted server, a console or a migration because of its name or its image. `kinds`
    does the same for single services, and `ports` replaces the inference of their main ports.
    """

    def __init__(
        self,
        files: Files,
        *,
        given: Mapping[str, Part | None],
        counts: Mapping[str, int],
        ports: Mapping[str, int | None],
        kinds: Mapping[str, str],
        profiles: Collection[str],
        env: Mapping[str, str],
        migrations: Sequence[Service] | None,
        directory: Path,
        images: ImageSource | None,
        has_peers: bool = False,
    ) -> None:
        self._has_peers = has_peers
        self._project = project = Project(files, env)
        self._containers, self._env, self._file = project.containers, env, files.merged[0]
        self._files, self._directory, self._images = files.merged, directory, images
        self.deployment = Deployment(variables=project.variables, subnets=subnets_of(project))
        for owner, keys in ignored_in_sections(project):
            self.deployment.ignored += keys
            self.deployment.remarks.append(f"gong cannot honour {', '.join(keys)} of {owner}.")
        self._resolved: dict[str, Resolved] = {}
        self._mounting = Mounting(project, self.deployment, self._resolved, env)
        self._mounting.protect([project.directory])
        self._needs: list[str] = []
        self._without_command: list[str] = []
        self._late: set[str] = set()
        """The services that run only after the migrations."""
        self._given, self._counts = self._by_service(given), self._by_service(counts)
        self._ports, self._kinds = self._by_service(ports), self._by_service(kinds)
        self._counts |= {name: 0 for name, part in self._given.items() if part is None}
        if migrations is not None and MIGRATE in self._containers:
            self._counts[MIGRATE] = 0
        self._validate()
        with masking_errors(project.variables.items()):
            self._translate(self._active(profiles))
            self._refuse_if_incomplete()
            self._add_jobs_of_test(migrations or ())
        if unset := dict.fromkeys(project.interpolation.unset):
            self.deployment.remarks.append(f"These variables are not set: {', '.join(unset)}.")

    def _by_service[Value](self, arguments: Mapping[str, Value]) -> dict[str, Value]:
        """Accept the names of keyword arguments and of roles as those of services."""
        spelled = {to(name): name for to in (_role_of, _keyword, str) for name in self._containers}
        return {spelled.get(name, name): value for name, value in arguments.items()}

    def _validate(self) -> None:
        for name, part in dict[str, object](self._given).items():
            if not isinstance(part, Service | Dependency | None):
                raise InputError(
                    f"{name} is {part!r}; expected a gong.Service, a dependency or None"
                )
        for name in (*self._counts, *self._ports, *self._kinds):
            if name not in self._containers:
                raise InputError(
                    f"{self._file} has no {name}; it has {', '.join(self._containers)}"
                )
        for port in self._ports.values():
            if port is not None:
                require_port(port)
        for name, kind in self._kinds.items():
            if kind not in ("service", "job"):
                raise InputError(f'kinds has {kind!r} for {name}; expected "service" or "job"')

    def _add_jobs_of_test(self, migrations: Sequence[Service]) -> None:
        deployment = self.deployment
        deployment.jobs += map(self._migration, migrations)
        if any(isinstance(part, Dependency) and part.init for part in deployment.roles.values()):
            deployment.spare = "gong.init"
            deployment.containers[deployment.spare] = self._on_machine(Service("true"))

    def _add_further(self, role: str, part: Part) -> None:
        self.deployment.roles[role] = part
        if isinstance(part, Service):
            self.deployment.containers[role] = self._on_machine(part)

    def _on_machine(self, command: Service) -> Container:
        return self._mounting.on_machine(command, (self._directory / command.directory).resolve())

    def _migration(self, command: Service) -> Job:
        """Give the user's migration the variables and the container of the service that it suits."""
        deployment = self.deployment
        if MIGRATE in self._containers:
            if MIGRATE not in self._resolved:
                image = self._find_images([MIGRATE]).get(MIGRATE)
                self._resolved[MIGRATE] = Resolved(MIGRATE, self._project, image)
            name, resolved = MIGRATE, self._resolved[MIGRATE]
            env: Mapping[str, object] = self._variables(resolved, command)
            deployment.containers[name] = self._container(resolved, command, is_own=False)
        else:
            services = {r: each for r, each in deployment.roles.items() if type(each) is Service}
            name = next((role for role in services if services[role].listens), None) or next(
                iter(services or deployment.containers)
            )
            env = services[name].env if name in services else {}
        if command.directory != ".":
            name = f"{MIGRATE}.{len(deployment.containers)}"
            deployment.containers[name] = self._on_machine(command)
        return Job(replace(command, env={**env, **command.env}), container=name)

    def _before(self, name: str) -> list[str]:
        container = self._containers[name]
        others = (*container.links, *container.volumes_from)
        named = [*container.depends_on, *(each.partition(":")[0] for each in others)]
        named.append(container.network_mode.partition("service:")[2])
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

    def _translate(self, active: Sequence[str]) -> None:
        names = [
            n
            for n in active
            if self._is_built(n) or not self._is_unneeded(n, self._containers[n].image)
        ]
        for name in names if self._images else ():  # the list grows
            names += (each for each in active if each not in names and self._names(name, each))
        names.sort(key=active.index)
        images = self._find_images(names)
        for name in names:
            with self._collecting(name):
                resolved = Resolved(name, self._project, images.get(name))
                if resolved.image or not self._is_unneeded(name, resolved.stage.base):
                    self._resolved[name] = resolved
        for name in self._resolved:
            with self._collecting(name):
                self._add(name)
        for name, part in self._given.items():
            if part and name not in self._containers:
                self._add_further(name, part)
        self.deployment.left_out = [name for name in active if name not in self._resolved]
        if left_out := [name for name in self._containers if name not in self._resolved]:
            self.deployment.remarks.append(f"These services are left out: {', '.join(left_out)}.")

    def _is_unneeded(self, name: str, image: str) -> bool:
        """Return whether a service is a console, or a proxy that cannot run without its image."""
        if name in self._given or name in self._kinds:
            return False
        if self._images and (self._has_peers or name in self._counts):
            return False
        # A worker may be built on a console's image, such as that of a browser.
        is_tool = not self._is_built(name) or is_console(name) or bool(_OF_TESTS.search(name))
        return (is_console(image) and is_tool) or (not self._images and is_proxy(image))

    def _is_built(self, name: str) -> bool:
        """Return whether the image is the project's own, so that its name says nothing."""
        return build_of(name, self._project) is not None

    def _names(self, name: str, other: str) -> bool:
        """Return whether a service depends on another, or has its host name in a setting."""
        own = self._containers[name]
        values = filter(None, self._project.environment_of(own).values())
        texts = (*values, *(own.entrypoint or ()), *(own.command or ()))
        words = {word for text in texts for word in re.findall(r"[\w.-]+", text)}
        return other in self._before(name) or not words.isdisjoint(self._hosts(other))

    def _kind_of(self, name: str, image: str) -> type[Dependency] | None:
        return None if self._has_peers or name in self._kinds else kind_of(image)

    def _find_images(self, names: Sequence[str]) -> dict[str, Image]:
        """Return the image of each service that runs in one. gong's stand-in receives the mail."""
        if not self._images:
            return {}
        wanted = {
            name: self._wanted(name)
            for name in names
            if name not in self._given
            and (
                self._is_built(name)
                or self._kind_of(name, self._containers[name].image) is not Mail
            )
        }
        found = find_images(wanted.values(), self._images)
        return {name: found[each.name] for name, each in wanted.items()}

    def _wanted(self, name: str) -> Wanted:
        container, project = self._containers[name], self._project
        if (build := build_of(name, project)) is None:
            if not container.image:
                raise InputError(
                    f"{self._file}: the service {name} has neither `image` nor `build`"
                )
            return Wanted(container.image)
        files = [word for file in self._files for word in ("-f", str(file))]
        builder = next(n for n, each in self._containers.items() if each.build is build)
        return Wanted(
            container.image or f"{project.name}-{name}",
            command=shlex.join(["compose", *files, "build", builder]),
            sources=(Path(build.context, build.dockerfile), Path(build.context)),
            aliases=() if container.image else (f"{project.name}_{name}",),
        )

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

    def _is_awaited(self, name: str, condition: str) -> bool:
        conditions = (each.depends_on.get(name) for each in self._containers.values())
        return any(each and each.condition == condition for each in conditions)

    def _likely_ports(self, name: str) -> Sequence[int | None]:
        if name in self._ports:
            return [self._ports[name]]
        return self._resolved[name].likely_ports(self._called_ports(name)) or [None]

    def _note_guesses(self, name: str, part: Part | None) -> None:
        """Note what gong has inferred, unless the test or the file has left no doubt."""
        guesses = self.deployment.guesses
        if part is None:  # it is a job
            if name not in self._kinds and not self._is_awaited(name, _COMPLETED):
                guesses.append(f"that {name} runs only once")
        elif isinstance(part, Service) and name not in self._given:
            if isinstance(part, Server):
                guesses.append(f"that {name} is a trusted server")
            elif self._likely_ports(name)[1:]:
                guesses.append(f"the port {part.port} of {name}")

    def _runs_once(self, name: str) -> bool:
        """Return whether the service is a job, which the test or a `depends_on` may declare.

        Otherwise gong guesses that from a name such as `migrate`, if nothing suggests a server.
        """
        if name in self._kinds:
            return self._kinds[name] == "job"
        if self._is_awaited(name, _COMPLETED):
            return True
        if self._ports.get(name):
            return False
        own, words = self._containers[name], self._resolved[name].words
        if self._has_peers or own.ports or own.expose or self._restart_policy(name) == "always":
            return False
        if self._resolved[name].image and (own.healthcheck.test or self._called_ports(name)):
            return False  # such as the seed node of a cluster
        if _STAYS.search(" ".join(words)):
            return False
        return bool(_ONE_SHOT.search(name)) or words[-1:] in (["migrate"], ["db:migrate"])

    def _restart_policy(self, name: str) -> str:
        """Return "no", "on-failure" or "always", or "" if the file does not say."""
        own = self._containers[name]
        policy = own.deploy.restart_policy.condition if own.deploy.restart_policy else own.restart
        policy = _POLICIES.get(policy, policy.partition(":")[0])
        if policy not in {"", "no", "on-failure", "always"}:
            raise InputError(
                f"restart is {policy!r:.40}; expected no, on-failure, always or unless-stopped"
            )
        return policy

    def _restart_limit(self, name: str) -> int:
        """Return how often the service may be restarted, or 0 if there is no limit."""
        own = self._containers[name]
        if own.deploy.restart_policy:
            return own.deploy.restart_policy.max_attempts
        if not (limit := own.restart.partition(":")[2] or "0").isdecimal():
            raise InputError(f"restart is {own.restart!r:.40}; expected one such as on-failure:3")
        return int(limit)

    def _add(self, name: str) -> None:
        deployment, resolved, part = self.deployment, self._resolved[name], self._given.get(name)
        role, runs_once = _role_of(name), self._runs_once(name)
        kind = self._kind_of(name, resolved.stage.base)
        port = self._likely_ports(name)[0]
        is_client = runs_once and bool(_CLIENT.search(" ".join(resolved.words)))
        if not isinstance(part, Dependency):
            self._needs += resolved.needs
        if part is None and kind and not is_client and not resolved.image:
            env = {key: self._as_written(each) for key, each in resolved.env_with_secrets().items()}
            part, ignored = dependency_for(kind, resolved.stage, env)
            deployment.ignored += ignored
            if ignored:
                deployment.remarks.append(f"gong ignores {', '.join(ignored)} of {name}.")
        elif isinstance(part, Service | None):
            is_own = part is None
            if resolved.image:
                part = self._in_image(name, port, None if runs_once else kind)
            elif (part := part or self._from_source(name, port, is_client=is_client)) is None:
                return
            part = self._with_settings(name, part, port, is_own=is_own)
            deployment.containers[role] = self._container(resolved, part, is_own=is_own)
            if runs_once and not isinstance(part, Server):
                self._add_job(name, part)
                self._note_guesses(name, None)
                return
            if not isinstance(part, Server):
                self._late.add(name)
        deployment.roles[role], deployment.hosts[role] = part, self._hosts(name)
        self._note_guesses(name, part)
        if not resolved.container.container_name:
            deployment.numbered[role] = f"{self._project.name}-{name}-"
        if not resolved.image:
            deployment.images[role] = resolved.stage.base
            if port and (part.listens if isinstance(part, Service) else not kind):
                deployment.ports[role] = port
        self._attach(name, is_container=role in deployment.containers and name not in self._given)
        deployment.published |= {at: (role, own) for at, own in resolved.published().items()}
        before = map(_role_of, self._all_before(name))
        deployment.depends_on[role] = [each for each in before if each in deployment.roles]
        deployment.awaits[role] = [*map(_role_of, self._awaited_by(name))]

    def _attach(self, name: str, *, is_container: bool) -> None:
        """Give a role its networks. A command of the test may bind localhost, so it stays outside."""
        attachments = self.deployment.attachments
        if (attachment := attachment_of(name, self._project)) is None:
            return
        if attachment.shares:
            other = attachments.get(shares := _role_of(attachment.shares))
            if not (is_container and other and other.is_container):
                return
            attachment = replace(attachment, shares=other.shares or shares)
        attachments[_role_of(name)] = replace(
            attachment, is_container=is_container, shares_localhost=not self._resolved[name].image
        )

    def _awaited_by(self, name: str) -> Iterator[str]:
        """Yield the services that must be healthy before one starts, or before its jobs do."""
        for other, each in self._containers[name].depends_on.items():
            if each.condition == "service_healthy":
                yield other
        for other in self._all_before(name):
            if other in self._resolved and self._runs_once(other):
                yield from self._all_before(other)

    def _add_job(self, name: str, command: Service) -> None:
        is_late = not self._late.isdisjoint(self._all_before(name))
        waiting = [_role_of(each) for each in self._resolved if name in self._all_before(each)]
        job = Job(command, container=_role_of(name), before=waiting, is_late=is_late)
        self.deployment.jobs.append(replace(job, service=name) if self._images else job)
        when = "after the services that it needs have started" if is_late else "as a migration"
        self.deployment.remarks.append(f"{name} runs once, {when}.")

    def _in_image(self, name: str, port: int | None, kind: type[Dependency] | None) -> Service:
        """Return the command of a service with an image. A well-known server is trusted."""
        resolved = self._resolved[name]
        own, words = resolved.container, [*map(self._as_written, resolved.words)]
        if not words:
            raise InputError("neither the file nor the image has a command")
        replaced = own.command if own.entrypoint is None else words
        if kind is None or kind is Mail or (replaced and not starts_server(replaced)):
            others = {str(each): each for each in resolved.declared_ports() if each != port}
            return Service(words, port=port or False, ports=others)
        env = resolved.env_with_secrets()
        try:
            like, _ = dependency_for(kind, resolved.stage, env)
        except (
            InputError,
            ValueError,
            OSError,
        ):  # only the real server must understand its command
            like, _ = dependency_for(kind, Stage(resolved.stage.base), env)
        self.deployment.like[_role_of(name)] = like
        assert resolved.image is not None
        known = [*resolved.declared_ports(), *(n for n, _ in resolved.image.config.exposed_ports)]
        usual = [*like.fixed_ports]
        likely = next(
            (each for each in usual if each in known or len(usual) == 1), port or usual[0]
        )
        port = self._ports.get(name) or likely
        others = {str(each): each for each in resolved.declared_ports() if each != port}
        return Server(words, port=port, ports=others)

    def _from_source(self, name: str, port: int | None, *, is_client: bool) -> Service | None:
        """Return the file's command for this machine, or None if it is unknown."""
        resolved = self._resolved[name]
        has_code = resolved.source or is_runtime(resolved.stage.base) or is_client
        if not (has_code and resolved.words) or resolved.words[0].startswith("-"):
            command = resolved.words and f", which runs `{shlex.join(resolved.words):.60}`"
            what = resolved.why_no_stage or resolved.stage.base or "no image"
            self._without_command.append(" ".join(f"{name} ({what}{command or ''})".split()))
            return None
        words, missing = resolved.local_command(resolved.source or self._project.directory)
        if missing:
            self.deployment.missing.append(
                f"{name} runs {missing}, which is missing: install or build it, or pass "
                f"{_keyword(name)}=gong.Service(COMMAND)"
            )
        checked, health = resolved.health()
        command = [*map(self._as_written, words)]
        return Service(command, port=port or False, health=health if checked == port else None)

    def _with_settings(
        self, name: str, given: Service, port: int | None, *, is_own: bool
    ) -> Service:
        """Add what the file says about a service, unless the test has said otherwise."""
        resolved, policy = self._resolved[name], self._restart_policy(name)
        if self._has_peers:  # test templates have no process manager but the one in their file
            policy = policy or "no"
        own = resolved.container
        if is_own and (policy in {"no", "on-failure"} or (resolved.image and not policy)):
            self.deployment.finishing.append(_role_of(name))
        if is_own and (limit := self._restart_limit(name)) and not self._runs_once(name):
            self.deployment.restart_limits[_role_of(name)] = limit
        if given.stop_signal == Service.stop_signal:
            given = replace(given, stop_signal=own.stop_signal or resolved.stage.stop_signal)
        if given.stop_grace_s == Service.stop_grace_s:
            given = replace(
                given, stop_grace_s=duration_s(own.stop_grace_period, given.stop_grace_s)
            )
        return replace(
            given,
            env=self._variables(resolved, given),
            count=given.count if given.count > 1 else self._count(name),
            port=port if given.port is None and not given.takes_port else given.port,
            restart=given.restart and not (is_own and policy == "no"),
        )

    def _variables(self, resolved: Resolved, given: Service) -> dict[str, object]:
        overridden = () if isinstance(given, Server) else self._env  # a server does not get `env`
        own = {
            key: self._as_written(value)
            for key, value in resolved.env.items()
            if key not in overridden
        }
        return {**own, **given.env}

    def _as_written(self, text: str) -> FromFile:
        used = self._project.interpolation.used
        return from_compose(text, (value for name, value in self._env.items() if name in used))

    def _container(self, resolved: Resolved, command: Service, *, is_own: bool) -> Container:
        name, deployment = resolved.name, self.deployment
        ignored = ignored_keys(name, self._project, has_image=bool(resolved.image))
        check = resolved.container.healthcheck
        if check.test and not (check.disable or resolved.image or resolved.health()[0]):
            ignored.append("healthcheck")
        deployment.ignored += ignored
        if ignored:
            deployment.remarks.append(f"gong cannot honour {', '.join(ignored)} of {name}.")
        if resolved.image:
            container = self._mounting.in_image(resolved, is_trusted=isinstance(command, Server))
        else:
            directory = (self._directory / command.directory).resolve()
            container = self._mounting.from_source(
                resolved, command, None if command.directory == "." else directory, is_own=is_own
            )
        own = resolved.container
        has_own_ipc = own.ipc in OWN_IPC
        usual = container.shared_memory_bytes if has_own_ipc else 0
        is_shared = any(each.ipc == f"service:{name}" for each in self._containers.values())
        return replace(
            container,
            must_be_healthy=self._is_awaited(name, "service_healthy"),
            has_init=own.init or resolved.has_lost_init,
            has_open_input=own.stdin_open,
            shared_memory_bytes=size_bytes(own.shm_size or "0") or usual,
            has_own_ipc=has_own_ipc and not is_shared,
        )

    def _refuse_if_incomplete(self) -> None:
        needs, parts = self._needs, self.deployment.roles.values()
        if required := dict.fromkeys(self._project.interpolation.required):
            needs.append(f"set {', '.join(required)} in .env, in the environment or in `env`")
        if self._without_command:
            needs.append(
                f"gong has no command for {', '.join(self._without_command)}: pass images=True to "
                "run the images, or for each pass NAME=gong.Service(COMMAND), "
                "NAME=gong.Server(COMMAND) for a dependency, or NAME=None to leave it out"
            )
        elif not (needs or self.deployment.with_image or Service in map(type, parts)):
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
