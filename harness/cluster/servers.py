"""How the server of one node is started, signalled and stopped.

`Server` is all that a cluster knows about this. `LocalServer` runs a command under a parent
process, its keeper (see `gong.harness.cluster.keeper`). `gong.harness.cluster.hooks` has
the implementation for servers that gong did not start, and `gong.harness.cluster.hosts` has the one
for servers on other machines.
"""

import os
import platform
import re
import shlex
import shutil
import subprocess
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from inspect import ismethod
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM
from stat import S_IMODE
from typing import Any, Final, Protocol

import trio

from gong.checker.support.user_code import place_of_definition
from gong.harness.cluster import assertions, fatal_signals, keeper
from gong.harness.cluster.calling import ask
from gong.harness.cluster.clocks.offsets import Clock
from gong.harness.cluster.in_image import OUTPUT, Containers, ServerContainer
from gong.harness.cluster.interface import Node, System, search_path
from gong.harness.cluster.log_excerpt import excerpt
from gong.harness.cluster.network.interception import interception_prefix
from gong.harness.cluster.project_files import Project
from gong.harness.cluster.shutdown import Shutdown, shutdown_of
from gong.harness.cluster.terms import terms_of
from gong.harness.errors import StartError
from gong.harness.user_code import is_users, raised_by
from gong.harness.virtual.supervisor import is_supervised
from gong.native_parts import why_missing

STOP_TIMEOUT_S: Final = 5.0
_LOOK_AGAIN_S: Final = 0.01
_RUNS_OTHERS: Final = re.compile(r"(ba|da)?sh|env|setpriv|java|node|pypy.*|python.*")
"""Programs whose name does not say which server they start."""
_FOR_THE_SUPERVISOR: Final = ("GONG_NODE", "GONG_CLOCK")


class Server(Protocol):
    """The server of one node. The cluster tracks whether it is up or paused, and checks its health.

    `kill`, `pause` and `resume` do not wait. If they cannot take effect at once, they take effect
    in the order of the calls, and `settle` waits for them.
    """

    program: str
    """The path of the server program, or "" if it is not known."""

    async def launch(self, *, is_first: bool) -> None:
        """Start the server without waiting until it is healthy; raises StartError."""

    def kill(self) -> None:
        """End the server abruptly, as a crash would."""

    def pause(self) -> None:
        """Freeze the server."""

    def resume(self) -> None:
        """Let a frozen server continue."""

    async def settle(self) -> None:
        """Wait until all earlier calls have taken effect."""

    def exit_status(self) -> int | None:
        """Return the exit status of a launched server that is known to have ended, or else None."""

    def processes(self) -> Sequence[int]:
        """Return the IDs of the server's processes on this machine."""

    def last_words(self) -> str:
        """Return what the server has logged about its problems since it was last launched."""

    async def close(self) -> None:
        """Leave the machine as gong found it, within a bounded time."""


async def prepare(system: System, method: Callable[..., Any], *arguments: object) -> Any:  # noqa: ANN401
    """Call a method of the adapter within its `start_timeout_s`. Any error raises StartError."""
    name, limit_s, terms = method.__name__, system.start_timeout_s, terms_of(system)
    with trio.move_on_after(limit_s):
        try:
            return await ask(method, *arguments)
        except StartError:
            raise
        except (Exception, SystemExit) as error:
            said = raised_by(method, error)
            raise StartError(f"the {terms.system}'s {name}() raised {said}") from error
    step = terms.begin if name == "begin" else f"{name}()"
    place = f" ({place_of_definition(method)})" if is_users(method) and ismethod(method) else ""
    raise StartError(
        f"the {terms.system}'s {step} took more than {limit_s:.0f} s, its `start_timeout_s`{place}"
    )


async def command_of(
    system: System, node: Node, *, is_first: bool, joins: bool = False
) -> list[str]:
    """Return the words of the command that starts the node's server; raises StartError."""
    is_special = is_first and system.implements("first_command")
    method = system.first_command if is_special else system.command
    if joins and system.implements("join_command"):
        method = system.join_command
    command = await prepare(system, method, node)
    if not command:
        raise StartError(
            f"the {terms_of(system).system}'s {method.__name__}() returned an empty command"
        )
    return shlex.split(command) if isinstance(command, str) else [*map(str, command)]


def server_program(path: str) -> str:
    """Return the path of a command's program, or "" if that is a shell or an interpreter."""
    return "" if _RUNS_OTHERS.fullmatch(Path(path).name) else path


