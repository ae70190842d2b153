from collections.abc import Iterator

import pytest
from books import Books
from gateway import EXAMPLE, Gateway
from upstream import Upstream

from millrace_client import Client
from real_nodes import RealNodes


@pytest.fixture(scope="session")
def upstream() -> Iterator[Upstream]:
    with Upstream() as server:
        yield server
        server.shutdown()


@pytest.fixture(scope="session")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealNodes]:
    # `wait_until_ready` asks for the rule `api`.
    rules = (EXAMPLE / "rules.yaml").read_text() + "  - {name: api, rate: 1/s}\n"
    with RealNodes(tmp_path_factory.mktemp("nodes"), 3, rules=rules) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture(scope="session")
def limiter(nodes: RealNodes) -> Iterator[Client]:
    with Client(nodes.addresses) as client:
        yield client


@pytest.fixture(scope="session")
def gateway(tmp_path_factory: pytest.TempPathFactory, nodes: RealNodes, upstream: Upstream) -> Iterator[Gateway]:
    gateway = Gateway(tmp_path_factory.mktemp("gateway"), nodes.addresses, upstream)
    yield gateway
    gateway.kill()


@pytest.fixture
def books(limiter: Client) -> Iterator[Books]:
    """A test's ledger begins with what is billed already, so that one failure does not fail the later tests."""
    books = Books(limiter)
    books.ledger = books.journal()
    yield books
    books.check()
