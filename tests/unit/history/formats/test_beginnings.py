"""A wrong compressed file is refused before it is unpacked, and a right one never is."""

import gzip
import io
import json
import random
from compression import zstd

import pytest

from gong import records
from gong.harness.cli import main
from gong.history import HistoryError, load
from gong.history.files import copies
from gong.history.formats.detect import AUTO, FORMAT_NAMES
from tests.support.history.file_encodings import FORMATS, edn, events, lines

_HEAD_BYTES = 2000
WRONG = {
    "log": (b"", b"May 24 08:30:00 server: nothing has happened here\n"),
    "JSON log": (b"", b'{"level": "info", "msg": "nothing has happened here"}\n'),
    "JSON array": (b"[", '{"level": "info", "msg": "Zoë has done nothing"},\n'.encode()),
    "table": (b"time,key,value,level\n", b"1,cpu,17,nothing has happened here\n"),
    "EDN log": (b"", b'{:type :metric, :process "nothing has happened here"}\n'),
    "Java log": (
        b"",
        b"2027-01-10 08:30:00,022 INFO [main] org.example.Server: nothing happened\n",
    ),
    "binary": (b"", b"\x7fELF\0\1\2\3 nothing has happened here\n"),
}
IN_ONE_LINE = {
    "JSON object": (
        b'{"type": "dump", "rows": [',
        b'{"level": "info", "msg": "nothing happened"},',
    ),
    "long string": (b'{"core": "', b'nothing has happened here, says a \\"[{\\" '),
    "array of strings": (b"[", b'"nothing has happened here", "nor here",'),
}


@pytest.fixture
def stored(monkeypatch):
    """The size of each chunk that a copy has stored. All limits are small, so that files can be too."""
    sizes, store = [], copies._Copy._store
    monkeypatch.setattr(
        copies._Copy, "_store", lambda copy, chunk: (sizes.append(len(chunk)), store(copy, chunk))
    )
    for name in (
        "history.files.opening._CHUNK_BYTES", "history.files.opening._HEAD_BYTES",
        "history.formats.beginnings._BYTES", "harness.cli.skeleton._TEXT_BYTES",
        "history.formats.beginnings._LARGE_BYTES",
    ):  # fmt: skip
        monkeypatch.setattr(f"gong.{name}", _HEAD_BYTES)
    return sizes


def wrong_file(folder, kind):
    """It unpacks to about 2 MB."""
    first, line = (WRONG | IN_ONE_LINE)[kind]
    path = folder / "wrong.zst"
    path.write_bytes(zstd.compress(first + line) + zstd.compress(line * 1000) * 40)
    return path


@pytest.mark.medium
@pytest.mark.parametrize("kind", WRONG)
@pytest.mark.parametrize(
    "options",
    [
        *({"format": name} for name in (AUTO, *FORMAT_NAMES)),
        {"key_fields": "level"},
        {"fields": {"f": "level"}},
    ],
    ids=str,
)
def test_a_wrong_file_is_refused_from_its_beginning(stored, tmp_path, kind, options):
    with pytest.raises(HistoryError):
        load(wrong_file(tmp_path, kind), **options)
    assert sum(stored) < 200_000


@pytest.mark.medium
@pytest.mark.parametrize("kind", WRONG | IN_ONE_LINE)
@pytest.mark.parametrize("command", ["check", "convert", "stats", "report"])
def test_no_command_unpacks_a_wrong_file(stored, tmp_path, capsys, kind, command):
    further = [str(tmp_path / "out.jsonl")] if command == "convert" else []
    with pytest.raises(SystemExit) as ended:
        main([command, str(wrong_file(tmp_path, kind)), *further])
    assert ended.value.code == 254
    assert "wrong.zst" in (printed := capsys.readouterr().err)
    assert sum(stored) < 200_000
    if command == "check" and kind in {"log", "JSON log", "JSON array", "table"}:
        assert "--reader reader.py" in printed


