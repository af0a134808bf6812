"""`shardkv-cli lock`, which is a Swift program around `withLock`."""

import os
import pathlib
import pty
import signal

import pytest

from gateway import Gateway, Namespace, etcdctl, recipes, span
from processes import PATIENCE, Command, wait_for

FOREVER = "sleep 1000"


@pytest.fixture
def store(start_store):
  return start_store(controllers=1, replicas=1)


def lock(store, *options):
  return store.patient.plus("lock", "job", *options, "--")


def keys(store):
  return Gateway(store.http_address("c1"))("kv/range", **span("job/")).get("kvs", [])


def written(name):
  """The line in a file, once it is there."""
  path = pathlib.Path(name)
  return wait_for(lambda: path.exists() and path.read_text().strip(), PATIENCE, f"no {name}")


def is_gone(process):
  try:
    return ") Z" in pathlib.Path(f"/proc/{process}/stat").read_text()
  except OSError:
    return True


@pytest.mark.slow
def test_swift_etcdctl_and_go_exclude_each_other(store):
  address = store.http_address("g1n1")

  def ten_times(command, name, token):
    job = f"echo {name} ${token} >> notes; sleep 0.02; echo {name} ${token} >> notes"
    return Command("sh", "-c", 'for _ in $(seq 10); do "$@" || exit; done', "-", *command.words,
                   "sh", "-c", job, environment=store.environment).start()

  go = recipes(address)
  gate = lock(store).start("sh", "-c", "echo yes > held; until [ -e open ]; do sleep 0.05; done")
  written("held")
  clients = [ten_times(lock(store, "--ttl=10m"), "swift", "SHARDKV_LOCK_TOKEN"),
             ten_times(etcdctl(address).plus("lock", "--ttl=600", "job", "--"), "etcdctl",
                       "ETCD_LOCK_REV"), go.start("lock", "job", 10, "notes")]
  wait_for(lambda: len(keys(store)) == 4, PATIENCE, "not all of them wait")
  pathlib.Path("open").touch()
  assert [one.wait(PATIENCE) for one in (gate, *clients)] == [0] * 4
  notes = [line.split() for line in pathlib.Path("notes").read_text().splitlines()]
  # The number of etcdctl is a revision after the lock was acquired.
  tokens = [int(token) for name, token in notes[::2] if name != "etcdctl"]
  assert len(notes) == 60 and notes[::2] == notes[1::2] and tokens == sorted(set(tokens))
  assert {name for name, _ in notes[:6]} == {"swift", "etcdctl", "go"}


def test_a_paused_holder_cannot_write_after_its_successor(store):
  def write(name):
    return (f'{store.client} transact --timeout 2m --if-lock "$SHARDKV_LOCK" '
            f'"SET alice {name}" "SET bob {name}"')

  first = lock(store, "--ttl=5s").start(
    "sh", "-c", f"{write('early')}; echo yes > held; until [ -e go ]; do sleep 0.05; done; "
    f"{write('late')} 2> refusal; echo $? > code; {FOREVER}")
  written("held")
  first.send_signal(signal.SIGSTOP)
  lock(store, "--ttl=10m")("sh", "-c", write("successor"))
  pathlib.Path("go").touch()
  assert written("code") == "1" and "the lock is no longer held" in written("refusal")
  assert [store.cli("get", key) for key in ("alice", "bob")] == ["successor"] * 2
  first.send_signal(signal.SIGCONT)
  assert "the lock was lost" in first.communicate(timeout=PATIENCE)[0] and first.returncode == 75


def test_exit_codes_arguments_and_input(store):
  command = lock(store, "--ttl=10m")
  command.expect(7, "given", "sh", "-c", "cat; exit 7", given="given")
  command.expect(128 + signal.SIGKILL, "", "sh", "-c", "kill -9 $$")
  command.expect(127, "cannot start nothing: No such file", "nothing")
  command.expect(126, "Permission denied", "/etc/passwd")
  command.expect(0, "ff 2d 68", "sh", "-c", 'printf %s "$@" | od -An -tx1', "-", "\udcff", "-h")
  store.cli.expect(64, "put '--' between", "lock", "job", "true")
  lock(store, "--ttl=1s").expect(64, "at least 2s", "true")
  store.cli.expect(64, "needs the value of SHARDKV_LOCK", "transact", "--if-lock", "", "SET a 1")
  inner = (store.client, "lock", "job", "--wait=0s", "--", "true")
  lock(store, "--as=ada", "--ttl=10m").expect(1, "ada", *inner)
  lock(store, "--namespace=other", "--ttl=10m").expect(0, "", *inner)
  Command(store.client, "-e", store.peer("c1"), "lock", "job", "--ttl=10m", "--").expect(
    0, "OK", store.client, "put", "reached", "yes")
  assert not keys(store)


