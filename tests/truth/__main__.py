"""Try whole commands on systems whose truth is known: `python -m tests.truth FIRST[:LAST]`."""

import argparse
import json
import os
import shutil
import signal
import sys
import time
from collections import Counter
from dataclasses import asdict
from pathlib import Path
from tempfile import TemporaryDirectory
from textwrap import indent

from tests.truth.properties import try_seed


def cpu_s():
    return time.process_time() + sum(os.times()[2:4])


def try_and_show(seed, options):
    before_s = cpu_s()
    with TemporaryDirectory(prefix="gong-truth-") as folder:
        trial = try_seed(seed, Path(folder))
        broken = trial.shell.broken
        if options.keep and (broken or ":" not in options.seeds):
            shutil.copytree(folder, options.keep / str(seed), symlinks=True, dirs_exist_ok=True)
    counts = {"runs": 1, "commands": len(trial.shell.answers), "broken": len(broken)}
    record = {"seed": seed, "run": str(trial.run), "outcome": trial.outcome, **counts}
    record |= {"cpu_s": round(cpu_s() - before_s, 1), "findings": [*map(asdict, broken)]}
    lines = [f"{seed}: {trial.run}: {trial.outcome} ({record['cpu_s']} s)"]
    lines += (f"  BROKEN: {b.kind}\n    $ {b.command}\n{indent(b.detail, '    ')}" for b in broken)
    lines += [f"  To repeat it: python -m tests.truth {seed} --keep kept"] if broken else []
    sys.stdout.write((json.dumps(record) if options.json else "\n".join(lines)) + "\n")
    sys.stdout.flush()
    return counts


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.truth", description=__doc__)
    parser.add_argument("seeds", metavar="FIRST[:LAST]")
    parser.add_argument("--cpu", type=float, default=float("inf"), help="a limit in seconds")
    parser.add_argument("--keep", type=Path, help="a folder for the files of failures, or one seed")
    parser.add_argument("--json", action="store_true", help="print one object for each seed")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    first, _, last = options.seeds.partition(":")
    counts = Counter()
    for seed in range(int(first), int(last or first) + 1):
        if cpu_s() >= options.cpu:
            break
        counts.update(try_and_show(seed, options))
    sys.stderr.write(f"{dict(counts)} in {cpu_s():.0f} CPU seconds\n")
    return bool(counts["broken"])


sys.exit(main())
