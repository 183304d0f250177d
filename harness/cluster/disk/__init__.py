"""Disks that can lose power, fill up and fail, for unmodified servers.

    server ──system calls──▶ kernel ──FUSE──▶ file system process ◀──commands── gong

Start with `crash_models`, which states what survives a power cut. A `volume` is a tree of `inodes`,
and `contents` holds the bytes of one file. `file_system` serves a volume through the `fuse` protocol
and injects `failures`, and its `tripwire` finds crash points. `process` is the program that mounts it,
and `mount` controls that program.
"""
