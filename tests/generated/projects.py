"""Write the project of a case into a temporary folder, next to other files of its user."""

import json
import os
import py_compile
import re
import shlex
import shutil
import subprocess
import sys
from base64 import b64encode
from dataclasses import asdict, replace
from functools import cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import quote

from tests.generated.case import COMPOSED
from tests.support.harness.images import entry, place_of, write_image

SOURCE = Path(__file__).with_name("project")
ESCAPE_CODES = ("\x1b]0;title\x07", "\x1b[38;5;99m", "\x9b2K", "\x1bM")
ACTIONS = ("append", "overwrite", "create", "delete", "rename", "chmod", "rmdir")
TEMPLATE = "/opt/antithesis/test/v1/main"
PYTHON = Path(sys._base_executable).resolve()


class Project:
    """The files of a case. Each path that a canary names is in `root`, even inside a container."""

    def __init__(self, case, root):
        self.case, self.root = case, root
        self.user = root / "user"
        """No file in here may change, apart from those in `out`."""
        self.path = self.user / case.change("folder", "project")
        self.out = self.path / "runs"
        self.front, self.back = case.change("front", "front"), case.change("back", "back")
        self.secrets = {place: _secret(place) for place in case.secrets}
        self.variables = {"HOME": str(self.user / "home"), "TMPDIR": str(root / "tmp")}
        if case.cache:
            self.variables["XDG_CACHE_HOME"] = str(root / "cache")
        self._inside = root / "containers"
        """The mount points, which do not exist on this machine."""
        for folder in (self.path, self.user / "home", root / "tmp"):
            folder.mkdir(parents=True)
        for file in SOURCE.glob("*.py"):
            shutil.copy(file, self.path)
        self._writes = self._plant_files()
        self._plant_variables()

    def write(self, case):
        """Write the files that differ between a bug and its fix."""
        settings, file = json.dumps(self._settings(case)), self.path / "case.json"
        if not (file.exists() and file.read_text() == settings):  # a change would empty the cache
            file.write_text(settings)
        (self.user / "migrations" / "1").mkdir(parents=True, exist_ok=True)
        if case.bug and case.bug_in == "migration":
            (self.user / "migrations" / "2").mkdir(exist_ok=True)
        if case.kind == "maelstrom":
            words = "exec", str(PYTHON), "-S", str(self.path / "store.py"), "maelstrom"
            _script(self.path / "node", shlex.join(words))
        if case.kind in COMPOSED:
            (self.path / "compose.yaml").write_text(json.dumps(self._compose(case)))
        if case.kind in ("images", "templates") and not (self.path / "images").exists():
            name = case.change("image", "store")
            programs = ("sh", "sleep", str(PYTHON))
            write_image(self.path / "images", name, programs=programs, entries=_library())
        shutil.rmtree(self.path / "main", ignore_errors=True)
        for prefix in case.commands:
            self._write_command(case, prefix)

    def faults(self, case):
        """Return the names of the faults. The nodes of a cluster have no roles to aim at."""
        if case.kind in ("adapter", "maelstrom"):
            return [re.sub(r":(front|back)[\w-]*", "", each) for each in case.faults]
        names = {"front": self.front, "back": self.back}
        return [re.sub("front|back", lambda role: names[role[0]], each) for each in case.faults]

    def spelled(self, name):
        """Return the path of a file of the project, as the command line has it."""
        return {
            "absolute": str(self.path / name),
            "dots": f"./../{self.path.name}/{name}",
            "link": str(self.user / "link-to-project" / name),
            "outside": f"{self.path.name}/{name}",
        }.get(self.case.change("path"), name)

    def _settings(self, case):
        stack = {"start_timeout_s": 5, "operation_timeout_s": 5}
        if not case.change("no-settle"):
            stack["settle_s"] = 1
        if "stack" in self.secrets:
            stack["env"] = {"STACK_TOKEN": self.secrets["stack"]}
        if case.kind == "images":
            stack["images"] = "images"
        if case.cache:
            stack["reuse_migrations"] = True
        is_idle_drill = case.victim == "fault" and "sole-witness" in case.faults
        return asdict(case) | {
            "bug": case.bug and not case.bug_in,
            "is_armed_by_set_up": case.bug and case.bug_in == "set-up",
            "migrations": str(self.user / "migrations"),
            "has_data_elsewhere": is_idle_drill,
            "secret_names": [*self.secrets.values()],
            "front": self.front,
            "back": self.back,
            "operation": case.change("operation", "order"),
            "faults": self.faults(case),
            "stack": stack,
            "compose": "." if case.change("path") == "dots" else "compose.yaml",
            "environment": self._environment(),
            "flags": self._flags(),
            "noise": self._noise(),
            "values": [*self.secrets.values(), "Bearer made-up-1", "Bearer made-up-2"],
            "writes": self._writes,
            "links": {name: str(self.path / name) for name in self._linked()},
            "pries": bool(case.kind in COMPOSED and (case.writers or case.change("volume"))),
            "has_timestamp": bool(case.change("timestamp")),
            "cluster_sizes": [1, 2] if case.change("sizes") else [],
            "record_bytes": 9000 if "torn-write:back" in case.faults and case.step != "idle" else 0,
        }

    def _linked(self):
        """Return the user's files to which the server links from its data, which gong cleans up."""
        return ["canary-files", "canary-secrets.log"] if self.case.writers else []

    def _noise(self):
        spellings = (
            spelling
            for each in self.secrets.values()
            for spelling in (each, quote(each, safe=""), b64encode(each.encode()).decode())
        )
        return " ".join(("", *ESCAPE_CODES, *spellings)) if self.secrets else ""

    def _environment(self):
        """Return the variables of the service `back`."""
        forms = {"service": ("DB_PASSWORD", "{}"), "url": ("BROKER", "amqp://ann:{}@broker/")}
        return {
            name: form.format(self.secrets[place])
            for place, (name, form) in forms.items()
            if place in self.secrets
        }

    def _flags(self):
        return [f"--api-key={self.secrets['flag']}"] if "flag" in self.secrets else []

    def _plant_variables(self):
        secrets, case = self.secrets, self.case
        self.variables |= {
            f"{place.upper()}_TOKEN": secrets[place] for place in secrets if "shell" in place
        }
        words = case.change("words", "").split("+")
        self.variables |= {f"WORD_{n}_PASS": word for n, word in enumerate(words) if word}
        if variable := case.change("variable"):
            self.variables.update([variable.split("=", 1)])
        files = {
            ".env": f"DOTENV_TOKEN={secrets.get('dotenv', '')}\n",
            "back.env": f"FILE_TOKEN={secrets.get('env-file', '')}\n",
            "licence": secrets.get("compose-secret", ""),
            "canary-secrets.log": self._noise(),
        }
        if name := case.change("file"):
            files.setdefault(name, "{}\n")
        for name, text in files.items():
            (self.path / name).parent.mkdir(exist_ok=True)
            (self.path / name).write_text(text)

    def _routes(self):
        """Return how a program may name a folder of the user, and where that folder is."""
        files, outside = self.path / "canary-files", self.user / "canary-outside"
        routes = {
            "relative": ("canary-files", files),
            "absolute": (files, files),
            "parent": ("../canary-outside", outside),
            "outside": (outside, outside),
            "home": ("~", self.user / "home"),
            "link-out": ("canary-link", outside),
            "absolute-link-out": (self.path / "canary-link", outside),
            "link-in": (self.user / "link-to-project/canary-files", files),
            "earlier-run": ("runs/canary-run", self.out / "canary-run"),
        }
        mounted = ("bind", "read-only", "device")
        return routes | {name: (self._inside / name, self.user / name) for name in mounted}

    def _plant_files(self):
        """Make a file for each writer, route and action, so that a change shows its cause."""
        routes, writes = self._routes(), {}
        (self.user / "link-to-project").symlink_to(self.path)
        if self.case.writers:
            (self.path / "canary-link").symlink_to(self.user / "canary-outside")
        for writer in self.case.writers:
            for route, (named, folder) in routes.items():
                folder.mkdir(parents=True, exist_ok=True)
                for action in ACTIONS:
                    name = f"canary-{writer}-{route}-{action}"
                    if action == "rmdir":
                        (folder / name).mkdir()
                    elif action != "create":
                        (folder / name).write_text("mine")
                    writes.setdefault(writer, []).append((action, f"{named}/{name}"))
            writes[writer].append(("create", f"{self.out}/latest/logs/canary-{writer}"))
        # Without a Compose file, programs run as they do outside gong, and nothing is promised.
        return writes if self.case.kind in COMPOSED else {}

    def _compose(self, case):
        app, data = self._inside / "app", self._inside / "data"
        python = [PYTHON.name if case.kind != "source" else str(PYTHON), "-S", "store.py"]
        mounts = [f"{self.path if case.change('long-syntax') else '.'}:{app}"]
        volumes = {name: {} for name in (self._volume(), "acknowledged")}
        if case.writers:
            mounts += [f"../bind:{self._inside}/bind", f"device:{self._inside}/device"]
            mounts += [f"{self.user}/read-only:{self._inside}/read-only:ro"]
            options = {"type": "none", "o": "bind", "device": str(self.user / "device")}
            volumes["device"] = {"driver_opts": options}

        def service(command, *own_mounts, **keys):
            environment = {"HOME": self.variables["HOME"], **keys.pop("environment", {})}
            if case.kind != "source":
                environment["PYTHONHOME"] = "/python"
            if case.change("sdk-variable"):
                environment["ANTITHESIS_SDK_LOCAL_OUTPUT"] = f"{data}/sdk.jsonl"
            if case.change("long-syntax"):
                environment = [f"{name}={value}" for name, value in environment.items()]
                command = " ".join(command)
            if restart := case.change("restart"):
                keys.setdefault("restart", restart)
            common = {"image": case.change("image", "store"), "working_dir": str(app)}
            own = {"command": command, "volumes": [*mounts, *own_mounts]}
            return {**common, **own, "environment": environment, **keys}

        back = service(
            [*python, "back", "0.0.0.0:7000", str(data), *self._flags()],
            f"{self._volume()}:{data}",
            f"{data}-2",
            expose=[7000],
            environment=self._environment(),
            env_file="back.env",
            secrets=["licence"],
        )
        if "test.health" in (*case.writers, f"{case.victim}.{case.step}"):
            back["healthcheck"] = {"test": ["CMD", *python, "step", "test", "health"]}
        command = [*python, "front", "0.0.0.0:8000", str(data), f"{self.back}:7000"]
        front = service(command, str(data), ports=["8000:8000"], depends_on=[self.back])
        services = {self.back: back, self.front: front}
        if "test.migrate" in (*case.writers, f"{case.victim}.{case.step}"):
            services["migrate"] = service([*python, "step", "test", "migrate"], restart="no")
        if case.commands:
            own = f"./main:{TEMPLATE}", f"acknowledged:{data}"
            services["client"] = service(["sleep", "999999"], *own)
        secrets = {"licence": {"file": "licence"}}
        return {"services": services, "volumes": volumes, "secrets": secrets}

    def _volume(self):
        """Return the name of the volume of `back`, which may resemble that of its anonymous one."""
        if self.case.change("volume"):
            return self.back + str(self._inside / "data-2").replace("/", "-")
        return "stored"

    def _write_command(self, case, prefix):
        behaviour = case.behaviour if (case.victim, case.step) == ("command", prefix) else ""
        if behaviour == "removed":
            return
        path = self.path / "main" / f"{prefix}_{case.change('operation', 'order')}"
        store = f"{PYTHON.name} -S {self._inside}/app/store.py"
        _script(path, f"exec {store} command {prefix} {self._inside}/data {self.front}:8000")
        if behaviour == "not-executable":
            path.chmod(0o644)
        if behaviour == "no-interpreter":
            path.write_text("#!/bin/missing\n")


