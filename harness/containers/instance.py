"""One container of a run. Its files outlive kills, and each launch has a keeper.

The container's view is mounted once, because a second mount would get another device number.

    instance = Instance("db", container)
    with mounted([instance.create_view()]), closing(instance):
        plan = instance.write_plan(instance.default_variables())     for `keeper.command_for`
        ...
        instance.execute(["pg_isready"]).status
"""

import os
import shutil
import stat
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, assert_never
from urllib.parse import quote

from gong.harness.cluster.in_image import OUTPUT, OUTPUT_SUFFIX
from gong.harness.containers import machine
from gong.harness.containers.container import (
    Bind,
    Container,
    Copy,
    File,
    Machine,
    Mount,
    Tmpfs,
    Volume,
)
from gong.harness.containers.execution import Command, Completed
from gong.harness.containers.health import Health
from gong.harness.containers.views import STORAGE, View
from gong.harness.errors import StartError
from gong.harness.virtual.supervised import is_supervised

_Record = tuple[str, object, object]
"""An instruction for the keeper; see `harness/cluster/native/container.hpp`."""


_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_FOR_REPLAYS: Final = ("OPENSSL_ia32cap", "LSAN_OPTIONS")
"""The supervisor sets these variables."""
_DEVICES: Final = ("null", "zero", "full", "random", "urandom", "tty")
_LINKS: Final = {
    "fd": "/proc/self/fd",
    "stdin": "/proc/self/fd/0",
    "stdout": "/proc/self/fd/1",
    "stderr": "/proc/self/fd/2",
    "ptmx": "pts/ptmx",
}
_EDITABLE: Final = ("/etc/hostname", "/etc/hosts", "/etc/resolv.conf")
"""Docker gives each container its own copies of these files, and some entry points add to them."""
_SETTINGS_OF_THE_KERNEL: Final = ("bus", "fs", "irq", "sys", "sysrq-trigger")
"""Docker makes these entries of /proc read-only too."""


