"""Checks the Helm chart and kubernetes.yaml. `.ci/check-chart` starts it."""

import base64
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import check_updates
from check_updates import CHART, MANIFEST
from kubernetes_stand_in import IPV6_NAMESPACE, Kubernetes, Object, Pod, run, wait_for
from paper_pods import start_controllers


def helm(namespace: str, release: str, values: Object) -> None:
    """Installs or upgrades. Unknown fields are errors, and so is whatever the API server warns of."""
    arguments = [release, CHART, "--namespace", namespace, "--values", "-"]
    rendered = run("helm", "template", *arguments, text=json.dumps(values))
    strict = ["--dry-run=server", "--validate=strict", "--warnings-as-errors", "--server-side", "--force-conflicts"]
    run("kubectl", "apply", *strict, "-f", "-", text=rendered)
    run("helm", "upgrade", "--install", *arguments, text=json.dumps(values))


def new_namespace(name: str) -> None:
    run("kubectl", "create", "namespace", name)
    run("kubectl", "label", "namespace", name, "pod-security.kubernetes.io/warn=restricted")


def new_secret(namespace: str, name: str, files: dict[str, str]) -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files}
    run("kubectl", "create", "-n", namespace, "-f", "-", text=json.dumps(secret))


def new_token() -> tuple[str, str]:
    """A token that may do everything, and its line."""
    command = ["millrace", "token", "new", "admin", "--scope", "admin"]
    made = subprocess.run(command, capture_output=True, text=True, check=True)
    return re.findall(r"millrace-token-\w+", made.stderr)[0], made.stdout.strip()


def start(kubernetes: Kubernetes, namespace: str, name: str, count: int) -> list[Pod]:
    pods = [Pod(kubernetes, namespace, name, number) for number in range(count)]
    for pod in pods:
        pod.wait_until_ready()
    return pods


