"""Create TLS certificates for a test cluster, with the commands that docs/store/tls.md recommends."""

import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Final

_DAYS: Final = "30"


def why_not() -> str:
    """Return why certificates cannot be created on this machine, or the empty string."""
    return (
        ""
        if shutil.which("openssl")
        else "the openssl program is required, but it is not installed"
    )


def make_certificates(directory: Path, cluster: str, names: Iterable[str]) -> Path:
    """Create a certificate authority, and `name.pem` and `name.key` for each name, in `directory`.

    Return the path of the PEM file for clients.
    """
    directory.mkdir(parents=True, exist_ok=True)

    def openssl(*arguments: str) -> None:
        command = ["openssl", *arguments]
        subprocess.run(command, cwd=directory, check=True, capture_output=True)  # noqa: S603

    new = "-newkey", "ed25519", "-nodes"
    openssl(
        "req", "-x509", *new, "-days", _DAYS, "-subj", f"/CN=authority of {cluster}",
        "-keyout", "authority.key", "-out", "authority.pem",
    )  # fmt: skip
    for name in (*names, "client"):
        openssl(
            "req", *new, "-subj", f"/CN={name}.{cluster}",
            "-keyout", f"{name}.key", "-out", f"{name}.csr",
        )  # fmt: skip
        openssl(
            "x509", "-req", "-in", f"{name}.csr", "-CA", "authority.pem", "-CAkey", "authority.key",
            "-days", _DAYS, "-out", f"{name}.pem",
        )  # fmt: skip
    parts = (directory / name for name in ("client.pem", "client.key", "authority.pem"))
    everything = directory / "for-clients.pem"
    everything.write_text("".join(part.read_text() for part in parts))
    return everything
