"""The control plane of Kubernetes on a real etcd. It needs a network of its own."""

import json
import os
import typing
import urllib.error

import api_server
from processes import PATIENCE, ROOT, Command, Wrong, wait_for

PROGRAMS = f"{ROOT}/.build/kubernetes/bin"
CONTROLLERS = "statefulset,disruption,job,garbagecollector,pvc-protection,serviceaccount"
ETCD = "http://127.0.0.1:2379"


class ControlPlane(api_server.APIServer):
  """It sets KUBECONFIG."""

  def __init__(self) -> None:
    os.environ.update(KUBECONFIG=os.path.abspath("config"), KUBECACHEDIR=os.path.abspath("cache"))
    api_server.start("etcd", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}")
    super().__init__(ETCD, 6443)
    kubectl = Command(f"{PROGRAMS}/kubectl")
    kubectl.wait_for("", "label", "namespace", "default",
                     "pod-security.kubernetes.io/enforce=restricted")
    self.start_controllers(CONTROLLERS)
    wait_for(lambda: self.items("serviceaccounts"), PATIENCE, "no controller manager", 0.5)

  def ask(self, method: str, path: str, body: object = None) -> dict[str, typing.Any] | None:
    """A request in the default namespace; None if its object has gone or changed."""
    try:
      with self.open(method, f"/api/v1/namespaces/default/{path}", body) as response:
        return json.load(response)
    except urllib.error.HTTPError as error:
      if error.code in (404, 409):
        return None
      raise Wrong(f"{method} {path}: {json.load(error)}") from error

  def items(self, kind: str) -> dict[str, dict[str, typing.Any]]:
    """The objects of a kind, such as `pods`, by their names."""
    return {one["metadata"]["name"]: one for one in self.ask("GET", kind)["items"]}
