"""A file may be packed, piped, or saved by Windows: what is in it stays the same, or it is refused."""

import bz2
import gzip
import io
import itertools
import lzma
import os
import random
import socket
import struct
from compression import zstd
from pathlib import Path

import pytest

from gong.history import HistoryError, load
from gong.history.files.opening import opened

TEXT = '{"history": 1}\n{"type": "invoke", "f": "write", "value": "Zoë 🚂"}\n'
PLAIN = TEXT.encode()


def content(path: Path, warnings: list[str] | None = None) -> str:
    with opened(path, [] if warnings is None else warnings) as file:
        start = file.tell()
        first = file.read()
        file.seek(start)  # readers begin again when the fast one gives up
        assert file.read() == first
        return first.decode()


@pytest.mark.parametrize(
    "saved",
    [
        PLAIN,
        b"\xef\xbb\xbf" + PLAIN,
        TEXT.encode("utf-16"),
        TEXT.encode("utf-16-le"),
        TEXT.encode("utf-16-be"),
        TEXT.encode("utf-32"),
        TEXT.encode("utf-32-be"),
        gzip.compress(PLAIN),
        bz2.compress(PLAIN),
        lzma.compress(PLAIN),
        gzip.compress(TEXT.encode("utf-16")),
        PLAIN.replace(b"\n", b"\r"),
        zstd.compress(PLAIN),
        struct.pack("<II3s", 0x184D2A50, 3, b"abc") + zstd.compress(PLAIN),
        struct.pack("<II", 0x184D2A5F, 0) + zstd.compress(PLAIN),
    ],
    ids=[
        "plain", "mark", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-be", "gzip", "bzip2",
        "xz", "gzip of utf-16", "carriage returns", "zstd", "skippable frame",
        "last skippable frame",
    ],
)  # fmt: skip
def test_text_is_read_the_same_however_it_was_saved(saved: bytes, tmp_path: Path) -> None:
    path = tmp_path / "h"
    path.write_bytes(saved)
    warnings: list[str] = []
    assert content(path, warnings).removeprefix("\ufeff") == TEXT
    assert warnings == []


def test_carriage_returns_before_newlines_stay(tmp_path: Path) -> None:
    path = tmp_path / "h"
    path.write_bytes(PLAIN.replace(b"\n", b"\r\n"))
    assert content(path) == TEXT.replace("\n", "\r\n")


@pytest.mark.parametrize("count", [3, 200_000])
def test_zeros_that_a_crash_left_at_the_end_are_dropped_with_a_warning(
    count: int, tmp_path: Path
) -> None:
    path = tmp_path / "h"
    path.write_bytes(PLAIN + bytes(count))
    warnings: list[str] = []
    assert content(path, warnings) == TEXT
    (warning,) = warnings
    assert f"the last {count} bytes are zeros" in warning


def test_unseekable_input_is_copied() -> None:
    reading, writing = os.pipe()
    with os.fdopen(writing, "wb") as end:
        end.write(gzip.compress(PLAIN))
    with os.fdopen(reading, "rb") as pipe, opened(pipe, []) as file:
        assert file.read() == PLAIN
        file.seek(0)
        assert file.read() == PLAIN


def test_an_open_file_is_read_from_where_it_stands_and_left_open() -> None:
    given = io.BytesIO(b"title\n" + PLAIN)
    given.readline()
    with opened(given, []) as file:
        assert file.read() == PLAIN
    assert not given.closed
    assert load(io.BytesIO(b'{"type": "invoke", "process": 1, "f": "read"}')).operations


@pytest.mark.medium
@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"PK\x03\x04\x14\0\6\0\x08\0\0\0!\0[Content_Types].xml", "Save a spreadsheet as CSV"),
        (gzip.compress(b"runs".ljust(257, b"\0") + b"ustar\0"), "extract an archive"),
        (gzip.compress(gzip.compress(PLAIN)), "not a text file"),
        (gzip.compress(PLAIN)[:-20], "compressed data is damaged or truncated"),
        (bz2.compress(PLAIN)[:-20], "compressed data is damaged or truncated"),
        (lzma.compress(PLAIN)[:-20], "compressed data is damaged or truncated"),
        (zstd.compress(PLAIN)[:-20], "compressed data is damaged or truncated"),
        (b"\x28\xb5\x2f\xfd" + PLAIN, "compressed data is damaged or truncated"),
        (TEXT.encode("utf-16")[:-1], "as UTF-16, it is damaged or truncated"),
        (bytes(4096) + PLAIN, "not a text file"),
        (PLAIN[:20] + bytes(100) + PLAIN, "a zero byte"),
        (struct.pack("<6Q", 7, 3, 100, 30, 20, 0xD8D8), "not a text file"),
        (struct.pack(">6I", 9, 1, 2, 0xFFFFFFFF, 4, 5), "not a text file"),
        (struct.pack("<6H", 65, 66, 1, 0xD800, 2, 3), "not a text file"),
        (b"\x0a\x05hello\x10\x96\x01\x12\x03abc", "format is not recognised"),
    ],
    ids=itertools.count(),
)
def test_a_binary_file_is_rejected(data: bytes, words: str, tmp_path: Path) -> None:
    path = tmp_path / "h"
    path.write_bytes(data)
    with pytest.raises(HistoryError, match=words) as caught:
        load(path)
    assert str(caught.value).startswith(str(path))


