"""`gong.Stack`: the services of an application and their dependencies, as one system."""

import re
import sys
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from http import HTTPStatus
from inspect import iscoroutinefunction
from math import inf
from os import PathLike
from pathlib import Path
from random import Random
from typing import Any, ClassVar, Final, Self

from gong.harness.adapters import Node, StartError, System
from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack import migrations
from gong.harness.applications.stack.client import StackClient, names_used_by
from gong.harness.applications.stack.commands import variables_in, words_in
from gong.harness.applications.stack.containers import Containers
from gong.harness.applications.stack.dependencies import MariaDB, Postgres
from gong.harness.applications.stack.dependency import Dependency, alone
from gong.harness.applications.stack.deployment import Deployment, Job, Part
from gong.harness.applications.stack.handles import Handle, HttpHandle, OperationState
from gong.harness.applications.stack.overdue import OverdueRequests
from gong.harness.applications.stack.private_files import refused_writes
from gong.harness.applications.stack.procfile import read_env_file, read_procfile
from gong.harness.applications.stack.service import Server, Service, names_in, require_variables
from gong.harness.applications.stack.side_effects import Variables
from gong.harness.applications.stack.surroundings import Surroundings, open_surroundings
from gong.harness.applications.stack.wiring import wire
from gong.harness.cluster.async_library import library_of
from gong.harness.cluster.http_responses import HttpError
from gong.harness.cluster.interface import MAIN, listens
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.network.interface import Network
from gong.harness.cluster.roles import MIGRATE, WithRoles
from gong.harness.cluster.servers import environment_in, run_once
from gong.harness.cluster.shutdown import Shutdown, shutdown_of
from gong.harness.cluster.terms import Terms
from gong.harness.containers.container import Mount, Tmpfs, Volume
from gong.harness.containers.images import Image, source_of
from gong.harness.containers.instance import Instance
from gong.harness.errors import InputError, as_input_error
from gong.harness.run.set_up.paths import ARCHIVE
from gong.harness.user_code import with_place
from gong.harness.virtual.supervised import is_sandboxed
from gong.harness.virtual.supervisor import MOUNT_POINT, is_supervised
lazy from gong.harness.applications.stack.compose import files, translation

_HTTP: Final = "http://{}"
_HEALTH_TIMEOUT_S: Final = 2.0


