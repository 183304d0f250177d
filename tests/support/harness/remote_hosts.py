"""Three hosts with OpenSSH servers, and a controlling machine, in namespaces made for one test.

A holder process owns a mount, a PID and a network namespace. Its network is the controller's, with
a bridge to the hosts' networks. When the holder's input closes, the kernel removes everything, so
nothing here touches the real machine's network, firewall or SSH configuration.
"""

import os
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

from tests.support.needed import is_missing

NAMES = ("a", "b", "c")
PATH = f"/usr/sbin:/usr/bin:/sbin:/bin:{Path(sys.executable).parent}"
ADDRESSES = {name: f"10.213.0.{number}" for number, name in enumerate(NAMES, start=1)}
TIMEOUT_S = 100

_SET_UP = """
set -e
mount -t tmpfs none /run
mkdir /run/sshd
ip link set lo up
ip link add name hub type bridge
ip address add 10.213.0.254/24 dev hub
ip link set hub up
number=0
for name in a b c; do
    number=$((number + 1))
    ip netns add $name
    ip link add name to-$name type veth peer name eth0 netns $name
    ip link set to-$name master hub up
    ip -n $name address add 10.213.0.$number/24 dev eth0
    ip -n $name link set eth0 up
    ip -n $name link set lo up
    ip netns exec $name /usr/sbin/sshd -f "$PWD/sshd_config" -E "$PWD/sshd.log"
    until ip netns exec $name grep -q ' 0A ' /proc/net/tcp; do sleep 0.05; done
done
echo ready
cat
"""


class Hosts:
    def __init__(self, folder, holder):
        self.folder = folder
        self.scratch = folder / "on the hosts"
        self._holder = holder
        self.environment = {
            **os.environ,
            "PATH": f"{folder / 'bin'}:{PATH}",
            "TMPDIR": str(self.scratch),
        }
        self.environment.pop("SSH_CONNECTION", None)

    def command(self, *words):
        """Return a command that runs on the controlling machine."""
        spaces = f"/proc/{self._holder}/ns"
        enter = [f"--net={spaces}/net", f"--mount={spaces}/mnt", f"--pid={spaces}/pid_for_children"]
        return ["nsenter", *enter, f"--wdns={Path.cwd()}", *map(str, words)]

    def start(self, *words):
        pipe = subprocess.PIPE
        command = self.command(*words)
        return subprocess.Popen(command, env=self.environment, stdout=pipe, stderr=pipe, text=True)

    def run(self, *words):
        return subprocess.run(
            self.command(*words),
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    def on(self, name, *words):
        done = self.run("ip", "netns", "exec", name, *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def processes(self, name):
        """Return the ID, the name and the state of each process on a host, apart from sshd."""
        script = 'for each in $(ip netns pids "$0"); do cat /proc/$each/stat; done'
        lines = self.run("sh", "-c", script, name).stdout.splitlines()
        found = [tuple(line.split()[:3]) for line in lines]
        return [process for process in found if not process[1].startswith("(sshd")]

    def leftovers(self):
        found = list(self.scratch.iterdir())
        for name in NAMES:
            found += self.processes(name) + self.on(name, "nft", "list", "tables").splitlines()
        return found


def wait_for(condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.1)


@contextmanager
def three_hosts(folder):
    if not all(shutil.which(name, path=PATH) for name in ("sshd", "ssh", "nft", "ip", "nsenter")):
        is_missing("apt install openssh-server nftables iproute2")
    if os.geteuid():
        is_missing("run as root, which may create namespaces and start sshd")
    _configure(folder)
    spaces = ["--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
    with subprocess.Popen(
        ["unshare", *spaces, "sh", "-c", _SET_UP],
        cwd=folder,
        env={"PATH": PATH},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as holder:
        assert holder.stdout.readline() == b"ready\n"
        yield Hosts(folder, holder.pid)


def _configure(folder):
    for key in ("host_key", "user_key"):
        keygen = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key]
        subprocess.run(keygen, check=True)
    (folder / "on the hosts").mkdir()
    (folder / "sshd_config").write_text(
        f"HostKey {folder}/host_key\nAuthorizedKeysFile {folder}/user_key.pub\nStrictModes no\n"
        "ListenAddress 0.0.0.0:2222\nPidFile none\nPasswordAuthentication no\nPermitUserRC no\n"
        f'SetEnv "TMPDIR={folder}/on the hosts" HOME={folder}\n'
    )
    public = (folder / "host_key.pub").read_text()
    (folder / "known_hosts").write_text(f"[10.213.0.*]:2222 {public}")
    aliases = "".join(f"Host {name}\n  HostName {each}\n" for name, each in ADDRESSES.items())
    (folder / "ssh_config").write_text(
        f"{aliases}"
        f"Host behind-a\n  HostName {ADDRESSES['b']}\n  ProxyJump a\n"
        f"Host stranger\n  HostName {ADDRESSES['a']}\n  HostKeyAlias stranger\n"
        f"Host *\n  Port 2222\n  IdentityFile {folder}/user_key\n  IdentitiesOnly yes\n"
        f"  UserKnownHostsFile {folder}/known_hosts\n  GlobalKnownHostsFile /dev/null\n"
        "  KexAlgorithms curve25519-sha256\n"
    )
    # ssh reads only the real user's configuration by itself, so a wrapper names this one.
    (folder / "bin").mkdir()
    wrapper = folder / "bin" / "ssh"
    ssh = shutil.which("ssh", path=PATH)
    wrapper.write_text(f'#!/bin/sh\nexec {ssh} -F {folder}/ssh_config "$@"\n')
    wrapper.chmod(0o755)
