"""Shrink a failing run, and find the moment that matters in it.

`shrinking` is the entry point of `gong shrink`. In real time, `candidates` proposes smaller runs,
`search` decides which to try, and `attempts` performs them. In virtual time, `removals`,
`exact_search` and `exact` have these jobs. `branching` and `stopping` implement `gong explain` and
`gong inspect`. All work in virtual time rests on `replays`.

Two runs fail in the same way if they have the same anomaly and subject. Stale reads, lost writes and
lost updates count as one anomaly, because one missed write can appear as any of them.
"""
