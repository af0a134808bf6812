"""A real API server and controller manager of Kubernetes, with files in the current folder."""

import contextlib
import http.client
import json
import pathlib
import ssl
import subprocess
import urllib.request

import conda
from processes import PATIENCE, Command, wait_for

PACKAGES = ["kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "etcd=3.4.16"]
TOKEN = "administrator"


def install() -> str:
  """The folder of the programs, which come from conda-forge unless they are there."""
  return conda.install("kubernetes", *PACKAGES)


def start(program: str, *words: str) -> subprocess.Popen[str]:
  return Command(f"{install()}/{program}").start(*words, log=f"{program}.log")


def headers(method: str) -> dict[str, str]:
  kind = "merge-patch+json" if method == "PATCH" else "json"
  return {"Authorization": f"Bearer {TOKEN}", "Content-Type": f"application/{kind}"}


class APIServer:
  """It is ready when it is created. The file `config` is for its clients."""

  def __init__(self, etcd: str, port: int, *flags: str) -> None:
    self.url = f"https://127.0.0.1:{port}"
    self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
    Command("openssl", "genrsa", "-out", "key", 2048)()
    pathlib.Path("tokens").write_text(f"{TOKEN},admin,admin,system:masters\n")
    server = {"server": self.url, "insecure-skip-tls-verify": True}
    pathlib.Path("config").write_text(json.dumps({
      "clusters": [{"name": "test", "cluster": server}], "current-context": "test",
      "users": [{"name": "test", "user": {"token": TOKEN}}],
      "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    self.words = (
      f"--etcd-servers={etcd}", "--bind-address=127.0.0.1",
      "--advertise-address=127.0.0.1", f"--secure-port={port}", "--endpoint-reconciler-type=none",
      "--cert-dir=certificates", "--token-auth-file=tokens", "--service-account-key-file=key",
      "--service-account-signing-key-file=key", "--service-account-issuer=test",
      "--service-cluster-ip-range=10.96.0.0/24", *flags)
    self.run()

  def run(self) -> None:
    """Starts it, also again after its `process` has ended."""
    self.process = start("kube-apiserver", *self.words)
    wait_for(self.is_ready, PATIENCE, "the API server does not start", 0.5)

  def is_ready(self) -> bool:
    with contextlib.suppress(OSError):
      return self.open("GET", "/readyz").status == 200
    return False

  @staticmethod
  def start_controllers(names: str) -> None:
    start("kube-controller-manager", "--kubeconfig=config", "--secure-port=0",
          "--leader-elect=false", f"--controllers={names}")

  def open(self, method: str, path: str, body: object = None) -> http.client.HTTPResponse:
    """Raises HTTPError unless the request succeeds."""
    return urllib.request.urlopen(urllib.request.Request(
      self.url + path, json.dumps(body).encode() if body else None, method=method,
      headers=headers(method)), timeout=PATIENCE, context=self.context)
