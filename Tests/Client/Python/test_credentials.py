"""A running client takes a new access token or certificate authority from its file."""

import ssl
import subprocess

import pytest

from millrace_client import Client, InvalidCall, Unavailable, _credentials
from mock_nodes import ALLOWED


@pytest.fixture(autouse=True)
def _look_at_once(monkeypatch):
    monkeypatch.setattr(_credentials, "LOOK_SECONDS", 0)


def token_of_next_call(limiter, mock):
    limiter.acquire("api", "ann")
    return mock.requests[-1].headers["Authorization"].removeprefix("Bearer ")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_new_token_counts_however_its_file_was_saved(connect, mock, tmp_path, encoding):
    (file := tmp_path / "token").write_text("first\n")
    limiter = connect(mock.addresses, token=file)
    assert token_of_next_call(limiter, mock) == "first"
    file.write_bytes("second\r\n".encode(encoding))
    assert token_of_next_call(limiter, mock) == "second"


def test_a_file_is_not_read_for_each_call_and_is_found_through_a_new_link(make_client, mock, tmp_path, monkeypatch):
    for name in ("first", "second"):
        (tmp_path / name).write_text(name)
    (link := tmp_path / "token").symlink_to("first")
    limiter = make_client("blocking", mock.addresses, token=link)
    link.unlink()
    link.symlink_to("second")  # Kubernetes replaces a secret in this way.
    for seconds, expected in [(3600, "first"), (0, "second")]:
        monkeypatch.setattr(_credentials, "LOOK_SECONDS", seconds)
        assert token_of_next_call(limiter, mock) == expected


@pytest.mark.parametrize("broken", [None, b"", b"hush\nX-Other: 1", b"hush\xff"], ids=repr)
def test_a_broken_file_stops_a_new_client_and_leaves_a_running_one_its_token(mock, tmp_path, caplog, broken):
    (file := tmp_path / "token").write_text("first")
    with Client(mock.addresses, token=file, timeout=90, attempt_timeout=30) as limiter:
        file.unlink() if broken is None else file.write_bytes(broken)
        assert [token_of_next_call(limiter, mock) for _ in range(2)] == 2 * ["first"]
        with pytest.raises(FileNotFoundError if broken is None else InvalidCall):
            Client(mock.addresses, token=file)
        file.write_text("second")
        assert token_of_next_call(limiter, mock) == "second"
    assert (len(caplog.messages), "hush" in caplog.text) == (1, False)


def identity(folder, name):
    """A server's context, and its self-signed certificate."""
    key, certificate = folder / f"{name}.key", folder / f"{name}.pem"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate]
    subprocess.run(command, check=True, capture_output=True, timeout=120)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context, certificate.read_bytes()


@pytest.mark.usefixtures("patient_attempts")
def test_a_new_authority_replaces_the_old_one(connect, mock, tmp_path, monkeypatch):
    def serve_tls(stream, address, finish=mock._servers[0].finish_request):
        try:
            secured = served.wrap_socket(stream, server_side=True)
        except OSError:
            return
        with secured:
            finish(secured, address)

    def is_trusted():
        try:
            return limiter.acquire("api", "ann", 0, timeout=0.01).allowed
        except Unavailable as error:
            return "CERTIFICATE_VERIFY_FAILED" not in str(error) and is_trusted()

    monkeypatch.setattr(mock._servers[0], "finish_request", serve_tls)
    mock.answers = [(*ALLOWED, {"Connection": "close"})]
    (old, old_pem), (new, new_pem) = identity(tmp_path, "old"), identity(tmp_path, "new")
    (file := tmp_path / "authority.pem").write_bytes(old_pem)
    limiter, seen = connect(mock.addresses[0], ca=str(file)), []
    for served, content in [(old, old_pem), (new, old_pem), (old, new_pem[:99]), (new, new_pem), (old, new_pem)]:  # noqa: B007
        file.write_bytes(content)
        seen.append(is_trusted())
    assert seen == [True, False, True, True, False]