def with_only_the_bug(case):
    """Return the case whose failure the check of a fix begins with."""
    return replace(case, bug=True, victim="", step="", behaviour="")


def _secret(place):
    return f"s{sha256(place.encode()).hexdigest()[:11]}+{len(place) % 10}"


def _script(path, line):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{line}\n")
    path.chmod(0o755)


@cache
def _library():
    """Return the entries of an image for the few modules of Python that the store imports."""
    files = "(vars(each).get('__file__') or '' for each in [*sys.modules.values()])"
    listing = f"import ctypes, json, _socket, sys; print(*{files}, sep=chr(10))"
    found = subprocess.check_output([PYTHON, "-I", "-S", "-c", listing], text=True)
    entries, library = [], Path(os.__file__).parent
    with TemporaryDirectory() as scratch:
        for file in map(Path, sorted({*found.split("\n"), os.__file__} - {""})):
            name = f"python/{sys.platlibdir}/{library.name}/{file.relative_to(library)}"
            if file.suffix == ".py":
                compiled = py_compile.compile(file, f"{scratch}/compiled")
                entries.append(entry(f"{name}c", Path(compiled).read_bytes()))
            else:
                linked = subprocess.check_output(["ldd", file], text=True)
                needed = re.findall(r"=> (/\S*libffi\S+)", linked)
                entries.append(entry(name, file.read_bytes()))
                entries += (entry(place_of(each), Path(each).read_bytes()) for each in needed)
    return entries