@dataclass(frozen=True, slots=True)
class Launch:
    """How to start a server once."""

    command: Sequence[str]
    environment: Mapping[str, str]
    directory: Path | None = None
    streams: tuple[int, ...] = ()
    """The descriptors for the standard input and output, which the launch closes."""
    shutdown: Shutdown = field(default_factory=Shutdown)
    container: ServerContainer | None = None


def container_of(system: System, node: Node) -> ServerContainer | None:
    """Return the container in which a system runs the node's command, if any."""
    # Users' adapters own all names without the prefix.
    declared = getattr(type(system), "_gong_container", None)
    container: ServerContainer | None = declared(system, node) if declared else None
    return container


type OnEnvironment = Callable[[Mapping[str, str]], object]


async def environment_of(system: System, node: Node) -> dict[str, str]:
    """Ask the adapter for the variables of the node's server; raises StartError."""
    given = await prepare(system, system.environment, node)
    return {str(name): str(value) for name, value in given.items()}


async def launch_of(
    system: System,
    node: Node,
    *,
    is_first: bool,
    joins: bool = False,
    containers: Containers | None = None,
    on_environment: OnEnvironment = lambda _: None,
) -> Launch:
    """Ask the adapter how to start the node's server; raises StartError."""
    command = await command_of(system, node, is_first=is_first, joins=joins)
    on_environment(given := await environment_of(system, node))
    container, shutdown = container_of(system, node), shutdown_of(system, node)
    if containers is not None:
        container = containers.instance_for(node)
        shutdown = replace(shutdown, signal=containers.stop_signal_for(node))
    environment = environment_in(container) | given
    if container is None:
        if is_first:
            _close_to_third_users(node.data)
        project = Project.of(system, node)
        command = project.resolve(command, environment.get("PATH"))
        if root := project.import_root(command):
            roots = filter(None, [environment.get("PYTHONPATH"), str(root)])
            environment["PYTHONPATH"] = os.pathsep.join(roots)
            environment.setdefault("PYTHONDONTWRITEBYTECODE", "1")  # the project stays unchanged
    streams = await ask(system.streams, node) or ()
    if system.keeps_input_open and not streams:
        streams = _silent_input(), os.open(node.log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    return Launch(command, environment, node.data, streams, shutdown, container)


def _close_to_third_users(data: Path) -> None:
    """Protect a directory that root has given to the server's account. Those above it are open."""
    if os.geteuid() == 0:
        status = data.stat()
        if status.st_uid != 0 and S_IMODE(status.st_mode) == 0o755:  # the adapter has set no mode
            data.chmod(0o700)


def _silent_input() -> int:
    """Return a pipe that never ends, because its only descriptor is also open for writing."""
    read_end, write_end = os.pipe()
    try:
        return os.open(f"/proc/self/fd/{read_end}", os.O_RDWR)
    finally:
        os.close(read_end)
        os.close(write_end)


def under_keeper(
    command: Sequence[str],
    environment: Mapping[str, str],
    log: Path,
    *,
    streams: tuple[int, ...] = (),
    container: ServerContainer | None = None,
) -> tuple[list[str], dict[str, str]]:
    """Return the words and the environment of a keeper that runs a command. Raises StartError."""
    program, *arguments = keeper.command_for(str(log), streams, *command)
    signals = {fatal_signals.VARIABLE: str(fatal_signals.file_for(log))} if is_supervised() else {}
    if container is None:
        return [program, *arguments], {**environment, **signals}
    if keeper.native_program() is None:
        raise StartError(f"containers need gong's keeper, but {why_missing('keeper')}")
    # The container's own variables, such as PATH and LD_PRELOAD, would not suit the keeper.
    own = {name: environment[name] for name in _FOR_THE_SUPERVISOR if name in environment}
    reports = Path(environment.get(assertions.VARIABLE, ""))
    if reports.parent == log.parent.absolute():
        environment = {**environment, assertions.VARIABLE: str(OUTPUT / reports.name)}
    plan = container.write_plan(environment)
    return [program, f"--container={plan}", *arguments], inherited_environment() | own | signals


def run_once(
    what: str,
    words: Sequence[str],
    variables: Mapping[str, str],
    log: Path,
    *,
    container: ServerContainer | None = None,
    timeout_s: float,
) -> bool:
    """Run a command under a keeper, and return whether it ended in time. Raises StartError."""
    logged = log.stat().st_size if log.exists() else 0
    command, environment = under_keeper(words, variables, log, container=container)
    with subprocess.Popen(  # noqa: S603 - the user's own command
        [*interception_prefix(log), *command],
        stdin=subprocess.PIPE,
        env=environment,
        start_new_session=True,
    ) as process:
        try:
            process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            return False
    if process.returncode:
        raise StartError(f"{what} exited with status {process.returncode}: {excerpt(log, logged)}")
    return True


class LocalServer:
    """A server whose processes are descendants of gong, and which signals reach at once."""

    def __init__(
        self, describe: Callable[..., Awaitable[Launch]], log: Path, inside: Sequence[str]
    ) -> None:
        """`describe` takes the arguments of `launch`. `inside` is the network's command prefix."""
        self.program = ""
        self.clock: Clock | None = None
        """The wall clock with which the server is launched, if it is not the machine's."""
        self.shutdown = Shutdown()
        """That of the last launch."""
        self.container: ServerContainer | None = None
        self.last_launch: Launch | None = None
        self.has_own_sdk_output = False
        """Whether its adapter sends the assertions to a file that gong does not read."""
        self._describe = describe
        self._log = log
        self._logged_before = 0
        """The size of the log when the server was last launched."""
        self._inside = inside
        self._launches = 0
        self._command_name = ""
        self._keeper: trio.Process | None = None
        """The keeper of the last launch, until it is reaped."""
        self._of_orphans: list[trio.Process] = []
        """The keepers of earlier launches whose main process alone was killed."""

    async def launch(self, *, is_first: bool) -> None:
        """Run the server's command under a new keeper."""
        if platform.system() != "Linux":  # the keeper uses /proc and prctl
            raise StartError(f"starting servers needs Linux, and this is {platform.system()}")
        await self._reap()
        launch = self.last_launch = await self._describe(is_first=is_first)
        command, environment, streams = launch.command, dict(launch.environment), launch.streams
        self.shutdown, self.container = launch.shutdown, launch.container
        self._command_name = Path(command[0]).name
        if self.container is None:
            found = shutil.which(command[0], path=environment.get("PATH"))
            self.program = server_program(found or command[0])
        if self.clock is not None:
            environment |= self.clock.environment(environment.get("LD_PRELOAD", ""))
        if is_supervised():  # the supervisor names the node's random streams after this
            environment["GONG_NODE"] = self._log.stem
        self._launches += 1
        name = assertions.VARIABLE
        # A path that an image or a Compose file has set would be inside the container.
        self.has_own_sdk_output = not self.container and environment.get(name) not in (
            None,
            os.environ.get(name),
        )
        if not self.has_own_sdk_output:
            environment[name] = str(assertions.output_file(self._log, self._launches).absolute())
            assertions.open_to_all_users(self._reports_on_machine(Path(environment[name])))
        self._logged_before = self._log.stat().st_size if self._log.exists() else 0
        try:
            words, environment = under_keeper(
                command, environment, self._log, streams=streams, container=self.container
            )
            self._keeper = await trio.lowlevel.open_process(
                [*interception_prefix(self._log), *self._inside, *words],
                stdin=subprocess.PIPE,
                cwd=launch.directory,
                env=environment,
                pass_fds=streams,
                # Ctrl-C in the terminal is for gong to handle.
                start_new_session=True,
            )
        finally:
            for number in streams:
                os.close(number)

    def _reports_on_machine(self, reports: Path) -> Path:
        if self.container is None:
            return reports
        return self.container.output_in(reports.parent) / reports.name

    def kill(self) -> None:
        """Send SIGKILL to all processes of the server. They are gone when this returns."""
        if self.container is not None:
            self._close_input()  # so that the keeper does not report how its commands have ended
        self._signal(SIGKILL)
        self._close_input()  # the keeper may not have started the server yet

    def _close_input(self) -> None:
        if self._keeper is not None and isinstance(self._keeper.stdin, trio.lowlevel.FdStream):
            self._keeper.stdin.close()

    def kill_main(self) -> None:
        """Have the keeper send SIGKILL to the main process alone."""
        if self._keeper is not None:
            self._send_to_keeper(SIGKILL)
            self._of_orphans.append(self._keeper)
            self._keeper = None

    def _send_to_keeper(self, request: int) -> None:
        if self._keeper is not None and isinstance(self._keeper.stdin, trio.lowlevel.FdStream):
            with suppress(BrokenPipeError):  # the server has just exited
                if (descriptor := self._keeper.stdin.fileno()) >= 0:  # a kill has not closed it
                    os.write(descriptor, bytes([request]))

    def pause(self) -> None:
        """Send SIGSTOP to all processes of the server."""
        if self.container is not None:
            self._send_to_keeper(SIGSTOP)
        self._signal(SIGSTOP)

    def resume(self) -> None:
        """Send SIGCONT to all processes of the server."""
        self._signal(SIGCONT)
        if self.container is not None:
            self._send_to_keeper(SIGCONT)

    def _signal(self, number: int) -> None:
        for process in (self._keeper, *self._of_orphans):
            if process is not None and process.poll() is None:
                keeper.signal_all(process.pid, number, has_init=self.container is not None)

    async def settle(self) -> None:
        """Return at once, without letting other tasks run: signals need no waiting."""

    def exit_status(self) -> int | None:
        """Return the status of the keeper, which exits with that of the server."""
        return None if self._keeper is None else self._keeper.poll()

    async def wait_exit(self) -> None:
        """Wait until the server of the last launch has ended, for whatever reason."""
        if self._keeper is not None:
            await self._keeper.wait()

    def processes(self) -> Sequence[int]:
        """Return the process IDs of the server and all its descendants."""
        return () if self._keeper is None else tuple(keeper.children_of({self._keeper.pid}))

    def keepers(self) -> dict[int, Path]:
        """Return the log for the process ID of each keeper that may still run. Any thread may ask."""
        started = filter(None, (self._keeper, *self._of_orphans))
        return {each.pid: self._log for each in started}

    def last_words(self) -> str:
        """Return the relevant lines of the log."""
        return excerpt(self._log, self._logged_before)

    async def shut_down(self, grace_s: float) -> bool:
        """Send the stop signal, and return whether all processes ended before they were killed."""
        self.resume()  # a stopped process cannot handle the signal
        is_running = self.exit_status() is None
        self._send_to_keeper(
            self.shutdown.signal | (keeper.TO_ALL if self.shutdown.signals_all else 0)
        )
        with trio.move_on_after(grace_s) as waiting:
            await self.wait_exit()
        if waiting.cancelled_caught:
            self.kill()
        elif is_running:
            self._note_crash_at_stop()
        await self._reap_all()
        return not waiting.cancelled_caught

    async def close(self, timeout_s: float | None = None) -> None:
        """Send SIGTERM or a container's stop signal, and kill the server if it does not stop."""
        if self._keeper is not None:
            self.resume()  # a stopped process cannot handle SIGTERM
            is_running = self.exit_status() is None
            with trio.move_on_after(timeout_s or STOP_TIMEOUT_S):
                # A keeper that was launched a moment ago may not have started its server yet.
                while self._keeper.poll() is None and not self.processes():  # noqa: ASYNC110
                    await trio.sleep(_LOOK_AGAIN_S)
                if self.container is None:
                    self._signal(SIGTERM)
                else:
                    self._send_to_keeper(self.shutdown.signal)
                await self._keeper.wait()
            if is_running:
                self._note_crash_at_stop()
            self.kill()
        await self._reap_all()

    def _note_crash_at_stop(self) -> None:
        """No other check looks at the exit status of a server that gong has asked to stop."""
        if not is_supervised() and (status := self.exit_status()) != -self.shutdown.signal:
            fatal_signals.record_crash(self._log, status, self._command_name)

    async def _reap_all(self) -> None:
        await self._reap()
        while self._of_orphans:
            self._keeper = self._of_orphans.pop()
            await self._reap()

    async def _reap(self) -> None:
        """Wait for the keeper of a server that has ended, so that it leaves no zombie or pipe."""
        if self._keeper is not None:
            if self._keeper.stdin is not None:
                await self._keeper.stdin.aclose()  # tells the keeper to kill what remains
            await self._keeper.wait()
            self._keeper = None


def environment_in(container: ServerContainer | None) -> dict[str, str]:
    """Return the variables that a command has unless its own override them."""
    if container is None:
        return inherited_environment()
    if not container.has_image:
        return inherited_environment() | {"HOSTNAME": container.hostname}
    return container.default_variables()


def inherited_environment(own: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Return the environment that servers inherit. Of Python's settings, it has only the path.

    With PYTHONUNBUFFERED, for example, a correct node can lose output when it is paused.
    """
    inherited = {name: value for name, value in own.items() if not name.startswith("PYTHON")}
    inherited["PATH"] = search_path(own)
    if path := own.get("PYTHONPATH"):  # a server starts in its data directory
        inherited["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, path.split(os.pathsep)))
    if is_supervised():  # a run that fills the cache would have other addresses than its replay
        inherited["PYTHONDONTWRITEBYTECODE"] = "1"
    return inherited
