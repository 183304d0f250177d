"""The benchmarks that produce the documented performance figures: `python -m benchmarks.NAME`.

Start with `grid` for the checker, and with `protocols` or `peers` for the replicated store.
"""

import os

# A proof that the verifier rejects must end a benchmark, and not count as one more undecided history.
os.environ["GONG_STRICT_PROOFS"] = "1"
