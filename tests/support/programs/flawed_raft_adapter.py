"""The adapters for the bugs of `flawed_raft`."""

from benchmarks.scoreboard import adapter


class Flawed(adapter.Raft):
    def command(self, node):
        server = "tests.support.programs.flawed_raft"
        return [
            word.replace("benchmarks.scoreboard.raft", server) for word in super().command(node)
        ]


class WaitsForAll(Flawed):
    """A new leader commits nothing until every follower has responded."""

    bug = "waits-for-all"


class IdleFollowers(Flawed):
    """Followers store their entries, but do not apply them."""

    bug = "idle-followers"


class Spinning(Flawed):
    """A follower never waits again once its leader has changed."""

    bug = "spinning"
