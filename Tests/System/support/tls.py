"""Authorities and certificates for a test, made by `openssl` in its folder, and what the tests of a
proxy and of nodes have in common."""

import os
import pathlib
import shutil
import ssl

import pytest

from processes import PATIENCE, Command, Program, wait_for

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


openssl, curl = Command("openssl"), Command("curl", "--silent", "--show-error", "--max-time", 60)
TRUST = ("--cacert", "authority.pem")


def new_key(name: str) -> list[str]:
  return ["req", "-config", "openssl.cnf", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
          "-nodes", "-subj", f"/CN={name}", "-keyout", f"{name}.key"]


def make(name: str, names: str, by: str = "authority", days: int = 2) -> None:
  openssl(*new_key(name), "-new", "-out", f"{name}.csr", NAMES=names)
  openssl("x509", "-req", "-in", f"{name}.csr", "-CA", f"{by}.pem", "-CAkey", f"{by}.key", "-days",
          days, "-extfile", "openssl.cnf", "-extensions", "member", "-out", f"{name}.pem",
          NAMES=names)


@pytest.fixture
def certificates() -> None:
  """NAME.pem and NAME.key of two authorities, of three good members, and of those in FAULTS."""
  pathlib.Path("openssl.cnf").write_text(OPENSSL_FILE)
  for name in ("authority", "stranger"):
    openssl(*new_key(name), "-x509", "-extensions", "authority", "-days", 2, "-out", f"{name}.pem",
            NAMES="DNS:none")
  for name in ("server", "second", "client"):
    make(name, "DNS:localhost,IP:127.0.0.1")
  make("other", "DNS:db2")
  make("expired", "IP:127.0.0.1", days=-1)
  make("foreign", "IP:127.0.0.1", by="stranger")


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
  assert shown() == before, "a certificate without its key is used"
  use_certificate("second")
  wait_for(lambda: shown() != before, PATIENCE, "the new certificate is not used")


def come_with_old_version(port: int) -> int:
  """The exit code of a client that speaks TLS 1.1."""
  return openssl.attempt(
    "s_client", "-tls1_1", "-cipher", "DEFAULT:@SECLEVEL=0", "-connect", f"127.0.0.1:{port}")[0]


def run_without_library(code: int, program: Command, *words: str) -> None:
  """Without OpenSSL a command exits with this code, and names the package unless that is 0."""
  os.makedirs("empty", exist_ok=True)
  pathlib.Path("empty/libssl.so.3").touch()
  program.expect(code, "libssl3" if code else "", *words, LD_LIBRARY_PATH=os.path.abspath("empty"))
