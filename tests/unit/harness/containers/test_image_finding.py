"""Images are found in archives, layouts and engines, and the cache is never left half filled."""

import gzip
import json
import lzma
import os
import shutil
import signal
import subprocess
import sys
from compression import zstd
from pathlib import Path

import pytest

from gong.harness.cluster.in_image import choosing_images
from gong.harness.containers.images import (
    HealthCheck,
    Wanted,
    cache,
    find_images,
    layers,
    signal_number,
    source_of,
)
from gong.harness.errors import InputError
from gong.harness.virtual.supervised import VARIABLE
from tests.support.command_line import caller
from tests.support.harness.images import (
    MTIME,
    configuration,
    digest,
    entry,
    symlink,
    tar,
    write_archive,
)

pytestmark = pytest.mark.usefixtures("image_cache")
LAYER = tar(entry("file", "text"))
REF_NAME = "org.opencontainers.image.ref.name"


def find(name, source, **more):
    return find_images([Wanted(name, **more)], source)[name]


def image_by_id(image_id, name, source=True):
    with choosing_images(directory=None, ids={name: image_id}):
        return find(name, source)


def add_blob(layout, contents):
    data = contents if isinstance(contents, bytes) else json.dumps(contents).encode()
    (layout / "blobs/sha256").mkdir(parents=True, exist_ok=True)
    (layout / "blobs/sha256" / digest(data)[7:]).write_bytes(data)
    return {"digest": digest(data)}


def add_manifest(layout, layer=LAYER, compress=bytes, **config):
    described = add_blob(layout, configuration([layer], **config))
    return add_blob(layout, {"config": described, "layers": [add_blob(layout, compress(layer))]})


