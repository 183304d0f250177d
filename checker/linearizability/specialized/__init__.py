"""The Python engines, each specialized for one kind of object.

An engine receives the operations of one key and either decides them or declines.
`gong.checker.models.built_in` lists the engines of each model. A key that all of them decline goes to
`gong.checker.linearizability.search.general`.
Start with `gong.checker.linearizability.key_engine`, and then read `blocks` and `toggles`.

Some engines overlap with a later one, but each has cases that need it. `unowned-mutex` decides locks
with many timeouts, and `set-elements` gives shorter explanations. Without C++, the greedy engines
decide queues that the general search cannot, `appended-list` shrinks violations much faster, and
`equal-steps` is several times as fast as `different-steps`.

These engines have a counterpart in `checker/native`:

    registers/                zones/
    collections/              sweeps/distinct_*.cpp
    toggles.py                sweeps/toggles.cpp
    set/reads.py              sweeps/set.cpp
    lists/prefixes.py         sweeps/append_only.cpp
    counters/equal_steps.py   sweeps/append_only.cpp
"""
