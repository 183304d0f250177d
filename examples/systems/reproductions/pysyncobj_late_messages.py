"""Three bugs of PySyncObj 0.3.17 in which a late message is taken for a current one.

Name one of `repeated-entries`, `reused-request-id` and `old-acknowledgement`. The nodes run in this
process and talk over TCP, and a node is paused while the script does not tick it. The exit status
is 1 if the bug shows. This needs `pip install pysyncobj==0.3.17`. As a control, add --no-fault to
leave out the step that depends on `FAULT`.
"""

import os
import socket
import sys
import tempfile
import time

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated  # noqa: E402

FAULT = "--no-fault" not in sys.argv
PATIENT = {"raftMinTimeout": 8, "raftMaxTimeout": 9}  # such a node lets others win elections
addresses = []


class Store(SyncObj):
    def __init__(self, number, **options):
        options |= {"connectionRetryTime": 0.05, "connectionTimeout": 30, "bindRetryTime": 0.05}
        conf = SyncObjConf(autoTick=False, journalFile=f"{directory}/{number}", **options)
        peers = [address for address in addresses if address != addresses[number]]
        super().__init__(addresses[number], peers, conf)
        self.data = {}

    @replicated
    def put(self, key, value):
        self.data[key] = value

    @replicated
    def get(self, key):
        return self.data.get(key)

    def leads(self):
        return self.getStatus()["leader"] == self.selfNode


def run(running, until=None, seconds=60):
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for node in running:
            node.doTick(0.002)
            if until and until():
                return
    if until:
        raise TimeoutError


def submit(method, *arguments):
    """Return a list that receives the result if the call succeeds."""
    results = []

    def callback(result, outcome):
        if outcome == FAIL_REASON.SUCCESS:
            results.append(result)

    method(*arguments, callback=callback)
    return results


def commit(running, method, *arguments):
    results = submit(method, *arguments)
    run(running, until=lambda: results)
    return results[0]


def start_cluster(size):
    """Return the nodes, of which the first one leads."""
    for _ in range(size):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            addresses.append(f"127.0.0.1:{listener.getsockname()[1]}")
    nodes = [Store(0), *(Store(number, **PATIENT) for number in range(1, size))]
    for key in "ab":
        commit(nodes, nodes[0].put, key, f"the value of {key}")
    run(nodes, until=lambda: all("b" in node.data for node in nodes))
    return nodes


def repeated_entries():
    leader, follower, third = start_cluster(3)
    third.destroy()

    def heartbeat():
        time.sleep(0.11)
        leader.doTick()

    submit(leader.put, "first", 1)
    heartbeat()  # this appends the first entry
    submit(leader.put, "second", bytes(70_000))  # a message holds 64 KiB
    results = submit(leader.put, "third", os.urandom(700_000).hex())
    heartbeat()  # this sends the first entry, and appends the others
    run([follower], seconds=0.1)
    heartbeat()  # this sends the others, and then reads the acknowledgement of the first
    heartbeat()  # this sends the others again
    run([leader, follower], until=lambda: results)
    run([follower], seconds=0.1)
    if FAULT:
        leader.destroy()
        follower.destroy()
    third = Store(2, **PATIENT)
    running = [Store(1), third] if FAULT else [leader, follower, third]
    is_lost = commit(running, third.get, "third") is None
    print(f"The third write succeeded. A read through the log found it: {not is_lost}.")
    return is_lost


def reused_request_id():
    leader, follower, third = start_cluster(3)
    leader.destroy()
    run([follower, third], seconds=0.1)
    leader = Store(0, raftMinTimeout=2, raftMaxTimeout=2.1)
    run([leader, follower], until=lambda: follower.isNodeConnected(leader.selfNode))
    submit(follower.get, "a")  # the old leader keeps this request until it knows a leader
    run([leader, follower], seconds=0.2)
    if FAULT:
        follower.destroy()
        follower = Store(1, **PATIENT)
    run([leader, follower, third], until=leader.leads)
    results = submit(follower.get, "b")
    run([follower], seconds=0.2)
    run([leader, follower, third], until=lambda: results)
    print(f"get('b') returned {results[0]!r}.")
    return results != ["the value of b"]


def old_acknowledgement():
    n1, n2, *others = start_cluster(5)
    for node in others:
        node.destroy()
    for key in range(20):
        submit(n1.put, key, "never committed")
    awake = [] if FAULT else [n2]  # n2 is paused before it reads these entries
    run([n1, *awake], seconds=0.5)

    n3, n4, n5 = Store(2), Store(3, **PATIENT), Store(4, **PATIENT)
    commit([n3, n4, n5], n3.put, "c", 1)
    run([n1, n3, n4, n5, *awake], until=lambda: "c" in n1.data)
    n3.destroy()
    run([n1, n4, n5, *awake], until=n1.leads)

    n2.doTick(0.1)  # n2 acknowledges the entries of the first term
    run([n1, n4, n5], seconds=0.3)
    n2.destroy()
    n5.destroy()
    results = submit(n1.put, "x", 1)
    run([n1, n4], seconds=2)
    n1.destroy()
    n4.destroy()
    running = [Store(1), Store(2), Store(4)]
    run(running, until=lambda: any(node.leads() for node in running))
    value = commit(running, next(node for node in running if node.leads()).get, "x")
    print(f"With two of five nodes, put('x', 1) succeeded: {bool(results)}. Then x was {value}.")
    return bool(results) and value is None


scenario = {
    "repeated-entries": repeated_entries,
    "reused-request-id": reused_request_id,
    "old-acknowledgement": old_acknowledgement,
}
with tempfile.TemporaryDirectory() as directory:
    sys.exit(scenario[sys.argv[1]]())
