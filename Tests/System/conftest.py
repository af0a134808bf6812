"""Options, markers and fixtures of all tests. docs/internals/testing.md explains their use."""

import contextlib
import ctypes
import os
import re
import resource
import shutil
import signal
import subprocess
import sys

import pytest

pytest.register_assert_rewrite("bench", "by_hand", "dashboard", "redis_clients", "stage")

import conda  # noqa: E402
from ports import Ports  # noqa: E402
from processes import BIN, ROOT, kill_all_in, run  # noqa: E402
from redis_servers import Server, make_cluster  # noqa: E402

pytest_plugins = [
  "artifacts", "hosts", "machines", "redis_backends", "released", "setups", "shapes", "tls"]

LOG_LINES = 10
# Time limits of the short forms, with room for a machine that is three times slower. They are above
# PATIENCE, so that a wait that fails can say what it has waited for.
SECONDS, SLOW_SECONDS = 180, 500
HAS_FAILED = pytest.StashKey[bool]()
# The user's own settings must not reach the programs.
KEPT_VARIABLES = ("SHARDKV_BIN", "SHARDKV_RELEASED")


def pytest_addoption(parser):
  group = parser.getgroup("shardkv")
  group.addoption("--long", action="store_true", help="run the long form of each test")
  group.addoption("--seed", type=int, default=1, help="for all that is random (default 1)")
  group.addoption("--no-skips", action="store_true", help="exit with 69 if a test is skipped")
  group.addoption("--build-tests", action="store_true",
                  help="build the Swift tests if one is needed; the default without SHARDKV_BIN")


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config):
  for name in [name for name in os.environ if name.startswith("SHARDKV_")]:
    if name not in KEPT_VARIABLES:
      del os.environ[name]
  os.environ["SHARDKV_BIN"] = BIN
  # For the programs that tests start: our Python and its modules, and Debian's servers.
  os.environ["PYTHONPATH"] = ":".join(map(str, config.getini("pythonpath")))
  os.environ["PATH"] = f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}:/usr/sbin"
  # Kubernetes, etcd and Prometheus then spend less time on collecting garbage.
  os.environ["GOGC"] = "400"
  files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
  resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
  # As after Ctrl-C, the fixtures clean up.
  for number in (signal.SIGTERM, signal.SIGHUP):
    signal.signal(number, signal.default_int_handler)
  if hasattr(config, "workerinput"):
    # Linux divides processor time among sessions, and each server has its own. In one session, all
    # workers together would get as much as a single server: see "autogroup" in sched(7).
    os.setsid()


def is_installed(name):
  if ".so" not in name:
    return shutil.which(name) is not None
  with contextlib.suppress(OSError):
    return bool(ctypes.CDLL(name))
  return False


def need(*programs):
  if missing := [name for name in programs if not is_installed(name)]:
    pytest.skip(f"needs {', '.join(missing)}; see Tests/System/debian-packages.txt")


def pytest_runtest_setup(item):
  if item.get_closest_marker("root") and os.geteuid() != 0:
    pytest.skip("needs root")
  need(*(name for marker in item.iter_markers("needs") for name in marker.args))


def pytest_collection_modifyitems(config, items):
  """Sets time limits. Workers begin with the slow tests, so that none is left for the end."""
  if not config.option.long and config.option.timeout is None:
    for item in items:
      slow = item.get_closest_marker("slow")
      seconds = slow.kwargs.get("seconds", SLOW_SECONDS) if slow else SECONDS
      item.add_marker(pytest.mark.timeout(seconds))
  if hasattr(config, "workerinput"):
    items.sort(key=lambda item: item.get_closest_marker("slow") is None)


def pytest_sessionfinish(session):
  reporter = session.config.pluginmanager.get_plugin("terminalreporter")
  if session.config.option.no_skips and session.exitstatus == 0 and reporter.stats.get("skipped"):
    session.exitstatus = os.EX_UNAVAILABLE


def ends_of_logs(folder):
  ways = ("*.log", "*/log", "*/*/log", "*.logs/*.log")
  for log in sorted(log for way in ways for log in folder.glob(way)):
    lines = [line[:240] for line in log.read_text(errors="replace").splitlines()
             if not re.search(" (settings|by default): ", line)]
    yield f"end of {log}", "\n".join(lines[-LOG_LINES:])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
  """Adds the ends of the logs to the report of a failed test, and deletes the folders of others."""
  if call.when == "setup":
    fixtures = item.funcargs or {}
    item.folders = [getattr(fixtures.get("shape"), "folder", None), fixtures.get("folder")]
  report = yield
  if report.failed:
    item.stash[HAS_FAILED] = True
    report.sections += [end for one in item.folders if one for end in ends_of_logs(one)]
  keeps = HAS_FAILED in item.stash or item.config.getini("tmp_path_retention_policy") == "all"
  if call.when == "teardown" and item.folders[-1] and not keeps:
    shutil.rmtree(item.folders[-1], ignore_errors=True)
  return report


@pytest.fixture(scope="session", autouse=True)
def reaper(tmp_path_factory):
  """Cleans up if pytest is killed before its fixtures can."""
  return subprocess.Popen(
    [sys.executable, "-m", "reaper", str(os.getpid()), tmp_path_factory.getbasetemp()], cwd="/",
    stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
    start_new_session=True)


@pytest.fixture
def size(request):
  """size(SHORT, LONG) is the second with --long, and otherwise the first."""
  return lambda short, long: long if request.config.option.long else short


@pytest.fixture
def seed(request):
  """The value of --seed."""
  return request.config.option.seed


@pytest.fixture
def ports():
  """`next(ports)` is a free port, and `ports.block()` the first of 400."""
  with Ports() as free:
    yield free


@pytest.fixture(autouse=True)
def folder(request, tmp_path_factory, monkeypatch, ports):
  """The test's working folder, which stays if the test fails. Processes that still run there at the
  end are killed, before their ports are free again."""
  path = tmp_path_factory.mktemp(re.sub(r"\W", "_", request.node.name)[:40])
  monkeypatch.chdir(path)
  yield path
  kill_all_in(path)


@pytest.fixture
def start_store(folder, ports, store_kind):
  """Starts a cluster of the test's own; the arguments are those of `Store.start`. The test fails if
  one of its nodes crashes."""
  stores = []

  def start(**shape):
    stores.append(store_kind.at(folder / f"cluster{len(stores) + 1}", ports.block()))
    return stores[-1].start(**shape)

  yield start
  assert not [line for store in stores for line in store.crashes()]


@pytest.fixture
def start_redis(folder, ports):
  """Starts a redis-server with these options; with `cluster=True` it is a whole Redis Cluster.
  By default it has the version that nodes report."""
  need("redis-server", "redis-cli")

  def start(*options, cluster=False, package=conda.REDIS_7, **variables):
    server = Server(folder, next(ports), "--proto-max-bulk-len", "16mb", *options,
                    cluster_port=next(ports) if cluster else None,
                    program=conda.server(package), **variables)
    if cluster:
      make_cluster([server])
    return server

  return start


@pytest.fixture(scope="session")
def test_programs(pytestconfig):
  """The folder with the Swift tests and the fuzzers, which only few tests need to have built."""
  if pytestconfig.option.build_tests:
    run(f"{ROOT}/scripts/build.sh", "--tests")
  return BIN
