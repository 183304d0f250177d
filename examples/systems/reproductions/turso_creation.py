"""Turso 0.8.4 panics on a new database that was killed while it switched to MVCC mode.

strace sends SIGKILL at the second truncation of the WAL. The database has no commits yet.
As a control, pass --no-fault to let the switch finish.
"""

import signal
import subprocess
import sys
import tempfile

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import turso  # noqa: E402

FAULT = "--no-fault" not in sys.argv

if "open" in sys.argv:
    turso.connect(sys.argv[2]).execute("PRAGMA journal_mode = mvcc").fetchall()
    sys.exit(0)

with tempfile.TemporaryDirectory() as directory:
    command = [sys.executable, __file__, "open", f"{directory}/db"]
    inject = "inject=ftruncate:signal=KILL:when=2"
    strace = ["strace", "-o", "/dev/null", "-P", f"{directory}/db-wal", "-e", inject]
    creator = subprocess.run([*strace, *command] if FAULT else command, check=False)
    assert creator.returncode == (-signal.SIGKILL if FAULT else 0)
    if subprocess.run(command, check=False).returncode:
        sys.exit("The database cannot be opened again.")
    print("The database opens again.")
