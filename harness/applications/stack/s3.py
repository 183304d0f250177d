"""SeaweedFS as a dependency that serves the API of Amazon S3."""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar
from urllib.parse import quote

from gong.harness.adapters import Node
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack.dependency import Dependency, OnlyServer, version_of
from gong.harness.applications.stack.handles import Handle, HttpHandle, OperationState
from gong.harness.applications.stack.service import Service, names_in
from gong.harness.cluster.interface import listens


def _api(node: Node, port: str, state: OperationState | None = None) -> HttpHandle:
    api = HttpHandle(node, "", state or OperationState(), port=port)
    api.headers["Accept"] = "application/json"
    return api


class _Buckets(Handle):
    def keys(self, bucket: str) -> list[str]:
        """Return the keys of all objects in a bucket."""
        root = f"/buckets/{bucket}"
        return [path.removeprefix(f"{root}/") for path in self._files(root)]

    def read(self, bucket: str, key: str) -> bytes:
        """Return the contents of an object."""
        return _api(self.node, "filer", self._state).get(quote(f"/buckets/{bucket}/{key}")).body

    def _files(self, directory: str) -> Iterator[str]:
        filer, page = _api(self.node, "filer", self._state), {"limit": 1000, "lastFileName": ""}
        while entries := filer.get(quote(f"{directory}/"), params=page).json()["Entries"]:
            for entry in entries:
                path, is_directory = entry["FullPath"], entry["Mode"] >> 31
                page["lastFileName"] = path.rpartition("/")[2]
                if not path.endswith("/.uploads"):
                    yield from self._files(path) if is_directory else [path]


class _Weed(OnlyServer):
    def __init__(self, account: Mapping[str, str]) -> None:
        self._keys = {"accessKey": account["user"], "secretKey": account["password"]}

    def set_up(self, node: Node) -> None:
        identity = {"name": "gong", "credentials": [self._keys], "actions": ["Admin"]}
        (node.data / "s3.json").write_text(json.dumps({"identities": [identity]}))

    def command(self, node: Node) -> Sequence[str]:
        flags = {"ip": node.host, "ip.bind": node.host, "s3.port": node.port()}
        for part in "master", "volume", "filer", "s3":
            flags[f"{part}.port.grpc"] = node.port(f"{part}-grpc")
            if part != "s3":
                flags[f"{part}.port"] = node.port(part)
        flags |= self.settings or {}
        words = (f"-{name}={value}" for name, value in flags.items())
        return [find_program("weed") or "weed", "-logtostderr", "server", "-s3", *words]

    def environment(self, node: Node) -> Mapping[str, str]:
        return {"WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}

    def is_healthy(self, node: Node) -> bool:
        if not listens(node.host, node.port()):
            return False
        # Once it has a volume, the server holds writes back for some seconds after each start.
        filer = _api(node, "filer")
        return all(filer.put("/health", data="ok", timeout_s=1) for _ in range(2))

    def missing(self) -> str:
        advice = "SeaweedFS is missing: conda install -c conda-forge seaweedfs"
        return "" if find_program("weed") else advice


class S3(Dependency):
    """A SeaweedFS server with these buckets. `user` is the access key, and `password` the secret."""

    variable, url = "AWS_ENDPOINT_URL_S3", "http://{}"
    usual_ports: ClassVar[tuple[int, ...]] = (9000, 8333)
    handle: ClassVar[type[Handle]] = _Buckets

    def __init__(
        self,
        *,
        buckets: Sequence[str] = (),
        user: str = "minioadmin",
        password: str = "minioadmin",  # noqa: S107 - the default that applications expect
        **options: Any,  # noqa: ANN401 - as for every dependency
    ) -> None:
        self._buckets = names_in(buckets, "buckets")
        self.fields = {"user": str(user), "password": str(password)}
        self.defaults = {
            "dir": ".",
            "s3.config": "s3.json",
            "s3.port.iceberg": "0",
            "s3.localSocket": "s3.sock",
            "filer.localSocket": "filer.sock",
            "master.peers": "none",
            "master.telemetry": "false",
            "volume.max": "200",
            "volume.preStopSeconds": "0",
        }
        super().__init__(**options)

    def provision(self, node: Node) -> Sequence[Service]:
        """Create the buckets."""
        for bucket in self._buckets:
            _api(node, "filer").post(f"/buckets/{bucket}/")
        return ()

    def version(self) -> str:
        """Return the name and the version of the server."""
        return version_of("SeaweedFS", find_program("weed"), "version")

    def _adapter(self) -> Configurable:
        return _Weed(self.fields)
