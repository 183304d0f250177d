"""Read the operations or events of Porcupine, and of its ports, as Go and Rust encode them in JSON.

`Input` and `Output` are types of the user's program. If all of them have only gong's fields, and a string names
the operation, they are converted for the built-in models; as in Porcupine's own key-value model, "" is then
the absent value. Any others are kept whole, as the argument and the result, for a model of the user's.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, BinaryIO, Final

import msgspec

from gong.history.schema.fields import Fields, Record, plain
lazy from gong.history.errors import HistoryError
lazy from gong.history.files.lines import without_constants
lazy from gong.history.formats import json_text
lazy from gong.history.formats.relined import decoded
lazy from gong.history.formats.structs import name_field, named
lazy from gong.history.history import History
lazy from gong.history.nesting import end_of
lazy from gong.history.operation import WITHOUT_ARGUMENT, Operation
lazy from gong.history.schema import fields
lazy from gong.history.schema.records import read_records

NAME: Final = "porcupine"

WHOLE: Final = "porcupine-structs"
"""The `format` of a history whose inputs and outputs were kept whole."""

WRITE_INSTEAD: Final = (
    "write one object per operation: "
    '{"process": ClientId, "f": "put", "key": "x", "value": "a", '
    '"call": Call, "return": Return, "output": null}'
)

_FIELDS: Final = {"ClientId", "Input", "Call", "Output", "Return"}
_NAMES: Final = frozenset({"op", "operation", "f", "kind", "type"})
"""Common names for the field that names the operation."""

_INPUT: Final = ("input", "request", "op")
_UNKNOWN: Final = frozenset({"unknown", "timeout", "timedout"})
"""The flags with which an output says that there was no response."""

_Lined = list[tuple[int, Record]]


def recognises(head: str) -> bool:
    """True for JSON whose first object has Porcupine's fields, in Go's spelling or in Rust's."""
    if re.match(r'[\s\[]*\{(?=[^\0]*"ClientId"\s*:)(?=[^\0]*"Input"\s*:)', head):
        return True
    first = _first_object(head)
    names = Fields(tuple(first))
    if {"Kind", "Value", "Id"} <= first.keys():
        return isinstance(first["Kind"], bool)
    request = names.first(_INPUT)
    if request is None or not any(plain(name) in fields.CALL for name in first):
        return False
    if plain(request) == "op":  # in the other formats, that is a name
        return re.search(rf'"{re.escape(request)}"\s*:\s*\{{', head) is not None
    is_named = names.first((*fields.NAME, *fields.TYPE)) is not None
    return not is_named and (request == "Input" or not isinstance(first[request], list))


def _first_object(head: str) -> Record:
    text = head.lstrip("[ \t\r\n").encode(errors="replace")
    if not text.startswith(b"{"):
        return {}
    try:
        found = msgspec.json.decode(without_constants(text[: end_of(text, 0)]))
    except ValueError, RecursionError:  # the other formats report that
        return {}
    return dict(found)


def read(file: BinaryIO, *, source: str | None = None, key_fields: Sequence[str] = ()) -> History:
    """Read a whole file. `key_fields` are the fields of `Input` that name the object."""
    warnings: list[str] = []
    objects = json_text.objects_of(file, source=source, warnings=warnings)
    records = list(decoded(objects, source=source))
    if are_events := bool(records) and {"Kind", "Id"} <= records[0][1].keys():
        records = _paired(records, source)
    converted = None if key_fields else _all_converted(records)
    is_whole = converted is None
    if converted is None:
        converted = _whole(records, key_fields, source)
        warnings += [] if key_fields else _key_warning(converted)
    history = read_records(
        iter(converted), source=source, warnings=warnings, format=WHOLE if is_whole else NAME
    )
    return replace(history, has_times=not are_events)


def check_record(record: Record, line: int, source: str | None) -> None:
    """Raise HistoryError if a record is neither an event nor an operation."""
    if not {"Kind", "Id"} <= record.keys():
        _parts(record, line, source)


def _paired(events: _Lined, source: str | None) -> _Lined:
    """Join each call with its return. Their positions are the times."""
    operations: _Lined = []
    waiting: dict[int, Record] = {}
    for time, (line, event) in enumerate(events):
        number, is_return = event.get("Id"), event.get("Kind")
        if not isinstance(number, int) or not isinstance(is_return, bool) or "Value" not in event:
            problem = "expected an event of Porcupine, with Kind (true or false), Value and Id"
            raise HistoryError(problem, line, source)
        if is_return != (number in waiting):
            problem = "returns, but is not in flight" if is_return else "is already in flight"
            raise HistoryError(f"the operation with the Id {number} {problem}", line, source)
        if is_return:
            waiting.pop(number).update(Output=event["Value"], Return=time)
            continue
        waiting[number] = {
            "ClientId": event.get("ClientId", number), "Input": event["Value"], "Call": time,
            "Output": None, "Return": None,
        }  # fmt: skip
        operations.append((line, waiting[number]))
    return operations


# Inputs and outputs of any form


