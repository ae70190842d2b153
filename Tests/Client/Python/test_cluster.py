"""Each call against real nodes."""

import asyncio
import socket
import ssl
import subprocess
import time

import pytest

from archives import Archive
from millrace_client import AsyncClient, Client, InvalidCall, Permit, Settlement, Unavailable
from mock_nodes import DROP, PATIENT
from real_nodes import BINARY, ENVIRONMENT, STEADY, RealNodes

pytestmark = pytest.mark.system


@pytest.fixture
def limiter(connect, cluster):
    return connect(cluster.addresses, exactly_once=True)


def used(limiter, key):
    return limiter.key_state("api", key).limits[0].used


def test_acquire(limiter, key):
    decision = limiter.acquire("api", key, 60, details=True, priority="critical", idempotency_key="paiement-é")
    assert (decision.allowed, decision.limit, decision.remaining, decision.replayed) == (True, 100, 40, False)
    assert [(limit.kind, limit.used) for limit in decision.limits] == [("quota", 60)]
    assert limiter.acquire("api", key, 60, idempotency_key="paiement-é").replayed
    refusal = limiter.acquire("api", key, 60)
    assert not refusal
    assert refusal.retry_after > 0
    assert limiter.acquire("api", key, 60, plan="pro").plan == "pro"
    with pytest.raises(InvalidCall, match="did you mean 'api'"):
        limiter.acquire("apo", key)


def test_a_cost_that_can_never_pass_is_a_refusal_without_a_time(limiter, key):
    for decision in (
        limiter.acquire("api", key, 500),
        limiter.reserve("api", key, 500).decision,
        limiter.acquire_all([Permit("three", key, 4)]),
        limiter.charge("three", key, 500),
    ):
        assert (decision.allowed, decision.retry_after, bool(decision.detail)) == (False, None, True)
    for call in (limiter.acquire_all, lambda permits: limiter.reserve_all(permits).decision):
        never = call([Permit("api", key, 1), Permit("three", key, 4)])
        assert (never.rule, never.permit) == ("three", 1)
    limiter.grant("api", key, 500, lasting=True)
    assert limiter.acquire("api", key, 500)


def test_permits_count_together_or_not_at_all(limiter, key):
    permits = [Permit("api", key, 10), Permit("three", key, 2)]
    assert limiter.acquire_all(permits)
    refusal = limiter.acquire_all(permits)
    assert (refusal.allowed, refusal.rule, refusal.permit, used(limiter, key)) == (False, "three", 1, 10)
    details = limiter.acquire_all(permits, details=True).permits
    assert [(d.rule, d.allowed, d.refused_by) for d in details] == [("api", True, None), ("three", False, "rate")]
    assert details[0].limits[0].used == 10


def test_a_refusal_names_the_kind_of_its_limit(limiter, key):
    assert limiter.acquire("three", key, 3).refused_by is None
    limiter.acquire("monthly", key, 100)
    limiter.set_key("api", key, block_for="1h")
    refusals = [limiter.acquire(rule, key) for rule in ("three", "monthly", "api")]
    assert [(one.refused_by, one.per) for one in refusals] == [("rate", None), ("quota", "month"), ("block", None)]


def test_one_reservation_or_charge_covers_several_limits(limiter, key):
    team = key + "-team"
    permits = [Permit("api", key, 20), Permit("api", team, 10)]
    with limiter.reserve_all(permits) as reservation:
        settled = reservation.commit([5, 14])
    assert [(one.committed, one.returned, one.charged) for one in settled] == [(5, 15, 0), (10, 0, 4)]
    with limiter.reserve_all([Permit("api", key, 10), Permit("api", team, 10)]) as reservation:
        assert reservation.commit(12) == Settlement(committed=10, returned=0, charged=2, after_final_bill=False)
    with limiter.reserve_all(permits):
        assert (used(limiter, key), used(limiter, team)) == (17 + 20, 26 + 10)
    assert limiter.charge_all([Permit("api", key, 0), Permit("api", team, 70)])
    assert not limiter.charge_all([Permit("three", key, 500)])
    assert limiter.charge_all([Permit("api", key, 1), Permit("three", key, 500)])
    refusal = limiter.reserve_all(permits).decision
    assert (refusal.allowed, refusal.refused_by, refusal.permit) == (False, "quota", 1)
    assert (used(limiter, key), used(limiter, team)) == (18, 96)


def test_a_late_commit_says_how_the_reservation_has_ended(limiter, cluster, key):
    reservation = limiter.reserve("api", key, 5)
    assert cluster.ask(0, "POST", f"/v1/reserve/{reservation.id}/cancel")[0] == 200
    with pytest.raises(InvalidCall) as caught:
        reservation.commit(1)
    assert (caught.value.code, caught.value.reason) == ("no-open-reservation", "settled")


