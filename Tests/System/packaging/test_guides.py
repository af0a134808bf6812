"""Runs the commands of the guides for operators as they are written, on three machines with the
package or the tarball."""

import pathlib
import re
import shlex
import shutil

import pytest

from hosts import Hosts, hide_hosts, isolated
from installed import (
  CONFIRM,
  GUIDE,
  LOGIN,
  RESTART,
  UPGRADE,
  Writers,
  log_of,
  make_machine,
)
from pages import blocks, typed
from processes import LUA, Command

HEALTHY = "Every group survives 1 failure."
PASSWORD = "a password for clients"
SECURITY, BACKUPS, RECOVERY, OPERATING, CONNECTING, TROUBLESHOOTING = (
  f"docs/guides/{name}.md" for name in (
    "security", "backups", "disaster-recovery", "operating", "connecting", "troubleshooting"))
ADA = "a password for ada"
INSTALL, FIRST_WRITE = blocks(GUIDE, heading="Install and start")[:2]
SETTINGS = "/etc/shardkv/shardkv.toml"
TLS = blocks(SECURITY, heading="TLS")[0].removeprefix("export ").strip()
REDIS = f"redis-cli --tls --cacert ca.pem -h 10.0.0.1 --user ada --pass '{ADA}'"
JOBS = """
require 'sidekiq'
class Note
  include Sidekiq::Worker
  def perform = File.write('job.done', '')
end
Note.perform_async
"""


def on(number, script):
  return script.replace("10.0.0.1", f"10.0.0.{number}")


def make_old_package(package, programs):
  """Returns a package of version 0.4.0, with the programs of that release."""
  Command("dpkg-deb")("--raw-extract", package, "old")
  for name in ("shardkv-server", "shardkv-cli"):
    shutil.copy(f"{programs}/{name}", "old/usr/bin")
  control = pathlib.Path("old/DEBIAN/control")
  control.write_text(re.sub("(?m)^Version: .*", "Version: 0.4.0", control.read_text()))
  Command("dpkg-deb")("-Znone", "--build", "old", "shardkv_0.4.0_amd64.deb")
  return pathlib.Path("shardkv_0.4.0_amd64.deb")


def install_last_release(hosts, shells, old_programs):
  for number, shell in shells.items():
    shell(INSTALL.rpartition("systemctl")[0])
    for name in ("shardkv-server", "shardkv-cli"):
      shutil.copy(f"{old_programs}/{name}", hosts[number].folder / "root/usr/bin" / name)
    shell(INSTALL.splitlines()[-1])
  shells[1].wait_for("10.0.0.3", FIRST_WRITE)
  shells[1].expect(0, "0.4.0", "shardkv-server --version")
  shells[1].wait_for("", f"{LOGIN} shardkv-cli machines set replace-after 30s")


def restart(shells):
  for number, shell in shells.items():
    shell(on(number, RESTART))
  shells[1].wait_for(HEALTHY, f"{LOGIN} shardkv-cli status --check")


def install_upgrade(shells):
  for shell in shells.values():
    shell(UPGRADE.strip() + " --reinstall")
  restart(shells)


def go_back(hosts, shells, old_package):
  install, commands = blocks("docs/guides/upgrading.md", heading="Going back")
  for number, shell in shells.items():
    copy = pathlib.Path(shutil.copy(old_package, hosts[number].folder / "root/tmp"))
    removal = "apt remove --yes shardkv\n" * (number == 3)
    shell.expect(0, "Added SHARDKV_CONFIG", removal + install, given="y\n")
    copy.unlink()
  for number, shell in shells.items():
    shell(on(number, commands))
  shells[1].wait_for(HEALTHY, f"{LOGIN} shardkv-cli status --check")
  for number in shells:
    assert re.findall(r"shardkv-server (\S+) supervises", log_of(hosts[number]))[-1] == "0.4.0"
  shells[1].wait_for("hello", f"redis-cli -h 10.0.0.1 --user ada --pass '{ADA}' get greeting")


def upgrade(shells):
  install_upgrade(shells)
  shells[1](f"export {LOGIN}\n" + CONFIRM)
  shells[2].wait_for("3", f"{LOGIN} shardkv-cli machines | grep -c ' 0.5.0 '")


def write_settings(shell, text):
  shell(f"printf %s {shlex.quote(text)} > {SETTINGS}.new; mv {SETTINGS}.new {SETTINGS}")


def save_password(shell):
  shell(blocks(SECURITY, heading="Logins")[0])
  # The real systemd creates this folder for the unit.
  shell("install -d -o shardkv /var/log/shardkv")


def add_users(shells):
  """Returns the settings."""
  settings = blocks(SECURITY, "toml", "Logins")[0]
  for shell in shells.values():
    save_password(shell)
    write_settings(shell, settings)
  restart(shells)
  redis, curl, cli = typed(SECURITY, "Logins")
  shells[1].wait_for("hello", redis.replace("…", f"'{ADA}'"))
  shells[1](curl.replace("-u shop", "--fail -u 'shop:a password for shop'"))
  shells[1].expect(0, "hello", cli)
  return settings


