"""Write small container images, from chosen entries or from this machine's programs."""

import hashlib
import io
import json
import re
import shutil
import subprocess
import tarfile
from functools import cache
from pathlib import Path

from gong.harness.containers.images.configuration import own_platform
from tests.support.needed import is_missing

MTIME = 1_700_000_000
PATH = "PATH=/usr/local/bin:/usr/bin:/bin"
PASSWD = "root:x:0:0:root:/:/bin/sh\napp:x:999:999::/var/lib/app:/bin/sh\n"
GROUP = "root:x:0:\napp:x:999:\n"


def entry(name, contents=b"", **fields):
    """Return an entry of a layer. `fields` are those of `TarInfo`. A directory's name ends with /."""
    info = tarfile.TarInfo(name)
    data = contents.encode() if isinstance(contents, str) else contents
    info.size, info.mtime = len(data), MTIME
    info.type = tarfile.DIRTYPE if name.endswith("/") else tarfile.REGTYPE
    info.mode = 0o755 if name.endswith("/") or data.startswith((b"#!", b"\x7fELF")) else 0o644
    for field, value in fields.items():
        setattr(info, field, value)
    return info, data


def symlink(name, target):
    return entry(name, type=tarfile.SYMTYPE, linkname=target)


def hard_link(name, target):
    return entry(name, type=tarfile.LNKTYPE, linkname=target)


def tar(*entries):
    """Return a layer, or another tar file."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for info, data in entries:
            archive.addfile(info, io.BytesIO(data))
    return buffer.getvalue()


def digest(data):
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def configuration(layers, *, architecture=None, created="2023-11-14T22:13:20.123456789Z", **config):
    """Return the configuration file of an image, whose digest is the image's ID."""
    described = {
        "architecture": architecture or own_platform().partition("/")[2],
        "os": "linux",
        "created": created,
        "config": config,
        "rootfs": {"type": "layers", "diff_ids": [digest(layer) for layer in layers]},
    }
    return json.dumps(described).encode()


def write_archive(path, name, layers, **config):
    """Write an image as `docker save` does, and return its ID."""
    text = configuration(layers, **config)
    files = {f"{digest(layer)[7:]}/layer.tar": layer for layer in layers}
    manifest = {
        "Config": f"{digest(text)[7:]}.json",
        "RepoTags": [name],
        "Layers": [f"{digest(layer)[7:]}/layer.tar" for layer in layers],
    }
    files |= {manifest["Config"]: text, "manifest.json": json.dumps([manifest])}
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(tar(*(entry(name, contents) for name, contents in files.items())))
    return digest(text)


def write_image(directory, name, *, programs=("sh",), files=None, entries=(), **config):
    """Write an image that can run into a directory of archives, and return its ID.

    `programs` are names on the PATH or paths. They go to /usr/bin, to which /bin links, and their
    libraries keep their places. `files` maps paths to contents, and a script is executable. `entries`
    are results of `entry` and `symlink`. `config` has Docker's keys, such as `Cmd` and `User`. The
    image has the user `app`, whose ID is 999.
    """
    own = [entry(path.lstrip("/"), contents) for path, contents in (files or {}).items()]
    config["Env"] = [PATH, *config.get("Env", ())]
    layers = [_base_layer(tuple(programs)), tar(*own, *entries)]
    file = Path(directory, re.sub(r"\W", "-", name) + ".tar")
    return write_archive(file, name, layers, **config)


def place_of(library):
    """Return the path of a library in an image. One that lies beside its program would not be found."""
    is_standard = library.startswith(("/lib", "/usr/lib"))
    return library[1:] if is_standard else f"usr/lib/{Path(library).name}"


@cache
def _base_layer(programs):
    found = {Path(each).name: shutil.which(each) for each in programs}
    if missing := [name for name, path in found.items() if path is None]:
        is_missing(f"install {', '.join(missing)}")
    files = {f"usr/bin/{name}": path for name, path in found.items()}
    if found:  # ldd fails if one of the programs is static, but still lists the others
        listing = subprocess.run(["ldd", *found.values()], capture_output=True, check=False).stdout
        files |= {place_of(each): each for each in re.findall(r"(/\S+) \(0x", listing.decode())}
    return tar(
        *(entry(f"{name}/") for name in ("usr/bin", "etc", "run", "var/lib")),
        entry("tmp/", mode=0o1777),
        entry("var/lib/app/", uid=999, gid=999),
        symlink("bin", "usr/bin"),
        symlink("var/run", "/run"),
        entry("etc/passwd", PASSWD),
        entry("etc/group", GROUP),
        *(entry(name, Path(path).read_bytes()) for name, path in files.items()),
    )