def test_a_call_may_wait_for_longer_than_its_timeout(limiter, key):
    assert limiter.acquire("paced", key)
    assert limiter.acquire("paced", key, wait=60, timeout=1.5)


def test_reservations_count_what_was_used(limiter, key):
    with limiter.reserve("api", key, 50) as reservation:
        assert reservation.commit(20) == Settlement(committed=20, returned=30, charged=0, after_final_bill=False)
    with pytest.raises(ZeroDivisionError), limiter.reserve("api", key, 50):
        raise ZeroDivisionError
    with limiter.reserve("api", key, 50) as reservation:
        reservation.commit(0)
    assert used(limiter, key) == 20
    for _ in range(2):  # as if the whole job ran again
        with limiter.reserve("api", key, 50, idempotency_key="job-1") as reservation:
            assert reservation.commit(90).charged == 40
    assert used(limiter, key) == 110


def test_each_call_counts_once_although_its_first_answer_is_lost(connect, cluster, mock, key):
    def forward(request):
        fields = {name: text for name, text in request.headers.items() if name in ("Idempotency-Key", "Millrace-Key")}
        answer = cluster.ask(request.node, request.method, request.path, request.body, fields)
        return answer if [other.id for other in mock.requests].count(request.id) > 1 else DROP

    mock.answers, mock.ready = [forward], {0, 1, 2}
    limiter = connect(mock.addresses, exactly_once=True)
    limiter.acquire("api", key, 1)
    limiter.charge("api", key, 2)
    limiter.reserve("api", key, 10).commit(4)
    limiter.reserve("api", key, 5).commit(8)
    limiter.reserve("api", key, 16).cancel()
    assert limiter.grant("api", key, 32, lasting=True).credits == 32
    permits = [Permit("api", key, 10), Permit("bill", key, 10)]
    limiter.charge_all(permits)
    limiter.reserve_all(permits).commit([6, 13])
    assert limiter.refund("api", key, 3).returned == 3
    assert limiter.grant("api", key, -5, lasting=True).credits == 27
    assert cluster.export("api")[key] == 1 + 2 + 4 + 8 + 10 + 6 - 3
    assert cluster.export("bill")[key] == 10 + 13
    limiter.set_key("api", key, plan="pro", until="14d", new_window=True)
    limiter.delete_key("api", key)
    assert key not in cluster.export("api")


def test_changes_of_a_key(limiter, key):
    terms = {"start_day": 17, "time_zone": "Asia/Tokyo", "quota": ["50/month"], "credits": 3, "used": {"month": 7}}
    state = limiter.set_key("monthly", key, **terms)
    assert (state.key, state.start_day, state.time_zone, state.quota) == (key, 17, "Asia/Tokyo", ("50/month",))
    assert (state.credits, state.limits[0].used, state.limits[0].resets_at.hour) == (3, 7, 15)
    assert limiter.set_key("monthly", key, start_day=None, block_for="1h").start_day is None
    assert limiter.acquire("monthly", key).blocked
    assert limiter.reset("monthly", key).blocked_until is None
    assert limiter.grant("api", key, 5).remaining == 105
    assert limiter.key_state("api", key, plan="pro").plan == "pro"
    with pytest.raises(InvalidCall, match="palm"):
        limiter.set_key("api", key, palm="pro")


def test_keys_may_be_any_text(limiter):
    keys = [".", "..", "a/b", "/", "a b+c", "%2F", "?x=1#y", "é", "e\u0301", "猫🐈", "\x00\n", '"', r"\x41", "é" * 2048]
    for cost, key in enumerate(keys, 1):
        limiter.reset("api", key)
        limiter.acquire("api", key, cost)
    assert [used(limiter, key) for key in keys] == list(range(1, len(keys) + 1))
    exported = {row.key: row.used for row in limiter.usage("api")}
    assert [exported[key] for key in keys] == list(range(1, len(keys) + 1))
    for prefix in ("a b+", "\\x4", r"\x41", "猫"):
        assert [state.key for state in limiter.keys("api", prefix=prefix)] == [k for k in keys if k.startswith(prefix)]


def test_lists_go_through_all_pages(limiter, key):
    changes = {f"{key}-{i}": {"plan": "pro", "used": i} for i in range(1, 8)}
    limiter.set_keys("api", changes)
    limiter.set_key("api", f"{key}-3", block_for="1h")
    rows = limiter.usage("api", prefix=key, plan="pro", page_size=3)
    assert sorted((row.key, row.used, row.final) for row in rows) == [(k, c["used"], False) for k, c in changes.items()]
    assert [state.key for state in limiter.keys("api", prefix=key, blocked=True)] == [f"{key}-3"]
    assert list(limiter.usage("api", prefix=key, window="previous")) == []


