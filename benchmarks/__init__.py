"""The benchmarks that produce the documented performance figures.

`README.md` lists them. Start with `everyday` for the checker, and with `store` for the replicated store.
"""

import os

# A proof that the verifier rejects must end a benchmark, and not count as one more undecided history.
os.environ["GONG_STRICT_PROOFS"] = os.environ["GONG_STRICT_BUGS"] = "1"
