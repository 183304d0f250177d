"""With `appendfsync everysec`, WAITAOF in Valkey 9.1.2 reports writes as synced before they are.

One client alternates SET and WAITAOF, so each round needs a sync of its own. The script counts the
syncs with strace, and exits with status 1 if there are fewer. As a control, pass
`--appendfsync always`. This needs `strace`, `valkey-server` and `pip install valkey`.
"""

import subprocess
import sys
import tempfile
from pathlib import Path

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import valkey  # noqa: E402

with tempfile.TemporaryDirectory() as directory:
    command = ["strace", "--follow-forks", "--trace=fsync,fdatasync", "--output=trace"]
    command += ["valkey-server", "--port", "0", "--unixsocket", "socket", "--save", ""]
    command += ["--appendonly", "yes", "--appendfsync", "everysec", *sys.argv[1:]]
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE) as server:
        next(line for line in server.stdout if b"Ready to accept" in line)
        db = valkey.Valkey(unix_socket_path=f"{directory}/socket")
        trace = Path(directory, "trace")
        try:
            before, confirmed = trace.read_text().count("sync("), 0
            for number in range(30):
                db.set("key", number)
                confirmed += db.waitaof(1, 0, 0)[0]
            syncs = trace.read_text().count("sync(") - before
        finally:
            db.shutdown()
print(f"WAITAOF confirmed {confirmed} consecutive writes, and the server synced {syncs} times.")
sys.exit(syncs < confirmed)