class Stack(WithRoles, Configurable):
    """An application whose roles are the keyword arguments.

    Args:
        client: a subclass of `gong.StackClient` with one method for each operation.
        env: environment variables for all services, which may contain references such as `{db.url}`.
        env_file: a `.env` file with further variables.
        migrate: shell commands that run once, after the dependencies and before the services start.
            A `gong.Service` among them has its own `env` and `directory`.
        reuse_migrations: whether runs share the files of the migrations. By default,
            they do if every dependency is known to keep all its data on disk.
        set_up: a function that gets a client when all services have started, before any fault.
        directory: the working directory. By default, it is that of the file that creates the stack.
        settle_s: the longest time for which the application may leave work untouched, for example
            until a lease or a visibility timeout has expired.
        drain_limit_s: the time after healing within which the application must finish its backlog.
        start_timeout_s: the time limit for starting a node, and for the migrations.
        operation_timeout_s: the time after which the outcome of a client's method is unknown.
        log_patterns: regular expressions for log lines that fail the run.
        allow_outside: the servers outside the test that services may reach in real time, each as
            `HOST:PORT`, `*:PORT` or the path of a Unix socket. `*` allows all.
        roles: each a `gong.Service`, or a dependency such as `gong.Postgres()`.

    Raises:
        InputError: if an argument is invalid.
    """

    _gong_module = "gong"  # the name of the system is `gong.Stack`, as its users write it
    _gong_read_again: Callable[[], Stack] | None = None
    """Repeats the call of `from_compose`, which other images can give another result."""
    _gong_terms = Terms(
        system="stack",
        client="client",
        library_owner="class",
        begin="set-up step",
        address_advice="pass {host} and {port} to it in its command or in `env`",
    )
    _has_peers: ClassVar[bool] = False
    """Whether `from_compose` treats all services alike, whatever their names and images suggest."""
    runs_remotely = False
    recommended: ClassVar[Mapping[str, object]] = {
        "faults": ("all",),
        "clients": 6,
        "rate": 5.0,  # workers usually take much longer for a job than an API takes to accept it
        "time_limit_s": 60.0,
    }
    settings: Mapping[str, str] | None = {}
    """`NAME` sets an environment variable of all services, and `ROLE.NAME` concerns one role."""

    def __init__(
        self,
        *,
        client: type[StackClient] = StackClient,
        env: Mapping[str, object] | None = None,
        env_file: str | PathLike[str] | None = None,
        migrate: str | Service | Sequence[str | Service] | None = None,
        reuse_migrations: bool | None = None,
        set_up: Callable[[Any], object] | None = None,
        directory: str | PathLike[str] | None = None,
        settle_s: float | None = None,
        drain_limit_s: float | None = None,
        start_timeout_s: float = 60.0,
        operation_timeout_s: float = 15.0,
        log_patterns: Sequence[str] = (),
        allow_outside: Sequence[str] = (),
        _deployment: Deployment | None = None,
        **roles: Part,
    ) -> None:
        self.deployment = _deployment or Deployment()
        self._parts, self._client = self.deployment.roles | roles, client
        self._directory = _callers_directory() / (directory or "")
        jobs = [*self.deployment.jobs, *map(Job, _commands(migrate))]
        self._migrations = [job.command for job in jobs if not job.is_late]
        self._reuse, self._set_up = reuse_migrations, set_up
        self._containers: Containers | None = None
        self.containers: dict[str, Instance] = {}
        """The containers of the current run, by the names of their nodes and jobs."""
        self._prepared: object = None
        self._overdue = OverdueRequests()
        self._surroundings: Surroundings | None = None
        self.allow_outside = _addresses(allow_outside)
        require_variables(env or {})
        self._wiring = wiring = wire(
            self._parts,
            deployment=self.deployment,
            env={name: str(value) for name, value in (env or {}).items()},
            from_file=read_env_file(self._directory / env_file) if env_file else {},
            jobs=jobs,
        )
        self.layout, self._shared = wiring.layout, wiring.shared
        self._validate()
        durations = {
            "settle_s": settle_s,
            "drain_limit_s": drain_limit_s,
            "start_timeout_s": start_timeout_s,
            "operation_timeout_s": operation_timeout_s,
        }
        for name, seconds in durations.items():
            if seconds is not None and not (type(seconds) in {int, float} and 0 < seconds < inf):
                raise InputError(f"{name} is {seconds!r}; expected a positive number of seconds")
        # Other adapters declare these in their classes.
        vars(self).update({name: each for name, each in durations.items() if each is not None})
        vars(self).update(
            nodes=len(self.layout.names),
            async_library=client.async_library or library_of(client),
            log_patterns=_patterns(log_patterns),
        )

    @classmethod
    def from_procfile(
        cls,
        path: str | PathLike[str] = "Procfile",
        *,
        counts: Mapping[str, int] | None = None,
        **options: Any,  # noqa: ANN401 - as for the constructor
    ) -> Self:
        """Return the stack of a Procfile and of the `.env` file next to it. Raises InputError.

        `release` is the migration, and `web` has a port. `counts` has the number of instances of
        each role, which may be 0. The other arguments are those of the constructor, and a role
        among them replaces that of the file.
        """
        file = _callers_directory() / path
        commands, counts = read_procfile(file), counts or {}
        defaults: dict[str, Any] = {"directory": file.parent, MIGRATE: commands.pop("release", ())}
        if (file.parent / ".env").is_file():
            defaults["env_file"] = file.parent / ".env"
        if unknown := [role for role in counts if role not in commands]:
            raise InputError(f"counts: {file} has no {unknown[0]}; it has {', '.join(commands)}")
        for role, command in commands.items():
            if role in ("client", "env", "env_file", "directory", MIGRATE) and counts.get(role, 1):
                raise InputError(f"{file}: {role} cannot be the name of a role; rename it")
            if count := counts.get(role, 1):
                defaults[role] = Service(command, count=count, port=role == "web" or None)
        return cls(**(defaults | options))

    @classmethod
    def from_compose(
        cls,
        path: str | PathLike[str] | Sequence[str | PathLike[str]] = ".",
        *,
        counts: Mapping[str, int] | None = None,
        ports: Mapping[str, int | None] | None = None,
        kinds: Mapping[str, str] | None = None,
        profiles: Sequence[str] = (),
        images: bool | str | PathLike[str] | None = None,
        **options: Any,  # noqa: ANN401 - as for the constructor
    ) -> Self:
        """Return the stack of a Compose file, which runs in virtual time. Raises InputError.

        Args:
            path: the file or its directory, or a list of exactly the files to merge.
            counts: the number of instances of each service, which may be 0.
            ports: the port of each service that the client calls and gong waits for, or None if it
                has none. By default, gong infers it.
            kinds: "service" or "job" for each service of which gong must not infer from a name that
                it is a console, a mail catcher, a trusted server, or a job that runs only once.
            profiles: the profiles to enable.
            images: where the services' images come from: True for Docker or Podman, or a directory
                of archives and OCI layouts. By default, the services run from their source.
            options: the arguments of the constructor. A role among them replaces the service of
                that name and keeps its variables and addresses, and None leaves the service out.
        """
        base, own = _callers_directory(), Stack.__init__.__kwdefaults__ or {}
        choices: dict[str, Any] = {"counts": counts, "ports": ports, "kinds": kinds}
        if not path or not all(isinstance(each, Mapping | None) for each in choices.values()):
            raise InputError(
                "from_compose needs a path, and `counts`, `ports` and `kinds` must each be a "
                "dictionary"
            )
        require_variables(env := options.get("env") or {})
        env, source = {name: str(value) for name, value in env.items()}, source_of(images, base)
        if isinstance(path, str | PathLike):
            found = files.files_at(path := base / path, env)
        else:
            path = paths = [base / each for each in path]
            found = files.Files(paths, paths[0].parent)
        directory = base / options.pop("directory", found.merged[0].parent)
        again = partial(cls.from_compose, path, profiles=profiles, **choices, **options)
        file = options.get("env_file")
        translated = translation.Translation(
            found,
            given={name: options.pop(name) for name in [*options] if name not in own},
            counts=counts or {},
            ports=ports or {},
            kinds=kinds or {},
            profiles=names_in(profiles, "profiles"),
            env=(read_env_file(directory / file) if file else {}) | env,
            migrations=_commands(options.pop(MIGRATE)) if MIGRATE in options else None,
            directory=directory,
            images=source,
            has_peers=cls._has_peers,
        )
        stack = cls(**options, directory=directory, _deployment=translated.deployment)
        stack._gong_read_again = partial(again, images=source, directory=directory)
        return stack

    @property
    def images(self) -> Mapping[str, Image]:
        """The images of the containers, by their names."""
        found = (container.image for container in self.deployment.containers.values())
        return {image.name: image for image in found if image}

    def _gong_container(self, node: Node) -> Instance | None:
        return self.containers.get(node.name)

    def _gong_preparation(self, node: Node | None) -> str:
        """Name the jobs, without their commands, which may have secrets."""
        jobs = self._wiring.jobs.get(node.number if node else None, ())
        names = [job.description if job.service else "the migrations" for job in jobs]
        if node is None and self._set_up is not None:
            names.append("the stack's set_up")
        return ", ".join(dict.fromkeys(names))

    def _validate(self) -> None:
        set_up: object = self._set_up
        if set_up is not None and (not callable(set_up) or iscoroutinefunction(set_up)):
            raise InputError(f"set_up is {set_up!r}; expected a plain function that takes a client")
        client: object = self._client
        if not (isinstance(client, type) and issubclass(client, StackClient)):
            raise InputError(f"client is {self._client!r}; expected a subclass of gong.StackClient")
        library: object = client.async_library
        if library not in ("asyncio", "trio", None):
            raise InputError(f'async_library is {library!r}; expected "asyncio" or "trio"')
        for role, part in self._parts.items():
            if role in self.layout.listening and hasattr(self._client, role.replace("-", "_")):
                raise InputError(f"{role} is both a role and a member of {self._client.__name__}")
            if isinstance(part, Service) and not (self._directory / part.directory).is_dir():
                raise InputError(
                    f"{role}: there is no directory {self._directory / part.directory}"
                )

    def use_settings(self, settings: Mapping[str, str]) -> None:
        """Add settings, or raise ValueError if one names a role that does not exist."""
        for name in settings:
            if "." in name and name.partition(".")[0] not in self._parts:
                raise ValueError(f"{name} names no role; the roles are {', '.join(self._parts)}")
        super().use_settings(settings)
        for role, part in self._parts.items():
            if isinstance(part, Dependency):
                part.adapter(self._settings_of(role))  # this refuses invalid ones

    def _settings_of(self, role: str) -> dict[str, str]:
        """Return the settings that name the role. Those of the role "" name none."""
        parts = ((name.partition("."), value) for name, value in (self.settings or {}).items())
        if not role:
            return {name: value for (name, dot, _), value in parts if not dot}
        return {name: value for (owner, dot, name), value in parts if dot and owner == role}

    def _part(self, node: Node) -> Service | System:
        """Return the node's service, or the adapter of its dependency."""
        part = self._parts[role := self.layout.role_of(node.number)]
        return part if isinstance(part, Service) else part.adapter(self._settings_of(role))

    def missing(self) -> str:
        """Say how to install the dependencies that are missing."""
        parts = [part for part in self._parts.values() if isinstance(part, Dependency)]
        needs = [*(part.adapter({}).missing() for part in parts), *self.deployment.missing]
        used = names_used_by(self._client, self._set_up)
        for role, server in self.deployment.like.items():
            if {role.replace("-", "_"), "query"} <= used:
                needs.append(server.missing_for_queries())
        return "; ".join(dict.fromkeys(filter(None, needs)))

    @property
    def has_containers(self) -> bool:
        """Whether any role has a network namespace of its own."""
        return self._wiring.addresses.assignment is not None

    def why_not_in_real_time(self) -> str:
        """Return why the stack can run only in virtual time, or ""."""
        if self.has_containers:
            return ""
        fixed = [role for role, part in self._parts.items() if part.needs_own_network]
        owner = "a Compose file" if self.deployment.roles else ", ".join(fixed)
        return owner and (
            f"the fixed addresses of {owner} exist only in the private network of virtual time; "
            "pass --virtual-time, or mark a pytest test with gong_virtual_time"
        )

    def dead_ends(self) -> Iterator[str]:
        """Describe the addresses and files that programs could not use in the current run."""
        if self._surroundings:
            yield from self._surroundings.resolver.dead_ends(self.deployment.left_out)
            if self.deployment.protected:
                yield from refused_writes(MOUNT_POINT / migrations.LOG.parent)
            return
        texts = [
            t for part in self._parts.values() if isinstance(part, Service) for t in part.texts
        ]
        texts += ((value, name) for name, value in self._shared.items())
        for role in dict.fromkeys(r for t in texts for r in self._wiring.addresses.called_in(*t)):
            yield (
                f"the fixed address of {role} works only with --virtual-time; "
                f"in real time, use {{{role}.url}}"
            )

    def migration_sources(self) -> list[Path]:
        """Return the paths in which any change makes the saved files out of date."""
        if not (self._reuses_set_up or self._reuses_dependencies):
            return []
        if self.deployment.has_only_images and self._parts == self.deployment.roles:
            return self.deployment.sources
        parts = self._parts.values()
        files = (file for part in parts if isinstance(part, Dependency) for file in part.init)
        places = [Path(), *(Path(each.directory) for each in self._migrations)]
        places += (Path(each).parent for each in files)
        places += self.deployment.sources
        return [self._directory / each for each in places]

    @property
    def _reuses_set_up(self) -> bool:
        """Whether the runs share the files after the start of all services and after `set_up`."""
        deployment = self.deployment
        servers = (self._parts | deployment.like).values()
        has_database = any(isinstance(each, Postgres | MariaDB) for each in servers)
        if deployment.roles:
            mounts = (
                m for each in deployment.containers.values() if each.image for m in each.mounts
            )
            has_volume = any(isinstance(each, Volume) for each in mounts)
            is_useful = has_database or has_volume or self._set_up is not None
        else:  # without a database, the data may be in files of the machine, which no run owns
            is_useful = self._set_up is not None and (has_database or bool(self._reuse))
        return is_useful and self._may_reuse and not self._has_peers

    @property
    def _reuses_dependencies(self) -> bool:
        """Whether the runs can share the files from before the start of the first service."""
        is_alone = self._wiring.first_service == self._wiring.first_migrated
        is_useful = self._reuses_migrations or self._reuses_first_start
        return bool(self.layout.dependencies) and is_alone and is_useful

    @property
    def _may_reuse(self) -> bool:
        is_safe = all(map(self._keeps_data, self.layout.dependencies))
        return is_safe if self._reuse is None else self._reuse

    @property
    def _reuses_migrations(self) -> bool:
        return bool(self._migrations) and self._may_reuse

    @property
    def _reuses_first_start(self) -> bool:
        """Whether the runs share what images do at their first start, even if each migrates."""
        like = self.deployment.like
        is_costly = any(isinstance(each, Postgres | MariaDB) for each in like.values())
        is_safe = all(role in like or self._keeps_data(role) for role in self.layout.dependencies)
        return is_costly and is_safe and self._reuse is not False

    def _keeps_data(self, role: str) -> bool:
        """Return whether a dependency is known to have all its data on disk after it has stopped."""
        part = self.deployment.like.get(role, self._parts[role])
        container = self.deployment.containers.get(role)
        if container and any(isinstance(mount, Tmpfs) for mount in container.mounts):
            return False
        is_default = "appendonly" not in self._settings_of(role)
        return isinstance(part, Dependency) and part.keeps_data and is_default

    def network(self, nodes: int, random: Random) -> AbstractAsyncContextManager[Network] | None:
        """Return a network with the application's own addresses, if the run has its own namespaces."""
        if is_supervised() or (self.has_containers and is_sandboxed()):
            return self._own_network(random)
        if self.has_containers:
            raise InputError(
                "containers exist only in the private namespaces of a run; mark the pytest test "
                "with gong_virtual_time, or call gong.run"
            )
        if problem := self.why_not_in_real_time():
            raise InputError(problem)
        return None

    @asynccontextmanager
    async def _own_network(self, random: Random) -> AsyncIterator[Network]:
        async with open_surroundings(self._wiring, random) as surroundings:
            self._surroundings = surroundings
            try:
                yield surroundings.network
            finally:
                self._surroundings = self._containers = None
                self.containers.clear()

    def fill_caches(self) -> None:
        """Do what later runs need not repeat, outside virtual time. Raises StartError."""
        for part in self._parts.values():
            if isinstance(part, Dependency):
                part.fill_caches()

    def _gong_init_data_command(self, node: int) -> Sequence[str]:
        """Return the command of a dependency, unless its data has come from an earlier set-up."""
        part, around = self._parts[role := self.layout.role_of(node)], self._surroundings
        if isinstance(part, Service) or (around and around.migrated_at is not None):
            return ()
        return part.adapter(self._settings_of(role)).init_data_command()

    def set_up(self, node: Node) -> None:
        """Install a dependency's data, or run the migrations before the first service starts."""
        layout, part, around = self.layout, self._part(node), self._surroundings
        if around and node.number == layout.nodes_in(layout.stages[0])[0]:
            self._install(around, node.all)
        if around and around.is_set_up:
            return
        wiring, is_due = self._wiring, node.number == self._wiring.first_migrated
        jobs = wiring.jobs.get(node.number, ())
        is_repeated = is_due and not self._reuses_migrations
        if around and around.migrated_at is not None:
            if is_due:  # no timestamp may lie in the future
                time.sleep(max(0, around.migrated_at - time.monotonic()))
            if is_repeated or wiring.starts_after_migrations(node.number):
                self._run_once(jobs, node)
            return
        if isinstance(part, System):
            part.set_up(alone(node))
        if node.number == wiring.first_service:
            self._run_once([*self._provision(node.all)], node)
        is_last = is_due and migrations.wanted_stage() == "migrations"
        if not (is_last and is_repeated):
            self._run_once(jobs, node)
        if is_last:
            raise migrations.Migrated

    def _provision(self, nodes: Sequence[Node]) -> Iterator[Job]:
        """Prepare the dependencies after their first start, and yield the jobs that must follow."""
        for role, part in self._parts.items():
            if isinstance(part, Dependency):
                for command in part.provision(nodes[self.layout.roles[role][0] - 1]):
                    yield Job(command, container=self.deployment.spare)

    def _gong_require_saved_state(self, node: Node) -> None:
        """Raise StartError unless the files will have all that the migrations have done."""
        if self._reuse is not None or not self._reuses_migrations:
            return
        client = self._bare_client(node)
        for role, part in (self._parts | self.deployment.like).items():
            if not (isinstance(part, Dependency) and role in self.layout.listening):
                continue
            try:
                lost = part.lost_in_restart(getattr(client, role.replace("-", "_")))
            except Exception as error:  # each driver has its own errors
                raise StartError(f"gong cannot ask {role} what a restart loses: {error}") from error
            if lost:
                raise StartError(f"a restart of {role} would change {lost[0]}")

    def _gong_restore(self) -> None:
        """Unpack the files of an earlier set-up, if the run has received any. Raises StartError."""
        if (around := self._surroundings) and ARCHIVE.exists():
            around.migrated_at = migrations.restore()
            around.is_set_up = migrations.has_prepared()
            if around.is_set_up:  # no timestamp may lie in the future
                time.sleep(max(0, around.migrated_at - time.monotonic()))

    def _install(self, around: Surroundings, nodes: Sequence[Node]) -> None:
        """Prepare the files and the network for the first node's start."""
        self._containers = Containers(self.deployment, self.layout, nodes, around.files)
        self.containers.update(self._containers.by_name)  # a run has a shallow copy of the stack
        around.install(nodes, self._parts, self._directory, in_containers=bool(self.containers))
        self._containers.prepare_mounts(
            around.files_for, self._further_mounts, shows_data=self._mentions_data
        )

    @property
    def _mentions_data(self) -> bool:
        """Whether a program gets `{data}`. Mounting it puts an entry into a container's /dev/shm."""
        jobs = (job.command for jobs in self._wiring.jobs.values() for job in jobs)
        commands = (each for each in (*self._parts.values(), *jobs) if isinstance(each, Service))
        texts = [text for command in commands for text, _ in command.texts]
        texts += (*self._shared.values(), *(self.settings or {}).values())
        return any("{data}" in text for text in texts)

    def _further_mounts(self, instance: Instance) -> Sequence[Mount]:
        return ()

    def begin(self, nodes: Sequence[Node]) -> None:
        """Run the commands and the set-up step that need the services."""
        if self._surroundings and self._surroundings.is_set_up:
            self._prepared = migrations.read_prepared()
            return
        node = nodes[self._wiring.first_migrated - 1]
        self._run_once(self._wiring.jobs.get(None, ()), node)
        before = Variables(self._set_up, self._client) if migrations.wanted_stage() else None
        if self._set_up is not None:
            try:
                self._prepared = self._set_up(self._bare_client(node))
            except Exception as error:
                raise StartError(
                    f"the stack's set_up raised {with_place(error, self._set_up)}"
                ) from error
        if before is not None:
            if before.have_changed():
                raise StartError("set_up changes variables of the test instead of returning values")
            migrations.keep_prepared(self._prepared)

    def _run_once(self, jobs: Sequence[Job], node: Node) -> None:
        """Run migrations and other jobs, which bypass the proxies."""
        # The limit comes just before that of the caller, which knows nothing of migrations.
        deadline = time.monotonic() + max(self.start_timeout_s - 1, 0.8 * self.start_timeout_s)
        value_of = partial(self._value_of, node, is_direct=True)
        log = node.data.parents[1] / migrations.LOG
        for job in jobs:
            each, what = job.command, job.description
            instance = (
                self._containers and job.container and self._containers.first_of(job.container)
            )
            container = instance.container if instance else None
            given = {**self._common(), **each.env, **self._settings_of("")}
            if not run_once(
                what,
                words_in(each.command, self._directory / each.directory, value_of, container),
                environment_in(instance or None) | variables_in(given, value_of, container),
                log,
                container=instance or None,
                timeout_s=deadline - time.monotonic(),
            ):
                raise StartError(
                    f"{what} did not finish in time; raise the stack's "
                    f"`start_timeout_s`, which is {self.start_timeout_s:g}: {excerpt(log, 0)}"
                )

    def _common(self) -> dict[str, str]:
        return {**(self._surroundings.variables if self._surroundings else {}), **self._shared}

    def command(self, node: Node) -> Sequence[str]:
        """Return the command of the node's role, with its placeholders filled in."""
        if isinstance(part := self._part(node), System):
            return part.command(alone(node))
        directory = self._directory / part.directory
        container = self.deployment.containers.get(self.layout.role_of(node.number))
        return words_in(part.command, directory, partial(self._value_of, node), container)

    def environment(self, node: Node) -> Mapping[str, str]:
        """Return the variables of a service, with their placeholders filled in."""
        if isinstance(part := self._part(node), System):
            return part.environment(alone(node))
        variables = {
            **({} if isinstance(part, Server) else self._common()),
            **({"PORT": "{port}"} if part.listens and type(part.port) is not int else {}),
            **part.env,
            **self._settings_of(""),
            **self._settings_of(self.layout.role_of(node.number)),
        }
        container = self.deployment.containers.get(self.layout.role_of(node.number))
        return variables_in(variables, partial(self._value_of, node), container)

    def _gong_shutdown(self, node: Node) -> Shutdown:
        part = self._part(node)
        return shutdown_of(part, alone(node)) if isinstance(part, System) else part.shutdown

    def _value_of(
        self, node: Node, name: str, field: str | None, *, is_direct: bool = False
    ) -> str | None:
        """Return what a placeholder stands for on this node, or None if it is not gong's."""
        if name == "port":
            return str(node.port(field or MAIN))
        if field is None:
            return {"host": node.host, "name": node.name, "data": str(node.data)}.get(name)
        if (part := self._parts.get(name)) is None or name not in self.layout.listening:
            return None
        other = node.all[self.layout.partner(node.number, name) - 1]
        which, _, last = field.rpartition("_")
        which, field = (
            (which, last) if isinstance(part, Service) and which in part.ports else (MAIN, field)
        )
        address = other.address(which) if is_direct else node.way_to(other, which)
        host, _, port = address.rpartition(":")
        part = self.deployment.like.get(name, part)
        url, fields = self._url_of(name), {} if isinstance(part, Service) else part.fields
        values = {"url": url.format(address), "address": address, "host": host, "port": port}
        return {**values, **fields}.get(field)

    def _url_of(self, role: str) -> str:
        part = self.deployment.like.get(role, self._parts[role])
        if isinstance(part, Dependency):
            return part.url_with(self._settings_of(role))
        return part.url if isinstance(part, Server) else _HTTP

    def is_healthy(self, node: Node) -> bool:
        """Return whether the node serves. A service without a port only has to run."""
        if isinstance(part := self._part(node), System):
            return bool(part.is_healthy(alone(node)))
        if (instance := self._gong_container(node)) and instance.container.image:
            return self._has_port_open(node, part, instance) and instance.passes_health_check()
        if part.health is not None:
            handle = self._http_handle(node, _HTTP, OperationState())
            try:
                handle.get(part.health, timeout_s=_HEALTH_TIMEOUT_S)
            except HttpError as error:  # a redirection satisfies curl and Kubernetes too
                if error.response is None or error.response.status >= HTTPStatus.BAD_REQUEST:
                    raise
            return True
        return not part.listens or listens(node.host, node.port())

    def _has_port_open(self, node: Node, service: Service, instance: Instance) -> bool:
        """Return whether a container listens, or gong has no reason to wait for that any longer.

        A worker often has the image of a server, and with it a port that it never opens.
        """
        assert self._containers is not None
        is_known = isinstance(service, Server) or node.name in self._containers.listeners
        if not service.listens or (instance.health_check and not is_known):
            return True
        if listens(node.host, node.port()):
            self._containers.listeners.add(node.name)
            return True
        return not is_known and instance.age_s > self.start_timeout_s / 2

    def client(self, node: Node) -> StackClient:
        """Return a client that calls one node of each role, and this node for its own role."""
        client = self._bare_client(node)
        if self._set_up is not None:
            client.prepared = self._prepared
        self._client.__init__(client)
        return client

    def _http_handle(self, node: Node, url: str, state: OperationState) -> HttpHandle:
        handle = HttpHandle(node, url, state)
        if host := self._wiring.addresses.local_address(self.layout.role_of(node.number)):
            handle.headers["Host"] = host  # applications check it, and build their URLs from it
        return handle

    def _bare_client(self, node: Node) -> StackClient:
        state, handles = OperationState(overdue=self._overdue), dict[str, Handle]()
        for role, part in (self._parts | self.deployment.like).items():
            if role in self.layout.listening:
                kind = self._http_handle if isinstance(part, Service) else part.handle_for
                partner = node.all[self.layout.partner(node.number, role) - 1]
                handles[role.replace("-", "_")] = kind(partner, self._url_of(role), state)
        return self._client._create(handles, state)  # noqa: SLF001 - hidden from workloads

    @property
    def definite(self) -> tuple[type[BaseException], ...]:
        """The exceptions that the client declares as definite."""
        return self._client.definite


