"""The shortest test of a real server: kill Redis under load. It needs `redis-server`.

It passes. Without `--appendonly yes`, Redis loses acknowledged writes, and the test fails.
"""

import gong
from gong.harness.adapters.text_clients import RespClient, UnexpectedReply


class Client(RespClient):
    def put(self, key, value):
        if (reply := self.send(f"SET {key} {value}")) != "+OK":
            raise UnexpectedReply(reply)

    def get(self, key):
        if (reply := self.send(f"GET {key}")).startswith("-"):
            raise UnexpectedReply(reply)
        return None if reply == "(nil)" else reply.removeprefix("$")


class Redis(gong.System):
    def command(self, node):
        listen = f"--bind {node.host} --port {node.port()} --protected-mode no"
        return f"redis-server {listen} --appendonly yes"

    def client(self, node):
        return Client(node)


test = gong.Test(Redis, workload="kv", nodes=1, faults=["kill"], rate=200, time_limit_s=10)
