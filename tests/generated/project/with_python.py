"""Start the test with `gong.run`. The argument has the options as JSON."""

import json
import sys

import gong

if __name__ == "__main__":
    from definition import test

    finished = gong.run(test, **json.loads(sys.argv[1]))
    sys.stdout.write(f"{finished}\n")
    sys.exit(finished.code)
