"""A real Kubernetes API server, and a stand-in for the kubelet and the name server.

A pod is a process in a network namespace. It has the command, the variables, the user and the files that its
StatefulSet gives it, but no container. All of this must run in new mount, network and process namespaces.
"""

import base64
import json
import os
import re
import secrets
import ssl
import subprocess
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

Object = dict[str, Any]

# The pods of this namespace have only IPv6, and all others only IPv4.
IPV6_NAMESPACE = "six"


def run(*command: str | Path, text: str | None = None) -> str:
    """The output of a command that must succeed."""
    result = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}")
    return result.stdout


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.5)


class Kubernetes:
    """etcd and kube-apiserver on loopback. `kubectl` and `helm` reach them afterwards."""

    def __init__(self, folder: Path, program: Path) -> None:
        self.folder = folder
        self.addresses: dict[str, str] = {}
        self.hosts = folder / "hosts"
        self.hosts.write_text("127.0.0.1 localhost\n")
        run("mount", "--bind", self.hosts, "/etc/hosts")
        run("mount", "-t", "tmpfs", "none", "/run")
        run("install", "-D", program, folder / "bin/millrace")
        os.environ.update(
            PATH=f"{folder}/bin:{os.environ['PATH']}",
            KUBECONFIG=str(folder / "kubeconfig"),
            HOME=str(folder),
            RESOLV_MULTI="on",
            no_proxy="*",
        )
        for words in [
            "link set lo up",
            "link add pods type bridge",
            "addr add 10.9.0.1/24 dev pods",
            "addr add fd09::1/64 dev pods nodad",
            "link set pods up",
        ]:
            run("ip", *words.split())
        self._token = secrets.token_hex()
        self._start_server()

    def _start_server(self) -> None:
        folder, token = self.folder, self._token
        (folder / "users").write_text(f"{token},admin,admin,system:masters\n")
        run("openssl", "genrsa", "-out", folder / "accounts.key", "2048")
        self.start("etcd", ["etcd", f"--data-dir={folder}/etcd"])
        flags = {
            "etcd-servers": "http://127.0.0.1:2379",
            "bind-address": "127.0.0.1",
            "advertise-address": "10.9.0.1",
            "cert-dir": folder / "server",
            "token-auth-file": folder / "users",
            "service-account-issuer": "check",
            "service-account-key-file": folder / "accounts.key",
            "service-account-signing-key-file": folder / "accounts.key",
            "service-cluster-ip-range": "10.10.0.0/24",
        }
        self.start("apiserver", ["kube-apiserver", *(f"--{name}={value}" for name, value in flags.items())])
        authority = folder / "server/apiserver.crt"
        for words in [
            f"set-cluster here --server=https://127.0.0.1:6443 --certificate-authority={authority}",
            f"set-credentials admin --token={token}",
            "set-context here --cluster=here --user=admin",
            "use-context here",
        ]:
            run("kubectl", "config", *words.split())
        ready = ["kubectl", "get", "--raw=/readyz"]
        wait_for("the API server", lambda: subprocess.run(ready, capture_output=True, check=False).returncode == 0)

    def start(self, name: str, command: list[str], **options: Any) -> subprocess.Popen[bytes]:
        with open(self.folder / f"{name}.log", "ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log, **options)

    def get(self, namespace: str, kind: str, name: str) -> Object:
        return json.loads(run("kubectl", "get", "-n", namespace, kind, name, "-o", "json"))

    def ask(self, method: str, path: str, body: Object | None = None) -> Object:
        """Calls the API server, which costs much less than `kubectl`."""
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": "application/json"}
        content = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"https://127.0.0.1:6443{path}", content, headers, method=method)
        context = ssl.create_default_context(cafile=self.folder / "server/apiserver.crt")
        with urllib.request.urlopen(request, timeout=60, context=context) as response:
            return json.load(response)

    def connect(self, network: str, names: list[str], ipv6: bool) -> str:
        """Makes a pod's network if it is new, and returns its only address."""
        if network not in self.addresses:
            number = len(self.addresses) + 2
            address = self.addresses[network] = f"fd09::{number}" if ipv6 else f"10.9.0.{number}"
            for words in [
                f"netns add {network}",
                f"link add pod{number} master pods up type veth peer name eth0 netns {network}",
                f"-n {network} addr add {address}" + ("/64 dev eth0 nodad" if ipv6 else "/24 dev eth0"),
                f"-n {network} link set eth0 up",
                f"-n {network} link set lo up",
            ]:
                run("ip", *words.split())
            with open(self.hosts, "a") as hosts:
                hosts.writelines(f"{address} {name}\n" for name in names)
        return self.addresses[network]


