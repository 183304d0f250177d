"""Three ways in which a cluster of Antietcd 1.3.1 is not strictly serializable.

Name one of `stale-read`, `dirty-read` and `lost-write`. The nodes talk through relays in this
process, which can hold their traffic back. The exit status is 1 if the bug shows. This needs
`npm install --global antietcd@1.3.1`. As a control, add --no-fault to leave out the partition.
"""

import gzip
import json
import socket
import subprocess
import sys
import tempfile
import time
from base64 import b64decode, b64encode
from contextlib import suppress
from http.client import HTTPConnection
from threading import Thread  # noqa: TID251

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

FAULT = "--no-fault" not in sys.argv
NODES = ["n1", "n2", "n3"]
TERMS_AHEAD = 4  # more terms than two restarted nodes need to elect a leader
isolated, servers = set(), {}


def background(function, *arguments):
    Thread(target=function, args=arguments, daemon=True).start()


def wait_for(function):
    deadline = time.monotonic() + 60
    while not (result := function()):
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.05)
    return result


def relay(source, target):
    """Return a port through which the node `source` reaches the node `target`."""

    def copy(reader, writer):
        with suppress(OSError):
            while data := reader.recv(65536):
                wait_for(lambda: not isolated & {source, target})
                writer.sendall(data)
        with suppress(OSError):
            writer.shutdown(socket.SHUT_RDWR)

    def accept():
        while True:
            caller, _ = listener.accept()
            try:
                callee = socket.create_connection(("127.0.0.1", ports[target]))
            except ConnectionError:
                caller.close()
            else:
                background(copy, caller, callee)
                background(copy, callee, caller)

    listener = socket.create_server(("127.0.0.1", 0))
    background(accept)
    return listener.getsockname()[1]


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def start(nodes, *options):
    for node in nodes:
        cluster = ",".join(f"{peer}=http://127.0.0.1:{relay(node, peer)}" for peer in NODES)
        command = ["antietcd", "--ip", "127.0.0.1", "--port", str(ports[node]), "--node_id", node]
        command += ["--cluster", cluster, "--cluster_key", "key", "--stale_read", "0"]
        command += ["--data", f"{directory}/{node}.gz", *options]
        servers[node] = subprocess.Popen(command, stderr=subprocess.DEVNULL)


def kill(nodes):
    for node in nodes:
        servers[node].kill()
        servers[node].wait()


def isolate(node):
    time.sleep(0.5)  # the last write must have released its locks
    if FAULT:
        isolated.add(node)


def post(node, path, **fields):
    """Return the response, or None after an error."""
    body = json.dumps({name: b64encode(text.encode()).decode() for name, text in fields.items()})
    connection = HTTPConnection("127.0.0.1", ports[node], timeout=3)
    with suppress(OSError, ValueError):  # the text of an error is not JSON
        connection.request("POST", f"/v3/{path}", body, {"Content-Type": "application/json"})
        return json.load(connection.getresponse())


def put(node, value):
    return post(node, "kv/put", key="dir/x", value=value)


def get(node, key="dir/x", **fields):
    response = post(node, "kv/range", key=key, **fields)
    return response and b64decode(response["kvs"][0]["value"]).decode()


def wait_for_leader():
    """Return a leader that all nodes have followed for two seconds, and the other nodes."""

    def view():
        statuses = {node: post(node, "maintenance/status") or {} for node in NODES}
        for node, status in statuses.items():
            if len(status.get("followers", [])) == len(NODES):
                return node, status["raftTerm"]
        return None

    def stable_leader():
        before = wait_for(view)
        time.sleep(2)
        return view() == before and before[0]

    leader = wait_for(stable_leader)
    return leader, [node for node in NODES if node != leader]


def term_on_disk(node):
    with gzip.open(f"{directory}/{node}.gz") as file:
        return json.load(file)["term"]


def stale_read():
    start(NODES, "--election_timeout", "5000", "--heartbeat_timeout", "1000")  # the defaults
    leader, others = wait_for_leader()
    wait_for(lambda: put(leader, "old"))
    isolate(leader)
    wait_for(lambda: put(others[0], "new"))
    time.sleep(15)
    value = get(leader)
    print(f"15 seconds after 'new' was acknowledged, a read returned {value!r}.")
    return value == "old"


def dirty_read():
    start(NODES)
    leader, others = wait_for_leader()
    wait_for(lambda: put(leader, "old"))
    isolate(leader)
    background(put, leader, "new")
    time.sleep(0.5)
    first = get(leader, key="dir/", range_end="dir0")
    second = wait_for(lambda: get(others[0], key="dir/", range_end="dir0"))
    print(f"A read returned {first!r}, and a later read returned {second!r}.")
    return (first, second) == ("new", "old")


def lost_write():
    start(NODES)
    leader, others = wait_for_leader()
    wait_for(lambda: put(leader, "old"))
    for _ in range(30):  # each restart causes a few elections
        kill(others[:1])
        start(others[:1])
        leader, others = wait_for_leader()
        term = post(leader, "maintenance/status")["raftTerm"]
        if all(term - term_on_disk(node) >= TERMS_AHEAD for node in others):
            break
    else:
        raise TimeoutError
    isolate(leader)
    kill(others)
    start(others)
    wait_for(lambda: put(others[0], "new"))
    isolated.clear()
    wait_for_leader()
    values = [wait_for(lambda node=node: get(node)) for node in NODES]
    print(f"The write of 'new' was acknowledged. The nodes have {values}.")
    return "old" in values


ports = {node: free_port() for node in NODES}
scenario = {"stale-read": stale_read, "dirty-read": dirty_read, "lost-write": lost_write}
with tempfile.TemporaryDirectory() as directory:
    try:
        sys.exit(scenario[sys.argv[1]]())
    finally:
        kill(servers)
