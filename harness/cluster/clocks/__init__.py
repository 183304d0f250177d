"""Clock faults: gong sets the `offsets`, and servers preload the library in `native`.

gong does not use libfaketime, because version 0.9.10 moves monotonic timers and misses several kinds of
deadline.
"""
