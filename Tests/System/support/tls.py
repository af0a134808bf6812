"""Authorities and certificates for a test, made by `openssl` in the current folder, and what the
tests of a proxy and of nodes have in common."""

import collections.abc
import os
import shutil
import ssl
import subprocess
import tempfile
import time

from processes import PATIENCE, Program, Wrong, end_on_signals, wait_for

# The end of the log's line about a certificate that does not fit.
FAULTS = {
  "other": "is for db2, not for 127.0.0.1", "expired": "has expired on ",
  "foreign": "is signed by stranger, which is not a trusted authority here",
}

OPENSSL_FILE = """
[req]
distinguished_name = names
[names]
[authority]
basicConstraints = critical, CA:TRUE
keyUsage = keyCertSign
[member]
basicConstraints = CA:FALSE
subjectAltName = ${ENV::NAMES}
"""


def openssl(*arguments: str, names: str = "DNS:none") -> None:
  subprocess.run(
    ["openssl", *arguments], check=True, capture_output=True, env=dict(os.environ, NAMES=names))


def new_key(name: str) -> list[str]:
  return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
          "-keyout", f"{name}.key"]


def make_authority(name: str) -> None:
  with open("openssl.cnf", "w", encoding="utf-8") as file:
    file.write(OPENSSL_FILE)
  openssl("req", "-config", "openssl.cnf", "-x509", "-extensions", "authority", "-days", "2",
          *new_key(name), "-out", f"{name}.pem")


def make(name: str, names: str, by: str = "authority", days: int = 2) -> None:
  """A certificate and its key, in NAME.pem and NAME.key."""
  openssl("req", "-config", "openssl.cnf", "-new", *new_key(name), "-out", f"{name}.csr",
          names=names)
  openssl("x509", "-req", "-in", f"{name}.csr", "-CA", f"{by}.pem", "-CAkey", f"{by}.key",
          "-days", str(days), "-extfile", "openssl.cnf", "-extensions", "member",
          "-out", f"{name}.pem", names=names)


def run_stories(port: int, *stories: collections.abc.Callable[[int], None]) -> int:
  """Runs each in a folder that has all certificates; gives the exit code."""
  end_on_signals()
  if not shutil.which("openssl") or not shutil.which("curl"):
    print("skipped: it needs openssl and curl")
    return 0
  with tempfile.TemporaryDirectory(prefix="shardkv-tls-") as folder:
    os.chdir(folder)
    make_authority("authority")
    make_authority("stranger")
    for name in ("server", "second", "client"):
      make(name, "DNS:localhost,IP:127.0.0.1")
    make("other", "DNS:db2")
    make("expired", "IP:127.0.0.1", days=-1)
    make("foreign", "IP:127.0.0.1", by="stranger")
    for story in stories:
      begin = time.monotonic()
      try:
        story(port)
      except Wrong as error:
        print(f"{story.__name__}: {error}")
        return 1
      print(f"{story.__name__}: fine, {time.monotonic() - begin:.1f} s", flush=True)
    os.chdir("/")
  return 0


def use_certificate(name: str) -> None:
  """Copies it to where a program that `replace_certificate` is for has its own."""
  for end in ("pem", "key"):
    shutil.copy(f"{name}.{end}", f"used.{end}")


def replace_certificate(program: Program, port: int, refusal: str) -> None:
  """Another certificate while a program runs; one without its key is refused, and not used."""

  def shown() -> str:
    return ssl.get_server_certificate(("127.0.0.1", port))

  before = shown()
  shutil.copy("second.pem", "used.pem")
  program.wait_for(refusal)
  if shown() != before:
    raise Wrong("a certificate without its key is used")
  use_certificate("second")
  wait_for(lambda: shown() != before, PATIENCE,
           lambda: f"the new certificate is not used:\n{program.said()}")


def come_with_old_version(port: int) -> int:
  """The exit code of a client that speaks TLS 1.1."""
  return subprocess.run(
    ["openssl", "s_client", "-tls1_1", "-cipher", "DEFAULT:@SECLEVEL=0",
     "-connect", f"127.0.0.1:{port}"],
    stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode


def run_without_library(code: int, *command: str) -> None:
  """Without OpenSSL a command ends with this code, and names the package unless that is 0."""
  os.makedirs("empty", exist_ok=True)
  with open("empty/libssl.so.3", "w", encoding="utf-8"):
    pass
  done = subprocess.run(
    command, capture_output=True, text=True,
    env=dict(os.environ, LD_LIBRARY_PATH=os.path.abspath("empty")), check=False)
  if done.returncode != code or (code and "libssl3" not in done.stderr):
    raise Wrong(f"without the library {command} ends with {done.returncode}: {done.stderr}")
