"""What `help` shows, and how the package's files depend on each other."""

import ast
import graphlib
import inspect
import pydoc
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

import millrace_client
from millrace_client import AsyncClient, Client, Decision, KeyChange, Reservation, Usage


@pytest.mark.parametrize("client", [Client, AsyncClient])
def test_help_shows_what_each_call_takes_and_returns(client):
    assert "Generator" not in pydoc.render_doc(client)
    assert inspect.signature(client.acquire).return_annotation is Decision
    assert client.acquire.__qualname__ == f"{client.__name__}.acquire"
    assert set(KeyChange.__annotations__) < set(inspect.signature(client.set_key).parameters)
    rows = Iterator[Usage] if client is Client else AsyncIterator[Usage]
    assert inspect.signature(client.usage).return_annotation == rows
    assert inspect.signature(Client.reserve).return_annotation is Reservation


def test_no_files_import_each_other_in_a_circle():
    def imports(file):
        for node in ast.walk(ast.parse(file.read_text())):
            if isinstance(node, ast.ImportFrom) and node.level:
                for name in [node.module] if node.module else [alias.name for alias in node.names]:
                    yield file.parents[node.level - 1].joinpath(*name.split(".")).with_suffix(".py")

    graph = {file: set(imports(file)) for file in Path(millrace_client.__file__).parent.rglob("*.py")}
    assert any(graph.values())
    graphlib.TopologicalSorter(graph).prepare()  # It raises an error that names the circle.
