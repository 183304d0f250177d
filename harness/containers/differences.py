"""The known differences between gong's containers and Docker's. The manual's table is made from them."""

from typing import Final, NamedTuple


class Difference(NamedTuple):
    """One subject, as a program in a container sees it."""

    subject: str
    docker: str
    gong: str
    is_minor: bool = False
    """Whether so few programs notice it that the manual leaves it out."""


DIFFERENCES: Final = (
    Difference(
        "Environment",
        "The variables of the image and the file",
        "Also `no_proxy=*`, and variables for assertions, clocks and exact replays. A service from "
        "source also has those of your shell.",
    ),
    Difference(
        "`/sys/fs/cgroup`",
        "The container's own limits and statistics",
        "Empty, and gong enforces no limits",
    ),
    Difference(
        "Secret files",
        "The owner and the mode of the file on the host",
        "Readable for all users, unless the service gives a `mode`",
    ),
    Difference(
        "Users without root",
        "Real users, whose permissions the kernel enforces",
        "gong pretends the users and enforces no permissions. In real time, `chown` has no effect, "
        "and each file seems to belong to the user that looks at it.",
    ),
    Difference(
        "Owners after a reused set-up, without root",
        "Files keep their owners across a restart.",
        "The files that the set-up has changed seem to belong to the user that looks at them.",
        is_minor=True,
    ),
    Difference(
        "`user`, `group_add` and `read_only`",
        "Apply to every service",
        "Need images. A result names them if a service has run from its source.",
    ),
    Difference(
        "Capabilities",
        "Root has Docker's default set.",
        "Root has that set without `CAP_MKNOD`. Without root, a service from source has none.",
        is_minor=True,
    ),
    Difference(
        "`tmpfs`",
        "Its files cannot be executed by default.",
        "They can be executed.",
        is_minor=True,
    ),
    Difference(
        "Hard links",
        "A file has the number of links that it has in the image.",
        "An unchanged file shows one link in virtual time, and those of gong's cache in real time. "
        "Its first change gives it a new inode number.",
        is_minor=True,
    ),
    Difference(
        "The init of `init: true`",
        "`docker-init`",
        "`gong-keeper`, which is also the parent of health checks and other commands",
        is_minor=True,
    ),
    Difference(
        "Signals 32 and 33, which glibc reserves",
        "Have their default actions",
        "They stay ignored if gong was started that way, as by `make`.",
        is_minor=True,
    ),
    Difference("The default host name", "The container's ID", "The node's name", is_minor=True),
    Difference(
        "`/etc/hosts`", "Has no other containers", "Also has the other containers", is_minor=True
    ),
    Difference("`ping`", "Works for every user", "Needs root, both for gong and in the container"),
    Difference("Addresses", "IPv4, and IPv6 if it is enabled", "Only IPv4"),
    Difference(
        "A container that is down",
        "Its name does not resolve.",
        "It keeps its name, and refuses connections.",
    ),
    Difference(
        "`connect` across a partition",
        "Times out",
        "Succeeds, but no data passes",
    ),
    Difference(
        "Renaming a directory that a bind mount had before the run",
        "Works",
        "Fails with `EXDEV` in real time",
    ),
    Difference(
        "`ipcs`",
        "Lists the container's own objects",
        "Lists those of all containers in virtual time, although each has its own keys",
        is_minor=True,
    ),
    Difference("POSIX message queues", "Work", "Need real time"),
    Difference(
        "Health checks",
        "Run at each `interval`",
        "Run more often, and only while gong waits for the node",
    ),
    Difference(
        "An exit with an error, without `restart`",
        "The container stays down.",
        "gong restarts it and says so, except in test templates.",
    ),
)
