"""Certificates on disk: who they are for, the usual mistakes with them, and their renewal."""

import logging
from collections.abc import Callable
from pathlib import Path

import pytest
import trustme

from gong.clients.trust import Trust
from gong.node.errors import ConfigError
from gong.node.tls.credentials import Credentials, Files
from gong.node.tls.names import contradiction, names_of
from tests.support.node.certificates import LAST_YEAR, NEXT_YEAR, in_one_file, issue

OURS = trustme.CA()
OTHERS = trustme.CA()
CHILD = OURS.create_child_ca()


def of_replica(files: Files) -> Credentials:
    return Credentials(files, cluster="bank", server="replica-1")


def good(place: Path) -> Files:
    return issue(OURS, place, "one", "replica-1.bank")


def test_a_good_certificate_is_taken(tmp_path: Path) -> None:
    assert of_replica(good(tmp_path)).contexts().peers is not None


def without_key(place: Path) -> Files:
    files = good(place)
    files.key_file.unlink()
    return files


def with_the_key_of_another(place: Path) -> Files:
    other = issue(OURS, place, "other", "replica-1.bank")
    return Files(good(place).certificate, other.key, other.authority)


def with_a_passphrase(place: Path) -> Files:
    files = good(place)
    text = files.key_file.read_text()
    files.key_file.write_text(text.replace(" PRIVATE KEY", " ENCRYPTED PRIVATE KEY"))
    return files


def emptied(place: Path) -> Files:
    files = good(place)
    files.certificate.write_text("")
    return files


def of_another_authority(place: Path) -> Files:
    issue(OURS, place / "ours", "any", "any.bank")
    files = issue(OTHERS, place, "one", "replica-1.bank")
    return Files(files.certificate, files.key, place / "ours" / "authority.pem")


def without_its_chain(place: Path) -> Files:
    ours = good(place / "ours")
    files = issue(CHILD, place, "one", "replica-1.bank", has_chain=False)
    return Files(files.certificate, files.key, ours.authority)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("make", "file", "sentence"),
    [
        (without_key, "one.key", "cannot be read: No such file"),
        (emptied, "one.pem", "contains no certificate"),
        (with_the_key_of_another, "other.key", "the key does not match the certificate in"),
        (with_a_passphrase, "one.key", "has a passphrase"),
        (
            lambda place: issue(OURS, place, "one", "replica-1.bank", valid=LAST_YEAR),
            "one.pem",
            "has expired: it was valid until",
        ),
        (
            lambda place: issue(OURS, place, "one", "replica-1.bank", valid=NEXT_YEAR),
            "one.pem",
            "is not valid yet: it is valid from",
        ),
        (of_another_authority, "one.pem", "from an authority that is not trusted here"),
        (without_its_chain, "one.pem", "or lacks its chain"),
        (
            lambda place: issue(OURS, place, "one", "replica-2.bank"),
            "one.pem",
            "the certificate is for replica-2.bank, not for replica-1.bank",
        ),
    ],
)  # fmt: skip
def test_a_credentials_error_is_reported_at_startup_with_its_file(
    tmp_path: Path, make: Callable[[Path], Files], file: str, sentence: str
) -> None:
    with pytest.raises(ConfigError) as caught:
        of_replica(make(tmp_path))
    assert str(caught.value).startswith(str(tmp_path / file))
    assert sentence in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.medium
def test_renewed_files_are_used_and_damaged_ones_are_not(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    files = good(tmp_path)
    credentials = of_replica(files)
    first = credentials.contexts()
    assert credentials.contexts() is first
    good(tmp_path)
    second = credentials.contexts()
    assert second is not first
    assert "a new certificate is in use" in caplog.text

    files.certificate.write_text("half a certif")
    assert credentials.contexts() is second
    assert credentials.contexts() is second
    assert (
        caplog.text.count("contains no certificate in PEM format; the previous certificate remains")
        == 1
    )
    good(tmp_path)
    assert credentials.contexts() not in (first, second)


def test_a_client_names_one_file(tmp_path: Path) -> None:
    files = issue(OURS, tmp_path, "alice", "alice")
    Trust(in_one_file(files, tmp_path / "me.pem"))
    Trust(files.authority_file)
    expired = issue(OURS, tmp_path, "alice", "alice", valid=LAST_YEAR)
    with pytest.raises(ConfigError, match=r"old\.pem: the certificate has expired"):
        Trust(in_one_file(expired, tmp_path / "old.pem"))


def test_a_certificate_is_for_one_server_of_one_cluster() -> None:
    names = names_of(
        {
            "subject": ((("commonName", "replica-2.bank"),),),
            "subjectAltName": (("DNS", "db2.example"), ("IP Address", "10.0.0.2")),
        }
    )
    assert names == ("replica-2.bank", "db2.example")
    assert contradiction(names, cluster="bank", server="replica-2") == ""
    assert contradiction(names, cluster="bank") == contradiction(names, cluster="") == ""
    for wanted in (("bank", "replica-1"), ("shop", "replica-2"), ("shop", ""), ("bank", "master")):
        assert contradiction(names, cluster=wanted[0], server=wanted[1])
    assert contradiction(("alice",), cluster="")
    assert contradiction((), cluster="", server="master").startswith(
        "the certificate is for an unnamed subject"
    )