@pytest.mark.parametrize("end", ["terminated", "revoked", "cut off"])
def test_nothing_of_the_command_outlives_the_lock(store, end):
  stubborn = f"trap '' TERM; echo $$ > child; exec {FOREVER}"
  holder = lock(store, "--ttl=6s").start("sh", "-c", 'setsid sh -c "$0" & wait', stubborn)
  child = written("child")
  if end == "terminated":
    holder.terminate()
  elif end == "revoked":
    Gateway(store.http_address("c1"))("lease/revoke", ID=keys(store)[0]["lease"])
  else:
    store.kill("g1n1", "g2n1")
    wait_for(lambda: is_gone(child), PATIENCE, "the command goes on")
    store.control("start", "g1n1", "g2n1")
  assert holder.wait(PATIENCE) == (128 + signal.SIGTERM if end == "terminated" else 75)
  assert is_gone(child) and not keys(store)


def test_processes_have_time_to_clean_up_while_the_lock_is_held(store):
  slow = "trap 'sleep 3; echo yes > clean; exit' TERM; echo yes > held; sleep 1000 & wait"
  holder = lock(store, "--ttl=60s").start("sh", "-c", 'sh -c "$0" & wait', slow)
  written("held")
  holder.terminate()
  assert holder.wait(PATIENCE) == 128 + signal.SIGTERM and os.path.exists("clean")


def test_sigquit_goes_to_the_command(store):
  holder = Command("env", "--default-signal=QUIT", *lock(store, "--ttl=10m").words,
                   environment=store.environment).start(
                     "sh", "-c", f"trap 'exit 9' QUIT; echo yes > held; {FOREVER} & wait")
  written("held")
  holder.send_signal(signal.SIGQUIT)
  assert not holder.communicate(timeout=PATIENCE)[0] and holder.returncode == 9 and not keys(store)


def test_a_loss_just_before_the_end_is_reported(store):
  lock(store, "--ttl=10m").expect(
    75, "was deleted", *etcdctl(store.http_address("c1")).words, "del", "--prefix", "job/")


def test_after_a_restore_the_holder_is_stopped_and_the_next_one_can_write(store):
  holder = lock(store, "--ttl=6s").start("sh", "-c", f"echo yes > held; {FOREVER}")
  written("held")
  waiter = lock(store, "--ttl=10m").start(
    "sh", "-c", f'{store.client} transact --timeout 2m --if-lock "$SHARDKV_LOCK" "SET a 1"')
  wait_for(lambda: len(keys(store)) == 2, PATIENCE, "it does not wait")
  store.cli("backup", "saved")
  store.cli("restore", "saved", "--overwrite", "--only-shards", Namespace(store).shard)
  assert (holder.wait(PATIENCE), waiter.wait(PATIENCE)) == (75, 0)


def test_the_command_dies_with_a_killed_holder_whose_lock_expires(store):
  holder = lock(store, "--ttl=5s").start("sh", "-c", f"echo $$ > child; exec {FOREVER}")
  child = written("child")
  holder.kill()
  lock(store, "--ttl=10m")("true")
  assert is_gone(child)


def test_a_waiter_can_be_interrupted_and_asks_again_if_its_lease_ends(store):
  holder = lock(store, "--ttl=10m").start("sh", "-c", f"echo yes > held; {FOREVER}")
  written("held")
  waiter = lock(store, "--ttl=5s").start("touch", "ran")

  def waiting():
    return sorted(keys(store), key=lambda key: int(key["create_revision"]))[1:]

  first = wait_for(waiting, PATIENCE, "it does not wait")
  Gateway(store.http_address("c1"))("lease/revoke", ID=first[0]["lease"])
  wait_for(waiting, PATIENCE, "it does not ask again")
  waiter.terminate()
  assert waiter.wait(PATIENCE) == 128 + signal.SIGTERM and not waiting()
  assert holder.poll() is None and not os.path.exists("ran")


def test_the_command_has_the_terminal_and_gets_ctrl_c_once(store):
  script = ("trap 'echo x >> interrupts' INT; read line; echo $line > line; "
            "until [ -e interrupts ]; do sleep 0.05; done; sleep 0.3; exit 5")
  ours, theirs = pty.openpty()
  holder = Command("sh", "-c", f'exec setsid --ctty "$@" <>{os.ttyname(theirs)}', "-",
                   *lock(store, "--ttl=10m").words, environment=store.environment).start(
                     "env", "--default-signal=INT", "sh", "-c", script)
  os.write(ours, b"typed\n")
  assert written("line") == "typed"
  os.write(ours, b"\3")
  assert holder.wait(PATIENCE) == 5 and written("interrupts") == "x" and not keys(store)