def test_an_array_in_one_line_is_refused_from_its_beginning(stored):
    with pytest.raises(HistoryError):
        load(io.BytesIO(gzip.compress(b"[" + b'{"level": "info"},' * 100_000)))
    assert sum(stored) < 200_000


def test_a_file_beyond_the_limit_of_its_format_is_not_unpacked_further(
    stored, monkeypatch, tmp_path
):
    (path := tmp_path / "h.gz").write_bytes(
        gzip.compress(FORMATS["tsv"]("green").encode() * 10_000)
    )
    monkeypatch.setattr("gong.history.formats.text.WHOLE_BYTES_MAX", 100_000)
    with pytest.raises(HistoryError, match="the file is larger than"):
        load(path)
    assert sum(stored) < 200_000


RIGHT = {name: text_of("green") for name, text_of in FORMATS.items()} | {
    "sorted by process": lines(sorted(events("green"), key=lambda each: each["process"])),
    "a long map": edn(events("green")[0], "write", note="{:process 1}\n{:process 2}\n" * 3),
    "a long cell": 'process,f,value,call,return\n1,write,"a\nb\nc\nd",1,2\n',
    "nested objects": json.dumps([e | {"value": [{"type": 1}] * 3} for e in events("green")]),
    "history last": json.dumps(
        {"log": 'a "[{" \\' * 99, "nodes": [{"id": 1}] * 99, "run": {"ops": events("green")}}
    ),
    "long first record": lines(
        {"note": [{"id": 1}] * (99 * (n == 0))} | e for n, e in enumerate(events("green"))
    ),
    "one long record": json.dumps(
        {"value": [{"id": 1}] * 99, "f": "write", "process": 1, "call": 1, "return": 2}
    ),
    "late events": "INFO  jepsen.util - waiting\n" * 99
    + "INFO  jepsen.util - 3\t:invoke\t:read\tnil\n",
    "plume": "w(1,5,0,0)\nr(1,5,1,1)\n",
    "awdit": "=====\nw 1 1\n-----\nr 1 1\n",
}


@pytest.mark.slow
@pytest.mark.parametrize("text", RIGHT.values(), ids=RIGHT)
def test_a_right_file_is_read_wherever_its_beginning_ends(monkeypatch, text):
    expected, packed = [*load(io.BytesIO(text.encode())).operations], gzip.compress(text.encode())
    monkeypatch.setattr("gong.history.formats.beginnings._LARGE_BYTES", 1)
    for size in range(14, len(text), 13):
        monkeypatch.setattr("gong.history.formats.beginnings._BYTES", size)
        assert [*load(io.BytesIO(packed)).operations] == expected, size


@pytest.mark.medium
@pytest.mark.parametrize("kind", ["table", "JSON array"])
def test_a_reader_can_fail_before_a_wrong_file_is_stored(stored, tmp_path, kind):
    def read(path):
        return ({"f": record["verb"]} for _, record in records(path))

    with pytest.raises(KeyError):
        load(wrong_file(tmp_path, kind), reader=read)
    assert sum(stored) < 200_000


@pytest.mark.parametrize("seed", range(20))
def test_the_first_records_of_a_large_file_are_those_of_the_whole(monkeypatch, seed):
    cells = random.Random(seed).choices(["3.1", "3.10", "2.50", "7", "7.0", "a", '"b\nc"'], k=60)
    table = "k,value,x\n" + "".join(f"{n},{cell},1\n" for n, cell in enumerate(cells))
    monkeypatch.setattr("gong.history.formats.beginnings._LARGE_BYTES", 1)
    monkeypatch.setattr("gong.history.formats.beginnings._BYTES", 30 + 3 * seed)
    for text in (table.encode(), json.dumps([{"a": cell} for cell in cells]).encode()):
        assert [*records(io.BytesIO(gzip.compress(text)))] == [*records(io.BytesIO(text))]
