"""Machines with bad disks, bad files and bad parents, their operators' mistakes, and recoveries."""

import contextlib
import fcntl
import glob
import json
import os
import pathlib
import re
import select
import shutil
import signal
import socket
import socketserver
import subprocess
import threading
import time

import pytest
import redis

from hosts import isolated
from machines import Machines, found, listed
from processes import CLIENT, PATIENCE, SERVER, Command, wait_for


def kill_replica(machines, number):
  started = machines.log(number).rpartition("group 1: shardkv-server")[2]
  os.kill(int(re.search(r"process (\d+)", started)[1]), signal.SIGKILL)


def read_only_disk():
  machines = Machines(7100)
  found(machines)
  machines.cli.wait_for("may be stopped", "machines", "check", "127.0.0.2")
  Command("mount")("--bind", "-o", "ro", "m3", "m3")
  # Nothing is written, and the files that are open would still take writes.
  wait_for(lambda: "refuses writes" in machines.log(3), PATIENCE, lambda: machines.log(3))
  machines.cli.expect(1, "its disk refuses writes", "status", "--check")
  machines.cli.wait_for("Group 1 needs this", "machines", "check", "127.0.0.2", succeeds=False)
  machines.cli.expect(1, "must not", "machines", "check", "127.0.0.2", "--wait", "--timeout=2s")
  machines.cli.wait_for("may be stopped", "machines", "check", "127.0.0.3")
  machines.cli.expect(64, "there is no machine", "machines", "check", "127.0.0.9")
  for probe in ("7200/readyz", "7200/health", "7211/health"):
    assert "refuses writes" in Command("curl")("-s", f"http://127.0.0.3:{probe}")
  machines.cli.wait_for("so it gets no replicas", "machines")

  kill_replica(machines, 3)
  machines.await_line(3, "exit code 78")
  Command("umount")("--lazy", "m3")
  machines.cli.expect(0, "may be stopped", "machines", "check", "127.0.0.2", "--wait")


@pytest.mark.needs("unshare", "ip", "curl")
def test_a_read_only_disk_fails_the_checks_until_it_works_again():
  isolated(read_only_disk)


@pytest.mark.parametrize("name, files", [
  ("group-1", "*"), ("controller", "*"), ("group-1", "*.log")])
def test_a_deleted_folder_is_created_again(machines, name, files):
  found(machines)
  old = glob.glob(f"m3/{name}-*")
  if files == "*":
    shutil.rmtree(*old)
  else:
    time.sleep(2)
    os.remove(*pathlib.Path(*old).glob(files))
  wait_for(lambda: "was deleted" in machines.cli.attempt("status")[1], PATIENCE, "no diagnosis")
  machines.cli.expect(1, "folder is gone", "machines", "check", "127.0.0.2")
  machines.cli.expect(0, "may be stopped", "machines", "check", "127.0.0.2", "--wait")
  assert glob.glob(f"m3/{name}-*") not in ([], old)
  machines.end(2)
  assert machines.ask(3, "SET", "key", "new")


def test_a_machine_whose_folder_was_emptied_keeps_its_protections(machines):
  pathlib.Path("settings.toml").write_text('[access]\nallow = ["127.0.0.0/8"]\n')
  machines.start(1, "--config=settings.toml", join=None)
  machines.ask(1, "SET", "key", "value")
  for name in ("protections", "machine", "lock"):
    os.remove(f"m1/{name}")
  wait_for(lambda: {"protections", "machine"} <= set(os.listdir("m1")), PATIENCE,
           lambda: machines.log(1))
  SERVER.expect(78, "in use by another process", "recover", "--data=m1", "--yes")
  machines.end(1, signal.SIGTERM)
  SERVER.expect(78, "would be open to others without allow", *machines.words(1, None))


def test_status_names_the_machine_to_recover_if_a_majority_is_damaged(machines):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number, signal.SIGTERM)
  for log in glob.glob("m[23]/*/*.log"):
    os.remove(log)
  for number in (1, 2, 3):
    machines.start(number)
  machines.cli.wait_for("If that is impossible, stop shardkv on 127.0.0.1", "status")
  # By now they have not heard each other for long enough.
  time.sleep(6)
  assert "is cut" not in machines.cli("status")
  machines.end(1, signal.SIGTERM)
  SERVER("recover", "--data=m1", "--yes")
  machines.start(1)
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  assert machines.ask(2, "GET", "key") == b"value"


def unmount_a_disk():
  machines = Machines(7100)
  os.mkdir("m3")
  Command("mount")("-t", "tmpfs", "disk", "m3")
  found(machines)
  Command("umount")("--lazy", "m3")
  machines.await_line(3, "cannot be created: ")
  assert os.listdir("m3") == []


@pytest.mark.needs("unshare", "ip")
def test_no_replica_is_created_below_a_disk_that_was_unmounted():
  isolated(unmount_a_disk)


