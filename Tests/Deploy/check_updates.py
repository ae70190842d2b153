"""Follows the steps for updates in docs/deploy/README.md, against Kubernetes' own controllers."""

import json
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kubernetes_stand_in import Kubernetes, Object, run, wait_for
from paper_pods import PaperPods

CHART = "docs/deploy/helm/millrace"
MANIFEST = "docs/deploy/kubernetes.yaml"
RELEASE_0_5_0, RELEASE_0_6_0 = "5355d903", "9ccee4b0"


def steps(heading: str) -> list[str]:
    """The commands of the first example below a heading."""
    section = Path("docs/deploy/README.md").read_text().split(f"### {heading}\n")[1]
    return re.findall(r"(?m)^\$ (.*)", section.split("```")[1])


def follow(*commands: str) -> None:
    run("timeout", "600", "bash", "-ec", "\n".join(commands))


def released(kubernetes: Kubernetes, commit: str) -> Path:
    """A folder with that release's docs/deploy."""
    (folder := kubernetes.folder / commit).mkdir(exist_ok=True)
    follow(f"git -c safe.directory='*' archive {commit} docs/deploy | tar -x -C {folder}")
    return folder


def restricted(kubernetes: Kubernetes, namespace: str) -> PaperPods:
    run("kubectl", "create", "namespace", namespace)
    run("kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
    return PaperPods(kubernetes, namespace)


@contextmanager
def replacing_until(kubernetes: Kubernetes, words: str) -> Iterator[None]:
    """The block runs once the script has said these words, and still waits. After the block, it must succeed."""
    (log := kubernetes.folder / "replace-pods.log").write_text("")
    script = kubernetes.start("replace-pods", ["docs/deploy/replace-pods.sh", "millrace"])
    wait_for(words, lambda: words in log.read_text() or script.poll() is not None)
    time.sleep(7)  # Longer than minReadySeconds.
    assert script.poll() is None
    yield
    assert script.wait(600) == 0


def refusal_of(command: str) -> str:
    result = subprocess.run(["bash", "-c", command], capture_output=True, text=True, check=False)
    assert result.returncode != 0, result.stdout
    return result.stderr


def change_the_strategy_as_helm_asks() -> None:
    follow(*re.findall(r"run it first: (kubectl .*')", refusal_of(steps("Updates")[0]))[:1])


def container(pod: Object) -> Object:
    return pod["spec"]["containers"][0]


def is_first(pod: Object) -> bool:
    return pod["metadata"]["name"] == "millrace-0"


def update_while_a_pod_is_down(kubernetes: Kubernetes, pods: PaperPods, update: str) -> None:
    pods.settle(ready=3)
    pods.is_broken = is_first
    pods.settle(ready=2)
    follow(update)
    with replacing_until(kubernetes, "waiting for these pods to be ready: millrace-0"):
        assert pods.stopped == ["millrace-0"]
        pods.is_broken = lambda _: False
    assert (pods.stopped, pods.fewest_ready) == (["millrace-0", "millrace-2", "millrace-1"], 2)


def an_upgrade_of_the_chart_keeps_a_majority(kubernetes: Kubernetes) -> None:
    with restricted(kubernetes, "upgrade") as pods:
        run("helm", "install", "millrace", released(kubernetes, RELEASE_0_6_0) / CHART)
        change_the_strategy_as_helm_asks()
        update_while_a_pod_is_down(kubernetes, pods, steps("Updates")[0])
        assert [container(pod)["resources"]["requests"]["cpu"] for pod in pods.all()] == 3 * ["1"]

        pods.is_broken = lambda pod: container(pod)["image"] == "millrace:broken"
        pods.settle(ready=3)
        follow(f"helm upgrade millrace {CHART} --reset-then-reuse-values --set image.tag=broken")
        with replacing_until(kubernetes, "waiting for these pods to be ready: millrace-2"):
            run("helm", "rollback", "millrace")
        assert (pods.stopped, pods.fewest_ready) == (2 * ["millrace-2"], 2)


def an_update_of_the_manifest_keeps_a_majority(kubernetes: Kubernetes) -> None:
    run("kubectl", "create", "namespace", "manifest")
    with PaperPods(kubernetes, "manifest") as pods:
        run("kubectl", "apply", "-f", released(kubernetes, RELEASE_0_6_0) / MANIFEST)
        pods.settle(ready=3)
        run("kubectl", "label", "namespace", "manifest", "pod-security.kubernetes.io/enforce=restricted")
        update_while_a_pod_is_down(kubernetes, pods, f"kubectl apply -f {MANIFEST}")


def pods_without_a_leader_are_left_alone(kubernetes: Kubernetes) -> None:
    with restricted(kubernetes, "election") as pods:
        run("helm", "install", "millrace", CHART)
        pods.settle(ready=3)
        pods.is_broken = lambda _: True
        pods.settle(ready=0)
        follow(steps("Updates")[0])
        with replacing_until(kubernetes, "waiting for these pods to be ready"):
            assert pods.stopped == []
            run("helm", "rollback", "millrace")
            pods.is_broken = lambda _: False
        assert pods.stopped == []


def an_upgrade_takes_the_new_defaults_and_keeps_your_values(kubernetes: Kubernetes) -> None:
    with restricted(kubernetes, "old") as pods:
        own = ["--set", "replicas=1,image.repository=ours"]
        run("helm", "install", "millrace", released(kubernetes, RELEASE_0_5_0) / CHART, *own)
        pods.settle(ready=1)
        change_the_strategy_as_helm_asks()
        follow(*steps("Updates"))
        (new,) = map(container, pods.all())
        assert new["resources"]["requests"]["memory"] == "2Gi" and new["image"].startswith("ours:")


def volumes_grow_while_the_pods_run(kubernetes: Kubernetes) -> None:
    storage = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "elastic"}}
    run("kubectl", "create", "-f", "-", text=json.dumps({**storage, "provisioner": "no", "allowVolumeExpansion": True}))
    with restricted(kubernetes, "volumes") as pods:
        run("helm", "install", "millrace", CHART, "--set", "persistence.storageClass=elastic")
        pods.settle(ready=3)
        claims = [f"data-millrace-{number}" for number in range(3)]
        run("kubectl", "patch", "pvc", *claims, "--subresource=status", "-p", '{"status": {"phase": "Bound"}}')
        follow(*steps("Larger volumes"), steps("Updates")[1])
        described = [kubernetes.get("volumes", "pvc", claim) for claim in claims]
        described += kubernetes.get("volumes", "statefulset", "millrace")["spec"]["volumeClaimTemplates"]
        assert [one["spec"]["resources"]["requests"]["storage"] for one in described] == 4 * ["10Gi"]
        wait_for("the adoption", lambda: all(pod["metadata"].get("ownerReferences") for pod in pods.all()))
        assert (pods.stopped, pods.fewest_ready) == ([], 3)


def only_removed_nodes_lose_their_pods(kubernetes: Kubernetes) -> None:
    with restricted(kubernetes, "shrink") as pods:
        run("helm", "install", "millrace", CHART)
        pods.settle(ready=3)
        shrink = f"helm upgrade millrace {CHART} --set replicas=1"
        assert "millrace member remove 2" in refusal_of(shrink)
        pods.is_broken = lambda pod: not is_first(pod)
        pods.settle(ready=1)
        follow(shrink)
        wait_for("one pod", lambda: len(pods.all()) == 1)
        run("helm", "upgrade", "millrace", CHART, "--set", "replicas=0")


CHECKS = [
    an_upgrade_of_the_chart_keeps_a_majority,
    an_update_of_the_manifest_keeps_a_majority,
    pods_without_a_leader_are_left_alone,
    an_upgrade_takes_the_new_defaults_and_keeps_your_values,
    volumes_grow_while_the_pods_run,
    only_removed_nodes_lose_their_pods,
]
