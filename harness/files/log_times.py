"""Record when servers wrote to their logs, on the clock of the history.

Servers print timestamps in many formats, or none. gong therefore watches the size of each log, and
appends a line to `log-times.jsonl`, next to the directory of the logs, whenever it has changed:

    {"log": "n1.log", "time": 81234000000, "size": 5120}

The bytes up to `size` had arrived by `time`. The logs themselves are not touched.
"""

import os
import select
import threading  # noqa: TID251 - a test that blocks its event loop must not delay the times
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec

from gong.harness.files.full_disk import full_disk_error
from gong.harness.files.watching import watching_files

POLL_S: Final = 0.02
"""The precision of the times while the logs keep growing."""
_IDLE_POLL_S: Final = 2.0


class Arrival(msgspec.Struct, frozen=True):
    """The size that a log had at some time."""

    log: str
    time: int
    size: int


def times_file(directory: Path) -> Path:
    """Return the file with the times of the logs in `directory`."""
    return directory.parent / "log-times.jsonl"


def log_sizes(directory: Path) -> dict[str, int]:
    """Return the current size of each file `*.log` in `directory`."""
    sizes = {}
    with suppress(FileNotFoundError), os.scandir(directory) as entries:
        for name, log in sorted(
            (each.name, each) for each in entries if each.name.endswith(".log")
        ):
            with suppress(FileNotFoundError):  # a server may rotate its log
                sizes[name] = log.stat().st_size
    return sizes


@contextmanager
def timing_logs(
    directory: Path, clock: Callable[[], int], is_idle: Callable[[], bool] = bool
) -> Iterator[None]:
    """Record the growth of the files `*.log` in `directory` during the block.

    While `is_idle` returns True, the times are coarse, so that a long wait in virtual time is cheap.
    """
    directory.mkdir(parents=True, exist_ok=True)
    sizes: dict[str, int] = {}
    done, encoder = threading.Event(), msgspec.json.Encoder()

    def record() -> None:
        changed = {log: n for log, n in log_sizes(directory).items() if n != sizes.get(log, 0)}
        if changed:
            sizes.update(changed)
            arrivals = (Arrival(log, clock(), size) for log, size in changed.items())
            try:
                file.write(encoder.encode_lines(arrivals))
            except OSError as error:
                if not full_disk_error(error):  # the run reports a full disk when it has ended
                    raise

    def keep_recording() -> None:
        while not done.wait(_IDLE_POLL_S if is_idle() else POLL_S):
            if watch.descriptor is not None:
                _wait_readable(watch.descriptor, has_ended)
                watch.clear()
            record()

    with times_file(directory).open("ab", buffering=0) as file, watching_files(directory) as watch:
        has_ended, end = os.pipe()
        thread = threading.Thread(target=keep_recording, name="gong log times", daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
            os.write(end, b"\n")
            thread.join()
            os.close(has_ended)
            os.close(end)
            record()


def _wait_readable(*descriptors: int) -> None:
    waiting = select.poll()
    for descriptor in descriptors:
        waiting.register(descriptor, select.POLLIN)
    waiting.poll()


def read_arrivals(directory: Path) -> dict[str, list[Arrival]]:
    """Return the recorded sizes of each log, in ascending order. There may be none."""
    found: dict[str, list[Arrival]] = {}
    decoder = msgspec.json.Decoder(Arrival)
    # Runs of earlier versions have no such file, and a killed run may leave a torn last line.
    with (
        suppress(FileNotFoundError, msgspec.DecodeError),
        times_file(directory).open("rb") as file,
    ):
        for line in file:
            arrival = decoder.decode(line)
            earlier = found.setdefault(arrival.log, [])
            if earlier and arrival.size < earlier[-1].size:
                earlier.clear()  # the log was truncated, so the earlier output is gone
            earlier.append(arrival)
    return found
