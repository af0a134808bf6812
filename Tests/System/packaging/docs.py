"""Runs the commands of the README and the examples of two guides; docs-test.sh starts it."""

import contextlib
import os
import pathlib
import pty
import re
import socket
import subprocess
import sys
import tempfile

from processes import PATIENCE, Wrong, end_with, run, step, wait_for
from trial import need

ROOT = pathlib.Path(__file__).resolve().parents[3]
REDIS_PROMPT = re.compile(r"127\.0\.0\.1:\d+(?:\(TX\))?> ")
# What differs between two runs: random ids, and the rate of a benchmark.
VARYING = re.compile(r"\b[0-9a-f]{16}\b|[\d,]+(?= requests/s)")
END_MARK = "--- exit code"


def blocks(page: str, language: str) -> list[str]:
  """The code blocks of a page that name this language; there must be one."""
  text = (ROOT / page).read_text(encoding="utf-8")
  found = [code for name, code in re.findall(r"^```(\w*)\n(.*?)^```", text, re.M | re.S)
           if name == language]
  if not found:
    raise Wrong(f"{page} has no block of '{language}'")
  return found


def transcript(block: str) -> list[tuple[str, list[str]]]:
  """The commands of a console block with their output. Lines for redis-cli become its input."""
  steps = []
  for part in re.split(r"^\$ ", block, flags=re.M)[1:]:
    command, *lines = part.splitlines()
    if typed := [REDIS_PROMPT.sub("", line) for line in lines if REDIS_PROMPT.match(line)]:
      command = "\n".join([f"{command} <<'END'", *typed, "END"])
    steps.append((command, [line for line in lines if not REDIS_PROMPT.match(line)]))
  return steps


def in_terminal(script: str) -> str:
  """What a shell script prints on a terminal, where redis-cli formats its replies for people."""
  ours, theirs = pty.openpty()
  output = b""
  with subprocess.Popen(["timeout", str(PATIENCE), "bash", "-c", script], cwd=ROOT,
                        stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs):
    os.close(theirs)
    # Linux reports the end of a terminal as an error.
    with contextlib.suppress(OSError):
      while piece := os.read(ours, 1 << 16):
        output += piece
  os.close(ours)
  # A line of progress is erased before the next one is written.
  return re.sub(r".*\r\x1b\[K", "", output.decode().replace("\r\n", "\n"))


def compare(what: str, found: list[str], wanted: list[str]) -> None:
  if [VARYING.sub("…", line) for line in found] != [VARYING.sub("…", line) for line in wanted]:
    raise Wrong(f"{what} printed {found}, but the page says {wanted}")


def check_readme() -> None:
  start, tests = blocks("README.md", "")[0].splitlines()
  if tests.split()[0] != "scripts/test.sh":
    raise Wrong(f"the README's second command is not the one that CI runs: {tests}")
  step(start.split("#")[0])
  run("bash", "-c", start)
  steps = [one for block in blocks("README.md", "console") for one in transcript(block)]
  # In one shell, because a command may set variables for later ones.
  output = in_terminal("".join(f'{command}\necho "{END_MARK} $?"\n' for command, _ in steps))
  results = re.findall(rf"(.*?){END_MARK} (\d+)\n", output, re.S)
  if len(results) != len(steps):
    raise Wrong(f"not all commands have ended:\n{output}")
  for (command, wanted), (printed, code) in zip(steps, results, strict=True):
    step(command.splitlines()[0].split("#")[0])
    compare(command, printed.splitlines(), wanted)
    if code != "0":
      raise Wrong(f"'{command}' ended with {code}")


def check_remembered_settings() -> None:
  step("the cluster remembers its routing, and a node that starts later gets the settings of `up`")
  run("scripts/cluster.sh", "down")
  run("scripts/cluster.sh", "up", "--detach",
      environment={**os.environ, "SHARDKV_MEMORY_MAX": "333MiB"})
  run("scripts/cluster.sh", "kill", "g1n2")
  run("scripts/cluster.sh", "start", "g1n2")
  if '"value":"333MiB"' not in run("curl", "-s", "http://127.0.0.1:7212/config"):
    raise Wrong("g1n2 has started without SHARDKV_MEMORY_MAX")
  run("scripts/cluster.sh", "clean", "--help")
  refusal = run("scripts/cluster.sh", "up", "--detach", "--routing", "redirect", check=False,
                errors=subprocess.STDOUT)
  if "the nodes run with routing proxy" not in refusal:
    raise Wrong(f"another routing for a running cluster is not refused: {refusal}")
  wait_for_answer(7312, "70\n30\n", "MGET", "alice", "bob")


