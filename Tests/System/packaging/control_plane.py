"""A real API server and controller manager of Kubernetes. They need a network of their own."""

import http.client
import json
import os
import pathlib
import ssl
import typing

import conda
from processes import PATIENCE, ROOT, Command, Wrong, wait_for

PROGRAMS = f"{ROOT}/.build/kubernetes/bin"
PACKAGES = ["kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "etcd=3.4.16"]
CONTROLLERS = "statefulset,disruption,job,garbagecollector,pvc-protection,serviceaccount"
PORT = 6443
TOKEN = "administrator"


def install() -> None:
  """From conda-forge, unless the programs are there."""
  conda.install("kubernetes", *PACKAGES)


class ControlPlane:
  """It keeps its files in the current folder, and sets KUBECONFIG."""

  def __init__(self) -> None:
    Command("openssl", "genrsa", "-out", "key", 2048)()
    pathlib.Path("tokens").write_text(f"{TOKEN},admin,admin,system:masters\n")
    server = {"server": f"https://127.0.0.1:{PORT}", "insecure-skip-tls-verify": True}
    pathlib.Path("config").write_text(json.dumps({
      "clusters": [{"name": "test", "cluster": server}], "current-context": "test",
      "users": [{"name": "test", "user": {"token": TOKEN}}],
      "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    os.environ.update(KUBECONFIG=os.path.abspath("config"), KUBECACHEDIR=os.path.abspath("cache"))
    self.start("etcd", "--listen-client-urls=http://127.0.0.1:2379",
               "--advertise-client-urls=http://127.0.0.1:2379")
    self.start(
      "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
      "--advertise-address=127.0.0.1", f"--secure-port={PORT}", "--endpoint-reconciler-type=none",
      "--cert-dir=certificates", "--token-auth-file=tokens", "--service-account-key-file=key",
      "--service-account-signing-key-file=key", "--service-account-issuer=test",
      "--service-cluster-ip-range=10.96.0.0/24")
    kubectl = Command(f"{PROGRAMS}/kubectl")
    kubectl.wait_for("", "label", "namespace", "default",
                     "pod-security.kubernetes.io/enforce=restricted")
    self.start("kube-controller-manager", "--kubeconfig=config", "--secure-port=0",
               "--leader-elect=false", f"--controllers={CONTROLLERS}")
    wait_for(lambda: self.items("serviceaccounts"), PATIENCE, "no controller manager", 0.5)

  @staticmethod
  def start(program: str, *words: str) -> None:
    Command(f"{PROGRAMS}/{program}").start(*words, log=f"{program}.log")

  def ask(self, method: str, path: str, body: object = None) -> dict[str, typing.Any] | None:
    """A request in the default namespace; None if its object has gone or changed."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    client = http.client.HTTPSConnection("127.0.0.1", PORT, timeout=PATIENCE, context=context)
    kind = "merge-patch+json" if method == "PATCH" else "json"
    client.request(method, f"/api/v1/namespaces/default/{path}", body and json.dumps(body),
                   {"Authorization": f"Bearer {TOKEN}", "Content-Type": f"application/{kind}"})
    response = client.getresponse()
    answer = json.load(response)
    client.close()
    if response.status in (404, 409):
      return None
    if response.status >= 300:
      raise Wrong(f"{method} {path}: {answer}")
    return answer

  def items(self, kind: str) -> dict[str, dict[str, typing.Any]]:
    """The objects of a kind, such as `pods`, by their names."""
    return {one["metadata"]["name"]: one for one in self.ask("GET", kind)["items"]}
