"""Run a tree of unmodified processes deterministically, in virtual time.

`native/` has the supervisor, which knows nothing about tests; start with `main.cpp` and
`scheduling/scheduler.cpp`. `supervisor` starts it and reads its report, and `fingerprint` compares two runs
with the help of `python_directories`.
`gong.harness.run.supervised.parent` puts an ordinary run under it.

Each thread draws its costs from its own stream, so one more call in one process leaves the random
numbers of all others alone. The handler of a call lets the kernel execute it, responds itself, blocks
the thread, or makes an *attempt*. For an attempt, the supervisor sends `PTRACE_INTERRUPT` and resumes
the call. The kernel treats that like a pending signal: a call that can complete does so, and a call
that would sleep returns with one of the kernel's restart codes. Any wait thus becomes non-blocking
without a change to its descriptor. Each program gets a copy of the vDSO whose functions read a shared
page, so reading the clock needs no stop.

The top level of `native/` has the state of a run, ptrace and the table of system calls. Its folders are:

    scheduling/   which thread runs next: waits, futexes, spinning threads and stalls
    processes/    creation, signals and exits, descriptors, snapshots, and the use of CPU time
    files/        paths, file times, listings, mounts and FUSE
    network/      sockets, and the links between nodes
    machine/      clocks, timers, random bytes, and what programs learn about the machine
    namespaces/   the sandbox, containers and pretended users, also in real time
    processor/    everything that depends on x86-64 or aarch64
    symbols/      ELF files, stack frames and the names of functions

`python -m benchmarks.harness.virtual_time repeat DIRECTORY` checks that runs repeat. If one does not, start
the supervisor twice by hand with `--log=FILE`, as `main.cpp` describes, and compare the two files.
Each line has a call, its arguments and the digest so far. The cause is usually what the thread did
just before the first line that differs.
"""
