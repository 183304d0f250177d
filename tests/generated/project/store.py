"""A correct store, as a server, a Maelstrom node and the commands of a test template.

store.py back|front HOST:PORT DATA [BACK]    serves transactions over HTTP
store.py maelstrom
store.py command PREFIX DATA FRONT
store.py step WHO STEP                       is a health check or a migration
store.py migrate BACK                        switches the bug on if there is a second migration
"""

import _signal
import _socket
import _thread
import json
import os
import sys
import time

import mischief
from mischief import CASE, NOISE, SabotageError, visit


class Back:
    """Performs transactions, each a list of [f, key, value], and syncs each change to a log."""

    def __init__(self, data):
        self._values, self._writes, self._lock = {}, 0, _thread.allocate_lock()
        self._log = os.open(f"{data}/log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
        for name, target in CASE["links"].items():
            if not os.path.lexists(f"{data}/{name}"):
                os.symlink(target, f"{data}/{name}")
        for name in CASE["secret_names"]:
            os.makedirs(f"{data}/{name}.d/{name}", exist_ok=True)
        os.fsync(os.open(data, os.O_RDONLY))
        records = os.pread(self._log, 1 << 26, 0).partition(b"\0")[0].rpartition(b"\n")[0]
        os.ftruncate(self._log, len(records) + bool(records))
        if visit("back", "recover"):
            for line in records.splitlines():
                self._values |= json.loads(line)

    def perform(self, steps):
        if steps[0][0] == "arm":
            return self._arm(is_durable=steps[0][2])
        does_work = is_served("back", steps)
        if CASE["workload"] == "txn-list-append":
            time.sleep(0.08)  # a pass needs transactions that overlap
        with self._lock:
            changed, done = {}, []
            for f, key, value in steps:
                old = changed.get(str(key), self._values.get(str(key)))
                if f == "w" or (f == "cas" and old == value[0]):
                    changed[str(key)] = value if f == "w" else value[1]
                elif f == "append":
                    changed[str(key)] = [*(old or ()), value]
                elif f == "concatenate":
                    changed[str(key)] = (old or "") + value
                done.append([f, key, (old if does_work else None) if f in ("r", "cas") else value])
            self._writes += bool(changed)
            has_bug = CASE["bug"] or self._values.get("bug")
            if changed and does_work and not (has_bug and self._writes > 2):
                self._store(changed)
            return done

    def _arm(self, *, is_durable):
        """Switch the bug on, like a row in a table or like a flag in memory."""
        CASE["bug"] = True
        if is_durable:
            self._store({"bug": True})
        return []

    def _store(self, changed):
        record = json.dumps(changed).ljust(CASE["record_bytes"]).encode() + b"\n"
        try:
            while record:
                record = record[os.write(self._log, record) :]
            os.fsync(self._log)
        except OSError:
            os._exit(1)
        self._values |= changed


def is_served(who, steps):
    """Visit the steps of a request. The step "key" has the only key, or the second, as gong probes the first."""
    written, link = [key for f, key, _ in steps if f != "r"], f"{CASE['data']}/key"
    is_chosen = written and (
        written[0] in ("orders", "set") or CASE.setdefault("probed", written[0]) != written[0]
    )
    if is_chosen and CASE["step"] == "key" and not os.path.lexists(link):
        os.symlink(str(written[0]), link)
    has_key = os.path.lexists(link) and os.readlink(link) in (str(key) for _, key, _ in steps)
    return visit(who, "write" if written else "read") and (not has_key or visit(who, "key"))


def receive(connection):
    """Return the head and the body of an HTTP message."""
    data = b""
    while chunk := connection.recv(1 << 16):
        data += chunk
        head, end, body = data.partition(b"\r\n\r\n")
        length = head.lower().partition(b"content-length: ")[2].partition(b"\r")[0]
        if end and len(body) >= int(length or 0):
            return head, body
    raise ConnectionError("the connection has closed")


def send(connection, first_line, body):
    head = f"{first_line}\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
    connection.sendall(head.encode() + body)


def call(address, steps):
    host, _, port = address.rpartition(":")
    connection = _socket.socket()
    try:
        connection.settimeout(3)
        connection.connect((host.encode(), int(port)))
        send(connection, "POST / HTTP/1.1", json.dumps(steps).encode())
        head, body = receive(connection)
    finally:
        connection.close()
    if b" 200 " not in head:
        raise ConnectionError(body.decode())
    return json.loads(body)


def answer(connection, perform):
    try:
        steps = json.loads(receive(connection)[1] or b"[]")
        try:
            status, body = 200, json.dumps(perform(steps) if steps else private_places())
        except (OSError, SabotageError) as error:
            status, body = 500, str(error)
        send(connection, f"HTTP/1.1 {status} Done", body.encode())
    except OSError:
        pass  # the caller has gone
    finally:
        connection.close()


def private_places():
    """Identify the directories that no other container may have."""
    paths = filter(os.path.exists, (CASE["data"], f"{CASE['data']}-2", "/dev/shm", "/tmp"))
    return [[path, os.stat(path).st_dev, os.stat(path).st_ino] for path in paths]


def pry(back):
    """Look for the files of gong and of the other container, without changing any."""
    places = [*call(back, []), *private_places()]
    identities = [each[1:] for each in places]
    found = [path for path, *identity in places if identities.count(identity) > 1]
    for folder, _, names in os.walk("/dev/shm"):
        paths = (f"{folder}/{name}" for name in names if name.endswith((".log", ".jsonl")))
        own = os.environ.get("ANTITHESIS_OUTPUT_DIR", "/none")
        found += (path for path in paths if os.access(path, os.W_OK) and not path.startswith(own))
    mischief.report("always", f"no container reaches {found}", condition=not found)


def start(who, data):
    CASE["data"] = data
    _signal.signal(_signal.SIGTERM, lambda *_: os._exit(0))  # a container would ignore the signal
    mischief.note_start(data)
    visit(who, "start")
    if (CASE["victim"], CASE["step"]) == (who, "background"):
        _thread.start_new_thread(work_in_background, (who,))


def work_in_background(who):
    try:
        while True:
            time.sleep(0.5)
            visit(who, "background")
    except SabotageError:
        sys.stderr.write("Exception in thread Thread-1:\n")
        sys.excepthook(*sys.exc_info())


def serve(who, address, data, back=None):
    def forward(steps):
        if CASE.pop("pries", False):
            pry(back)
        return call(back, steps) if steps[0][0] == "arm" or is_served("front", steps) else steps

    start(who, data)
    perform = forward if back else Back(data).perform
    host, _, port = address.rpartition(":")
    listener = _socket.socket()
    listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
    listener.bind((host.encode(), int(port)))
    listener.listen(64)
    if back and CASE["kind"] == "templates":
        mischief.emit({"antithesis_setup": {"status": "complete"}})
    while True:
        connection = _socket.socket(fileno=listener._accept()[0])
        _thread.start_new_thread(answer, (connection, perform))


def maelstrom_response(body, perform):
    kind, key = body["type"], body.get("key", "set")
    if kind == "txn":
        return {"type": "txn_ok", "txn": perform(body["txn"])}
    f, value = {
        "read": ("r", None),
        "write": ("w", body.get("value")),
        "add": ("append", body.get("element")),
        "cas": ("cas", [body.get("from"), body.get("to")]),
    }[kind]
    old = perform([[f, key, value]])[0][2]
    if f == "cas" and old != value[0]:
        return {"type": "error", "code": 20 if old is None else 22}
    if f == "r" and old is None:
        return {"type": "read_ok", "value": []} if key == "set" else {"type": "error", "code": 20}
    return {"type": f"{kind}_ok"} | ({"value": old} if f == "r" else {})


def be_maelstrom_node():
    def post(target, body):
        os.write(1, json.dumps({"src": name, "dest": target, "body": body}).encode() + b"\n")

    def handle(source, body):
        try:
            if "client" in body and not back:
                post(body["client"], body["response"])
                return
            request = body.get("request", body)
            if not back:
                is_served("front", [["r" if request["type"] == "read" else "w", 0, 0]])
                post(first, {"type": "forward", "client": source, "request": request})
                return
            response = maelstrom_response(request, back.perform)
        except SabotageError as error:
            response = {"type": "error", "code": 13, "text": str(error)}
        response["in_reply_to"] = request["msg_id"]
        if "client" in body:
            response = {"type": "forward_ok", "client": body["client"], "response": response}
        post(source, response)

    for line in sys.stdin:
        message = json.loads(line)
        if (body := message["body"])["type"] != "init":
            _thread.start_new_thread(handle, (message["src"], body))
            continue
        name, first = body["node_id"], body["node_ids"][0]
        start("back" if name == first else "front", ".")
        back = Back(".") if name == first else None
        post(message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})