def test_slots_outlast_their_lease_and_are_given_back(cluster, key):
    async def hold(limiter):
        async with (
            AsyncClient(cluster.addresses, **PATIENT) as other,
            other.take_slot("job", key + "2", client="a") as slot,
        ):
            await asyncio.to_thread(time.sleep, 7)
            assert slot.held
            assert not await other.take_slot("job", key + "2")
            assert not limiter.take_slot("job", key)
        return slot

    with Client(cluster.addresses, **PATIENT) as limiter:
        with limiter.take_slot("job", key) as first:
            second = asyncio.run(hold(limiter))
        assert limiter.take_slot("job", key, wait=30).generation > first.generation
        assert limiter.take_slot("job", key + "2", wait=30).generation > second.generation


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    folder = tmp_path_factory.mktemp("secured")

    def run(*command):
        return subprocess.run(command, cwd=folder, env=ENVIRONMENT, check=True, capture_output=True, text=True)

    def certify(name, options):
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 2"
        run(*f"{new} -subj /CN={name} -keyout {name}.key -out {name}.pem {options}".split())

    for name in ("authority", "stranger"):
        certify(name, "-addext keyUsage=critical,keyCertSign,cRLSign")
    issuer = "-CA authority.pem -CAkey authority.key"
    certify("node", f"{issuer} -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,DNS:node.test")
    made = run(BINARY, "token", "new", "web", "--scope", "decide", "--scope", "read")
    (folder / "tokens").write_text(made.stdout)
    token = next(word for word in made.stderr.split() if word.startswith("millrace-token-"))
    flags = ["--tokens", "tokens", "--tls-cert", "node.pem", "--tls-key", "node.key"]
    tls = ssl.create_default_context(cafile=folder / "authority.pem")
    with RealNodes(folder, 1, *STEADY, *flags, tls=tls) as nodes:
        nodes.wait_until_ready({"Authorization": f"Bearer {token}"})
        yield nodes.addresses, token, folder


@pytest.mark.usefixtures("patient_attempts")
def test_tokens_and_an_authority_of_ones_own(connect, secured, key):
    addresses, token, folder = secured
    limiter = connect(addresses, token=token, ca=folder / "authority.pem")
    assert limiter.acquire("api", key).remaining == 99
    with pytest.raises(InvalidCall) as no_scope:
        limiter.grant("api", key, 5)
    with pytest.raises(InvalidCall, match="keys:"):
        limiter.refund("api", key, 1)
    with pytest.raises(InvalidCall) as unknown:
        connect(addresses, token="x", ca=ssl.create_default_context(cafile=folder / "authority.pem")).reset("api", key)
    assert (no_scope.value.status, unknown.value.status) == (403, 401)
    with pytest.raises(Unavailable, match="certificate verify failed"):
        connect(addresses, token=token, ca=folder / "stranger.pem", timeout=0.1).acquire("api", key)


def test_a_name_with_a_final_dot_fits_its_certificate(connect, secured, key, monkeypatch):
    addresses, token, folder = secured
    real = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *arguments, **more: real("127.0.0.1", *arguments, **more))
    name = addresses[0].replace("127.0.0.1", "node.test.")
    assert connect(name, token=token, ca=folder / "authority.pem", timeout=30).acquire("api", key)


def test_a_call_waits_for_the_turn_that_its_rule_gives_it(connect, cluster, key):
    limiter = connect(cluster.addresses, timeout=3, attempt_timeout=1)
    assert connect(cluster.addresses).acquire("delayed", key)
    assert limiter.acquire("delayed", key, exactly_once=True, fail_fast=True)
    assert not limiter.acquire("delayed", key, wait=0, timeout=90)


@pytest.mark.usefixtures("patient_attempts")
def test_the_error_says_if_only_one_side_speaks_tls(connect, secured, cluster, key):
    addresses, token, folder = secured
    with pytest.raises(Unavailable, match="if the node speaks TLS, pass 'ca'"):
        connect(addresses, token=token, timeout=0.1).acquire("api", key)
    with pytest.raises(Unavailable, match="does not speak TLS"):
        connect(cluster.addresses, ca=folder / "authority.pem", timeout=0.1).acquire("api", key)


def test_the_archive_takes_the_token_and_the_authority_as_the_command_does(secured, database):
    addresses, token, folder = secured
    urls = [f"https://{address}" for address in addresses]
    variables = {"MILLRACE_TOKEN": token, "MILLRACE_TLS_CA": str(folder / "authority.pem")}
    assert "'journal'" in Archive(database, urls, **variables).copy(code=78)
    assert "https://" in Archive(database, addresses, **variables).copy("--timeout", "4", code=75)
