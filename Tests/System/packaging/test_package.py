"""Unpacks the .deb, and uses what is in it where there is no Swift."""

import filecmp
import gzip
import itertools
import os
import pathlib
import re
import shutil
import signal
import socket
import time

import pytest

from processes import PATIENCE, ROOT, Command, run

# The first test may have to wait until the package is made.
pytestmark = [pytest.mark.slow, pytest.mark.xdist_group("package"), pytest.mark.needs("dpkg-deb")]

PROGRAMS = ("shardkv-server", "shardkv-cli", "shardkv-proxy")
EXAMPLES = "usr/share/doc/shardkv/examples"
dpkg_deb, bash = Command("dpkg-deb"), Command("bash", "-euc")


@pytest.fixture(scope="module")
def unpacked(package, tmp_path_factory):
  dpkg_deb("--extract", package, path := tmp_path_factory.mktemp("unpacked"))
  return path


@pytest.fixture(autouse=True)
def release(package, unpacked):
  """Links the package's files into the test's folder, and returns its version without the time."""
  run("cp", "--archive", "--link", f"{unpacked}/.", ".")
  return dpkg_deb("--field", package, "Version").partition("+")[0]


def test_checksums_and_dependencies(package):
  Command("md5sum").expect(0, "", "--check", given=dpkg_deb("--info", package, "md5sums"))
  assert "libc6 (>= " in dpkg_deb("--field", package, "Depends")


def test_newer_packages_have_greater_versions(package, release, folder):
  head, _, patch = release.rpartition(".")
  for less, greater in itertools.pairwise((
    "0.1.0", release, f"{release}+20200101.235959", f"{release}+20200102.000000",
    dpkg_deb("--field", package, "Version").strip(), f"{head}.{int(patch) + 1}",
  )):
    run("dpkg", "--compare-versions", less, "lt", greater)
  # The unpacked programs need not be linked again.
  Command(f"{ROOT}/scripts/package.sh")(
    "--release", "--output", folder, SOURCE_DATE_EPOCH="0", SHARDKV_BIN=f"{folder}/usr/bin")
  assert os.path.exists(f"shardkv_{release}_{run('dpkg', '--print-architecture').strip()}.deb")


def test_the_tarball_has_the_same_for_usr_local(package):
  run("tar", "-xzf", str(next(package.parent.glob("*.tar.gz"))), "--strip-components=1")
  assert filecmp.cmp("usr/bin/shardkv-server", "bin/shardkv-server", shallow=False)
  unit = pathlib.Path("lib/systemd/system/shardkv@.service").read_text()
  assert "\nExecStart=/usr/local/bin/shardkv-server " in unit


@pytest.mark.needs("unshare")
def test_the_programs_run_without_swift(release):
  """In a root folder with only the libraries that they name."""
  for library in set(re.findall(r"/\S*\.so\S*", bash("ldd usr/bin/*"))):
    os.makedirs(f".{os.path.dirname(library)}", exist_ok=True)
    shutil.copy(library, f".{library}")
  os.mkdir("proc")
  unshare = Command("env", "-i", "unshare", "--user", "--map-root-user", "--pid", "--fork")
  if unshare.attempt("true")[0] != 0:
    pytest.skip("needs user namespaces")
  server, cli, proxy = (
    unshare.plus("--root=.", "--mount-proc", f"/usr/bin/{name}") for name in PROGRAMS)
  for name, program in zip(PROGRAMS, (server, cli, proxy), strict=True):
    assert program("--version").split()[:2] == [name, release]
  if os.path.exists(f"{ROOT}/.git"):
    commit = run("git", "-C", ROOT, "describe", "--always", "--abbrev=12", "--exclude", "*")
    assert f"({commit.strip()}" in server("--version")
  assert "completion" in server("--help")
  assert "settings are valid" in server("run", "--config", f"/{EXAMPLES}/shardkv.toml", "--test")
  assert "settings are valid" in proxy(
    "run", "--config", f"/{EXAMPLES}/shardkv-proxy.toml", "--backends", "127.0.0.1:9001", "--test")


@pytest.mark.parametrize("program", ["server", "proxy"])
@pytest.mark.parametrize("kind", ["path", "abstract"])
def test_systemd_is_told_all_that_sd_notify_asks_for(ports, program, kind):
  address = os.path.abspath("notify") if kind == "path" else f"@shardkv-test-{os.getpid()}"
  command = Command(f"usr/bin/shardkv-{program}", environment={"NOTIFY_SOCKET": address})
  if program == "server":
    cluster, group, replica = command("id", 3).split()
    command("init", "--data", "n1", "--cluster-id", cluster, "--group", 0, "--group-id", group,
            "--replica-id", replica, "--members", f"{replica}=127.0.0.1:{next(ports)}")
    words = ["run", "--config", f"{EXAMPLES}/shardkv.toml", "--data", "n1"]
  else:
    words = ["http", "--listen", next(ports), "--admin-listen", "off", next(ports)]
  with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
    manager.bind("notify" if kind == "path" else address.replace("@", "\0"))
    manager.settimeout(PATIENCE)

    def told():
      return dict(line.split("=", 1) for line in manager.recv(4096).decode().splitlines())

    process = command.start(*words, log="program.log")
    assert (ready := told())["READY"] == "1" and ready["STATUS"]
    before = time.monotonic_ns() // 1_000
    process.send_signal(signal.SIGHUP)
    assert (reloading := told())["RELOADING"] == "1"
    # systemd takes a reload for the one that it ordered only if it began after the order.
    assert before <= int(reloading["MONOTONIC_USEC"]) <= time.monotonic_ns() // 1_000
    assert told()["READY"] == "1"
    process.terminate()
    assert told()["STOPPING"] == "1"
    assert process.wait(PATIENCE) == 0


@pytest.mark.needs("systemd-analyze")
@pytest.mark.parametrize("unit", ["shardkv.service", "shardkv@.service", "shardkv-proxy.service"])
def test_systemd_accepts_the_unit(folder, unit):
  text = pathlib.Path("usr/lib/systemd/system", unit).read_text()
  path = folder / unit.replace("@", "@n1")
  path.write_text(text.replace("\nExecStart=/usr", f"\nExecStart={folder}/usr"))
  assert Command("systemd-analyze").attempt("verify", "--man=no", path) == (0, "")


@pytest.mark.needs("groff")
def test_the_manuals_are_readable():
  for page in ("shardkv-cli.1", "shardkv-server.8", "shardkv.toml.5", "shardkv-proxy.8",
               "shardkv-proxy.toml.5"):
    text = gzip.decompress(pathlib.Path(f"usr/share/man/man{page[-1]}/{page}.gz").read_bytes())
    assert Command("groff").attempt("-man", "-ww", "-z", "-Tutf8", given=text.decode()) == (0, "")


@pytest.mark.parametrize("program", PROGRAMS)
def test_bash_completes(program):
  # What the second operand of a command can be is in no other list.
  assert bash(f"""set +e; source usr/share/bash-completion/completions/{program}
    COMP_WORDS=({program} completion f) COMP_CWORD=2
    _{program.replace('-', '_')}
    echo "${{COMPREPLY[*]}}" """) == "fish\n"


@pytest.mark.needs("zsh", "fish")
@pytest.mark.parametrize("program", PROGRAMS)
def test_zsh_and_fish_accept_their_completions(program):
  for shell, path in (("zsh", f"zsh/vendor-completions/_{program}"),
                      ("fish", f"fish/vendor_completions.d/{program}.fish")):
    assert Command(shell).attempt("-n", f"usr/share/{path}") == (0, "")
