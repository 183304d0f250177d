"""The questions that gong's containers must answer as Docker's do.

To record Docker's answers again, start an engine for this purpose, and pass its socket:

    python -m tests.process.harness.containers.probe unix:///path/to/docker.sock
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from tests.support.harness.images import entry, hard_link, write_image

ANSWERS = Path(__file__).with_name("docker_answers.json")
SOURCES = {"images": "image: gong-probe", "source": "build: ."}
COMPOSE = """
name: gong-probe
x-app: &app {SOURCE}
services:
  store:
    <<: *app
    command: [sh, -c, 'echo $$$$ >> /tmp/pids; trap "echo got >> /tmp/hup" HUP; while :; do sleep 1; done']
    hostname: vault
    working_dir: /tmp/new
    environment: {EMPTY: "", DOLLAR: "a$$b"}
    volumes: [/seeded, "shared:/shared", "./full:/full", "./full:/fixed:ro"]
    tmpfs: /scratch
    secrets: [token]
    extra_hosts: ["far:192.0.2.7"]
    networks: {default: {aliases: [depot]}}
    stop_signal: SIGRTMIN+3
    stop_grace_period: 1s
  reader: {<<: *app, command: cat, stdin_open: true, restart: "no", shm_size: 1m, scale: 2}
  reaped: {<<: *app, command: sleep 999, init: true, volumes: ["shared:/shared"]}
  limited: {<<: *app, command: sleep 999, user: "999", read_only: true, networks: [apart]}
  gone: {<<: *app, command: sleep 0, restart: "no"}
