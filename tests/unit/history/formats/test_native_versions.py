"""The native readers take a cas that returns a version, as the Python reader does."""

import json
from io import BytesIO

import pytest

from gong.history.files.columnar import IS_NATIVE
from gong.history.formats.jsonl import read_natively
from gong.history.schema.records import read_records

CAS = {"process": 0, "f": "cas", "value": [0, "red"]}


@pytest.mark.skipif(not IS_NATIVE, reason="no native readers in this build")
@pytest.mark.parametrize(
    "records",
    [
        [CAS | {"call": 1, "return": 2, "output": 4}],
        [CAS | {"type": "invoke"}, CAS | {"type": "ok", "value": 4}],
    ],
)
def test_both_readers_keep_the_version(records):
    text = "".join(f"{json.dumps(record)}\n" for record in records).encode()
    native = read_natively(BytesIO(text), None, "gong")
    reference = read_records(enumerate(records, 1), source=None, warnings=[], format="gong")
    assert list(native.operations) == list(reference.operations)
    assert native.operations[0].output == 4