def test_a_settings_file_that_was_cut_short_opens_nothing_at_a_start(machines):
  settings, option = pathlib.Path("settings.toml"), "--config=settings.toml"
  pathlib.Path("ada").touch(0o600)
  pathlib.Path("ada").write_text("a password for ada\n")
  parts = ['[[users]]\nname = "ada"\npassword-file = "ada"\n', 'rules = "~a* +@all"\n',
           '[access]\nallow = ["127.0.0.0/8"]\n']
  settings.write_text("".join(parts))
  machines.start(1, option, "--require-login=false", join=None)
  machines.await_line(1, "accepts the machine's clients")
  settings.write_text("".join(parts[:2]))
  machines.await_line(1, "no longer has allow")
  kill_replica(machines, 1)
  machines.await_line(1, "exit code 78")
  machines.end(1, signal.SIGTERM)
  start = SERVER.plus(*machines.words(1, None), option, "--require-login=false")
  start.expect(78, "no longer has allow")
  settings.write_text(parts[0])
  start.expect(78, "the rules of ada", "--test")
  settings.write_text(parts[0] + "# end of settings\n")
  start.expect(0, "valid", "--test")
  SERVER.expect(78, "settings.toml is no longer named", *machines.words(1, None))
  pathlib.Path("other.toml").write_text(parts[0])
  start.expect(78, "no longer has allow", "--config=other.toml")
  settings.unlink()
  SERVER.expect(78, "settings.toml is gone", *machines.words(1, None))


@pytest.mark.parametrize("option, whole, cut", [
  ("acl-file", "user ada on >secret ~* +@all -flushall\n", "user ada on >secret ~* +@all"),
  ("redis-password-file", "a password for clients\n", "a pa")])
def test_a_secret_that_was_cut_short_opens_nothing_at_a_start(machines, option, whole, cut):
  file, option = pathlib.Path("secret"), f"--{option}=secret"
  file.touch(0o600)
  file.write_text(whole)
  machines.start(1, option, join=None)
  machines.await_line(1, "accepts the machine's clients")
  machines.end(1, signal.SIGTERM)
  start = SERVER.plus(*machines.words(1, None), option, "--test")
  file.write_text(cut)
  start.expect(78, "may be incomplete")
  file.write_text("")
  code, said = start.attempt()
  assert code != 0 and "may be incomplete" not in said
  file.write_text(cut + "\n")
  start.expect(0, "valid")


def test_a_group_that_has_lost_two_folders_is_recovered_from_the_third(machines):
  found(machines)
  # A leader that keeps its folder would go on serving reads.
  leader = re.search(r"^1 +127.0.0.(\d):", machines.cli("status"), re.MULTILINE)[1]
  number = int(leader) % 3 + 1
  survivor = f"127.0.0.{number}"
  # The follower first, or it could still elect the survivor when the leader hands over.
  for other in (number % 3 + 1, int(leader)):
    shutil.rmtree(*glob.glob(f"m{other}/group-1-*"))
    machines.await_line(other, "the data folder was deleted")
  wait_for(lambda: f"recover the one at {survivor}" in machines.cli.attempt("status")[1], PATIENCE,
           lambda: machines.cli.attempt("status")[1])
  machines.end(number, signal.SIGTERM)
  SERVER.expect(0, "its folder is gone", "recover", f"--data=m{number}", "--yes")
  machines.start(number)
  machines.cli.wait_for("Every group survives 1 failure", "status", "--check")
  assert machines.ask(number % 3 + 1, "GET", "key") == b"value"


def test_a_replica_starts_when_its_file_is_corrected_also_if_sigchld_was_ignored(machines):
  users, line = pathlib.Path("users.acl"), "user default on nopass ~* &* +@all\n"
  users.write_text(line)
  Command("bash", "-c", 'trap "" CHLD; exec "$@"', "parent", *SERVER.words).start(
    *machines.words(1, None), "--acl-file=users.acl", log="m1.log")
  machines.ask(1, "SET", "key", "value")
  users.write_text(line + "user shop on >shop ~shop:* +@al\n")
  machines.cli.wait_for("Machine 127.0.0.1", "machines")
  kill_replica(machines, 1)
  machines.await_line(1, "its folder or its settings are wrong")
  users.write_text(line)
  assert machines.ask(1, "GET", "key") == b"value"


def test_a_log_that_nobody_reads_stops_nothing(machines):
  reader, writer = os.pipe()
  os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)))
  pathlib.Path("m1.log").touch()
  subprocess.Popen([*SERVER.words, *machines.words(1, None)], stdout=writer, stderr=writer)
  assert machines.ask(1, "SET", "key", "value")
  with open(reader, errors="replace") as log:
    assert any("accepts the machine's clients" in line for line in log)


def test_systemd_hears_of_a_machine_when_it_serves_or_needs_others(machines, monkeypatch):
  name = f"shardkv-test-{os.getpid()}"
  monkeypatch.setenv("NOTIFY_SOCKET", f"@{name}")
  with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
    manager.bind(f"\0{name}")
    manager.settimeout(PATIENCE)
    for _ in range(2):
      machines.start(4, join=None)
      assert manager.recv(999).startswith(b"READY=1")
      assert machines.client(4).ping()
      machines.end(4)
    machines.start(1)
    assert manager.recv(999).startswith(b"READY=1")


