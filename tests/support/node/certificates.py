"""Authorities and certificates of a test's own, good and bad ones; none lasts longer than the test."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import trustme

from gong.node.tls.credentials import Files

NOW = datetime.now(UTC)
LAST_YEAR = NOW - timedelta(days=400), NOW - timedelta(days=35)
NEXT_YEAR = NOW + timedelta(days=35), NOW + timedelta(days=400)


def issue(
    authority: trustme.CA,
    directory: Path,
    name: str,
    *names: str,
    valid: tuple[datetime, datetime] | None = None,
    has_chain: bool = True,
) -> Files:
    """`name.pem`, `name.key` and `authority.pem`, for a certificate with these names."""
    directory.mkdir(parents=True, exist_ok=True)
    start, end = valid or (None, None)
    made = authority.issue_cert(*names, not_before=start, not_after=end)
    files = Files(directory / f"{name}.pem", directory / f"{name}.key", directory / "authority.pem")
    assert files.key is not None
    assert files.authority is not None
    chain = made.cert_chain_pems if has_chain else made.cert_chain_pems[:1]
    files.certificate.write_bytes(b"".join(pem.bytes() for pem in chain))
    made.private_key_pem.write_to_path(str(files.key))
    authority.cert_pem.write_to_path(str(files.authority))
    return files


def in_one_file(files: Files, path: Path) -> Path:
    """What a client names."""
    parts = files.certificate, files.key_file, files.authority_file
    path.write_text("".join(part.read_text() for part in parts))
    return path
