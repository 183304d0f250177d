"""Test that Garage 2.2.0 has read-after-write consistency.

This needs conda-forge's `garage` and `pip install minio==7.2.20`.

gong run examples/systems/garage_s3.py

Garage does not claim linearizability, so each object is written once and checked by an invariant.
There are no disk faults, because even `metadata_fsync` does not make each commit durable.
"""

import io
import subprocess

import minio
import urllib3

import gong

KEY, SECRET = "GK" + "1" * 24, "2" * 64
CONFIG = """
metadata_dir = "meta"
data_dir = "data"
metadata_fsync = true
data_fsync = true
replication_factor = 3
consistency_mode = "consistent"
rpc_bind_addr = "{rpc}"
rpc_public_addr = "{rpc}"
rpc_secret = "{secret}"
s3_api = {{ s3_region = "garage", api_bind_addr = "{s3}" }}
"""


def content(key):
    # Garage keeps objects of less than 3 KiB with their metadata.
    return f"{key:8}".encode() * (1000 if key % 2 else 1)


class Client:
    def __init__(self, node):
        self.pool = urllib3.PoolManager(timeout=6, retries=False)
        self.s3 = minio.Minio(
            node.address(), KEY, SECRET, secure=False, region="garage", http_client=self.pool
        )

    def close(self):
        self.pool.clear()

    def upload(self, key):
        self.s3.put_object("test", str(key), io.BytesIO(content(key)), len(content(key)))

    def download(self, key):
        try:
            data = self.s3.get_object("test", str(key)).read()
        except minio.S3Error as error:
            if error.code == "NoSuchKey":
                return "absent"
            raise
        return "intact" if data == content(key) else "damaged"


def garage(node, *arguments):
    command = ["garage", "--config", "garage.toml", *arguments]
    return subprocess.check_output(
        command, cwd=node.data, text=True, stderr=subprocess.PIPE
    ).strip()


class Garage(gong.System):
    def set_up(self, node):
        config = CONFIG.format(rpc=node.address("rpc"), s3=node.address(), secret=SECRET)
        (node.data / "garage.toml").write_text(config)

    def command(self, node):
        return ["garage", "--config", "garage.toml", "server"]

    def begin(self, nodes):
        first = nodes[0]
        names = [garage(node, "node", "id", "--quiet") for node in nodes]
        for node, name in zip(nodes, names, strict=True):
            with (node.data / "garage.toml").open("a") as config:
                print(f"bootstrap_peers = {names}", file=config)
            for other in node.others:
                garage(other, "node", "connect", name)
            garage(first, "layout", "assign", "--zone", node.name, "--capacity", "1G", name[:16])
        garage(first, "layout", "apply", "--version", "1")
        garage(first, "bucket", "create", "test")
        garage(first, "key", "import", "--yes", KEY, SECRET)
        garage(first, "bucket", "allow", "--read", "--write", "--key", KEY, "test")

    def client(self, node):
        return Client(node)


def load(context):
    if context.random.randrange(2):
        return gong.Request("upload", context.serial)
    return gong.Request("download", max(0, context.serial - context.random.randint(1, 20)))


def uploads_are_readable(history):
    done = [op for op in history.operations if op.outcome is gong.Outcome.OK]
    uploads = {op.key: op for op in done if op.f == "upload"}
    for op in done:
        upload = uploads.get(op.key)
        if op.output == "damaged":
            yield op, f"object {op.key} is damaged"
        elif op.output == "absent" and upload and upload.return_time < op.call_time:
            yield [upload, op], f"object {op.key} is absent after its upload"


workload = gong.Workload(
    load,
    invariants=[uploads_are_readable],
    final=lambda keys: [gong.Request("download", key) for key in keys],
)
test = gong.Test(
    Garage,
    workload,
    ["partition", "kill", "lag", "pause", "kill-all"],
    clients=3,
    rate=6,
    time_limit_s=120,
)
