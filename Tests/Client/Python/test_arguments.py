"""An argument that would be misread is refused."""

import pytest

from millrace_client import ASGIMiddleware, AsyncClient, Client, InvalidCall, Permit, WSGIMiddleware
from mock_nodes import problem


@pytest.mark.parametrize("value", ["false", 0])
def test_a_flag_must_be_a_boolean(connect, mock, value):
    limiter, permits = connect(mock.addresses), [Permit("api", "ann")]
    options = {"rule": "api", "proxies": 0}
    for names, call in [
        ("exactly_once", lambda **flag: connect(mock.addresses, **flag)),
        ("fail_open", lambda **flag: WSGIMiddleware(None, Client(mock.addresses), **options, **flag)),
        ("fail_open", lambda **flag: ASGIMiddleware(None, AsyncClient(mock.addresses), **options, **flag)),
        ("details exactly_once fail_fast", lambda **flag: limiter.acquire("api", "ann", **flag)),
        ("details exactly_once fail_fast", lambda **flag: limiter.acquire_all(permits, **flag)),
        ("details fail_fast", lambda **flag: limiter.reserve("api", "ann", 1, **flag)),
        ("details", lambda **flag: limiter.charge("api", "ann", 1, **flag)),
        ("lasting", lambda **flag: limiter.grant("api", "ann", 1, **flag)),
        ("blocked", lambda **flag: list(limiter.keys("api", **flag))),
        ("follow", lambda **flag: list(limiter.notices(**flag))),
    ]:
        for name in names.split():
            with pytest.raises(InvalidCall, match=f"'{name}' is .*: use True or False"):
                call(**{name: value})
    assert mock.requests == []


def test_middleware_without_proxies_names_the_missing_address(mock):
    with pytest.raises(InvalidCall) as caught:
        WSGIMiddleware(None, Client(mock.addresses), rule="api")
    assert caught.value.code == "no-address"


@pytest.mark.parametrize("status", [413, 414, 431])
def test_a_request_that_is_too_large_for_a_proxy_is_not_repeated(connect, mock, status):
    mock.answers = [(status, b"<html>Too large</html>"), problem(404, "unknown-rule")]
    with pytest.raises(InvalidCall) as caught:
        connect(mock.addresses).key_state("api", "ann")
    assert (caught.value.code, caught.value.status, len(mock.requests)) == ("request-too-large", status, 1)
