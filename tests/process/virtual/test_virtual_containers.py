"""The supervisor follows a process into its own root, and lets it pretend to be other users."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from gong.harness.virtual import supervisor
from tests.process.virtual import virtual_containers
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

PROGRAMS = (sys.executable, "-S", virtual_containers.__file__)
START, BUILT = 1_000_000_000, 900_000_000


@pytest.fixture
def supervised(tmp_path):
    """Run a command in a new run directory, and return its output and the report."""
    if problem := supervisor.why_not():
        is_missing(problem)

    def run(*command):
        directory, report = tempfile.mkdtemp(dir=tmp_path), tmp_path / "report"
        words = [os.environ.get("GONG_SUPERVISOR") or supervisor.program(), f"--date={START}"]
        words += [f"--directory={directory}", f"--mount-point={supervisor.MOUNT_POINT}"]
        words += [f"--report={report}", "--", "env", "-C", supervisor.MOUNT_POINT, *command]
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        found = supervisor.read_report(report)
        assert (done.returncode, found.problem) == (0, None), done.stderr
        return done.stdout, found

    return run


@pytest.fixture
def contained(supervised, tmp_path):
    """Run a script in a container, whose image is unpacked anew each time."""
    (project := tmp_path / "project").mkdir()

    def run(script, prepare=lambda _: None):
        image = Path(tempfile.mkdtemp(dir=tmp_path))
        for name in ("run", "var", "data"):
            (image / name).mkdir()
        for name in "abc":
            (image / "data" / name).write_text(name)
        (image / "var/run").symlink_to("/run")
        (image / "var/data").symlink_to("/../data")
        (image / "var/log").symlink_to("/dev/stdout")
        prepare(image)
        for path in image.rglob("*"):
            os.utime(path, (BUILT, BUILT), follow_symlinks=False)
        return supervised(*PROGRAMS, "enter", image, project, "sh", "-ec", script)

    return run


def test_absolute_links_lead_to_the_containers_own_files(contained):
    script = """
        echo >> /var/data/a; touch /var/run/new; mv /var/run/new /var/data/moved
        stat -c %Y /data/a /data/b /data/moved /run
        mkfifo /var/run/pipe; echo piped > /var/run/pipe & cat /var/run/pipe
        echo > /data/out; sleep 5; (: > /var/log) >> /data/out; stat -c %Y /data/out
    """
    expected = [START, BUILT, START, START, "piped", START + 5]
    assert contained(script)[0].split() == [*map(str, expected)]


def test_a_container_looks_the_same_wherever_its_image_was_unpacked(contained):
    script = """
        chmod 600 /data/a; ln /data/b /data/link; touch /run/new /data/new; ls -fi / /data /var
        stat -c '%n %d %i %s %b %w %x %y %z' / /var /var/run /data /data/* /run /run/new
    """
    (first, report), (again, other) = contained(script), contained(script)
    assert first == again
    assert report.digest == other.digest


def test_the_report_names_the_programs_of_a_container_by_the_machines_paths(contained, tmp_path):
    (tmp_path / "project/start.sh").touch()
    programs = contained("cd /app; sh start.sh /data/a")[1].programs
    assert str(tmp_path / "project/start.sh") in programs
    assert not {"/data/a", "/app/start.sh"} & {*programs}


def test_a_pretended_user_sees_the_owners_of_the_image_and_later_changes(contained):
    def give_away(image):
        for name in "ab":
            os.setxattr(image / "data" / name, "user.gong.owner", b"70:71")

    script = """
        chown 5 /var/data/b; echo >> /data/b
        setpriv --reuid=9 --regid=9 --clear-groups stat -c %u:%g /data/a /data/b /data/c
    """
    assert contained(script, give_away)[0].split() == ["70:71", "5:71", "9:9"]


def test_a_pretended_root_changes_users_as_a_real_one_does(supervised, tmp_path):
    if os.geteuid() != 0 or not shutil.which("setpriv"):
        pytest.skip("the comparison needs root and setpriv")
    (real := tmp_path / "real").mkdir()
    expected = subprocess.check_output([*PROGRAMS, "users", "real"], cwd=real, text=True)
    assert supervised(*PROGRAMS, "users", "pretended")[0] == expected


def test_each_container_has_its_own_libstdcxx(contained, tmp_path):
    compiler = shutil.which("c++") or is_missing("apt install g++")
    # The library has the machine's path, and zeros where the machine's has `std::random_device`.
    machines = subprocess.check_output([compiler, "-print-file-name=libstdc++.so.6"], text=True)
    library = Path(machines.strip()).resolve()
    source = f"""
        #include <fcntl.h>
        #include <sys/mman.h>
        #include <string>
        int main(int, char** words) {{
          const int size = {library.stat().st_size}, file = open(words[1], O_RDONLY);
          void* code = mmap(nullptr, size, PROT_READ | PROT_EXEC, MAP_PRIVATE, file, 0);
          return std::string(static_cast<char*>(code), size) != std::string(size, 0);
        }}
    """
    build = [compiler, "-xc++", "-", "-o", tmp_path / "project/check"]
    subprocess.run(build, input=source, text=True, check=True)
    (tmp_path / "project/zeros").write_bytes(bytes(library.stat().st_size))
    in_place = f"mount --bind /app/zeros {library}"
    contained(
        f"cd /app; cp {library} libstdc++.so.6; {in_place}; LD_LIBRARY_PATH=. ./check {library}"
    )