def _patterns(given: str | Sequence[str]) -> tuple[str, ...]:
    patterns = (given,) if isinstance(given, str) else tuple(given)
    for pattern in patterns:
        with as_input_error(re.error, TypeError, where=f"log_patterns: {pattern!r}"):
            re.compile(pattern)
    return patterns


def _addresses(given: object) -> tuple[str, ...]:
    addresses = tuple(map(str, given if isinstance(given, list | tuple | set) else [given]))
    for address in addresses:
        if not re.fullmatch(r"\*|[/@].+|[^/\s]+:\d{1,5}", address):
            raise InputError(
                f"allow_outside has {address!r}; expected HOST:PORT, *:PORT, the absolute path of "
                "a Unix socket, or *"
            )
    return addresses


def _callers_directory() -> Path:
    """Return the directory of the file that has called this module."""
    frame = sys._getframe(1)  # noqa: SLF001 - there is no public way that is as cheap
    while frame.f_globals is globals() and frame.f_back is not None:
        frame = frame.f_back
    return Path(frame.f_globals.get("__file__") or "./-").absolute().parent


def _commands(given: str | Service | Sequence[str | Service] | None) -> list[Service]:
    commands = [given] if isinstance(given, str | Service) else given or ()
    return [_as_service(each) for each in commands if each]


def _as_service(command: object) -> Service:
    if isinstance(command, Service):
        return command
    return Service(command if isinstance(command, list | tuple) else str(command))