def test_commands_for_one_replica_recognize_a_machine(machines):
  pathlib.Path("password").write_text("a password\n")
  logins = ["--require-login", "--node-password-file=password", "--redis-password-file=password"]
  settings = pathlib.Path("settings.toml")
  settings.write_text("[log]\nlevel = 'info'\n")
  machines.start(1, *logins, "--config=settings.toml", join=None)
  machines.await_line(1, "accepts the machine's clients")
  settings.write_text("[access]\nallow = ['127.0.0.0/8']\n" + settings.read_text())
  machines.processes[1].send_signal(signal.SIGHUP)
  wait_for(lambda: re.search("group 1: .*allow is", machines.log(1)), PATIENCE,
           lambda: machines.log(1))
  SERVER.expect(78, "in use by another process", "recover", "--data=m1", "--yes")
  machines.end(1, signal.SIGTERM)
  for code, text, words in [
    (78, "shardkv-server start", ["run", "--data=m1"]),
    (78, "shardkv-server start",
     ["init", "--data=m1", "--cluster=a", "--group=0", "--members=a:1"]),
    (66, "group-1-", ["journal", "inspect", "m1"]),
    (66, "group-1-", ["journal", "verify", "m1"]),
    (64, "--hosts", ["move", "--data=m1"]),
    (78, "no group can be recovered", ["recover", "--data=m1", "--yes"]),
  ]:
    assert "server init" not in SERVER.expect(code, text, *words)
  shutil.copytree(*glob.glob("m1/group-1-*"), "saved")
  SERVER.expect(78, "without allow, require-login", "run", "--data=saved", "--controllers=a:1")
  run = "run", "--data", *glob.glob("m1/group-1-*"), "--controllers=127.0.0.1:1"
  SERVER.expect(78, "without allow, require-login, redis-password-file", *run)
  record = pathlib.Path(run[2], "protections")
  record.rename("record")
  SERVER.expect(78, "may be open to others without require-login, redis-password-file", *run)
  record.mkdir()
  SERVER.expect(78, "cannot read", *run, *logins)
  record.rmdir()
  os.rename("record", record)
  run += ("--config=settings.toml",)
  SERVER.expect(78, "without redis-password-file", *run, *logins[:2])
  SERVER.start(*run, *logins, log="m2.log")
  machines.await_line(2, "ready ")
  os.remove("m1/machine")
  SERVER.expect(78, "once with --adopt", "recover", "--data=m1", "--yes")
  SERVER.expect(78, "its disk is mounted", "recover", "--data=m3", "--yes")


