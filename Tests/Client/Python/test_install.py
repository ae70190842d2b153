"""The package installs outside the checkout. Nothing is fetched: the dependencies are those of the tests."""

import shutil
import subprocess
import sys
import zipfile

import pytest

from real_nodes import ROOT

pytestmark = pytest.mark.system

PROGRAM = """
import importlib.metadata, pathlib, sys
sys.path.insert(0, "site")
import millrace_client

package = pathlib.Path(millrace_client.__file__).resolve().parent
assert package == pathlib.Path("site/millrace_client").resolve() and (package / "py.typed").exists()
print(importlib.metadata.version("millrace-client"), millrace_client.Client(sys.argv[1]).acquire("api", "a").remaining)
"""


def run(folder, *command):
    return subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True, timeout=300).stdout


def wheel(folder):
    path = run(folder, ROOT / ".ci/python", "package", "dist").strip()
    assert any(name.endswith("/LICENSE") for name in zipfile.ZipFile(path).namelist())
    return path


def git_url(folder):
    """A repository with the files as they are now, committed or not."""
    repository, subdirectory = folder / "millrace", "Sources/Client/Python"
    shutil.copytree(ROOT / subdirectory, repository / subdirectory)
    for command in ("init -q -b main", "add .", "-c user.name=test -c user.email=test@example.com commit -q -m Add"):
        run(repository, "git", *command.split())
    return f"millrace-client @ git+file://localhost{repository}#subdirectory={subdirectory}"


@pytest.mark.parametrize("source", [wheel, git_url])
def test_the_installed_package_works_and_has_the_programs_version(source, tmp_path, mock):
    options = ["--quiet", "--no-index", "--no-deps", "--no-build-isolation", "--target", "site"]
    run(tmp_path, sys.executable, "-m", "pip", "install", *options, source(tmp_path))
    version, remaining = run(tmp_path, sys.executable, "-I", "-c", PROGRAM, mock.addresses[0]).split()
    assert remaining == "4"
    assert "verify" in run(tmp_path, "env", "PYTHONPATH=site", "site/bin/millrace-archive", "--help")
    assert mock.requests[0].headers["User-Agent"] == f"millrace-python/{version}"
    assert f'version: String = "{version}"' in (ROOT / "Sources/Server/MillraceServer/Node+Version.swift").read_text()