def _whole(records: _Lined, key_fields: Sequence[str], source: str | None) -> _Lined:
    parts = [(line, *_parts(record, line, source)) for line, record in records]
    for where, values in (("Input", [p[1] for p in parts]), ("Output", [p[2] for p in parts])):
        if all(value == {} for value in values):
            problem = (
                f"every {where} is empty: Go writes only fields that begin with a capital letter"
            )
            raise HistoryError(problem, parts[0][0], source)
    # Go has no enumerations, so an object with one field is a struct there.
    is_enum = "Input" not in records[0][1]
    found = []
    for number, (line, request, response, rest) in enumerate(parts):
        f, data = named(request, is_enum=is_enum)
        record = rest | {"f": f, "value": request, "output": response}
        if Fields(tuple(rest)).first(fields.PROCESS) is None:
            record["process"] = number
        if _is_unknown(response):
            record |= {"outcome": "info", "output": None}
        if key_fields:
            is_struct = isinstance(request, dict) and name_field(request) is not None
            record["key"] = _key(request if is_struct else data, key_fields, line, source)
        found.append((line, record))
    return found


def _parts(record: Record, line: int, source: str | None) -> tuple[Any, Any, Record]:
    """Return the input, the output, and the other fields, which mean what they do in other formats."""
    rest = {name: value for name, value in record.items() if plain(name) != "metadata"}
    if "ret" in rest and not any(plain(name) in fields.RETURN for name in rest):
        rest["return"] = rest.pop("ret")
    names = Fields(tuple(rest))
    request, response = names.first(_INPUT), names.first(fields.ANSWER)
    if request is None:
        raise HistoryError(f"the operation has no Input; {WRITE_INSTEAD}", line, source)
    return rest.pop(request), None if response is None else rest.pop(response), rest


def _is_unknown(response: Any) -> bool:  # noqa: ANN401 - JSON
    flags = response.items() if isinstance(response, dict) else ()
    return any(value is True and plain(name) in _UNKNOWN for name, value in flags)


def _key(data: Any, key_fields: Sequence[str], line: int, source: str | None) -> Any:  # noqa: ANN401 - JSON
    members = {plain(name): data[name] for name in data} if isinstance(data, dict) else {}
    if missing := [name for name in key_fields if plain(name) not in members]:
        raise HistoryError(f"Input has no field {missing[0]}, which names the key", line, source)
    values = [members[plain(name)] for name in key_fields]
    return values[0] if len(values) == 1 else msgspec.json.encode(values).decode()


def _key_warning(records: _Lined) -> list[str]:
    """A model that was written for one key would report a false violation."""
    keys: dict[str, set[str]] = {}
    for _, record in records:
        data = named(record["value"], is_enum=name_field(record["value"]) is None)[1]
        for name in data if isinstance(data, dict) else ():
            if plain(name) == "key":
                keys.setdefault(name, set()).add(repr(data[name]))
    return [
        f"the inputs have several values for {name}, and are checked as one object. If the "
        f"keys are independent, pass --key-fields {name}"
        for name, values in keys.items()
        if len(values) > 1
    ]


# Inputs and outputs with gong's fields


def _all_converted(records: _Lined) -> _Lined | None:
    converted = [(line, one) for line, record in records if (one := _converted(record))]
    # If every output is empty, Go has probably not written their fields, and no read has a result.
    has_results = any(record.get("Output") != {} for _, record in records)
    if not has_results and any(one["f"] in WITHOUT_ARGUMENT for _, one in converted):
        return None
    return converted if len(converted) == len(records) else None


def why_whole(operations: Iterable[Operation]) -> str:
    """Name the first field that keeps a history of the format `WHOLE` from the built-in models."""
    for operation in operations:
        if obstacle := _obstacle(operation.value, operation.output):
            return f"the {obstacle[0]} of the operation in line {operation.line} {obstacle[1]}"
    return f"--key-fields is given, or the fields are not exactly {', '.join(sorted(_FIELDS))}"


def _obstacle(asked: Any, answered: Any) -> tuple[str, str] | None:  # noqa: ANN401 - JSON
    """Return the side that cannot be converted, and the reason."""
    names = [f for name, f in _members(asked).items() if name in _NAMES]
    if len(names) != 1 or not isinstance(names[0], str):
        return "Input", "has no single string, such as Op, that names it"
    for side, struct, known in ("Input", asked, {*_NAMES, "key"}), ("Output", answered, set()):
        for name in struct if isinstance(struct, dict) else ():
            if name.lower() not in known and name.lower() != "value":
                return side, f"has the field {name}"
    return None


def _converted(record: Record) -> Record | None:
    if record.keys() - {"Metadata"} != _FIELDS or _obstacle(record["Input"], record["Output"]):
        return None
    asked, answered = _members(record["Input"]), record["Output"]
    name = asked.pop(min(_NAMES & asked.keys())).lower()
    if isinstance(answered, dict):
        answered = _members(answered).get("value")  # Go leaves out an empty field with `omitempty`
    return {
        "process": record["ClientId"],
        "f": name,
        **asked,
        "value": _present(asked.get("value")) if name != "append" else asked.get("value"),
        "call": record["Call"],
        "return": record["Return"],
        "output": _present(answered),
    }


def _members(struct: Any) -> dict[str, Any]:  # noqa: ANN401 - JSON
    """Return the fields of a struct, with their names in lower case. Other values have none."""
    return {name.lower(): struct[name] for name in struct} if isinstance(struct, dict) else {}


def _present(value: Any) -> Any:  # noqa: ANN401 - JSON
    return None if value == "" else value