def wait_for_answer(port: int, wanted: str, *command: str) -> None:
  def ask() -> str:
    return run("redis-cli", "-p", str(port), *command, check=False, errors=subprocess.STDOUT)

  wait_for(lambda: ask() == wanted, PATIENCE, lambda: f"port {port} answers {ask()!r}")


def promised(code: str, comment: str) -> list[str]:
  """The output of an example: the comments after its calls of print."""
  return re.findall(rf"\bprint\(.*  {comment} (.*)", code)


def check_redis_clients(folder: pathlib.Path) -> None:
  page = "docs/guides/connecting.md"
  step(f"the examples of {page}")
  for code in blocks(page, "python"):
    compare(code, run(sys.executable, "-c", code).splitlines(), promised(code, "#"))
  settings = folder / "haproxy.cfg"
  settings.write_text(blocks(page, "haproxy")[0], encoding="utf-8")
  with subprocess.Popen(["haproxy", "-q", "-f", str(settings)]) as haproxy:
    try:
      wait_for_answer(6379, "hello\n", "GET", "greeting")
      for node in ("g1n1", "g1n2", "g1n3"):
        run("scripts/cluster.sh", "kill", node)
        # Each connection goes to another node. As the page says, a client may have to reconnect.
        for _ in range(6):
          wait_for_answer(6379, "30\n", "GET", "bob")
        run("scripts/cluster.sh", "start", node)
    finally:
      haproxy.terminate()


def check_swift_client(folder: pathlib.Path) -> None:
  page = "docs/guides/swift-client.md"
  step(f"the examples of {page}, as a package that depends on this one")
  manifest, *examples = blocks(page, "swift")
  # A repository of its own, which also has the changes that are not committed yet.
  clone = folder / "shardkv"
  clone.mkdir()
  run("cp", "-r", "Package.swift", "Plugins", "Sources", "Tests", str(clone))
  git = ["git", "-C", str(clone), "-c", "user.name=test", "-c", "user.email=test@example.org"]
  for words in (["init", "-b", "main"], ["add", "."], ["commit", "-m", "Test"]):
    run(*git, *words)
  package = folder / "shop"
  (package / "Sources/shop").mkdir(parents=True)
  (package / "Package.swift").write_text(
    re.sub(r'url: "[^"]*"', f'url: "{clone.as_uri()}"', manifest), encoding="utf-8")
  program = "\n".join(examples)
  (package / "Sources/shop/main.swift").write_text(program, encoding="utf-8")
  options = ["--package-path", str(package), "--cache-path", str(folder / "cache")]
  run("swift", "build", *options, "--product", "shop", errors=subprocess.STDOUT)
  compare(page, run(str(package / ".build/debug/shop")).splitlines(), promised(program, "//"))


def isolate() -> None:
  """Starts this script again in a new network namespace, where the README's ports are free."""
  unshare = ["unshare", "--net", "--map-root-user"]
  up = "ip link set lo up"
  if len(socket.if_nameindex()) > 1 and subprocess.run(
      [*unshare, "sh", "-c", up], capture_output=True).returncode == 0:
    os.execvp("unshare", [*unshare, "sh", "-c", f'{up} && exec "$@"', "sh", sys.executable, "-B",
                          *sys.argv])


def main() -> None:
  need("redis-cli", "curl", "haproxy", "swift", "unshare")
  isolate()
  os.chdir(ROOT)
  for name in [name for name in os.environ if name.startswith("SHARDKV_")]:
    del os.environ[name]
  with tempfile.TemporaryDirectory(prefix="shardkv-docs.") as name:
    os.environ["SHARDKV_CLUSTER_DIR"] = f"{name}/cluster"
    try:
      check_readme()
      check_remembered_settings()
      check_redis_clients(pathlib.Path(name))
      check_swift_client(pathlib.Path(name))
    finally:
      run("scripts/cluster.sh", "clean")
  step("everything is as the pages say")


if __name__ == "__main__":
  end_with(main)