volumes: {shared: {}}
networks: {apart: {}}
secrets: {token: {file: token}}
"""


class Question(NamedTuple):
    container: str
    script: str
    difference: str = ""
    """The subject in `DIFFERENCES` that allows another answer."""
    needs_image: bool = False
    """Whether it concerns the files of the image, or a key that only applies with images."""

    def __str__(self):
        return f"{self.container}: {self.script}"


QUESTIONS = [
    Question("store", "cat /tmp/pids; cat /proc/1/comm; echo $PPID"),
    Question("store", "kill -TERM 1; kill -KILL 1; kill -HUP 1; sleep 2; cat /tmp/hup"),
    Question("reader-1", "cat /proc/[0-9]*/comm"),
    Question("reader-1", "(sleep 0.1 &); sleep 1; cat /proc/[0-9]*/status | grep -c zombie"),
    Question("reaped", "(sleep 0.1 &); sleep 1; cat /proc/[0-9]*/status | grep zombie"),
    Question(
        "reaped", "grep -l '^PPid:.1$' /proc/[0-9]*/status | grep -c .", "The init of `init: true`"
    ),
    Question("reaped", "cat /proc/1/comm", "The init of `init: true`"),
    Question("reader-1", "grep -E '^Sig(Blk|Ign)' /proc/1/status"),
    Question("reaped", "stat -L -c %F /proc/1/fd/0"),
    Question("store", "stat -L -c %F /proc/1/fd/1"),
    Question("store", "pwd; umask; echo $HOSTNAME ${EMPTY-unset} $DOLLAR; cat /etc/hostname"),
    Question("reaped", "grep -cE '^[0-9a-f]{12}$' /etc/hostname", "The default host name"),
    Question("store", "echo $no_proxy", "Environment"),
    Question("store", "id; echo $HOME $PATH", needs_image=True),
    Question("limited", "id; echo $HOME", needs_image=True),
    Question("limited", "cat /private", "Users without root", needs_image=True),
    Question("store", "grep CapEff /proc/1/status", "Capabilities"),
    Question("limited", "grep CapEff /proc/1/status", "Users without root", needs_image=True),
    Question("store", "ls -d /.dockerenv /dev/mqueue"),
    Question("store", "ls /dev | grep -v core"),
    Question("store", "ls /sys/fs/cgroup | grep -q .", "`/sys/fs/cgroup`"),
    Question("store", "echo $(($(stat -f -c '%b * %S' /dev/shm) >> 20))"),
    Question("reader-2", "echo $(($(stat -f -c '%b * %S' /dev/shm) >> 20))"),
    Question("store", "stat -c %a /scratch /dev/shm /shared /tmp/new /etc/hosts"),
    Question("store", "cp /bin/sleep /scratch && /scratch/sleep 0", "`tmpfs`"),
    Question("store", "stat -c '%Y %h' /seeded/a", needs_image=True),
    Question("reaped", "stat -c %h /seeded/a /bin/cat", "Hard links", needs_image=True),
    Question("store", "stat -c %a /run/secrets/token", "Secret files"),
    Question("store", "echo > /run/secrets/token"),
    Question("store", "echo > /fixed/new"),
    Question("limited", "echo > /new", needs_image=True),
    Question("store", "echo a > /full/new && echo b > /shared/new && cat /fixed/new"),
    Question("reaped", "cat /shared/new"),
    Question(
        "store",
        "perl -e 'rename q(/full/old), q(/full/renamed) or die'",
        "Renaming a directory that a bind mount had before the run",
    ),
    Question("store", "perl -e 'rename q(/shared/new), q(/full/moved) or print $!'"),
    Question("store", "perl -e 'shmget(7, 4096, 01600) // die'"),
    Question("reaped", "perl -e 'shmget(7, 4096, 0) // print $!'"),
    Question("reaped", "grep -c . /proc/sysvipc/shm", "`ipcs`"),
    Question("store", "ls /sys/class/net | grep -E 'eth|lo'"),
    Question("store", "getent ahostsv4 far | grep -c '192.0.2.7 .*STREAM'"),
    *(
        Question("reaped", f"getent ahostsv4 {name} | grep -c STREAM")
        for name in ("store", "depot", "vault", "reader", "gong-probe-reader-2", "limited")
    ),
    Question("reaped", "getent ahostsv4 gone | grep -c STREAM", "A container that is down"),
    Question("store", "grep -c reader /etc/hosts", "`/etc/hosts`"),
    Question("limited", "perl -e 'socket(S, 2, 2, 1) or die'", "`ping`"),
    Question("limited", "perl -e 'socket(S, 2, 1, 0); bind(S, pack q(Snx12), 2, 80) or die'"),
]


def without_reserved_signals(output):
    """Clear the signals 32 and 33, which `DIFFERENCES` lists, so that all others are still compared."""
    return re.sub(
        r"(?<=SigIgn:\t)\w+", lambda mask: f"{int(mask[0], 16) & ~(3 << 31):016x}", output
    )


def questions_for(source):
    return [each for each in QUESTIONS if source == "images" or not each.needs_image]


def write_project(directory, source):
    """Write the files that the questions need, and return the text of the Compose file."""
    write_image(
        directory / "images",
        "gong-probe:latest",
        programs=["sh", "cat", "cp", "getent", "grep", "id", "ls", "perl", "sleep", "stat"],
        files={"/etc/host.conf": "multi on\n"},
        entries=[
            entry("seeded/a"),
            hard_link("seeded/b", "seeded/a"),
            entry("private", mode=0o600),
        ],
    )
    (directory / "Dockerfile").write_text("FROM gong-probe\n")
    (directory / "full/old").mkdir(parents=True)
    (directory / "token").write_text("open sesame")
    (directory / "token").chmod(0o640)
    return COMPOSE.replace("SOURCE", SOURCES[source])


def _ask_docker(directory, source):
    def compose(*words, check=True):
        command = "docker-compose", *words
        return subprocess.run(
            command, cwd=directory, stdout=subprocess.PIPE, text=True, check=check
        )

    (directory / "compose.yaml").write_text(write_project(directory, source))
    subprocess.run(["docker", "load", "--input", *directory.glob("images/*")], check=True)
    try:
        compose("up", "--detach")
        time.sleep(1)  # the commands must have installed their traps
        for question in questions_for(source):
            service, _, index = question.container.partition("-")
            words = "exec", "-T", f"--index={index or 1}", service, "sh", "-c", question.script
            done = compose(*words, check=False)
            yield str(question), None if done.returncode else done.stdout.strip()
    finally:
        compose("down", "--volumes", "--timeout=0")


def _record(host):
    os.environ["DOCKER_HOST"] = host
    versions = {
        "engine": ("docker", "version", "--format={{.Server.Version}}"),
        "compose": ("docker-compose", "version", "--short"),
    }
    found = {name: subprocess.check_output(w, text=True).strip() for name, w in versions.items()}
    for source in SOURCES:
        with tempfile.TemporaryDirectory() as directory:
            found[source] = dict(_ask_docker(Path(directory), source))
    ANSWERS.write_text(json.dumps(found, indent=2) + "\n")


if __name__ == "__main__":
    _record(*sys.argv[1:])
