"""Work out from the files of a run when it failed, what led to the failure, and which faults did.

Start with `failure`, which locates it in time. Verdicts, shrinking and reports all build on this.
"""
