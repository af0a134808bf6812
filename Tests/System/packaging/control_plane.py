"""The control plane of Kubernetes on a real etcd. It needs a network of its own."""

import http.client
import json
import os
import typing

import api_server
from processes import PATIENCE, ROOT, Command, Wrong, wait_for

PROGRAMS = f"{ROOT}/.build/kubernetes/bin"
CONTROLLERS = "statefulset,disruption,job,garbagecollector,pvc-protection,serviceaccount"
ETCD = "http://127.0.0.1:2379"


class ControlPlane(api_server.APIServer):
  """It sets KUBECONFIG. Only one thread at a time may ask it. `flags` go to the API server."""

  def __init__(self, *flags: str) -> None:
    os.environ.update(KUBECONFIG=os.path.abspath("config"), KUBECACHEDIR=os.path.abspath("cache"))
    api_server.start("etcd", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}")
    super().__init__(ETCD, 6443, *flags)
    # The kubelet asks several times a second, and a handshake costs more than a request.
    self.connection = http.client.HTTPSConnection(
      "127.0.0.1", 6443, timeout=PATIENCE, context=self.context)
    kubectl = Command(f"{PROGRAMS}/kubectl")
    kubectl.wait_for("", "label", "namespace", "default",
                     "pod-security.kubernetes.io/enforce=restricted")
    self.start_controllers(CONTROLLERS)
    wait_for(lambda: self.items("serviceaccounts"), PATIENCE, "no controller manager", 0.5)

  def ask(self, method: str, path: str, body: object = None) -> dict[str, typing.Any] | None:
    """A request in the default namespace; None if its object has gone or changed."""
    self.connection.request(method, f"/api/v1/namespaces/default/{path}",
                            json.dumps(body).encode() if body else None, api_server.headers(method))
    response = self.connection.getresponse()
    answer = json.load(response)
    if response.status in (404, 409):
      return None
    if response.status >= 300:
      raise Wrong(f"{method} {path}: {answer}")
    return answer

  def items(self, kind: str) -> dict[str, dict[str, typing.Any]]:
    """The objects of a kind, such as `pods`, by their names."""
    return {one["metadata"]["name"]: one for one in self.ask("GET", kind)["items"]}
