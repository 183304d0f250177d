"""Nodes that speak Maelstrom's protocol, good ones and bad ones: `maelstrom_nodes.py HOW`.

A store's name: hands every question on to that service.
`busy`: has no time for anybody. `echo`: knows no question of a store. `prints`, `mute`, `ends`: each does what a node must not.
"""

import json
import sys
from itertools import count
from typing import Any

HOW = sys.argv[-1]


def send(source: str, target: str, body: dict[str, Any]) -> None:
    sys.stdout.write(json.dumps({"src": source, "dest": target, "body": body}) + "\n")
    sys.stdout.flush()


def main() -> None:
    if HOW == "ends":
        sys.exit("there is no license")
    me, numbers = "", count(1)
    questions: dict[int, tuple[str, int]] = {}
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        if body["type"] == "init":
            me = body["node_id"]
            if HOW == "prints":
                sys.stdout.write("here we go\n")
            if HOW != "mute":
                send(me, message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
        elif HOW in {"busy", "echo"}:
            code = 11 if HOW == "busy" else 10
            error = {"type": "error", "code": code, "in_reply_to": body["msg_id"]}
            send(me, message["src"], error)
        elif "in_reply_to" in body:
            asker, number = questions.pop(body["in_reply_to"])
            send(me, asker, {**body, "in_reply_to": number})
        else:
            number = next(numbers)
            questions[number] = (message["src"], body["msg_id"])
            send(me, HOW, {**body, "msg_id": number})


if __name__ == "__main__":
    main()
