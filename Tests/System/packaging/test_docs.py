"""Runs the commands of the README and the examples of two guides as they are written, in a network
where their ports are free, and compares what they print."""

import contextlib
import os
import pathlib
import pty
import re
import shlex
import signal
import subprocess
import sys

import pytest

from hosts import isolated
from pages import blocks
from processes import CLIENT, LUA, PATIENCE, ROOT, SERVER, Command, run

pytestmark = pytest.mark.needs("unshare", "ip", "redis-cli", "curl", LUA)

REDIS_PROMPT = re.compile(r"127\.0\.0\.1:\d+(?:\(TX\))?> ")
CONNECTING = "docs/guides/connecting.md"
# Random ids differ between two runs.
VARYING = re.compile(r"\b[0-9a-f]{16}\b")
END_MARK = "--- exit code"
control, redis = Command(f"{ROOT}/scripts/cluster.sh"), Command("redis-cli", "-e", "-p")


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


def compare(what, printed, wanted):
  found, wanted = (VARYING.sub("…", "\n".join(lines)) for lines in (printed.splitlines(), wanted))
  assert found == wanted, f"{what} printed\n{found}\nbut the page says\n{wanted}"


def promised(code, comment):
  """The output of an example: the comments after its calls of print."""
  return re.findall(rf"\bprint\(.*  {comment} (.*)", code)


def follow_console(block):
  steps = transcript(block)
  # In one shell, because a command may set variables for later ones.
  output = in_terminal("".join(f'{command}\necho "{END_MARK} $?"\n' for command, _ in steps))
  results = re.findall(rf"(.*?){END_MARK} (\d+)\n", output, re.S)
  assert len(results) == len(steps), f"not all commands have ended:\n{output}"
  for (command, wanted), (printed, code) in zip(steps, results, strict=True):
    compare(command, printed, wanted)
    assert code == "0", f"'{command}' exited with {code}"


@contextlib.contextmanager
def one_machine(command):
  environment = {**os.environ, "SHARDKV_DATA": os.path.abspath("data")}
  with subprocess.Popen(shlex.split(command), cwd=ROOT, env=environment, text=True,
                        stdout=subprocess.PIPE) as machine:
    try:
      assert machine.stdout.readline().startswith("ready")
      yield
    finally:
      machine.send_signal(signal.SIGINT)
  assert machine.returncode == 0


def follow_readme():
  os.environ["SHARDKV_CLUSTER_DIR"] = os.path.abspath("cluster")
  shell = Command("env", "-C", ROOT, "-u", "SHARDKV_BIN", "bash", "-c")
  first, tests = blocks("README.md", "")[0].splitlines()
  assert tests.split()[0] == "scripts/test.sh", "the second command is not the one that CI runs"
  alone, failover = blocks("README.md", "console")
  down, start = blocks("README.md", heading="One machine")[0].splitlines()
  shell(first)
  shell(down)
  with one_machine(start):
    follow_console(alone)
    code = blocks(CONNECTING, "python")[0]
    compare(code, run(sys.executable, "-c", code), promised(code, "#"))
  shell(first)
  follow_console(failover)


def restart_with_settings():
  """The cluster remembers its routing, and a node that starts later gets the settings of `up`."""
  control("down")
  control("up", "--detach", SHARDKV_MEMORY_MAX="333MiB")
  control("kill", "g1n2")
  control("start", "g1n2")
  assert '"value":"333MiB"' in run("curl", "-s", "http://127.0.0.1:7212/config")
  control("clean", "--help")
  control.wait_for(
    "the nodes run with routing proxy", "up", "--detach", "--routing", "redirect", succeeds=False)
  assert redis.wait_for("70\n30\n", 7312, "MGET", "alice", "bob") == "70\n30\n"


def follow_readme_and_restart():
  follow_readme()
  restart_with_settings()


