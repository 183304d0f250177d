"""Say how a server was started, and what the likely cure is if that has failed."""

import os
import re
import shlex
import shutil
from pathlib import Path
from typing import Final

from gong.harness.cluster.project_files import Project
from gong.harness.cluster.servers import Launch, inherited_environment

_BUILD_TOOLS: Final = ("go", "cargo", "npm", "npx", "yarn", "mvn", "gradle", "gradlew", "make")
_PORT_IN_USE: Final = re.compile(r"address (already )?in use|addrinuse", re.IGNORECASE)


def describe_launch(launch: Launch, project: Project, *, logged: str, status: int | None) -> str:
    """Return the lines to append to the error. `status` is None if the server is still running."""
    lines = [f"to run it by hand: {_by_hand(launch)}"]
    if cure := _cure(launch, project, logged, status):
        lines.append(cure)
    return "".join(f"\n  {line}" for line in lines)


def _by_hand(launch: Launch) -> str:
    """Return the command for a shell, with its directory and the variables that it has added."""
    usual = inherited_environment()
    added = [f"{n}={value}" for n, value in launch.environment.items() if usual.get(n) != value]
    words = ["env", *added, *launch.command] if added else launch.command
    return f"(cd {shlex.quote(str(launch.directory))} && {shlex.join(words)})"


def _cure(launch: Launch, project: Project, logged: str, status: int | None) -> str:
    program, *arguments = launch.command
    path = str(project.data / program) if "/" in program else program
    if not shutil.which(path, path=launch.environment.get("PATH")):
        if re.match(r"\w+=", program):
            return f"No shell runs this command, so put `env` before {program}."
        if os.access(path, os.F_OK):
            return f"{program} is not an executable file. Use chmod +x, or name its interpreter."
        return f"{program} is neither beside the test nor on PATH. Build or install it first."
    if _PORT_IN_USE.search(logged):
        return (
            "The server may have a fixed port, which is then also the port of another node. Pass "
            'it a port for each of its listeners, such as node.port("peer").'
        )
    if Path(program).name in _BUILD_TOOLS:
        return "A build tool finds no project in that directory. Build first, and name the result."
    for name in re.findall(r"[\w./-]+", " ".join(arguments)):
        if (found := project.find(name)) and Path(found).is_file():
            return f"{name} is not in that directory. If the nodes may share it, pass {found}."
    if status == 0:
        return "The command exited with status 0. It must run the server in the foreground."
    return ""