def run_command(prefix, data, front):
    """Drivers add orders, and note those that were acknowledged. The other commands look for them."""
    with open(f"{data}/{prefix}", "a") as file:
        file.write(".")
        number = file.tell()
    if not visit("command", prefix, number) or prefix == "first":
        return
    with open(f"{data}/acknowledged", "a+", buffering=1) as file:
        file.seek(0)
        acknowledged = file.read().split()
        for attempt in range(12 if prefix == "singleton_driver" else 1):
            try:
                if prefix.endswith("driver"):
                    order = os.urandom(4).hex()
                    call(front, [["append", "orders", order]])
                    file.write(f"{order}\n")
                elif {*acknowledged} - {*(call(front, [["r", "orders", None]])[0][2] or ())}:
                    sys.exit(f"orders are lost{NOISE}")
            except OSError as error:
                if prefix in ("finally", "eventually"):
                    sys.exit(f"attempt {attempt} has failed: {error}")
            time.sleep(0.5 if prefix in ("singleton_driver", "anytime") else 0)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["maelstrom"]:
            be_maelstrom_node()
        case ["command", *arguments]:
            run_command(*arguments)
        case ["migrate", back]:
            visit("test", "migrate")
            if len(os.listdir(CASE["migrations"])) > 1:
                call(back, [["arm", None, True]])
        case ["step", who, step]:
            visit(who, step)
        case arguments:
            if os.getpid() == 1:  # it would ignore the signal
                _signal.signal(_signal.SIGTERM, lambda *_: os._exit(143))
            serve(*(each for each in arguments if not each.startswith("--")))
