"""The built-in models whose guarantee is weaker than linearizability.

Each module has one `gong.checker.guarantee.GuaranteeModel`. `rows` reads their input, `tally` builds
their verdicts, and `final_reads` decides which reads show the state after the system has settled.
"""