def make_certificates(hosts, shells, number):
  """The authority is that of machine 1."""
  authority, node, *copies, client = typed(SECURITY, "TLS")[:5]
  if number == 1:
    shells[1](authority)
  for name in ("ca.pem", "ca.key") * (number != 1):
    shutil.copy(hosts[1].folder / "root/tmp" / name, hosts[number].folder / "root/tmp")
  shells[number]("\n".join([on(number, node).replace("db1", f"db{number}"), *copies, client]))


def switch_to_tls(hosts, shells, settings):
  settings += blocks(SECURITY, "toml", "TLS")[0].removesuffix('mode = "allow"\n')
  for number in shells:
    make_certificates(hosts, shells, number)
  for mode in ("allow", "prefer", None):
    for shell in shells.values():
      write_settings(shell, settings + f'mode = "{mode}"\n' * bool(mode))
    for shell in shells.values():
      wanted = f"tls-mode is {mode or 'require'}"
      shell.wait_for("", f"test $(grep -c '{wanted}' /var/log/shardkv/audit.log) -ge 2")
  status, redis, curl = typed(SECURITY, "TLS")[5:]
  shells[1].wait_for(HEALTHY, f"export {LOGIN}\n{status}")
  shells[1].expect(0, "hello", redis.replace("…", f"'{ADA}'"))
  shells[1].expect(0, "ok", curl)
  return settings


def run_sidekiq(shell):
  [command] = typed(CONNECTING, "Connect")
  command = command.replace("PASSWORD", "a%20password%20for%20shop").replace("redis://", "rediss://")
  shell(f"""printf %s {shlex.quote(JOBS)} > jobs.rb
    SSL_CERT_FILE=ca.pem {command} >&2 &
    trap "kill $!" EXIT
    timeout 60 sh -c 'until [ -e job.done ]; do sleep 0.1; done'""")


def operate(shell):
  for heading in ("Restart a machine", "Use a database as a cache"):
    for commands in blocks(OPERATING, heading=heading):
      shell(f"export {LOGIN} {TLS}\n{commands}")
  shell(*blocks(TROUBLESHOOTING, heading="A data folder may be damaged"))


def back_up_and_restore(shell):
  def run(command):
    return shell.expect(0, "", f"export {LOGIN} {TLS}\n{command}")

  run(f"{REDIS} -n 3 set job 7")
  for command in typed(BACKUPS, "Make a backup"):
    run(command)
  run("shardkv-cli put later value")
  assert "1 key changed" in run(typed(BACKUPS, "Incremental backups")[0])
  path, login, entry = blocks(BACKUPS, "", "Scheduled backups")[0].splitlines()
  shell(f"export {path} {login} {TLS}\n" + entry.split(None, 5)[5].replace("\\%", "%"))
  flush, restore = typed(BACKUPS, "Restore one database")
  run(flush.replace("redis-cli --user ada --pass …", REDIS))
  run(restore)
  run("shardkv-cli delete greeting")
  run(*typed(RECOVERY, "Keys were deleted by mistake"))
  assert "The cluster has the same" in run(*typed(BACKUPS, "Test a restore"))
  run(f"{REDIS} flushall")
  run(*typed(BACKUPS, "Restore"))
  assert "The cluster has the same" in run(*typed(BACKUPS, "Test a restore"))
  moment = run("shardkv-cli backup /backups/week >/dev/null; sleep 1; date -u +%FT%TZ; sleep 1")
  run(f"{REDIS} flushall; shardkv-cli backup /backups/week --incremental")
  show, restore = typed(BACKUPS, "Go back to an earlier backup")
  assert "incremental-0001" in run(show)
  run(re.sub(r"--until \S+", f"--until {moment.split()[-1]}", restore))
  assert "The cluster has the same" in run(*typed(BACKUPS, "Test a restore"))


def recover(hosts, shells, package, settings):
  def cli(number):
    return shells[number].plus(f'{LOGIN} {TLS} shardkv-cli "$@"', "shardkv-cli")

  for number in (2, 3):
    hosts[number].kill()
    # A lost machine does not even refuse connections.
    hosts[number].ip("link", "set", "eth0", "down")
  assert "stop shardkv on 10.0.0.1" in cli(1).attempt("status")[1] + cli(1).attempt("status")[1]
  commands = blocks(RECOVERY, heading="Most machines are lost")[0]
  assert len(commands.splitlines()) == 3
  shells[1].expect(0, "is recovered", commands.replace(
    "shardkv-server recover --data /var/lib/shardkv",
    "script -qec 'shardkv-server recover --data /var/lib/shardkv' /dev/null"), given="10.0.0.1\n")
  assert cli(1)("get", "greeting") == "hello"
  for number in (4, 5):
    shells[number] = make_machine(hosts[number], package)
    shells[number](INSTALL.rpartition("systemctl")[0])
    save_password(shells[number])
    make_certificates(hosts, shells, number)
    write_settings(shells[number], settings)
    shells[number](INSTALL.splitlines()[-1])
  cli(1).wait_for(HEALTHY, "status", "--check")
  cli(1).expect(0, "The cluster has the same", "backup", "verify", "/backups/monday", "--compare")
  cli(5).expect(0, "may be stopped", "machines", "check", "10.0.0.1", "--wait")
  # None of the machines in its SHARDKV_JOIN is left.
  hosts[1].kill()
  cli(5).wait_for("hello", "get", "greeting")


