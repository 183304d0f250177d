"""Print how many bugs each item of a search's checklist has found for its CPU time.

    python -m benchmarks.harness.finds_by_item DIRECTORY… [--write PAGE]

It reads every `search.json` below the directories, which should hold only searches of buggy servers.
A run counts for the item that it was for. A search ends at its first failure, so an early item takes
the easy bugs, and a later one is measured only on the bugs that all earlier runs have missed.
"""

import argparse
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from benchmarks.tables import add_write_option, format_table, write_table
from gong.harness.search.record.contents import RECORD_FILE, RunEntry, read_record

_COLUMNS: Final = ("Item", "Runs", "CPU seconds", "Share", "Finds", "Finds per CPU minute")
_STORM: Final = "storm"
"""Its further runs get a row of their own, because they show what a larger share would find."""


def _searches(directories: Iterable[Path]) -> Iterator[list[RunEntry]]:
    for directory in directories:
        for file in sorted(directory.rglob(RECORD_FILE)):
            yield [run for run in read_record(file.parent).runs if run.item and run.cpu_s]


def table(searches: Iterable[list[RunEntry]]) -> str:
    """Return a row for each item, with the most productive first."""
    by_item = defaultdict[str, list[RunEntry]](list)
    for runs in searches:
        storms = [run for run in runs if run.item == _STORM]
        for run in runs:
            by_item["further storms" if run in storms[1:] else run.item].append(run)
    seconds = {item: sum(run.cpu_s for run in own) for item, own in by_item.items()}
    finds = {item: sum(run.outcome == "failed" for run in own) for item, own in by_item.items()}
    total_s = sum(seconds.values())
    rows = [
        [
            item,
            str(len(by_item[item])),
            f"{seconds[item]:.0f}",
            f"{seconds[item] / total_s:.0%}",
            str(finds[item]),
            f"{60 * finds[item] / seconds[item]:.1f}",
        ]
        for item in sorted(by_item, key=lambda item: (-finds[item] / seconds[item], -seconds[item]))
    ]
    return format_table(_COLUMNS, rows)


def main() -> None:
    """Print the table, and put it into the page."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("directories", nargs="+", type=Path, metavar="DIRECTORY")
    add_write_option(parser, _COLUMNS[0])
    options = parser.parse_args()
    if not any(searches := [*_searches(options.directories)]):
        parser.error(f"there is no {RECORD_FILE} with a run below these directories")
    print(text := table(searches))
    if options.write:
        write_table(options.write, text)


if __name__ == "__main__":
    main()
