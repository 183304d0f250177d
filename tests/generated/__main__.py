"""Try generated cases: `python -m tests.generated FAMILY FIRST:LAST`, the words of one case, or a mutant."""

import argparse
import os
import re
import shlex
import sys
import time
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory

from gong.harness.formatting.text import visible_lines
from tests.generated.case import Case
from tests.generated.families import FAMILIES
from tests.generated.mutants import MUTANTS
from tests.generated.rules import try_case


def cpu_s():
    return time.process_time() + sum(os.times()[2:4])


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.generated", description=__doc__)
    parser.add_argument("words", nargs="+", help=f"the families are {', '.join(FAMILIES)}")
    parser.add_argument("--cpu", type=float, default=float("inf"), help="a limit in seconds")
    parser.add_argument("--keep", type=Path, help="a new folder for the project of one case")
    parser.add_argument("--list", action="store_true", help="only print the cases")
    options = parser.parse_args()
    mutant, of_mutant = MUTANTS.get(options.words[0], (None, None))
    if family := FAMILIES.get(options.words[0]):
        first, last = map(int, options.words[1].split(":"))
        cases = map(family, range(first, last + 1))
    else:
        cases = [of_mutant or Case.parse(shlex.join(options.words))]
    counts = Counter()
    for case in cases:
        if options.list:
            sys.stdout.write(f"{case}\n")
        elif (before_s := cpu_s()) < options.cpu:
            trial = try_case(case, options.keep, mutant)
            word = "BROKEN" if trial.broken else "empty" if trial.is_empty else "ok"
            counts[word] += 1
            outcome = ": ".join(filter(None, (trial.outcome, ", ".join(trial.kinds))))
            lines = [f"{word} ({outcome}; {cpu_s() - before_s:.1f} s): {case}", *trial.broken]
            if trial.broken or not family:
                lines += (
                    f"| {line}"[:300] for line in visible_lines(trial.screen).split("\n")[:25]
                )
            elif trial.outcome == "passed" and case.victim:
                lines += re.findall("(?:note|doubt): .*", visible_lines(trial.screen))
            sys.stdout.write("\n    ".join(lines) + "\n")
            sys.stdout.flush()
    sys.stdout.write(f"{dict(counts)} in {cpu_s():.0f} CPU seconds\n")
    return bool(counts["BROKEN"])


with TemporaryDirectory(prefix="gong-images-") as cache:
    os.environ["XDG_CACHE_HOME"] = cache
    sys.exit(main())