def follow_guides(package, old_programs):
  hide_hosts()
  with Hosts() as hosts:
    hosts.admit()
    shells = {number: make_machine(hosts[number], package) for number in (1, 2, 3)}
    install_last_release(hosts, shells, old_programs)
    addresses = [(f"10.0.0.{number}", 6379) for number in shells]
    with Writers(["any"], addresses, PASSWORD) as writers:
      writers.await_writes()
      with writers.event("Upgrade"):
        install_upgrade(shells)
      with writers.event("Adding users"):
        settings = add_users(shells)
      with writers.event("Going back"):
        go_back(hosts, shells, make_old_package(package, old_programs))
      with writers.event("Upgrade and confirmation"):
        upgrade(shells)
    writers.verify(addresses)
    settings = switch_to_tls(hosts, shells, settings)
    run_sidekiq(shells[1])
    operate(shells[1])
    back_up_and_restore(shells[1])
    recover(hosts, shells, package, settings)


def install_tarball(host, package, join):
  shell = make_machine(host, package)
  shutil.copy(next(pathlib.Path(package).parent.glob("*.tar.gz")), host.folder / "root/tmp")
  unpack = re.sub("(?m)^# ", "", blocks(GUIDE, "", "Install and start")[0])
  # Two groups need four cores, which the test's computer may lack.
  shell(unpack + re.sub("SHARDKV_JOIN=.*", f"SHARDKV_JOIN={join}\nSHARDKV_CORES=4",
                        INSTALL.partition("\n")[2]))
  return shell.plus(f'export {LOGIN}; eval "$1"', "bash")


def make_mistakes(shell, other):
  """They are in files that the unit reads only when it starts."""
  check = "shardkv-cli machines check 10.0.0.1"
  for mistake, correction in [
    *((f"echo SHARDKV_{line} >> machine.env", "sed -i '$d' machine.env") for line in [
      "ZONE=a:b", "ACL_FILE=/etc/shardkv/acl", "AUDIT_LOG=/missing/audit.log",
      "LISTEN=10.0.0.9:7100", "REDIS_LISTEN=10.0.0.9:6379", "ADVERTISE=10.0.0.9:7100",
      "LISTEN=127.0.0.1:7100", "NODE_PASSWORD_FILE=/etc/shardkv/password"]),
    ("echo '[acess]' > shardkv.toml", "echo '[access]' > shardkv.toml"),
  ]:
    shell(f"cd /etc/shardkv; {mistake}")
    assert "would not start again" in other(f"! {check}")
    shell(f"cd /etc/shardkv; {correction}")
    other.wait_for("may be stopped", check)


def change_machines(package):
  hide_hosts()
  with Hosts() as hosts:
    shells = {number: install_tarball(hosts[number], package, "10.0.0.1,10.0.0.2,10.0.0.3")
              for number in (1, 2, 3)}
    shells[1].wait_for("10.0.0.3", FIRST_WRITE)
    make_mistakes(shells[1], shells[2])
    shells[1]("shardkv-cli machines set replace-after 30s")
    shells[1]("shardkv-cli machines set replica-memory 512MiB")
    shells[1](*blocks(OPERATING, heading="Add groups"))
    for number in shells:
      hosts[number].ip("address", "delete", f"10.0.0.{number}/24", "dev", "eth0")
      hosts[number].ip("address", "add", f"10.0.0.1{number}/24", "dev", "eth0")
    for shell in shells.values():
      shell(*blocks(RECOVERY, heading="Most addresses have changed"))
    shells[2].wait_for(HEALTHY, "shardkv-cli status --check")
    newest = install_tarball(hosts[4], package, "10.0.0.11")
    for host in ("10.0.0.4", "10.0.0.13"):
      shells[1].wait_for(host, "shardkv-cli machines")
    shells[1](blocks(OPERATING, heading="Remove a machine")[0].replace("10.0.0.3", "10.0.0.13"))
    hosts[3].kill()
    assert "group 2" in newest.wait_for(HEALTHY, "shardkv-cli status --check; shardkv-cli machines")
    assert newest("shardkv-cli get greeting") == "hello"


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.needs("ip", "unshare")
def test_an_operator_installs_the_tarball_and_changes_the_machines(package):
  isolated(change_machines, package)


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.needs("ip", "curl", "unshare", "apt-get", "openssl", "redis-cli", "script",
                   "sidekiq", LUA)
@pytest.mark.parametrize("release", ["9107b20"])
def test_an_operator_follows_the_guides(package, old_programs):
  isolated(follow_guides, package, old_programs)
