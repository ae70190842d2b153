"""Kubernetes' own controllers, and a stand-in for the kubelet whose pods run nothing. It only reports their state."""

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Self
from urllib.error import HTTPError

from kubernetes_stand_in import Kubernetes, Object, run, wait_for


def start_controllers(kubernetes: Kubernetes) -> None:
    flags = [
        f"--kubeconfig={kubernetes.folder}/kubeconfig",
        "--controllers=statefulset,disruption,garbagecollector,serviceaccount",
        "--leader-elect=false",
        "--secure-port=0",
    ]
    kubernetes.start("controllers", ["kube-controller-manager", *flags])


def is_ready(pod: Object) -> bool:
    states = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
    return states.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class PaperPods:
    """Keeps the pods of a namespace, which also becomes the default for `kubectl` and `helm`."""

    def __init__(self, kubernetes: Kubernetes, namespace: str) -> None:
        self.is_broken: Callable[[Object], bool] = lambda _: False
        self.fewest_ready = 0
        """Since the last call of `settle`."""
        self.stopped: list[str] = []
        """Since the last call of `settle`."""
        self._kubernetes, self._path = kubernetes, f"/api/v1/namespaces/{namespace}/pods"
        self._lock, self._has_ended = threading.Lock(), threading.Event()
        self._thread = threading.Thread(target=self._keep, daemon=True)
        run("kubectl", "config", "set-context", "--current", "--namespace", namespace)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._has_ended.set()
        self._thread.join()

    def all(self) -> list[Object]:
        return list(self._kubernetes.ask("GET", self._path)["items"])

    def settle(self, ready: int) -> None:
        """Waits until so many pods are ready, and begins to count anew."""
        wait_for(f"{ready} ready pods", lambda: sum(map(is_ready, self.all())) == ready)
        with self._lock:
            self.fewest_ready, self.stopped = ready, []

    def _keep(self) -> None:
        while not self._has_ended.is_set():
            with self._lock:
                pods = self.all()
                self.fewest_ready = min(self.fewest_ready, sum(map(is_ready, pods)))
                for pod in pods:
                    with suppress(HTTPError):  # A controller has changed the pod meanwhile.
                        self._advance(pod)
            time.sleep(0.3)

    def _advance(self, pod: Object) -> None:
        ask, name = self._kubernetes.ask, pod["metadata"]["name"]
        path, should_be_ready = f"{self._path}/{name}", not self.is_broken(pod)
        if "deletionTimestamp" in pod["metadata"]:
            ask("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}})
            self.stopped.append(name)
        elif "nodeName" not in pod["spec"]:
            ask("POST", f"{path}/binding", {"metadata": {"name": name}, "target": {"name": "machine"}})
        elif pod["status"]["phase"] != "Running" or is_ready(pod) != should_be_ready:
            now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
            condition = {"type": "Ready", "status": str(should_be_ready), "lastTransitionTime": now}
            ask("PUT", f"{path}/status", {**pod, "status": {"phase": "Running", "conditions": [condition]}})