def write_index(layout, descriptor, annotations):
    (layout / "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')
    index = {"manifests": [descriptor | {"annotations": annotations}]}
    (layout / "index.json").write_text(json.dumps(index))


@pytest.mark.parametrize(
    ("stored", "wanted"),
    [
        ("docker.io/library/redis:7", "redis:7"),
        ("redis:latest", "index.docker.io/library/redis"),
        ("localhost/shop-api:latest", "shop-api"),
        ("example.com:5000/a/b:latest", "example.com:5000/a/b"),
    ],
)
def test_the_spellings_of_a_name_are_equal(tmp_path, stored, wanted):
    image_id = write_archive(tmp_path / "no-suffix", stored, [LAYER])
    (tmp_path / "README.md").write_text("This is not an archive.")
    assert find(wanted, tmp_path).id == find(image_id, tmp_path).id == image_id


def test_one_error_lists_all_missing_images_with_their_commands(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", "")
    write_archive(tmp_path / "a.tar", "example.com/redis:7", [LAYER])
    wanted = [Wanted("example.com/redis:7"), Wanted("redis:7"), Wanted("api", "compose build api")]
    with pytest.raises(InputError) as raised:
        find_images(wanted, tmp_path)
    assert str(raised.value).replace(str(tmp_path), "DIR") == (
        "these images are missing from DIR: redis:7, api. It has example.com/redis:7. To get them, "
        "run: docker pull redis:7 && docker compose build api && docker save --output "
        "DIR/redis-7.tar redis:7 && docker save --output DIR/api.tar api"
    )
    assert cache.entries() == []


def test_two_images_with_one_name_are_refused(tmp_path):
    write_archive(tmp_path / "old.tar", "a:1", [LAYER])
    write_archive(tmp_path / "new.tar", "a:1", [LAYER], User="1")
    with pytest.raises(InputError, match=r"different images in .*new\.tar and .*old\.tar"):
        find("a:1", tmp_path)


@pytest.mark.parametrize("module", [gzip, zstd, lzma])
def test_layers_and_whole_archives_may_be_compressed(tmp_path, module):
    compress = module.compress
    write_index(tmp_path / "b", add_manifest(tmp_path / "b", compress=compress), {REF_NAME: "1"})
    write_archive(archive := tmp_path / "a.tar", "a:1", [LAYER], User="1")
    archive.write_bytes(compress(archive.read_bytes()))
    images = find_images([Wanted("a:1"), Wanted("b:1")], tmp_path)
    assert [(each.root / "file").read_text() for each in images.values()] == ["text", "text"]


def test_an_index_gives_the_image_for_this_machine_also_by_its_digest(tmp_path):
    foreign = add_manifest(tmp_path, tar(entry("foreign")), architecture="s390x")
    not_pulled = {"digest": digest(b"absent")}
    index = add_blob(tmp_path, {"manifests": [foreign, not_pulled, add_manifest(tmp_path)]})
    write_index(tmp_path, index, {"io.containerd.image.name": "docker.io/a/b:1", REF_NAME: "1"})
    assert (find("a/b:1", tmp_path).root / "file").exists()
    assert find(f"a/b:2@{index['digest']}", tmp_path).id == find("a/b:1", tmp_path).id
    with pytest.raises(InputError, match="missing"):
        find(f"a/b:1@{digest(b'other')}", tmp_path)


def test_a_repeated_layer_may_be_a_link_in_the_archive(tmp_path):
    manifest = [{"Config": "c", "RepoTags": ["a:1"], "Layers": ["1/layer.tar", "2/layer.tar"]}]
    files = [entry("1/layer.tar", LAYER), symlink("2/layer.tar", "../1/layer.tar")]
    files += [entry("c", configuration([LAYER] * 2)), entry("manifest.json", json.dumps(manifest))]
    (tmp_path / "a.tar").write_bytes(tar(*files))
    assert (find("a:1", tmp_path / "a.tar").root / "file").exists()


def test_another_architecture_is_refused(tmp_path):
    write_archive(tmp_path / "a.tar", "a:1", [LAYER], architecture="s390x")
    with pytest.raises(InputError, match="a:1 is for linux/s390x, but this machine is linux/"):
        find("a:1", tmp_path)


@pytest.mark.parametrize(
    "damage",
    [
        lambda data: b"",
        lambda data: data[:700],
        lambda data: data[: 512 + len(LAYER)],
        lambda data: gzip.compress(data)[:-30],
        lambda data: zstd.compress(data)[:-30],
        lambda data: data.replace(b"text", b"evil"),
        lambda data: data.replace(b'"linux"', b'"Linux"'),
    ],
    ids=["empty", "in a file", "after a file", "gzip", "zstd", "layer", "configuration"],
)
def test_a_damaged_archive_is_refused_and_leaves_nothing(tmp_path, image_cache, damage):
    write_archive(archive := tmp_path / "a.tar", "a:1", [LAYER])
    archive.write_bytes(damage(archive.read_bytes()))
    with pytest.raises(InputError, match=r"a\.tar is truncated or damaged"):
        find("a:1", tmp_path)
    assert {path.name for path in image_cache.iterdir()} <= {"CACHEDIR.TAG", "lock", "notes"}


@pytest.mark.parametrize(
    "layer", [tar(entry("big", bytes(3 << 20))), LAYER + bytes(3 << 20)], ids=["file", "padding"]
)
def test_the_size_is_limited_however_well_it_compresses(tmp_path, monkeypatch, layer):
    monkeypatch.setenv("GONG_IMAGE_LIMIT_GB", "0.001")
    write_index(tmp_path, add_manifest(tmp_path, layer, zstd.compress), {REF_NAME: "a:1"})
    with pytest.raises(InputError, match=r"limit of 0\.001 GB; set GONG_IMAGE_LIMIT_GB"):
        find("a:1", tmp_path)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interruption_leaves_nothing(tmp_path, image_cache, monkeypatch, number):
    write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    (image_cache / "unfinished" / "image").mkdir(parents=True)  # as after SIGKILL
    monkeypatch.setattr(layers.Tree, "finish", lambda _: signal.raise_signal(number))
    with pytest.raises(KeyboardInterrupt):
        find("a:1", tmp_path)
    assert {path.name for path in image_cache.iterdir()} == {"CACHEDIR.TAG", "lock", "notes"}


@pytest.mark.slow
def test_processes_unpack_an_image_once_and_it_stays_while_they_use_it(tmp_path):
    write_archive(tmp_path / "a.tar", "a:1", [tar(*(entry(str(n)) for n in range(500)))])
    program = (
        "import pathlib, sys; from gong.harness.containers.images import *;"
        "image = find_images([Wanted('a:1')], pathlib.Path(sys.argv[1]))['a:1'];"
        "print(len([*image.root.iterdir()]), flush=True); sys.stdin.read()"
    )
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    users = [subprocess.Popen([sys.executable, "-c", program, tmp_path], **pipes) for _ in "ab"]
    try:
        assert [each.stdout.readline() for each in users] == [b"500\n"] * 2
        assert cache.remove_unused() == (0, 1)
    finally:
        printed = b"".join(each.communicate()[1] for each in users)
    assert printed.count(b"Unpacking a:1") == 1
    assert cache.remove_unused() == (1, 0)
    assert cache.entries() == []


def test_an_id_is_found_after_its_name_has_moved(tmp_path):
    old = write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    find("a:1", tmp_path)
    new = write_archive(tmp_path / "a.tar", "a:1", [LAYER], User="1")
    assert (find("a:1", tmp_path).id, image_by_id(old, "a:1", tmp_path).id) == (new, old)
    cache.remove_unused()
    assert image_by_id(new, "other", tmp_path).config.user == "1"
    with pytest.raises(InputError, match=f"a:1 with the ID {old[7:19]}, which is neither in"):
        image_by_id(old, "a:1", tmp_path)


def test_nothing_is_unpacked_in_virtual_time(tmp_path, monkeypatch):
    unpacked = write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    write_archive(tmp_path / "b.tar", "b:1", [LAYER], User="1")
    find("a:1", tmp_path)
    monkeypatch.setenv(VARIABLE, "1")
    assert find("a:1", tmp_path).id == unpacked
    with pytest.raises(InputError, match="does not unpack images in virtual time"):
        find("b:1", tmp_path)


def test_a_command_lists_and_empties_the_cache(tmp_path, capsys, image_cache):
    gong, image_id = caller(capsys), write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    find("a:1", tmp_path)
    assert gong("images").out.split()[:2] == ["a:1", image_id[7:19]]
    listed = json.loads(gong("images", "--json").out)["images"]
    assert listed == [{"name": "a:1", "id": image_id, "bytes": 4}]
    assert gong("images", "--clear") == (0, "Removed 1 image.\n", "")
    assert {path.name for path in image_cache.rglob("*")} == {"CACHEDIR.TAG", "layers", "lock"}


def test_the_option_overrides_the_argument():
    base = Path("/base")
    sources = [source_of(each, base) for each in (None, False, True, "dir")]
    assert sources == [None, None, True, base / "dir"]
    with choosing_images(directory=Path("/given"), ids={}):
        assert source_of(None, base) == source_of(True, base) == Path("/given")
    with pytest.raises(InputError, match="images is 3; expected True"):
        source_of(3, base)


def test_the_configuration_has_dockers_defaults(tmp_path):
    write_archive(
        tmp_path / "a.tar",
        "a:1",
        [],
        Env=["A=b=c"],
        Cmd=None,
        ExposedPorts={"80": {}, "53-54/udp": {}},
        StopSignal="QUIT",
        Healthcheck={"Test": ["CMD-SHELL", "true"], "Interval": 2 * 10**9},
    )
    config = find("a:1", tmp_path).config
    assert (config.env, config.command, config.working_dir) == ({"A": "b=c"}, (), "/")
    assert config.exposed_ports == ((80, "tcp"), (53, "udp"), (54, "udp"))
    assert config.health_check == HealthCheck(("/bin/sh", "-c", "true"), 2, 30, 0, 5, 3)
    assert config.stop_signal == signal.SIGQUIT
    assert [*map(signal_number, ("9", "sigint", "SIGRTMIN+3"))] == [9, 2, 37]
    with pytest.raises(InputError, match="'SIGNO' is not a signal"):
        signal_number("SIGNO")


@pytest.mark.medium
@pytest.mark.parametrize(
    ("changed", "is_stale"),
    [
        ("src/main.py", True),
        ("docs/keep.md", True),
        ("docs/page.md", False),
        ("src/deep/debug.out", False),
        (".git/index", False),
        ("images/api.tar", False),
        ("compose.override.yaml", False),
        ("shop_test.py", False),
        ("runs/first/run.json", False),
        ("runs/shrunk/shrink.json", False),
        ("failures/lost-write.json", False),
        ("package.json", True),
    ],
)
def test_an_image_that_is_older_than_its_source_has_a_warning(tmp_path, changed, is_stale):
    write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    (file := tmp_path / "app" / changed).parent.mkdir(parents=True)
    (tmp_path / "app/.dockerignore").write_text("# comment\n/docs/\n!docs/keep.md\n**/*.out\n")
    (old := tmp_path / "app/Dockerfile").touch()
    os.utime(old, (MTIME, MTIME))
    contents = {"shop_test.py": "import gong", "lost-write.json": '{\n  "version": 1,\n  "test": "'}
    file.write_text(contents.get(file.name, '{"version": 1}'))
    warning = find("a:1", tmp_path, sources=[tmp_path / "app"]).staleness
    assert (f"is older than its source: {file} has changed" in warning) if is_stale else not warning


@pytest.fixture
def engine(tmp_path, monkeypatch):
    """Installs programs that imitate engines, and hides the real ones."""
    copy = shutil.which("cp")
    (programs := tmp_path / "bin").mkdir()
    monkeypatch.setenv("PATH", str(programs))

    def install(program, *, shown_id="", complaint):
        shown = json.dumps([{"Id": shown_id, "Size": 5, "Config": {}}])
        (programs / program).write_text(
            f'#!/bin/sh\necho "$2" >> {tmp_path}/calls\ncase "{shown_id and "$*"}" in\n'
            f"'image inspect a:1') echo '{shown}';;\n"
            f"'image save --output '*{shown_id}) {copy} {tmp_path}/a.tar \"$4\";;\n"
            f"*) echo '[]'; echo '{complaint}' >&2; exit 1;;\nesac\n"
        )
        (programs / program).chmod(0o755)

    return install


def test_an_engine_saves_an_image_once_even_if_it_shows_another_id(tmp_path, engine):
    image_id = write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    engine("docker", shown_id=digest(b"index"), complaint="Error: No such image")
    assert find("a:1", True).id == find("a:1", True).id == image_id
    assert (tmp_path / "calls").read_text().split() == ["inspect", "save", "inspect"]
    cache.remove_unused()
    assert image_by_id(image_id, "a:1").id == image_id


def test_podman_is_asked_if_docker_does_not_work(tmp_path, engine):
    with pytest.raises(InputError, match=r"missing: b\. neither Docker nor Podman is installed"):
        find("b", True)
    image_id = write_archive(tmp_path / "a.tar", "a:1", [LAYER])
    engine("docker", complaint="Cannot connect to the Docker daemon")
    engine("podman", shown_id=image_id[7:], complaint="Error: b: image not known")
    assert find("a-1", True, aliases=["a:1"]).id == image_id
    with pytest.raises(InputError, match=r"from podman: b\. docker failed: Cannot.*podman pull b"):
        find("b", True)
    with pytest.raises(InputError, match="'--help' is not the name of an image"):
        find("--help", True)
