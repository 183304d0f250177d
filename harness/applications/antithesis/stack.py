"""The containers of a Compose file with test templates, with what Antithesis would give them."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar, Final

from gong.harness.applications.antithesis.commands import Command, Kind
from gong.harness.applications.antithesis.discovery import discover
from gong.harness.applications.stack.service import Service
from gong.harness.applications.stack.stack import Stack
from gong.harness.cluster import assertions
from gong.harness.cluster.in_image import OUTPUT
from gong.harness.cluster.interface import Node
from gong.harness.containers.container import Bind, File, Mount
from gong.harness.containers.instance import Instance
from gong.harness.virtual.supervisor import MOUNT_POINT
from gong.native_parts import path_of, why_missing

_LIBRARY: Final = "/usr/lib/libvoidstar.so"
_REQUESTS: Final = Path("/.gong/quiet-periods")
_STOP_FAULTS: Final = "/.gong/stop-faults"
_STOP_FAULTS_SCRIPT: Final = """\
#!/bin/sh
case $1 in
  '' | . | *[!0-9.]* | *.*.*) echo "usage: $0 SECONDS" >&2; exit 2 ;;
esac
echo "$1" >> {requests}
"""


def quiet_requests(logs: Path) -> Path:
    """Return the file that gets a line with a number of seconds for each quiet period."""
    return logs / "quiet-periods" / "requests"


class TemplateStack(Stack):
    """A stack whose containers are all peers. Created by `gong.Test.from_templates`."""

    _gong_module = "gong"
    _has_peers = True
    recommended: ClassVar[Mapping[str, object]] = {
        # A harness expects lost and late responses, but no proxy that answers in a server's place.
        "faults": ("all", "-http-errors"),
        "clients": 4,
        "rate": 0.5,  # a command often needs a CPU second, just to start its interpreter
        "time_limit_s": 30.0,
    }

    def __init__(self, **options: Any) -> None:  # noqa: ANN401 - those of a stack
        variables = {"ANTITHESIS_OUTPUT_DIR": str(OUTPUT), "ANTITHESIS_STOP_FAULTS": _STOP_FAULTS}
        options["env"] = variables | dict(options.get("env") or {})
        options.setdefault("start_timeout_s", 180.0)
        options.setdefault("operation_timeout_s", 300.0)
        super().__init__(**options)
        # Any container may serve any other, on ports that the file need not declare.
        serving = [role for role in self.layout.roles if self._may_serve(role)]
        self.layout = replace(
            self.layout, listening=frozenset(self.layout.roles), learns_links=True
        )
        layout, containers = self.layout, self.deployment.containers
        nodes = {
            role: [layout.names[number - 1] for number in numbers]
            for role, numbers in layout.roles.items()
            if role in containers
        }
        found = discover(containers, nodes, {role: self._path_of(role) for role in nodes})
        commanding = {node for command in found.commands for node in command.nodes}
        self.targets = [
            role
            for role in layout.roles
            if role in serving or not commanding.issuperset(nodes.get(role, [role]))
        ] or [*layout.roles]
        """The roles at which gong aims its faults. One that only runs commands is not under test."""
        self.commands = [self._placed(command) for command in found.commands]
        self.ignored = found.ignored

    def _path_of(self, role: str) -> str:
        part = self._parts[role]
        own = part.env if isinstance(part, Service) else {}
        return str({**self._shared, **own}.get("PATH", ""))

    def _placed(self, command: Command) -> Command:
        """Give a singleton one container, so that faults can spare it and still kill the others."""
        if command.kind is not Kind.SINGLETON:
            return command
        layout = self.layout
        tested = [layout.names[node - 1] for role in self.targets for node in layout.roles[role]]
        return replace(command, nodes=(min(command.nodes, key=lambda name: name in tested),))

    def _may_serve(self, role: str) -> bool:
        container = self.deployment.containers.get(role)
        return role in self.layout.listening or bool(container and container.health_check)

    def missing(self) -> str:
        """Also require the library for the SDKs."""
        if path_of("voidstar") is None:
            return f"test templates need gong's libvoidstar.so, but {why_missing('voidstar')}"
        return super().missing()

    def is_healthy(self, node: Node) -> bool:
        """Trust the health check alone, because `setup_complete` says when the system is ready."""
        instance = self.containers.get(node.name)
        return instance.passes_health_check() if instance else super().is_healthy(node)

    def _further_mounts(self, instance: Instance) -> Sequence[Mount]:
        logs, library = MOUNT_POINT / "logs", path_of("voidstar")
        assert library is not None
        output = instance.output_in(logs)
        (requests := quiet_requests(logs)).parent.mkdir(exist_ok=True)
        reports = assertions.output_file(output / f"{instance.name}.log", "shared")
        (output / "sdk.jsonl").symlink_to(reports.name)  # `native/voidstar.cpp` has this name too
        for path in reports, requests:
            path.touch()
            path.chmod(0o666)  # any user of the container may write
        script = _STOP_FAULTS_SCRIPT.format(requests=_REQUESTS / requests.name)
        return [
            Bind(str(_REQUESTS), requests.parent),
            File(_LIBRARY, library.read_bytes(), mode=0o555),
            File(_STOP_FAULTS, script.encode(), mode=0o555),
        ]
