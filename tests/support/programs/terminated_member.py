"""The only member of an object adds its release to a total, prints that, and waits for SIGTERM."""

import os
import signal
import sys
from importlib import import_module

import gong


def main(library, directory, address, release):
    class Total:
        def __init__(self):
            self.total = 0

        def add(self):
            self.total += int(release)
            return self.total

        def add_ten(self, pid):
            if pid == os.getpid():
                signal.raise_signal(signal.SIGTERM)
            self.total += 10

    async def serve():
        async with opening as replica:
            os.write(1, b"%d" % await replica.object.add())
            if library == "in a method":
                await replica.object.add_ten(os.getpid())
            await replica.changed()

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    options = {"directory": directory, "release": int(release), "timeout_s": 60}
    opening = gong.open_replicated(Total, {1: address}, me=1, **options)
    if library == "blocking":
        with opening as replica:
            os.write(1, b"%d" % replica.object.add())
            replica.changed()
    elif library == "asyncio":
        import_module("asyncio").run(serve())
    else:
        import_module("trio").run(serve)


if __name__ == "__main__":
    main(*sys.argv[1:])
