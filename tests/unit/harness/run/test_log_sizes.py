"""No size of a log crashes gong."""

import mmap
import tracemalloc

import pytest

from gong.harness.formatting.secret_values import Secrets
from gong.harness.run.stored.masking import mask_files


@pytest.mark.parametrize("pages", [0, 1, 64])
def test_a_log_that_fills_its_last_page_is_searched_within_its_bounds(tmp_path, pages):
    log = tmp_path / "n1.log"
    log.write_bytes(b"a+b(c)d!".rjust(mmap.PAGESIZE) * pages)
    mask_files(tmp_path, Secrets(["a+b(c)d!"]))
    assert log.read_bytes() == b"********".rjust(mmap.PAGESIZE) * pages


@pytest.mark.parametrize("piece_bytes", [1, 7, 30, 1000])
def test_masking_in_pieces_equals_masking_the_whole(tmp_path, monkeypatch, piece_bytes):
    monkeypatch.setattr("gong.harness.run.stored.masking._PIECE_BYTES", piece_bytes)
    secrets = Secrets(["hunter22", "a key\nof three\nlines"])
    text = b"hun\x1b[0mter22\nBearer A123456789\n\na key\nof three\nlines db://ann:sesame@db " * 5
    (tmp_path / "n1.log").write_bytes(text)
    mask_files(tmp_path, secrets)
    assert (tmp_path / "n1.log").read_bytes() == secrets.masked(text) != text


@pytest.mark.slow
def test_a_coloured_log_need_not_fit_into_memory(tmp_path):
    size = (tmp_path / "n1.log").write_bytes(b"\x1b[32mINFO\x1b[0m\n".rjust(1000) * 20_000)
    tracemalloc.start()
    try:
        mask_files(tmp_path, Secrets())
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < size / 2
