"""`cluster.sh up --quick` chooses the build, and later commands stay with it. A stand-in for
build.sh copies the programs under test, since two real builds would take minutes."""

import os
import pathlib
import shutil

from processes import BIN, ROOT, Command

BUILD = f"""#!/bin/bash
folder=$(dirname "$0")/../.build/$([[ $1 == --quick ]] && echo debug || echo release)
mkdir -p "$folder" && cp {BIN}/shardkv-{{server,cli}} "$folder"
"""


def test_commands_use_the_programs_of_the_last_up(folder, ports):
  for name in ("scripts", "Sources"):
    os.mkdir(name)
  pathlib.Path("Package.swift").touch()
  shutil.copy(f"{ROOT}/scripts/cluster.sh", "scripts")
  pathlib.Path("scripts/build.sh").write_text(BUILD)
  os.chmod("scripts/build.sh", 0o755)
  script = folder / "scripts/cluster.sh"
  Command(script).expect(64, "SHARDKV_BIN names others", "up", "--quick")

  control = Command("env", "-u", "SHARDKV_BIN", f"SHARDKV_PORT_BASE={ports.block()}", script)
  assert "Building" not in control.expect(64, "unknown option", "up", "--quik")
  assert "Building" not in control.expect(0, "--quick", "up", "--help")
  control("up", "--quick", "--detach", "--controllers", 1, "--groups", 1, "--replicas", 1)
  control.expect(64, "--dry-run", "add-group", "--dryrun")
  control.expect(64, "stops all nodes", "down", "g1n1")
  control("cli", "put", "greeting", "hello")
  control("restart", "g1n1")
  control("down")
  assert not os.path.exists(".build/release")

  shutil.rmtree(".build/debug")
  control("up", "--detach")
  control.expect(0, "hello", "cli", "get", "greeting")
  assert os.listdir(".build") == ["release"]
