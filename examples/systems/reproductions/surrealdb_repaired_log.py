"""SurrealKV 0.21.4 loses the commits that follow its recovery from a partly written log record.

strace sends SIGKILL between two writes of one large record. The next process commits a row and is
killed while idle.
As a control, pass --no-fault to kill the process after the large record is complete.
"""

import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import surrealdb  # noqa: E402

FAULT = "--no-fault" not in sys.argv

if sys.argv[2:]:
    db = surrealdb.Surreal(f"surrealkv://{sys.argv[1]}?sync=every")
    db.connect()
    db.use("test", "test")
    print(db.query(sys.argv[2]).first(), flush=True)
    for descriptor in Path("/proc/self/fd").iterdir():
        if descriptor.exists() and ".wal (deleted)" in str(descriptor.readlink()):
            print("The open log is", descriptor.readlink(), file=sys.stderr)
            break
    os.kill(os.getpid(), signal.SIGKILL)


def run(directory, query, *wrapper):
    command = [*wrapper, sys.executable, __file__, directory, query]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == -signal.SIGKILL
    print(query, "->", done.stdout.strip() or "killed", flush=True)
    return done.stdout


with tempfile.TemporaryDirectory() as directory:
    run(directory, "CREATE t SET i = 1 RETURN i")
    [log] = Path(directory).glob("wal/*.wal")
    kill = ["strace", "-fo", "/dev/null", "-P", log, "-e", "inject=write:signal=KILL:when=12"]
    large = "CREATE t SET i = 2, text = string::repeat('x', 900000) RETURN i"
    run(directory, large, *(kill if FAULT else []))
    run(directory, "CREATE t SET i = 3 RETURN i")
    sys.exit("3" not in run(directory, "SELECT VALUE i FROM t"))