class Instance:
    """A container with a name that is unique in its run. The methods may raise StartError."""

    def __init__(self, name: str, container: Container) -> None:
        self.name, self.container = name, container
        self.hostname = container.hostname or name
        self._private = STORAGE / "containers" / name
        self._view = View(f"container-{name}", ())
        self._mounts: list[Bind | Tmpfs] = []
        self.health_check = container.health_check
        self._health: Health | None = None
        self._launched = time.monotonic()
        image = container.image
        self._account = container.account or (image.account() if image else None)

    @property
    def root(self) -> Path:
        """Where gong sees the container's files, without what is mounted in it."""
        return self._view.root

    @property
    def has_image(self) -> bool:
        """Whether the container has the files of an image instead of those of this machine."""
        return self.container.image is not None

    @property
    def must_be_healthy(self) -> bool:
        """Whether another service waits for the container's health check."""
        return self.container.must_be_healthy

    @property
    def runs_as_init(self) -> bool:
        """Whether the container's command is process 1."""
        return self.container.follows_main_process and not self.container.has_init

    def create_view(self) -> View:
        """Return the view of the container's files, which must be mounted for the whole run."""
        (self._private / "entered").mkdir(parents=True)
        (devices := self._private / "dev").mkdir()
        devices.chmod(0o755)
        for name, target in _LINKS.items():
            (devices / name).symlink_to(target)
        if isinstance(files := self.container.files, Machine):
            layers = machine.layers_of(self.container, files, self._private / "additions")
        else:
            layers = [Copy("/", files.root)]
        return View(self._view.name, layers)

    def prepare_mounts(
        self, place_of: Callable[[Volume], Path], logs: Path, further: Sequence[Mount] = ()
    ) -> None:
        """Create the volumes at their places, and the files. `further` has gong's own mounts."""
        container = self.container
        hostname = File("/etc/hostname", f"{self.hostname}\n".encode())
        own = (
            hostname,
            File("/.dockerenv", b"", 0o755),
            Bind(str(OUTPUT), self.output_in(logs)),
            *further,
        )
        mounts = [*map(_own_if_editable, own), *container.mounts]
        if isinstance(container.files, Machine):
            mounts += machine.uncovering(container, container.files, self.root)
        by_target = {Path(mount.target): mount for mount in mounts}
        self._mounts = [self._prepared(by_target[at], place_of) for at in sorted(by_target)]

    def output_in(self, logs: Path) -> Path:
        """Create and return the directory that the container has as `OUTPUT`."""
        (output := logs / f"{self.name}{OUTPUT_SUFFIX}").mkdir(parents=True, exist_ok=True)
        output.chmod(0o777)  # any user of the container may write
        return output

    def _prepared(self, mount: Mount, place_of: Callable[[Volume], Path]) -> Bind | Tmpfs:
        match mount:
            case Bind() | Tmpfs():
                return mount
            case File():
                file = self._private / f"file{mount.target.replace('/', '%')}"
                file.unlink(missing_ok=True)  # that of an earlier launch is read-only
                file.write_bytes(mount.contents)
                file.chmod(mount.mode)
                image, account = self.container.image, self._account
                if image and image.has_owners and account and not mount.mode & stat.S_IROTH:
                    os.chown(file, account.uid, account.gid)
                return Bind(mount.target, file, read_only=mount.target not in _EDITABLE)
            case Volume():
                place = place_of(mount) / mount.subpath
                if not place.exists():
                    place.mkdir(parents=True)
                    place.chmod(0o755)
                if mount.seed is not None and not any(place.iterdir()):
                    _copy_tree(mount.seed, place, {})
                return Bind(mount.target, place, mount.read_only)
            case _:
                assert_never(mount)

    def default_variables(self) -> dict[str, str]:
        """Return the variables that a container with an image has unless they are overridden."""
        image, account = self.container.image, self._account
        assert image is not None
        assert account is not None
        variables = {"PATH": _PATH, "HOSTNAME": self.hostname, "HOME": account.home}
        if is_supervised():
            variables |= {name: os.environ[name] for name in _FOR_REPLAYS if name in os.environ}
        return variables | image.config.env

    def write_plan(self, variables: Mapping[str, str]) -> Path:
        """Return the file from which a keeper launches the container with exactly these variables."""
        self.close()
        self._launched = time.monotonic()
        if check := self.health_check:
            self._health = Health(check, self.start)
        records = [
            ("root", self.root, self._private / "entered"),
            ("socket", self._private / "commands", ""),
            ("hostname", self.hostname, ""),
            *self._user_records(),
            *self._mount_records(),
            *(("variable", name, value) for name, value in variables.items()),
        ]
        flags = {
            "follow-main-process": self.container.follows_main_process,
            "init": self.container.has_init,
            "open-input": self.container.has_open_input,
            "own-ipc": self.container.has_own_ipc,
        }
        records += ((name, "", "") for name, is_set in flags.items() if is_set)
        words = [os.fsencode(str(word)) for record in records for word in record]
        if any(0 in word for word in words):
            raise StartError(f"a variable or a path of {self.name} has a zero byte")
        (plan := self._private / "plan").write_bytes(b"\0".join(words) + b"\0")
        return plan

    def _user_records(self) -> Iterator[_Record]:
        account, image = self._account, self.container.image
        if account is None or image is None:
            return
        if not image.has_owners:  # the run has only one user ID, and all files belong to it
            yield "map", f"0 {os.geteuid()} 1", f"0 {os.getegid()} 1"
            yield "pretend-root", "", ""
        yield "user", account.uid, account.gid
        yield from (("group", group, "") for group in account.groups)

    def _mount_records(self) -> Iterator[_Record]:
        # Without root, Linux mounts the container's own /proc only where another one is visible.
        yield "bind", "/proc", "/proc"
        for path in (Path("/proc", name) for name in _SETTINGS_OF_THE_KERNEL):
            if path.exists():
                yield "setting-of-the-kernel", "", path
        # The supervisor recognizes /sys and the terminals by their devices.
        yield from (("bind", "/sys", "/sys"), ("read-only-tree", "", "/sys"))
        yield "bind", self._private / "dev", "/dev"
        for path in (Path("/dev", name) for name in _DEVICES):
            if path.exists():  # a read-only mount protects its owner and its permissions
                yield from (("bind", path, path), ("read-only", "", path))
        yield "bind", "/dev/pts", "/dev/pts"
        yield "tmpfs", f"mode=1777,size={self.container.shared_memory_bytes}", "/dev/shm"  # noqa: S108
        has_queues = self.container.has_own_ipc and not is_supervised()
        yield "message-queues" if has_queues else "tmpfs", "mode=1777", "/dev/mqueue"
        for mount in self._mounts:
            if isinstance(mount, Tmpfs):
                yield "tmpfs", f"mode={mount.mode:o}", mount.target
            else:
                yield "bind", mount.source, mount.target
        yield "directory", self.container.directory, ""
        # This comes last, because later mounts may have needed new directories inside earlier ones.
        for bind in (each for each in self._mounts if isinstance(each, Bind) and each.read_only):
            yield "read-only-tree" if self._is_leaf(bind) else "read-only", "", bind.target
        if self.container.read_only:
            yield "read-only", "", "/"

    def _is_leaf(self, mount: Bind) -> bool:
        return not any(Path(mount.target) in Path(each.target).parents for each in self._mounts)

    def start(self, command: Sequence[str], *, env: Mapping[str, str] | None = None) -> Command:
        """Start a further command in the container. The caller must close it. Raises NotRunning."""
        return Command(self._private / "commands", command, env or {})

    def execute(
        self,
        command: Sequence[str],
        *,
        env: Mapping[str, str] | None = None,
        timeout_s: float | None = None,
    ) -> Completed:
        """Run a command in the container, and block until it has ended.

        Raises:
            NotRunning: the command has not started.
            TimeoutError: the command has been killed at the time limit.
        """
        with self.start(command, env=env) as running:
            if (completed := running.wait(timeout_s)) is None:
                raise TimeoutError(f"{command[0]} took more than {timeout_s:g} s in {self.name}")
            return completed

    def passes_health_check(self) -> bool:
        """Run the health check if there is one and it is due, and return the latest result."""
        return self._health is None or self._health.is_healthy()

    def ignore_health_check(self) -> None:
        """Treat the container as one without a health check from now on."""
        self.close()
        self.health_check = self._health = None

    @property
    def health_problem(self) -> str:
        """How the latest health check of this launch has failed, or ""."""
        return self._health.problem if self._health and self._health.has_run else ""

    @property
    def age_s(self) -> float:
        """The time since the last launch."""
        return time.monotonic() - self._launched

    def close(self) -> None:
        """End the health check of the last launch."""
        if self._health is not None:
            self._health.close()


