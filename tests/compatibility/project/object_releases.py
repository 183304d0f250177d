"""Leave an object without a release, and one that has had two releases with different fees."""

import sys

import gong


def till(fee):
    class Till:
        def __init__(self):
            self.total = 0

        def charge(self):
            self.total += fee

        @gong.read_only
        def get(self):
            return self.total

    return Till


def main(address):
    for directory, release in (("unnumbered", None), ("numbered", 1), ("numbered", 2)):
        options = {"directory": directory, "release": release, "timeout_s": 60}
        with gong.open_replicated(till(release or 1), {1: address}, me=1, **options) as replica:
            replica.object.charge()


if __name__ == "__main__":
    main(*sys.argv[1:])
