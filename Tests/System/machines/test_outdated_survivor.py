"""Machine 1 is down while others join and a second group takes half of the shards. Then it is
needed for a recovery, although its controller and its replica of group 1 know nothing of that."""

import glob
import json
import pathlib
import shutil
import signal
import time

import pytest

from machines import found, listed
from processes import CLIENT, PATIENCE, SERVER, wait_for

pytestmark = pytest.mark.slow

KEYS = [f"key{number}" for number in range(40)]


class Site:
  """Machine `newer` has a replica of group 2 and no controller. That group has the keys `moved`."""

  def __init__(self, machines, removes=False):
    self.machines = machines
    found(machines)
    self.write(1, "old")
    machines.end(1)
    for number in (4, 5, 6, 7):
      self.start(number)
    wait_for(lambda: len(listed(machines)) == 7, PATIENCE, lambda: machines.cli("machines"))
    if removes:
      machines.cli.wait_for("", "machines", "remove", "127.0.0.1", "--wait")
    machines.cli.wait_for("", "machines", "set", "groups", "2", "--wait")
    self.cli = machines.cli
    self.owners = wait_for(self.balanced, PATIENCE, lambda: machines.cli("status"))
    # The new machines may have had standbys of group 1, whose folders `recover` would prefer.
    for folder in glob.glob("m?/retired-*"):
      shutil.rmtree(folder)
    self.write(2, "new")
    self.newer = next(number for number in (4, 5, 6, 7)
                      if self.has(number, "group-2") and not self.has(number, "controller"))
    assert machines.ask(self.newer, "MGET", *KEYS) == [b"new"] * len(KEYS)
    self.moved = [key for key in KEYS
                  if json.loads(machines.cli("where", key, "--json"))["group"] == 2]
    self.cli = CLIENT.plus("--endpoints", machines.addresses(1, self.newer))
    time.sleep(2)

  def balanced(self):
    status = json.loads(self.cli.wait_for("", "status", "--json"))
    return status["owners"].count(2) == 32 and not status["moves"] and status["owners"]

  def has(self, number, name):
    return bool(glob.glob(f"m{number}/{name}-*"))

  def write(self, number, value):
    self.machines.ask(number, "MSET", *(word for key in KEYS for word in (key, value)))

  def start(self, number):
    if number <= 3:
      self.machines.start(number)
    else:
      self.machines.start(number, "--cores=2", join=(2, 3))

  def lose_all_but(self, *numbers):
    for number in set(self.machines.processes) - set(numbers):
      self.machines.end(number)

  def recover_stopped(self, number):
    return SERVER.wait_for("is recovered", "recover", f"--data=m{number}", "--yes")

  def recover(self, number):
    self.cli.wait_for(f"stop shardkv on 127.0.0.{number}", "status")
    self.machines.end(number, signal.SIGTERM)
    self.recover_stopped(number)
    self.start(number)

  def check_that_group_2_has_stayed(self):
    assert self.moved and self.machines.ask(1, "MGET", *self.moved) == [b"new"] * len(self.moved)
    assert wait_for(self.balanced, PATIENCE, lambda: self.cli("status")) == self.owners
    assert self.machines.ask(1, "DBSIZE") == len(KEYS) + 1


@pytest.mark.parametrize("reboots", [False, True])
def test_status_leads_through_the_recovery_of_both_groups(machines, reboots):
  site = Site(machines)
  site.lose_all_but(*([] if reboots else [site.newer]))
  for number in (1, site.newer) if reboots else (1,):
    site.start(number)
  site.cli.wait_for("Group 2 has lost its majority", "status")
  for number in (1, site.newer, 1):
    site.recover(number)
  site.check_that_group_2_has_stayed()
  machines.await_line(1, "takes over group 2")