def status(url: str, *options: str) -> int:
    return int(run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", url, *options))


def acquire(url: str, rule: str, *options: str) -> int:
    return status(f"{url}:8080/v1/acquire", "-d", json.dumps({"rule": rule, "key": "ann"}), *options)


def rules(name: str) -> Object:
    return {"rules": [{"name": name, "rate": {"tokens": 2, "per": "1h"}}]}


def made_tokens(kubernetes: Kubernetes, namespace: str) -> dict[str, str]:
    """The access tokens that the chart has made, by their scopes."""
    data = kubernetes.get(namespace, "secret", "millrace-access")["data"]
    return {scope: base64.b64decode(value).decode() for scope, value in data.items()}


def bearer(token: str) -> list[str]:
    return ["-H", f"Authorization: Bearer {token}"]


def check_pod(pod: Pod) -> None:
    """It refuses strangers, and requests the memory that it plans for."""
    assert status(f"http://{pod.host}:8080/v1/backup") == acquire(f"http://{pod.host}", "api") == 401
    with socket.create_connection((pod.address, 6380), timeout=30) as redis:
        redis.sendall(b"MR.ACQUIRE api ann\r\n")
        assert redis.recv(100).startswith(b"-NOAUTH")
    resources = pod.container["resources"]
    assert resources["requests"]["memory"] == resources["limits"]["memory"]


def define_service_monitors() -> None:
    """Without the operator's own definition, the API server checks only a ServiceMonitor's name and labels."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    stand_in = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
        "spec": {
            "group": "monitoring.coreos.com",
            "scope": "Namespaced",
            "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }
    run("kubectl", "create", "-f", os.environ.get("SERVICE_MONITOR_CRD", "-"), text=json.dumps(stand_in))
    run("kubectl", "wait", "--for=condition=Established", "crd", "--all")


def wrong_values_are_refused(_: Kubernetes) -> None:
    run("helm", "lint", "--strict", CHART)
    for values, complaint in {
        "replica=3": "replica",
        "replicas=8": "replicas",
        "founders=5": "lower founders",
        "tls.betweenNodes=true": "set tls.existingSecret",
        "tokens.lines={millrace-token-1}": "tokens/lines",
        "tokens.existingSecret=t,tokens.disabled=true": "would ignore your tokens",
        "tokens.existingSecret=t,serviceMonitor.enabled=true": "set serviceMonitor.tokenSecret",
    }.items():
        result = subprocess.run(["helm", "template", CHART, "--set", values], capture_output=True, check=False)
        assert result.returncode != 0 and complaint in result.stderr.decode(), (values, result.stderr)


def the_defaults_form_a_cluster_that_can_grow(kubernetes: Kubernetes) -> None:
    new_namespace("plain")
    helm("plain", "millrace", {})
    pods = start(kubernetes, "plain", "millrace", 3)
    secret = kubernetes.get("plain", "secret", "millrace-nodes")["data"]
    template = kubernetes.get("plain", "statefulset", "millrace")["spec"]["template"]
    assert status(f"http://{pods[0].address}:8080/", "-H", "Host: millrace-api.plain.svc:8080") == 200

    check_pod(pods[0])
    tokens = made_tokens(kubernetes, "plain")
    url = f"http://{pods[0].host}"
    assert status(f"{url}:8080/v1/rules", "-X", "PUT", "-d", json.dumps(rules("api")), *bearer(tokens["admin"])) == 200
    assert [acquire(url, "api", *bearer(tokens[scope])) for scope in ["decide", "read"]] == [200, 403]
    assert [status(f"{url}:8080/metrics", *bearer(tokens[scope])) for scope in ["decide", "read"]] == [403, 200]
    assert tokens["admin"] not in (pods[0].root / "etc/millrace/tokens/tokens").read_text()

    helm("plain", "millrace", {"replicas": 5, "serviceMonitor": {"enabled": True}})
    assert made_tokens(kubernetes, "plain") == tokens
    (endpoint,) = kubernetes.get("plain", "servicemonitor", "millrace")["spec"]["endpoints"]
    assert endpoint["authorization"]["credentials"] == {"name": "millrace-access", "key": "read"}
    assert kubernetes.get("plain", "secret", "millrace-nodes")["data"] == secret
    assert kubernetes.get("plain", "statefulset", "millrace")["spec"]["template"] == template, "pods would restart"
    pods += [Pod(kubernetes, "plain", "millrace", number) for number in [3, 4]]
    run("env", f"MILLRACE_TOKEN={tokens['admin']}", "millrace", "member", "add",
        "4", f"{pods[3].host}:7100", "5", f"{pods[4].host}:7100", "--http", f"{pods[0].host}:8080")  # fmt: skip
    # Now a founder starts with the new size.
    pods[0].stop()
    pods[0] = Pod(kubernetes, "plain", "millrace", 0)
    for pod in pods:
        pod.wait_until_ready()
    for pod in pods:
        pod.process.kill()


def a_cluster_forms_on_ipv6(kubernetes: Kubernetes) -> None:
    new_namespace(IPV6_NAMESPACE)
    helm(IPV6_NAMESPACE, "millrace", {"rules": {"files": {"api.yaml": rules("api")}}})
    pods = start(kubernetes, IPV6_NAMESPACE, "millrace", 3)
    check_pod(pods[0])
    tokens = made_tokens(kubernetes, IPV6_NAMESPACE)
    assert tokens["admin"] != made_tokens(kubernetes, "plain")["admin"]
    urls, caller = [f"http://{pod.host}" for pod in pods], bearer(tokens["admin"])
    wait_for("the rules", lambda: all(status(f"{url}:8080/v1/rules/api", *caller) == 200 for url in urls))
    assert [acquire(url, "api", *caller) for url in urls] == [200, 200, 429]
    for pod in pods:
        pod.process.kill()


def tokens_can_be_disabled(kubernetes: Kubernetes) -> None:
    new_namespace("open")
    helm("open", "millrace", {"replicas": 1, "tokens": {"disabled": True}, "settings": {"http": "0.0.0.0:8080"}})
    (pod,) = start(kubernetes, "open", "millrace", 1)
    assert status(f"http://{pod.host}:8080/v1/rules") == 200
    assert "--http" not in pod.container["command"][-1], "the chart's own address would win over the setting"
    pod.process.kill()


def all_options_work_together(kubernetes: Kubernetes) -> None:
    new_namespace("safe")
    folder = kubernetes.folder
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
    run(*new, "-subj", "/CN=authority", "-keyout", folder / "ca.key", "-out", folder / "ca.crt")
    run(*new, "-subj", "/CN=node", "-keyout", folder / "tls.key", "-out", folder / "tls.crt",
        "-CA", folder / "ca.crt", "-CAkey", folder / "ca.key", "-addext", "basicConstraints=CA:FALSE",
        "-addext", "extendedKeyUsage=serverAuth,clientAuth",
        "-addext", "subjectAltName=DNS:a-millrace-api.safe.svc,DNS:*.a-millrace.safe.svc.cluster.local")  # fmt: skip
    new_secret("safe", "tls", {name: (folder / name).read_text() for name in ["ca.crt", "tls.crt", "tls.key"]})
    token, line = new_token()
    values = {
        "tokens": {"lines": [line]},
        "tls": {"existingSecret": "tls", "betweenNodes": True},
        "rules": {"files": {"api.yaml": rules("api")}},
        "settings": {"key-memory": "64MiB", "timescale": 200},
        "persistence": {"storageClass": "fast", "size": "10Gi"},
        "serviceMonitor": {"enabled": True, "tokenSecret": "prometheus", "labels": {"release": "monitoring"}},
        "image": {"pullSecrets": ["registry"]},
        "service": {"annotations": {"a": "b"}},
        "podLabels": {"a": "b"},
        "podAnnotations": {"a": "b"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "dedicated", "operator": "Exists"}],
        "priorityClassName": "high",
    }
    helm("safe", "a", values)
    assert "insecure" not in kubernetes.get("safe", "configmap", "a-millrace")["data"]["millrace.yaml"]
    pods = start(kubernetes, "safe", "a-millrace", 3)
    urls = [f"https://{pod.host}" for pod in pods]
    trusting = ["--cacert", str(folder / "ca.crt")]
    caller = [*trusting, *bearer(token)]
    assert acquire(urls[0], "api", *trusting) == 401
    wait_for("the rules", lambda: all(status(f"{url}:8080/v1/rules/api", *caller) == 200 for url in urls))
    assert [acquire(url, "api", *caller) for url in urls] == [200, 200, 429]

    # Scrape as the ServiceMonitor says.
    monitor = kubernetes.get("safe", "servicemonitor", "a-millrace")["spec"]
    service = kubernetes.get("safe", "service", "a-millrace")
    assert monitor["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
    assert service["metadata"]["labels"][monitor["jobLabel"]] == "millrace"
    (endpoint,) = monitor["endpoints"]
    (port,) = [port["targetPort"] for port in service["spec"]["ports"] if port["name"] == endpoint["port"]]
    target = f"{endpoint['tlsConfig']['serverName']}:{port}"
    url = f"{endpoint['scheme']}://{target}{endpoint['path']}"
    assert status(url, "--resolve", f"{target}:{pods[0].address}", *caller) == 200

    # New rules need no restart.
    template = kubernetes.get("safe", "statefulset", "a-millrace")["spec"]["template"]
    values["rules"]["files"]["web.yaml"] = json.dumps(rules("web"))
    helm("safe", "a", values)
    assert kubernetes.get("safe", "statefulset", "a-millrace")["spec"]["template"] == template, "pods would restart"
    for pod in pods:
        pod.write_volumes()
    wait_for("the new rule", lambda: acquire(urls[0], "web", *caller) == 200)
    for pod in pods:
        pod.process.kill()


def one_node_needs_no_options(kubernetes: Kubernetes) -> None:
    new_namespace("small")
    new_secret("small", "own", {"secret": run("millrace", "secret", "new"), "tokens": new_token()[1]})
    off = {"enabled": False}
    own = {"existingSecret": "own"}
    values = {"replicas": 1, "secret": own, "tokens": own, "persistence": off, "podDisruptionBudget": off}
    helm("small", "millrace", values)
    start(kubernetes, "small", "millrace", 1)[0].process.kill()
    helm("small", "millrace", {**values, "probes": {"startup": off, "readiness": off, "liveness": off}})
    run("helm", "uninstall", "millrace", "--namespace", "small")


def the_plain_manifest_forms_a_cluster(kubernetes: Kubernetes) -> None:
    new_secret("default", "millrace", {"secret": run("millrace", "secret", "new"), "tokens": new_token()[1]})
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/warn=restricted")
    run("kubectl", "apply", "--validate=strict", "--warnings-as-errors", "-f", MANIFEST)
    pods = start(kubernetes, "default", "millrace", 3)
    check_pod(pods[0])
    for pod in pods:
        pod.process.kill()


def main() -> None:
    os.umask(0o022)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        folder = Path(name)
        folder.chmod(0o755)
        try:
            kubernetes = Kubernetes(folder, Path(sys.argv[1]))
            define_service_monitors()
            for check in [
                wrong_values_are_refused,
                the_defaults_form_a_cluster_that_can_grow,
                a_cluster_forms_on_ipv6,
                tokens_can_be_disabled,
                all_options_work_together,
                one_node_needs_no_options,
                the_plain_manifest_forms_a_cluster,
                start_controllers,
                *check_updates.CHECKS,
            ]:
                print(check.__name__.replace("_", " "), flush=True)
                check(kubernetes)
        except Exception:
            for log in sorted(folder.glob("*.log")):
                print(f"== {log.name}", *log.read_text().splitlines()[-8:], sep="\n", flush=True)
            raise


if __name__ == "__main__":
    main()