def follow_redis_guide():
  """Uses the README's command for three machines."""
  password, hosts = "a password for clients", [f"10.0.0.{number}" for number in (1, 2, 3)]
  pathlib.Path("FILE").touch(0o600)
  pathlib.Path("FILE").write_text(password)
  words = blocks("README.md", "text", "Three machines")[0].split()[1:]
  client = Command("redis-cli", "-e", environment={"REDISCLI_AUTH": password})

  def start(host):
    return SERVER.start(*words, f"--data={host}", f"--listen={host}:7100",
                        "--redis-sentinel-offset=20000", log=f"{host}.log")

  for host in hosts:
    run("ip", "address", "add", host, "dev", "lo")
  machines = {host: start(host) for host in hosts}
  pathlib.Path("haproxy.cfg").write_text(blocks(CONNECTING, "haproxy")[0])
  Command("haproxy").start("-f", "haproxy.cfg", log="haproxy.log")
  client.wait_for("OK\n", "SET", "visits", 30)
  cli = CLIENT.plus("--password-file=FILE", "--endpoints", ",".join(f"{one}:7100" for one in hosts))
  code = blocks(CONNECTING, "python")[1]
  for host, port in zip(hosts, ("6379", "27311", "6379"), strict=True):
    cli.expect(0, "may be stopped", "machines", "check", host, "--wait")
    machines[host].kill()
    # Each connection goes to another machine. As the page says, a client may have to reconnect.
    for _ in range(6):
      assert client.wait_for("30\n", "GET", "visits").splitlines()[-1] == "30"
    printed = Command(sys.executable, "-c").wait_for("True", code.replace("6379", port))
    compare(code, printed, promised(code, "#"))
    machines[host].wait()
    machines[host] = start(host)


def follow_swift_guide():
  manifest, *examples = blocks("docs/guides/swift-client.md", "swift")
  # A repository of its own, which also has the changes that are not committed yet.
  Command("bash", "-euc")(f"""mkdir -p shardkv shop/Sources/shop; cd shardkv
    cp -r '{ROOT}'/{{Package.swift,Plugins,Sources,Tests}} .
    git init -b main; git add .; git -c user.name=a -c user.email=a@example.org commit -m Test""")
  clone, program = pathlib.Path("shardkv").absolute().as_uri(), "\n".join(examples)
  manifest = re.sub(r'url: "[^"]*"', f'url: "{clone}"', manifest)
  # Names that applications and their other packages have.
  for name in ("Metrics", "Services", "HTTP", "Storage", "Logging"):
    manifest += f"""
      package.targets[0].dependencies.append("{name}")
      package.targets.append(.target(name: "{name}"))"""
    program = f"import {name}\n{program}\nuse{name}()"
    os.mkdir(f"shop/Sources/{name}")
    pathlib.Path(f"shop/Sources/{name}/Use.swift").write_text(f"public func use{name}() {{}}")
  pathlib.Path("shop/Package.swift").write_text(manifest)
  pathlib.Path("shop/Sources/shop/main.swift").write_text(program)
  Command("nice", "swift", "build").expect(
    0, "", "--package-path", "shop", "--cache-path", "cache", "--product", "shop")
  compiled = {module.stem for module in pathlib.Path("shop/.build/debug/Modules").iterdir()}
  assert compiled & {"KVClient", "Raft", "KVRedisCommands"} == {"KVClient"}
  with one_machine(shlex.join([*SERVER.words, "start"])):
    compare("the example", run("shop/.build/debug/shop"), promised(program, "//"))


@pytest.mark.quiet
def test_the_readme():
  isolated(follow_readme_and_restart)


@pytest.mark.needs("haproxy")
def test_the_guide_for_redis_clients():
  isolated(follow_redis_guide)


@pytest.mark.slow
@pytest.mark.needs("swift")
def test_the_guide_for_swift_as_a_package_that_depends_on_this_one():
  isolated(follow_swift_guide)
