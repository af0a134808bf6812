"""Mistakes that an operator can make while following the guides get an answer that leads out of
them."""

import os
import pathlib
import shutil

import pytest

from processes import CLIENT, PATIENCE, wait_for
from tls import make, use_certificate

HOSTS = "IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3"
LOGIN = ("--cacert=authority.pem", "--cert=client.pem", "--key=client.key")


def start_with_tls(machines, number, name, join):
  machines.start(number, f"--tls-cert={name}.pem", f"--tls-key={name}.key",
                 "--tls-ca=authority.pem", "--tls-client-ca=authority.pem", join=join)


def await_refusal(cli):
  """Returns the first status in which a group has too few replicas that can be asked."""
  said = []

  def is_refused():
    said.append(cli.attempt("status")[1])
    assert "majority" not in said[-1]
    return "too few replicas could be asked" in said[-1]

  wait_for(is_refused, PATIENCE, lambda: said[-1])
  return said[-1]


def test_a_machine_that_would_not_start_again_must_not_be_stopped(machines):
  settings, user = pathlib.Path("first.toml"), '[[users]]\nname = "ada"\npassword-file = "ada"\n'
  pathlib.Path("ada").touch(0o600)
  pathlib.Path("ada").write_text("a password for ada\n")
  settings.write_text(user)
  machines.start(1, f"--config={settings}", "--require-login=false", "--audit-log=audit.log")
  for number in (2, 3):
    machines.start(number)
  check = machines.cli.plus("machines", "check")
  machines.ask(2, "PING")
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  settings.write_text(user * 2)
  machines.cli.wait_for("newest settings are wrong", "machines")
  machines.await_line(1, "there is already a user")
  check.expect(1, "would not start again", "127.0.0.1")
  check.wait_for("may be stopped", "127.0.0.2")
  settings.write_text(user)
  check.expect(0, "may be stopped", "127.0.0.1", "--wait")


def test_machines_that_refuse_the_password_are_not_taken_for_lost(machines):
  for number in (1, 2, 3):
    pathlib.Path(f"p{number}").touch(0o600)
    pathlib.Path(f"p{number}").write_text("the old password of the nodes\n")
    machines.start(number, f"--node-password-file=p{number}", "--require-login")
  cli = machines.cli.plus("--password-file=p1")
  cli.wait_for("survives 1 failure", "status", "--check")
  pathlib.Path("p1").write_text("the new password of the nodes\n")
  said = await_refusal(cli)
  assert "wrong user or password" in said and "recover" not in said
  machines.cli.expect(0, "SHARDKV_PASSWORD is ignored", "status", SHARDKV_PASSWORD="other",
                      SHARDKV_PASSWORD_FILE="p2")


def test_no_machine_may_restart_until_all_have_the_new_password(machines):
  files = {number: pathlib.Path(f"p{number}") for number in (0, 1, 2, 3)}
  for number, file in files.items():
    file.touch(0o600)
    file.write_text("the old password of the nodes\n")
    if number:
      machines.start(number, "--require-login", f"--node-password-file={file}")
  check = machines.cli.plus("--password-file=p0", "machines", "check")
  machines.cli.wait_for("survives 1 failure", "--password-file=p0", "status", "--check")
  check.wait_for("may be stopped", "127.0.0.1")
  files[1].write_text("the new password of the nodes\n")
  lacking, changed = machines.addresses(3), machines.addresses(1)
  # No check may pass, but the first ones may name only the machine that has answered first.
  refusal = f"{lacking} does not accept the newest node password of {changed}"
  for machine in (changed, lacking):
    check.wait_for(refusal, machine, succeeds=False)
  for number in (2, 3):
    files[number].write_text("the new password of the nodes\n")
  check.expect(0, "may be stopped", "127.0.0.1", "--wait")
  # The command sends this one before the machines have read it.
  for file in files.values():
    file.write_text("a third password of the nodes\n")
  check.expect(0, "may be stopped", "127.0.0.1", "--wait")


@pytest.mark.needs("openssl")
@pytest.mark.usefixtures("certificates")
def test_machines_with_a_wrong_certificate_are_not_taken_for_lost(machines):
  make("first", HOSTS)
  make("used", HOSTS)
  for number, name in enumerate(("first", "used", "used"), 1):
    start_with_tls(machines, number, name, (1, 2, 3))
  cli = machines.cli.plus(*LOGIN)
  cli.wait_for("survives 1 failure", "status", "--check")
  use_certificate("other")
  said = await_refusal(cli)
  assert "is for db2" in said and "recover" not in said


@pytest.mark.needs("openssl")
@pytest.mark.usefixtures("certificates")
def test_a_certificate_that_other_machines_would_refuse_is_not_loaded(machines):
  use_certificate("server")
  start_with_tls(machines, 1, "used", None)
  cli = CLIENT.plus("--endpoints", machines.addresses(1))
  cli.wait_for("", "status", "--check", *LOGIN)
  said = cli.expect(os.EX_UNAVAILABLE, "--cacert", "machines", "check", "127.0.0.1", "--wait")
  assert "Is the cluster running" not in said
  shutil.copy("openssl.cnf", "usual.cnf")
  with open("openssl.cnf", "a") as file:
    file.write("extendedKeyUsage = serverAuth\n")
  make("narrow", HOSTS)
  use_certificate("narrow")
  machines.await_line(1, "must allow both serverAuth and clientAuth")
  cli.wait_for("newest settings are wrong", "machines", *LOGIN)
  with open("usual.cnf", "a") as file:
    file.write("extendedKeyUsage = serverAuth, clientAuth\n")
  os.rename("usual.cnf", "openssl.cnf")
  make("wide", HOSTS)
  use_certificate("wide")
  cli.wait_for('"wrongSettings":false', "machines", "--json", *LOGIN)


@pytest.mark.needs("openssl")
@pytest.mark.usefixtures("certificates")
def test_a_start_names_a_certificate_that_other_machines_would_refuse(machines):
  with open("openssl.cnf", "a") as file:
    file.write("extendedKeyUsage = serverAuth\n")
  make("narrow", HOSTS)
  start_with_tls(machines, 1, "narrow", None)
  machines.await_line(1, "must allow both serverAuth and clientAuth")


@pytest.mark.slow
def test_the_check_does_not_wait_for_ever_if_no_node_answers(machines):
  machines.cli.expect(os.EX_UNAVAILABLE, "no answer", "machines", "check", "127.0.0.1", "--wait")


def test_the_check_does_not_wait_for_ever_on_a_single_machine(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  check = machines.cli.plus("machines", "check", "127.0.0.1", "--wait")
  check.expect(1, "waiting cannot help")
  check.expect(1, '"mayStop":false', "--json")


def test_a_cluster_is_not_verified_against_itself(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.cli.expect(os.EX_USAGE, "is this cluster itself", "import",
                      f"redis://127.0.0.1:{machines.base + 399}", "--verify")
