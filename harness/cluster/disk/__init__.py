"""Disks that can lose power, fill up and fail, for unmodified servers.

    server ──system calls──▶ kernel ──FUSE──▶ file system process ◀──commands── gong

Start with `volume`, which states what survives a power cut. `contents` holds the bytes of one file,
`file_system` serves a volume through FUSE, `process` is the program that mounts it, and `mount`
starts and controls that program.
"""
