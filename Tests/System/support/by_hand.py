"""Clusters made as an operator makes them, by `init` and `run`, for tests that need to set up each
node differently. Their files are in the current folder."""

import os
import shutil

from processes import CLIENT, SERVER, Program


class Node:
  """One replica, with a file of settings. Its files have its name."""

  program: Program

  def __init__(self, name, ports):
    self.name, self.port, self.http, self.redis = name, next(ports), next(ports), next(ports)
    self.address = f"127.0.0.1:{self.port}"
    self.settings = f'http.address = "127.0.0.1:{self.http}"\n'

  def write(self, more):
    """Saves its settings, which it reads again by itself. {name} stands for the node's name."""
    with open(f"{self.name}.new", "w", encoding="utf-8") as file:
      file.write(self.settings + more.replace("{name}", self.name))
    os.replace(f"{self.name}.new", f"{self.name}.toml")

  def start(self):
    self.program = Program(
      f"{self.name}.log", *SERVER.words, "run", "--data", self.name, "-c", f"{self.name}.toml")

  def lose(self):
    self.program.kill()
    shutil.rmtree(self.name)


class Cluster:
  """`groups[0]` are the controllers. Each node has to end with 0 when the `with` block does."""

  def __init__(self, ports, settings="", groups=1, replicas=1):
    self.groups = [[Node(f"g{group}n{number + 1}", ports) for number in range(replicas)]
                   for group in range(groups + 1)]
    self.nodes = [node for group in self.groups for node in group]
    self.cli = CLIENT.plus("--endpoints", self.members(0), "--timeout", "3s")
    self.patient = CLIENT.plus("--endpoints", self.members(0), "--timeout", "60s")
    for node in self.nodes:
      node.settings += f"cluster.controllers = {[one.address for one in self.groups[0]]}\n"
      node.write(settings)
    for group in range(groups + 1):
      self.create(group)

  def __enter__(self):
    return self

  def __exit__(self, *failure):
    for node in self.nodes:
      node.program.__exit__(*failure)

  def members(self, group):
    return ",".join(node.address for node in self.groups[group])

  def create(self, group, *options):
    """Makes the folders of a group, and starts its nodes."""
    nodes = self.groups[group]
    members = ",".join(f"{node.address}+{node.redis}" if group else node.address for node in nodes)
    for node in nodes:
      SERVER("init", "--data", node.name, "--cluster", "shop", "--group", group, "--members",
             members, "--self", node.address, *options)
      node.start()

  def join(self, *options):
    """A group can join once its leader has registered."""
    for group in range(1, len(self.groups)):
      self.patient.wait_for("", "join", f"{group}={self.members(group)}", "--wait", *options)