def test_a_replica_serves_although_it_cannot_record_its_protections(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.end(1, signal.SIGTERM)
  [record] = glob.glob("m1/group-1-*/protections")
  os.symlink("/dev/full", f"{record}.tmp")
  machines.start(1, "--allow=127.0.0.0/8", join=None)
  assert machines.ask(1, "GET", "key") == b"value" and "No space left" in machines.log(1)
  shutil.copytree(os.path.dirname(record), "copy", symlinks=True)
  SERVER.expect(78, "may be open to others", "run", "--data=copy", "--controllers=a:1")
  os.remove(f"{record}.tmp")
  wait_for(lambda: pathlib.Path(record).read_text() == "allow\n", PATIENCE, "no second attempt")


def test_an_adopted_replica_does_not_start_open(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.end(1, signal.SIGTERM)
  os.rename(*glob.glob("m1/group-1-*"), "m1/g1")
  os.remove("m1/g1/protections")
  os.remove("m1/machine")
  pathlib.Path("password").write_text("a password\n")
  machines.start(1, "--adopt", "--redis-password-file=password", join=None)
  wait_for(lambda: os.path.exists("m1/g1/protections"), PATIENCE, lambda: machines.log(1))
  machines.end(1, signal.SIGTERM)
  SERVER.expect(78, "without redis-password-file", "run", "--data=m1/g1", "--controllers=a:1")


def test_a_store_on_loopback_is_told_why_others_cannot_join(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.end(1, signal.SIGTERM)
  machines.start(1, "--join=other.invalid", join=None)
  machines.await_line(1, "give it --advertise with its address")


def test_a_machine_that_ran_alone_does_not_pass_for_three(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.cli.wait_for("", "machines", "set", "replace-after", "15s")
  machines.end(1, signal.SIGTERM)
  for number in (1, 2, 3):
    machines.start(number)
  wait_for(lambda: len(listed(machines)) == 3, PATIENCE, "the machines do not join")
  machines.cli.expect(1, "keeps one copy", "status", "--check")
  machines.cli.expect(1, "too few other voters", "machines", "check", "127.0.0.1")
  machines.cli.wait_for("", "machines", "set", "replicas", "3", "--wait")
  machines.cli.wait_for("survives 1 failure", "status", "--check")


def test_a_clone_that_boots_first_leaves_the_original_its_place(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.end(1, signal.SIGTERM)
  shutil.copytree("m1", "m2")
  machines.start(2, join=None)
  machines.cli.wait_for("does not reach itself", "status", "--timeout=1s", succeeds=False)
  machines.start(1, join=None)
  assert machines.processes[2].wait(PATIENCE) == 78 and "group 1:" not in machines.log(2)
  assert machines.ask(1, "GET", "key") == b"value"


@contextlib.contextmanager
def forwarded(source, target):
  """Passes the connections to one address on to another."""

  class Handler(socketserver.BaseRequestHandler):
    def handle(self):
      with contextlib.suppress(OSError), socket.create_connection(target) as other:
        ends = {self.request: other, other: self.request}
        while data := (ready := select.select(list(ends), [], [])[0][0]).recv(1 << 16):
          ends[ready].sendall(data)

  class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

  with Server(source, Handler) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield
    server.shutdown()


def test_a_machine_moves_although_its_old_address_still_leads_to_it(machines):
  found(machines)
  machines.end(3, signal.SIGTERM)
  os.rename("m3", "m6")
  with contextlib.ExitStack() as stack:
    for port in (machines.base + offset for offset in (0, 1, 11)):
      stack.enter_context(forwarded(("127.0.0.3", port), ("127.0.0.6", port)))
    machines.start(6, f"--advertise={machines.addresses(6)}")
    machines.cli.wait_for(f"127.0.0.6:{machines.base + 11}", "status", "--check")
  assert "exit code 79" not in machines.log(6) and " error " not in machines.log(6)


def test_all_machines_get_new_addresses(machines):
  found(machines)
  machines.ask(1, "SET", "large", bytes(3_000_000))

  def hosts(old, new):
    return "--hosts=" + ",".join(f"127.0.0.{old + step}=127.0.0.{new + step}" for step in range(3))

  for number in (1, 2, 3):
    machines.end(number, signal.SIGTERM)
    os.rename(f"m{number}", f"m{number + 3}")
    if number == 3:
      shutil.rmtree(*glob.glob("m6/controller-*"))
    move = SERVER.plus("move", f"--data=m{number + 3}")
    move.expect(64, "Run the command twice", hosts(1, 2))
    move.expect(64, "that does not move", "--hosts=127.0.0.1=127.0.0.2")
    move.expect(64, "is no address", "--hosts=127.0.0.1=0.0.0.0")
    # A mistake, its correction, and a repetition that changes nothing.
    for words in (hosts(1, 21), hosts(21, 4), hosts(21, 4)):
      move(words)
  for number in (4, 5, 6):
    machines.start(number, join=(4, 5, 6))
  status = machines.cli.wait_for("survives 1 failure", "status", "--check")
  # A follower fetches a long answer from the address that the leader names. That had no client.
  leader = int(re.search(r"^1 +127.0.0.(\d):", status, re.MULTILINE)[1])
  assert machines.ask(4 + leader % 3, "GET", "large") == bytes(3_000_000)
  assert machines.ask(5, "GET", "key") == b"value"
  wait_for(lambda: sorted(one["address"] for one in listed(machines))
           == machines.addresses(4, 5, 6).split(","), PATIENCE, "the table has old addresses")


@pytest.mark.slow
@pytest.mark.parametrize("loses_controller", [False, True])
def test_one_machine_recovers_the_cluster_and_shuts_the_others_out(machines, loses_controller):
  found(machines)
  for number in (2, 3):
    machines.end(number)
  wait_for(lambda: "stop shardkv on 127.0.0.1" in machines.cli.attempt("status")[1], PATIENCE,
           lambda: machines.cli.attempt("status")[1])
  machines.end(1, signal.SIGTERM)
  if loses_controller:
    shutil.rmtree(*glob.glob("m1/controller-*"))
  before = pathlib.Path("m1/machine").read_text()
  said = SERVER.expect(0, "Nothing was changed", "recover", "--data=m1", "--dry-run")
  assert said.count("Kept: everything") == 2 - loses_controller
  SERVER.expect(64, "add --yes", "recover", "--data=m1")
  assert pathlib.Path("m1/machine").read_text() == before
  # An attempt on a full disk leaves this.
  pathlib.Path(*glob.glob("m1/group-1-*"), "identity.tmp").touch()
  SERVER("recover", "--data=m1", "--yes")
  machines.start(1)
  assert machines.ask(1, "GET", "key") == b"value" and machines.ask(1, "SET", "key", "new")
  for _ in range(5):
    assert "machines manage" not in machines.cli.expect(1, "", "status", "--check")
    time.sleep(1)
  for number in (4, 5):
    machines.start(number)
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  wait_for(lambda: sorted(one["address"] for one in listed(machines))
           == machines.addresses(1, 4, 5).split(","), PATIENCE, lambda: machines.cli("machines"))

  def services():
    return [machines.log(number).count("accepts the machine's clients") for number in (2, 3)]

  served = services()
  for number in (2, 3):
    machines.start(number)
  for number in (2, 3):
    machines.await_line(number, "was given up in a recovery")
    assert machines.processes[number].wait(PATIENCE) == 78
    assert len(glob.glob(f"m{number}/retired-*/identity")) == 2
  assert services() == served
  SERVER.expect(78, "has no replicas", "recover", "--data=m2", "--yes")
  machines.end(1)
  assert machines.ask(5, "GET", "key") == b"new"


@pytest.mark.slow
def test_a_standby_knows_where_the_controllers_have_moved(machines):
  found(machines)
  for number in (4, 5):
    machines.start(number)
    machines.ask(number, "GET", "key")
  machines.cli.wait_for("", "machines", "remove", "127.0.0.3", "--wait")
  voters = [number for number in (1, 2, 4, 5) if glob.glob(f"m{number}/controller-*")]
  (standby,) = {1, 2, 4, 5} - set(voters)
  time.sleep(3)
  for number in voters:
    machines.end(number)
  said = CLIENT.expect(0, "lost their majority", "--endpoints", machines.addresses(standby),
                       "status")
  named = re.findall(r"^controllers +127\.0\.0\.(\d):\d+ +does not answer", said, re.MULTILINE)
  assert sorted(map(int, named)) == voters, said


@pytest.mark.slow
def test_a_standby_with_newer_data_is_recovered_instead_of_a_voter(machines):
  found(machines)
  machines.start(4)
  machines.ask(4, "GET", "key")
  machines.cli.wait_for("", "machines", "--wait")
  machines.end(3)
  machines.ask(1, "SET", "key", "new")
  assert machines.ask(4, "GET", "key") == b"new"
  for number in (1, 2):
    machines.end(number)
  machines.start(3)
  status = CLIENT.plus("--endpoints", machines.addresses(3), "status")
  wait_for(lambda: status.attempt()[1].count("stop shardkv on 127.0.0.4") == 2, PATIENCE,
           lambda: status.attempt()[1])
  machines.end(3, signal.SIGTERM)
  SERVER.expect(78, "First recover and start 127.0.0.4", "recover", "--data=m3", "--yes")
  machines.start(3)
  for number in (4, 3):
    wait_for(lambda host=number: f"stop shardkv on 127.0.0.{host}" in status.attempt()[1], PATIENCE,
             lambda: status.attempt()[1])
    machines.end(number, signal.SIGTERM)
    # It refuses while the other machine is starting.
    said = SERVER.wait_for("is recovered", "recover", f"--data=m{number}", "--yes")
    assert said.count("Kept: everything") == 1
    machines.start(number)
  assert machines.ask(4, "GET", "key") == b"new"
  machines.start(5, join=(4,))
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  assert machines.ask(3, "GET", "key") == b"new"


@pytest.mark.slow
def test_a_voter_learns_of_a_machine_that_joined_while_it_was_down(machines):
  found(machines)
  machines.end(3)
  machines.start(4, "--zone=z0")
  machines.ask(1, "SET", "key", "new")
  assert machines.ask(4, "GET", "key") == b"new"
  machines.cli.wait_for("", "machines", "--wait")
  for number in (1, 2):
    machines.end(number)
  machines.start(3)
  status = CLIENT.plus("--endpoints", machines.addresses(3), "status")
  wait_for(lambda: status.attempt()[1].count("stop shardkv on 127.0.0.4") == 2, PATIENCE,
           lambda: status.attempt()[1])
  machines.end(3, signal.SIGTERM)
  machines.processes[4].send_signal(signal.SIGSTOP)
  SERVER.expect(78, "accepts connections, but does not report", "recover", "--data=m3", "--yes")
  machines.processes[4].send_signal(signal.SIGCONT)
  for folder in (*glob.glob("m3/group-1-*"), "m3"):
    said = SERVER.attempt("recover", f"--data={folder}", "--yes")[1]
    assert re.search(r"at 127.0.0.4:\d+ has newer data of group 1", said), said
  machines.end(4, signal.SIGTERM)
  SERVER("recover", "--data=m4", "--yes")
  for number in (4, 3):
    machines.start(number)
  assert machines.ask(4, "GET", "key") == b"new"


@pytest.mark.slow
def test_the_replica_of_a_group_that_has_left_does_not_delay_a_recovery(machines):
  for number in (1, 2, 3):
    machines.start(number, "--cores=4", "--groups=2")
  machines.ask(1, "MSET", *(word for key in range(40) for word in (key, "old")))
  machines.cli.wait_for("", "machines", "set", "replace-after", "15s")
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  machines.end(1)
  machines.start(4, "--cores=4")
  time.sleep(3)
  machines.cli.wait_for("", "machines", "set", "groups", "1", "--wait")
  wait_for(lambda: not glob.glob("m3/group-2-*"), PATIENCE, lambda: machines.log(3))
  machines.ask(3, "MSET", *(word for key in range(40) for word in (key, "new")))
  assert machines.ask(3, "GET", 0) == b"new"
  time.sleep(1)
  for number in (2, 3, 4):
    machines.end(number)
  machines.start(1, "--cores=4", "--groups=2")
  SERVER.wait_for("is recovered", "recover", "--data=m3", "--yes")
  machines.start(3, "--cores=4", "--groups=2")
  assert machines.ask(3, "MGET", *range(40)) == [b"new"] * 40


@pytest.mark.slow
def test_a_lost_group_continues_from_the_newest_retired_folder(machines):
  """Machine 1 was replaced while it was down, and machine 2 later, while it ran."""
  found(machines)
  machines.end(1)
  machines.start(4, "--cores=2")
  machines.cli.wait_for("", "machines", "remove", "127.0.0.1", "--wait")
  machines.ask(2, "SET", "key", "new")
  [newer] = glob.glob("m2/group-1-*")
  retired = f"retired-{newer[-16:]}"
  machines.end(2)
  machines.start(5, "--cores=2")
  wait_for(lambda: glob.glob("m5/controller-*"), PATIENCE, lambda: machines.cli("machines"))
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  machines.cli.wait_for("", "machines", "pause", "1h")
  machines.start(2)
  wait_for(lambda: os.path.exists(f"m2/{retired}"), PATIENCE, lambda: machines.log(2))
  for number in (3, 4, 5):
    machines.end(number)
    shutil.rmtree(*glob.glob(f"m{number}/group-1-*"))
    machines.start(number, "--cores=2")
  machines.cli.wait_for(f"{retired} on 127.0.0.2", "status")
  machines.cli.wait_for(f"{retired} on 127.0.0.2", "leave", 1, "--give-up-data", succeeds=False)
  SERVER.wait_for(f"{retired} on 127.0.0.2", "recover", "--data=m1", "--dry-run", succeeds=False)
  machines.end(2, signal.SIGTERM)
  before = pathlib.Path("m2/machine").read_bytes()
  recover = SERVER.plus("recover", f"--data=m2/{retired}/", "--yes")
  recover.wait_for("had left its group")
  # As if it had been interrupted before its last step.
  pathlib.Path("m2/machine").write_bytes(before)
  recover.expect(0, "is already recovered")
  machines.start(2)
  assert machines.ask(2, "GET", "key") == b"new"
  machines.cli.wait_for("", "machines", "resume")
  machines.cli.wait_for("survives 1 failure", "status", "--check")


def test_status_names_machines_that_run_without_their_replicas(machines):
  found(machines)
  for number in (2, 3):
    machines.end(number)
  for number in (2, 3):
    for folder in glob.glob(f"m{number}/*-*"):
      shutil.rmtree(folder)
    machines.start(number)
  machines.cli.wait_for("not its replica, on 127.0.0.2 and 127.0.0.3", "status")
  assert "server init" not in machines.log(2)
  machines.end(1, signal.SIGTERM)
  SERVER.wait_for("that answer: 127.0.0.2, 127.0.0.3.", "recover", "--data=m1", "--dry-run")


def test_a_member_without_replicas_leads_status_to_the_others(machines):
  found(machines)
  machines.cli.wait_for("", "machines", "pause", "1h")
  machines.start(4)
  machines.await_line(4, "has joined cluster")
  for number in (1, 2):
    machines.end(number)
  machines.end(3)
  shutil.rmtree(*glob.glob("m3/controller-*"))
  machines.start(3)
  status = CLIENT.plus("--endpoints", machines.addresses(4), "status")
  wait_for(lambda: "stop shardkv on 127.0.0.3" in status.attempt()[1], PATIENCE,
           lambda: status.attempt()[1])


def test_new_controllers_manage_the_groups_before_anybody_can_go_back(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.cli.wait_for("", "machines", "set", "replace-after", "1h")
  wait_for(lambda: "3600" in pathlib.Path("m1/machine").read_text(), PATIENCE, "not saved")
  machines.end(1, signal.SIGTERM)
  shutil.rmtree(*glob.glob("m1/controller-*"))
  SERVER("recover", "--data=m1", "--yes")
  machines.start(1, join=None)
  # With this setting, a wait for further machines would take a minute.
  wait_for(lambda: machines.log(1).count("the controllers manage all groups") == 1, 40,
           lambda: machines.log(1))


def test_moves_that_were_lost_with_the_controllers_are_ordered_again(machines):
  def shards():
    owners = json.loads(machines.cli.wait_for("", "status", "--json"))["owners"]
    return [owners.count(group) for group in (1, 2)]

  machines.start(1, "--cores=4", "--groups=1", join=None)
  machines.ask(1, "MSET", *(word for key in range(500) for word in (key, "v" * 10_000)))
  machines.cli.wait_for("", "move-rate", "64KiB")
  machines.cli.wait_for("", "machines", "set", "replica-memory", "256MiB")
  machines.cli.wait_for("", "machines", "set", "groups", "2")
  machines.cli.wait_for("are moving", "status")
  machines.end(1, signal.SIGTERM)
  shutil.rmtree(*glob.glob("m1/controller-*"))
  SERVER.expect(0, "shardkv-cli rebalance", "recover", "--data=m1", "--yes")
  machines.start(1, "--cores=4", "--groups=1", join=None)
  assert machines.ask(1, "DBSIZE") == 500
  machines.cli.wait_for("", "rebalance")
  wait_for(lambda: shards() == [32, 32], PATIENCE, shards)
  assert machines.ask(1, "DBSIZE") == 500


def test_recover_waits_for_replicas_that_end_and_finishes_what_was_interrupted(machines):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number)
  file = pathlib.Path("m1/machine")
  before = file.read_bytes()
  with pathlib.Path(*glob.glob("m1/group-1-*"), "lock").open() as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    command = SERVER.start("recover", "--data=m1", "--yes", log="recover.log")
    time.sleep(1)
  assert command.wait(PATIENCE) == 0
  complete = json.loads(file.read_text())
  file.write_bytes(before)
  SERVER.expect(0, "is already recovered", "recover", "--data=m1", "--yes")
  again = json.loads(file.read_text())
  for one in (complete, again):
    assert len(one["cluster"]["recoveries"].pop("lineage")) == 1
  assert again == complete
  SERVER.expect(78, "no group can be recovered", "recover", "--data=m1", "--yes")


@pytest.mark.parametrize("without_controller", [(), (2,), (1, 2)], ids=str)
def test_of_two_recoveries_the_first_one_gives_way(machines, without_controller):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number)
  for number in (2, 1):
    if number in without_controller:
      shutil.rmtree(*glob.glob(f"m{number}/controller-*"))
    SERVER("recover", f"--data=m{number}", "--yes")
  machines.start(2)
  assert machines.ask(2, "SET", "key", "second")
  machines.start(1)
  machines.await_line(2, "continues without this machine's recovery of group 1")
  assert machines.ask(1, "SET", "key", "first")
  wait_for(lambda: machines.ask(2, "GET", "key") == b"first", PATIENCE, lambda: machines.log(2))
  kept = re.search(r"group 1\. .* only in (\S+)", machines.log(2))[1]
  assert any(b"second" in log.read_bytes() for log in pathlib.Path("m2", kept).glob("wal-*"))


def test_members_shut_out_old_machines_that_know_none_of_them(machines):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number)
  SERVER("recover", "--data=m1", "--yes")
  for number in (1, 4, 5):
    machines.start(number, join=(1,))
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  wait_for(lambda: len(listed(machines)) == 3, PATIENCE, lambda: machines.cli("machines"))
  machines.end(1)
  for number in (2, 3):
    machines.start(number)
  for number in (2, 3):
    assert machines.processes[number].wait(PATIENCE) == 78
    assert machines.log(number).count("group 1: shardkv-server") == 1


def test_a_cluster_with_new_machines_outlasts_a_rival_with_more_recoveries(machines):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number)
  SERVER("recover", "--data=m2", "--yes")
  machines.start(2)
  assert machines.ask(2, "SET", "key", "live")
  for number in (4, 5):
    machines.start(number)
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  # Machine 1 is recovered twice, and later, while it reaches no member.
  for number in (2, 4, 5):
    machines.end(number, signal.SIGTERM)
  SERVER("recover", "--data=m1", "--yes")
  shutil.rmtree(*glob.glob("m1/controller-*"))
  SERVER("recover", "--data=m1", "--yes")
  for number in (2, 4, 5, 1):
    machines.start(number)
  machines.await_line(1, "continues without this machine's recovery of group 1")
  assert machines.ask(4, "GET", "key") == b"live" and not glob.glob("m[245]/retired-*")


@pytest.mark.parametrize("source", ["copy", "replaced"])
def test_a_working_cluster_rejects_a_recovery_from_a_copy_or_a_replaced_machine(machines, source):
  found(machines)
  members, stray = ((1, 2, 3), 4) if source == "copy" else ((1, 2, 4), 3)
  if source == "replaced":
    machines.end(3)
    machines.start(4)
    machines.cli.wait_for("survives 1 failure", "status", "--check")
    wait_for(lambda: [len(one["replicas"]) for one in listed(machines)].count(0) == 1
             and machines.cli.attempt("status", "--check")[0] == 0, PATIENCE, "no replacement")
  for number in members:
    machines.end(number, signal.SIGTERM)
  if source == "copy":
    shutil.copytree("m1", "m4")
  SERVER("recover", f"--data=m{stray}", "--yes")
  for number in members:
    machines.start(number)
  assert machines.ask(1, "SET", "key", "live")
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  wait_for(lambda: sum(one["state"] == "steady" for one in listed(machines)) == 3, PATIENCE,
           lambda: machines.cli("machines"))
  machines.start(stray, f"--advertise={machines.addresses(stray)}")

  def is_decided():
    logs = "".join(map(machines.log, members))
    assert "was given up" not in logs
    return "rejects a recovery" in logs

  wait_for(is_decided, PATIENCE, lambda: machines.log(1))
  if source == "copy":
    assert machines.processes[stray].wait(PATIENCE) == 78
  else:
    machines.await_line(stray, "continues without this machine's recovery of group 1")
  machines.cli.wait_for("survives 1 failure", "status", "--check")
  assert machines.ask(2, "GET", "key") == b"live" and is_decided()


def test_of_two_recoveries_of_one_group_the_first_to_start_stays(machines):
  numbers = (1, 2, 3, 4, 5)
  for number in numbers:
    machines.start(number, "--replicas=5", join=numbers)
  machines.ask(1, "SET", "key", "value")
  machines.cli.wait_for("", "status", "--check")
  for number in numbers:
    machines.end(number, signal.SIGTERM)
  controllers = [number for number in numbers if glob.glob(f"m{number}/controller-*")][:3]
  first, second = (number for number in numbers if number not in controllers)
  for number in controllers:
    shutil.rmtree(*glob.glob(f"m{number}/group-1-*"))
    machines.start(number, "--replicas=5", join=numbers)
  machines.cli.wait_for("", "machines")
  for number in (first, second):
    # It refuses until the others have told it that their folders are gone.
    SERVER.wait_for("is recovered", "recover", f"--data=m{number}", "--yes")
  machines.start(first, "--replicas=5", join=numbers)
  assert machines.ask(first, "SET", "key", "new")
  machines.start(second, "--replicas=5", join=numbers)
  machines.await_line(second, "continues without this machine's recovery of group 1")
  assert machines.ask(first, "GET", "key") == b"new" and not glob.glob(f"m{first}/retired-*")


def test_recover_refuses_while_a_silent_replica_may_run_or_no_data_is_left(machines):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number, signal.SIGTERM)
  recover = SERVER.plus("recover", "--data=m1", "--dry-run")
  # A replica that demands TLS looks like this to a command without certificates.
  with socket.create_server(("127.0.0.2", machines.base + 11)):
    recover.expect(78, "accepts connections")
    recover.expect(0, "given up for good", "--force")
  lock = pathlib.Path(*glob.glob("m2/group-1-*"), "lock")
  lock.unlink()
  lock.mkdir()
  machines.start(2)
  machines.await_line(2, "exit code 78")
  recover.expect(78, "its replica may be starting")
  machines.end(2)
  # An empty machine at the address of a lost one is no obstacle.
  shutil.rmtree("m2")
  machines.start(2)
  machines.await_line(2, "waits")
  recover.expect(0, "given up for good")
  for folder in glob.glob("m1/*-*"):
    shutil.rmtree(folder)
  recover.expect(78, "no replica of this machine has usable data")


def test_another_cluster_at_the_lost_addresses_does_not_prevent_a_recovery(machines):
  found(machines)
  for number in (1, 2, 3):
    machines.end(number, signal.SIGTERM)
  for number in (2, 3):
    shutil.rmtree(f"m{number}")
    machines.start(number, f"--advertise={machines.addresses(number)}", join=None)
    machines.ask(number, "SET", "key", "other")
  assert SERVER("recover", "--data=m1", "--yes").count("Kept: everything") == 2
  machines.start(1)
  assert machines.ask(1, "GET", "key") == b"value"


def test_a_group_is_not_given_up_while_a_machine_runs_with_its_folder(machines):
  machines.start(1, join=None)
  machines.ask(1, "SET", "key", "value")
  machines.end(1, signal.SIGTERM)
  with socket.create_server(("127.0.0.1", machines.base + 11)):
    machines.start(1, join=None)
    machines.cli.wait_for("a port is in use", "machines")
    machines.cli.expect(0, "The machine runs, but not its replica", "status")
    machines.cli.expect(1, "has a folder of group 1", "leave", 1, "--give-up-data", "--yes")
  assert machines.ask(1, "GET", "key") == b"value"


def test_a_replica_keeps_its_data_in_memory_if_its_files_vanish_under_load(machines):
  machines.start(1, "--snapshot-bytes=1MiB", join=None)
  machines.ask(1, "SET", "key", "value")
  client = machines.client(1)

  def is_noticed():
    for file in glob.glob("m1/group-1-*/s[np]*"):
      pathlib.Path(file).unlink(missing_ok=True)
    with contextlib.suppress(redis.RedisError):
      client.set("large", bytes(1 << 20))
    return "only in memory" in machines.log(1)

  wait_for(is_noticed, PATIENCE, lambda: machines.log(1))
  assert client.get("key") == b"value" and "exit code" not in machines.log(1)


def give_up_a_group():
  machines = Machines(7100)
  for number in (1, 2, 3):
    os.mkdir(f"m{number}")
    Command("mount")("-t", "tmpfs", "-o", "size=200M", "disk", f"m{number}")
    machines.start(number, "--replicas=1", "--groups=2", "--cores=2")
  machines.cli.wait_for("", "status", "--check")
  [folder] = glob.glob("m?/group-2-*")
  number = int(folder[1])
  machines.end(number)
  machines.cli.wait_for("", "leave", 2, "--give-up-data", "--yes")
  # With less than a quarter of the disk free, other retired folders go at once.
  pathlib.Path(f"m{number}/filler").write_bytes(bytes(150 << 20))
  machines.start(number, "--replicas=1", "--groups=2", "--cores=2")
  machines.await_line(number, "its folder is kept")
  time.sleep(4)
  assert os.path.exists(f"m{number}/retired-{folder[-16:]}/identity")


@pytest.mark.needs("unshare", "ip")
def test_the_folder_of_a_group_that_was_given_up_stays():
  isolated(give_up_a_group)