def directory_for(volume: str) -> str:
    """Return the name of a volume's directory. Different names or paths get different ones."""
    return quote(volume, errors="surrogateescape").replace("/", "+")


def _own_if_editable(mount: Mount) -> Mount:
    if mount.target not in _EDITABLE or isinstance(mount, Volume | Tmpfs):
        return mount
    contents = mount.contents if isinstance(mount, File) else mount.source.read_bytes()
    return File(mount.target, contents, 0o644)


def _copy_tree(source: Path, target: Path, linked: dict[tuple[int, int], Path]) -> None:
    """Copy a file or a directory with its owners, times and hard links, which go into `linked`.

    gong's disk lacks the other attributes.
    """
    status = source.lstat()
    if stat.S_ISDIR(status.st_mode):
        target.mkdir(exist_ok=True)
        for entry in sorted(source.iterdir()):
            _copy_tree(entry, target / entry.name, linked)
    elif stat.S_ISLNK(status.st_mode):
        target.symlink_to(source.readlink())
    elif stat.S_ISREG(status.st_mode):
        if (first := linked.setdefault((status.st_dev, status.st_ino), target)) != target:
            target.hardlink_to(first)
            return
        shutil.copyfile(source, target)
    else:
        return
    if os.geteuid() == 0:
        with suppress(OSError):  # root in a user namespace may lack the IDs
            os.lchown(target, status.st_uid, status.st_gid)
    if not target.is_symlink():
        target.chmod(stat.S_IMODE(status.st_mode))
        os.utime(target, ns=(status.st_mtime_ns, status.st_mtime_ns))