def test_the_old_group_follows_configurations_that_new_controllers_have_made_up(machines):
  site = Site(machines)
  site.lose_all_but(site.newer)
  site.recover(site.newer)
  machines.await_line(site.newer, "restored configurations")
  site.start(1)
  site.recover(1)
  site.check_that_group_2_has_stayed()


@pytest.mark.parametrize("removes", [False, True])
def test_recover_hears_of_a_whole_group_that_its_folder_does_not_name(machines, removes):
  site = Site(machines, removes)
  site.lose_all_but(*(number for number in machines.processes if site.has(number, "group-2")))
  machines.await_line(site.newer, "waits for the controllers")
  assert f"127.0.0.{site.newer}" in site.recover_stopped(1)
  site.start(1)
  site.check_that_group_2_has_stayed()


def test_recover_asks_the_machines_of_join(machines):
  site = Site(machines)
  site.lose_all_but(site.newer)
  machines.end(site.newer)
  # Like a machine of version 0.4.0 after the removal of machine 1, it does not call that.
  file = pathlib.Path(f"m{site.newer}/machine")
  contents = json.loads(file.read_text())
  contents["machines"].remove(machines.addresses(1))
  file.write_text(json.dumps(contents))
  site.start(site.newer)
  site.cli.wait_for("Group 2 has lost its majority", "status")
  SERVER.expect(0, "No other machine answers", "recover", "--data=m1", "--dry-run")
  said = SERVER("recover", "--data=m1", "--yes", f"--join={machines.addresses(site.newer)}")
  assert f"First recover and start 127.0.0.{site.newer}" in said
  site.start(1)
  site.recover(site.newer)
  site.recover(1)
  site.check_that_group_2_has_stayed()


def test_a_removed_machine_has_the_last_replica_of_a_group_whose_controllers_work(machines):
  site = Site(machines, removes=True)
  # A machine has one data replica, so the others can go on without these.
  for number in list(machines.processes):
    for folder in glob.glob(f"m{number}/group-1-*"):
      machines.end(number)
      shutil.rmtree(folder)
      site.start(number)
  site.cli.wait_for("Group 1 has lost its majority", "status")
  said = SERVER.wait_for("is recovered", "recover", "--data=m1", "--yes", "--force")
  assert said.count("Kept: everything") == 1
  site.start(1)
  site.check_that_group_2_has_stayed()


def test_a_replica_that_starts_with_the_recovered_machine_is_waited_for(machines):
  site = Site(machines)
  site.lose_all_but()
  assert "No other machine answers" in site.recover_stopped(1)
  for number in (1, site.newer):
    site.start(number)
  site.cli.wait_for(f"because 127.0.0.{site.newer} has a replica of group 2", "status")
  machines.end(site.newer, signal.SIGTERM)
  site.recover_stopped(site.newer)
  site.start(site.newer)
  site.check_that_group_2_has_stayed()


@pytest.mark.parametrize("order", [1, -1])
def test_machines_that_were_recovered_apart_and_start_together_keep_both_groups(machines, order):
  site = Site(machines)
  site.lose_all_but()
  for number in (1, site.newer)[::order]:
    site.recover_stopped(number)
  for number in (1, site.newer):
    site.start(number)
  site.check_that_group_2_has_stayed()


@pytest.mark.parametrize("is_recovered", [False, True])
def test_a_group_that_comes_too_late_takes_no_new_writes_away(machines, is_recovered):
  site = Site(machines)
  site.lose_all_but()
  site.recover_stopped(1)
  if is_recovered:
    site.recover_stopped(site.newer)
  site.start(1)
  machines.await_line(1, "was given up, and is to be removed")
  site.write(1, "recovered")
  site.start(site.newer)
  wait_for(lambda: not site.has(site.newer, "group-2"), PATIENCE, lambda: machines.log(site.newer))
  assert glob.glob(f"m{site.newer}/retired-*/identity")
  assert machines.ask(1, "MGET", *KEYS) == [b"recovered"] * len(KEYS)
