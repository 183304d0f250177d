"""A field of a transaction is not its key, because its steps name their keys."""

import json
from io import BytesIO

import pytest

from gong.history import HistoryError, load
from gong.history.formats.edn import write_one


def transactions(field, *, is_edn):
    for process, label in enumerate(("move", "audit", "audit")):
        for kind in "invoke", "ok":
            steps = [["append", 1, process]]
            event = {"type": kind, "f": "txn", "process": process, "value": steps, field: label}
            edn = write_one({f":{name}": value for name, value in event.items()})
            yield (edn if is_edn else json.dumps(event)).encode()


@pytest.mark.parametrize("is_edn", [False, True])
def test_a_label_is_ignored_but_a_table_is_refused(is_edn):
    history = load(BytesIO(b"\n".join(transactions("template", is_edn=is_edn))))
    assert (len(history.operations), history.warnings) == (3, [])
    with pytest.raises(HistoryError, match="table") as caught:
        load(BytesIO(b"\n".join(transactions("table", is_edn=is_edn))))
    assert "--key-fields" not in caught.value.message
