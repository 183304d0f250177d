"""Suites: many runs over a matrix of systems, workloads, faults and seeds.

Start with `definition`, which says what to run. `execution` gives the runs to workers, and `store`
records them so that a suite can resume. `results` decides the outcome of each cell, and `formats`
writes it as text, Markdown and JUnit XML.
"""