def test_a_code_page_of_windows_is_refused_with_line_byte_and_remedy(tmp_path: Path) -> None:
    path = tmp_path / "h.jsonl"
    event = '{"type": "invoke", "process": 1, "f": "write", "value": "%s"}\n'
    path.write_bytes((event % "a" + event % "Zoë").encode("cp1252"))
    with pytest.raises(
        HistoryError, match=r"line has byte 0xeb at position \d+.*iconv -f"
    ) as caught:
        load(path)
    assert caught.value.line == 2


def test_a_socket_is_rejected_as_a_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)  # names of sockets are short
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind("s")
        with pytest.raises(HistoryError, match="a socket"):
            load("s")


def test_a_damaged_end_is_reported_to_each_reader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gong.history.files.opening._CHUNK_BYTES", 1000)
    path = tmp_path / "h.gz"
    path.write_bytes(gzip.compress(PLAIN * 5000)[:-5])
    with opened(path, []) as file:
        for _ in range(2):
            file.seek(0)
            with pytest.raises(HistoryError, match="damaged or truncated"):
                file.read()


@pytest.mark.parametrize("seed", range(10))
def test_a_copy_reads_and_seeks_like_the_text(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gong.history.files.opening._CHUNK_BYTES", 7)
    monkeypatch.setattr("gong.history.files.opening._HEAD_BYTES", 20)
    draw = random.Random(seed)
    text = PLAIN + b"".join(draw.choices([b"a\n", bytes(3), bytes(30)], k=30))
    expected, warnings = io.BytesIO(text.rstrip(b"\0")), list[str]()
    with opened(io.BytesIO(gzip.compress(text)), warnings) as file:
        for _ in range(20):
            size, place = draw.randrange(50), draw.randrange(len(text))
            assert file.read(size) == expected.read(size)
            assert file.readline() == expected.readline()
            assert file.tell() == expected.tell()
            assert file.seek(place) == expected.seek(place)
        assert file.seek(0, os.SEEK_END) == expected.seek(0, os.SEEK_END)
    assert len(warnings) == text.endswith(b"\0")


def test_a_copy_has_a_bound(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gong.history.files.copies.COPY_BYTES_MAX", 1 << 16)
    path = tmp_path / "h.gz"
    path.write_bytes(gzip.compress(b"\n" * (3 << 16)))
    with pytest.raises(HistoryError, match="more than"):
        load(path)


@pytest.mark.parametrize(
    "text",
    [
        '{"process":0,"f":"write","value":1,"call":1,"return":2}\n',
        "process,f,value,call,return\n0,write,1,1,2\n0,write,2,3,4\n",
        "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n",
        "INFO  jepsen.util - 0 :invoke :write 1\nINFO  jepsen.util - 0 :ok :write 1\n",
        "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write}\n",
        "w(1,5,0,0)\nr(1,5,1,1)\n",
        "=====\nw 1 1\n-----\nr 1 1\n",
    ],
    ids=["operations", "csv", "txt", "log", "edn", "plume", "awdit"],
)
def test_blanks_line_endings_and_marks_do_not_change_a_history(text: str) -> None:
    def operations(variant: str) -> list[object]:
        history = load(io.BytesIO(variant.encode()))
        return [(o.process, o.f, o.value, o.outcome) for o in history.operations]

    assert operations(text)
    for before, after in [
        ("", " \t\r\n"), ("  ", "\n"), ("\t\n", "\n"), ("\r", "\r"), ("\ufeff", "\n"),
        ("\ufeff\ufeff", "\r\n"),
    ]:  # fmt: skip
        variant = "".join(before + line + after for line in text.splitlines())
        assert operations(variant) == operations(text), repr(variant)
