"""One small history in every format, and every way in which files are saved and sent.

Two clients write, then one reads: the later value, `green`, or the earlier one, `blue`, which nobody may see.
"""

import bz2
import gzip
import json
import lzma
from collections.abc import Callable
from typing import Any, Final

WRITES: Final = (("x", 1, "blue", 10, 20), ("x", 2, "green", 30, 1040))


def events(seen: str) -> list[dict[str, Any]]:
    made: list[dict[str, Any]] = []
    for key, process, value, call, return_ in WRITES:
        write = {"process": process, "f": "write", "key": key, "value": value}
        made += [
            {"type": "invoke", **write, "time": call},
            {"type": "ok", **write, "time": return_},
        ]
    read = {"process": 1, "f": "read", "key": "x"}
    made.append({"type": "invoke", **read, "value": None, "time": 1050})
    made.append({"type": "ok", **read, "value": seen, "time": 1060})
    return made


def operations(seen: str) -> list[dict[str, Any]]:
    made: list[dict[str, Any]] = [
        {"process": p, "f": "write", "key": k, "value": v, "call": c, "return": r, "output": None}
        for k, p, v, c, r in WRITES
    ]
    read = {"process": 1, "f": "read", "key": "x", "value": None, "call": 1050, "return": 1060}
    return [*made, {**read, "output": seen}]


def lines(values: list[dict[str, Any]]) -> str:
    return "".join(json.dumps(value, ensure_ascii=False) + "\n" for value in values)


def table(rows: list[dict[str, Any]], mark: str) -> str:
    cells = [list(rows[0]), *(["" if c is None else str(c) for c in row.values()] for row in rows)]
    return "".join(mark.join(row) + "\n" for row in cells)


def columns(event: dict[str, Any]) -> str:
    value = "nil" if event["value"] is None else f'"{event["value"]}"'
    return f"{event['process']}\t:{event['type']}\t:{event['f']}\t{value}\n"


def edn(event: dict[str, Any], f: str, **more: object) -> str:
    value = "nil" if event["value"] is None else f'"{event["value"]}"'
    begin = f"{{:process {event['process']}, :type :{event['type']}, :f :{f}"
    return (
        begin + "".join(f', :{name} "{it}"' for name, it in more.items()) + f", :value {value}}}\n"
    )


def porcupine(operation: dict[str, Any]) -> dict[str, Any]:
    asked = {"Op": operation["f"], "Key": operation["key"], "Value": operation["value"] or ""}
    return {
        "ClientId": operation["process"],
        "Input": asked,
        "Call": operation["call"],
        "Output": {"Value": operation["output"] or ""},
        "Return": operation["return"],
        "Metadata": None,
    }


KV_NAMES: Final = {"write": "put", "read": "get"}

FORMATS: Final[dict[str, Callable[[str], str]]] = {
    "gong": lambda seen: lines([{"history": 1, "model": "register"}, *events(seen)]),
    "operations": lambda seen: lines(operations(seen)),
    "operations with a header": lambda seen: lines([{"history": 1}, *operations(seen)]),
    "json": lambda seen: json.dumps(events(seen)) + "\n",
    "json in lines": lambda seen: "[\n" + ",\n".join(lines(events(seen)).splitlines()) + "\n]\n",
    "json indented": lambda seen: json.dumps({"history": events(seen)}, indent=2) + "\n",
    "json without newlines": lambda seen: lines(events(seen)).replace("\n", ""),
    "json of operations": lambda seen: json.dumps({"operations": operations(seen)}) + "\n",
    "porcupine": lambda seen: json.dumps([porcupine(o) for o in operations(seen)]) + "\n",
    "csv of events": lambda seen: table(events(seen), ","),
    "csv of operations": lambda seen: table(operations(seen), ","),
    "csv of a country with decimal commas": lambda seen: table(operations(seen), ";"),
    "tsv": lambda seen: table(operations(seen), "\t"),
    "jepsen-edn": lambda seen: "".join(edn(event, event["f"]) for event in events(seen)),
    "jepsen-edn as a vector": lambda seen: f"[{''.join(edn(e, e['f']) for e in events(seen))}]\n",
    "kv-edn-lines": lambda seen: "".join(
        edn(event, KV_NAMES[event["f"]], key="x") for event in events(seen)
    ),
    "history.txt": lambda seen: "".join(map(columns, events(seen))),
    "jepsen-log": lambda seen: "".join(
        f"INFO  jepsen.util - {columns(event)}" for event in events(seen)
    ),
    "limo-hist": lambda seen: (
        "# @object atomic-queue\n[1] call enq(blue)\n[1] return\n[2] call enq(green)\n[2] return\n"
        f"[1] call deq\n[1] return {'blue' if seen == 'green' else 'green'}\n"
    ),
}

WAYS: Final[dict[str, Callable[[str], bytes]]] = {
    "as it is": str.encode,
    "byte-order mark": lambda text: text.encode("utf-8-sig"),
    "utf-16": lambda text: text.encode("utf-16"),
    "utf-16 without a mark": lambda text: text.encode("utf-16-le"),
    "utf-16, the other way round": lambda text: b"\xfe\xff" + text.encode("utf-16-be"),
    "utf-32": lambda text: text.encode("utf-32"),
    "windows": lambda text: text.replace("\n", "\r\n").encode(),
    "old macs": lambda text: text.replace("\n", "\r").encode(),
    "notepad": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "blank lines": lambda text: f"\n\n{text}\n \n".encode(),
    "no last newline": lambda text: text.removesuffix("\n").encode(),
    "zeros of a crash": lambda text: text.encode() + bytes(4096),
    "gzip": lambda text: gzip.compress(text.encode()),
    "bzip2": lambda text: bz2.compress(text.encode()),
    "xz": lambda text: lzma.compress(text.encode()),
    "gzip of utf-16": lambda text: gzip.compress(text.encode("utf-16")),
}