class Pod:
    """One pod of a StatefulSet, started as the API server describes it now."""

    def __init__(self, kubernetes: Kubernetes, namespace: str, stateful_set: str, number: int) -> None:
        self.kubernetes, self.namespace = kubernetes, namespace
        self.name = f"{stateful_set}-{number}"
        described = kubernetes.get(namespace, "statefulset", stateful_set)["spec"]
        self.spec = described["template"]["spec"]
        (self.container,) = self.spec["containers"]
        service = kubernetes.get(namespace, "service", described["serviceName"])["spec"]
        assert service["selector"].items() <= described["template"]["metadata"]["labels"].items()
        assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"]

        domain = f"{described['serviceName']}.{namespace}.svc.cluster.local"
        self.host = f"{self.name}.{domain}"
        short = [described["serviceName"], f"{self.name}.{described['serviceName']}"] if namespace == "default" else []
        network = f"{namespace}-{self.name}"
        self.address = kubernetes.connect(network, [self.host, domain, *short], ipv6=namespace == IPV6_NAMESPACE)
        self.root = kubernetes.folder / network
        self.user = self.spec["securityContext"]["runAsUser"]
        self.write_volumes()

        fields = {"metadata.name": self.name, "metadata.namespace": namespace, "status.podIPs": self.address}
        variables = {"PATH": os.environ["PATH"], "HOSTNAME": self.name, "RESOLV_MULTI": "on"}
        for variable in self.container["env"]:
            value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            variables[variable["name"]] = self._moved(value)
        enter = f"ip netns exec {network} setpriv --reuid={self.user} --regid={self.user} --clear-groups".split()
        command = [self._moved(word) for word in self.container["command"]]
        self.process = kubernetes.start(network, enter + command, env=variables)

    def _moved(self, text: str) -> str:
        """The text with the paths of the pod's volumes under its own folder."""
        paths = "|".join(re.escape(mount["mountPath"]) for mount in self.container["volumeMounts"])
        return re.sub(rf"(?<!\S)(?:{paths})\b", lambda match: f"{self.root}{match[0]}", text)

    def write_volumes(self) -> None:
        volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        for mount in self.container["volumeMounts"]:
            folder = Path(f"{self.root}{mount['mountPath']}")
            folder.mkdir(parents=True, exist_ok=True)
            volume = volumes.get(mount["name"], {})
            if source := volume.get("secret"):
                data = self.kubernetes.get(self.namespace, "secret", source["secretName"])["data"]
                files = {name: base64.b64decode(value).decode() for name, value in data.items()}
            elif source := volume.get("configMap"):
                files = self.kubernetes.get(self.namespace, "configmap", source["name"])["data"]
            else:
                os.chown(folder, self.user, self.user)
                continue
            for name, text in files.items():
                new = self.root / "new"
                new.write_text(self._moved(text))
                new.chmod(source["defaultMode"])
                os.chown(new, 0, self.user)
                new.rename(folder / name)

    def passes(self, probe: str) -> bool:
        """Whether a probe succeeds. As in Kubernetes, it asks the pod's address and accepts any certificate."""
        assert self.process.poll() is None, f"{self.name} has ended"
        call = self.container[probe]["httpGet"]
        (port,) = [port["containerPort"] for port in self.container["ports"] if port["name"] == call["port"]]
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        host = f"[{self.address}]" if ":" in self.address else self.address
        url = f"{call['scheme'].lower()}://{host}:{port}{call['path']}"
        try:
            urllib.request.urlopen(url, timeout=5, context=context).close()
        except OSError:
            return False
        return True

    def wait_until_ready(self) -> None:
        for probe in ["startupProbe", "readinessProbe", "livenessProbe"]:
            wait_for(f"{probe} of {self.name}", lambda probe=probe: self.passes(probe))

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(self.spec["terminationGracePeriodSeconds"]) == 0
