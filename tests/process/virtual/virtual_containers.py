"""Small programs for test_virtual_containers.py: `python virtual_containers.py NAME [ARGUMENT]...`."""

# ruff: noqa: PTH116, T201 - the programs make particular system calls

import ctypes
import os
import platform
import socket
import struct
import subprocess
import sys
from pathlib import Path

LIBC = ctypes.CDLL(None, use_errno=True)
NEW_MOUNTS, NEW_USERS = 0x20000, 0x10000000
BIND_ALL, DETACH = 0x5000, 2
PIVOT_ROOT = 41 if platform.machine() == "aarch64" else 155
PRETEND_ROOT = 0x676F6E67
OF_THE_MACHINE = ("usr", "bin", "sbin", "lib", "lib64", "etc", "proc", "dev")


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def mount(source, target, kind="", flags=0, options=""):
    words = map(os.fsencode, (source, target, kind))
    checked(LIBC.mount(*words, ctypes.c_ulong(flags), options.encode()))


def enter(image, project, *command):
    """Run a command as the pretended root of a container that has one real user."""
    user, group = os.geteuid(), os.getegid()
    checked(LIBC.unshare(NEW_USERS | NEW_MOUNTS))
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"0 {user} 1")
    Path("/proc/self/gid_map").write_text(f"0 {group} 1")
    for name in ("upper", "work", "root"):
        Path(name).mkdir()
    layers = f"lowerdir={image},upperdir=upper,workdir=work,userxattr,xino=on"
    mount("overlay", "root", "overlay", options=layers)
    sources = {name: Path("/", name) for name in OF_THE_MACHINE} | {"app": Path(project)}
    for name, source in sources.items():
        if source.exists():
            Path("root", name).mkdir()
            mount(source, f"root/{name}", flags=BIND_ALL)
    mount("tmpfs", "root/run", "tmpfs")
    os.chdir("root")
    checked(LIBC.syscall(PIVOT_ROOT, b".", b"."))
    checked(LIBC.umount2(b".", DETACH))
    checked(LIBC.prctl(PRETEND_ROOT, 0, 0, 0, 0))
    os.execvp(command[0], command)


def show(function, *arguments):
    try:
        result = function(*arguments)
    except OSError as error:
        result = error.strerror
    print(function.__name__, arguments, result, os.getresuid(), os.getresgid(), os.getgroups())


def owner(path):
    return os.stat(path).st_uid, os.stat(path).st_gid


def peer():
    with socket.socket(socket.AF_UNIX) as server, socket.socket(socket.AF_UNIX) as client:
        server.bind("")
        server.listen()
        if (child := os.fork()) == 0:
            os.setgid(71)
            os.setuid(70)
            client.connect(server.getsockname())
            os._exit(len(client.recv(1)))
        with server.accept()[0] as accepted:
            found = accepted.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    os.waitpid(child, 0)
    return struct.unpack("iii", found)[1:]


def users(mode):
    """Print what a real root and a pretended one must both see."""
    if mode == "pretended":
        checked(LIBC.prctl(PRETEND_ROOT, 0, 0, 0, 0))
    Path().chmod(0o777)
    Path("old").touch()
    show(os.setgroups, [9, 8])
    show(os.chown, "old", 5, -1)
    show(os.chown, "missing", 5, 5)
    show(owner, "old")
    show(peer)
    sys.stdout.flush()
    report = (
        "id -u; id -G; grep -E '^([UG]id|Groups|Cap(Inh|Amb))' /proc/self/status; stat -c %u old"
    )
    for options in (
        "--reuid=5 --regid=6 --clear-groups",
        "--reuid=5 --groups=3,4 --inh-caps=+chown --ambient-caps=+chown",
        "--inh-caps=-all --bounding-set=-all",
    ):
        script = f"{report}; grep CapEff /proc/self/status; chown 5:7 old 2>/dev/null; echo $?"
        subprocess.run(["setpriv", *options.split(), "sh", "-c", script], check=True)
    show(os.seteuid, 5)
    show(os.setgid, 6)
    show(os.seteuid, 0)
    show(os.setregid, -1, 6)
    show(os.setresuid, 4, 5, 3)
    show(os.setreuid, 5, 4)
    show(os.setuid, 5)
    show(os.setuid, 0)
    show(os.setgroups, [])
    Path("new").touch()
    show(owner, "new")
    show(os.chown, "new", -1, 8)
    show(os.chown, "new", 0, -1)
    show(owner, "new")


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
