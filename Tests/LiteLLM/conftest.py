from collections.abc import Iterator

import pytest
from books import Books
from gateway import Gateway
from secured_nodes import SecuredNodes
from upstream import Upstream

from millrace_client import Client


@pytest.fixture(scope="session")
def upstream() -> Iterator[Upstream]:
    with Upstream() as server:
        yield server
        server.shutdown()


@pytest.fixture(scope="session")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecuredNodes]:
    with SecuredNodes(tmp_path_factory.mktemp("nodes")) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture(scope="session")
def limiter(nodes: SecuredNodes) -> Iterator[Client]:
    with Client(nodes.addresses, token=nodes.tokens["admin"]) as client:
        yield client


@pytest.fixture(scope="session")
def gateway(tmp_path_factory: pytest.TempPathFactory, nodes: SecuredNodes, upstream: Upstream) -> Iterator[Gateway]:
    gateway = Gateway(tmp_path_factory.mktemp("gateway"), nodes.addresses, nodes.tokens["decide"], upstream)
    yield gateway
    gateway.kill()


@pytest.fixture
def books(limiter: Client) -> Iterator[Books]:
    """A test's ledger begins with what is billed already, so that one failure does not fail the later tests."""
    books = Books(limiter)
    books.ledger = books.journal()
    yield books
    books.check()
