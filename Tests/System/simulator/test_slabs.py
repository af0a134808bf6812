"""The C code that holds the keys runs under the address and thread sanitizers."""

import pathlib

import pytest

from processes import ROOT, Command

TARGETS = [pathlib.Path(ROOT, "Sources", name)
           for name in ("Base/CKVSharedBlock", "Disk/CKVLargeBlocks")]


@pytest.mark.needs("clang", "swiftc")
@pytest.mark.parametrize("sanitizer", ["address", "thread"])
def test_threads_share_slabs(folder, sanitizer):
  sources = [pathlib.Path(__file__).with_name("slab_threads.c"),
             *(source for target in TARGETS for source in target.glob("*.c"))]
  Command("clang", "-c", "-O1", "-g", f"-fsanitize={sanitizer}")(
    *(f"-I{target}/include" for target in TARGETS), *sources)
  # The toolchain's thread sanitizer needs libraries that only its Swift compiler adds.
  Command("swiftc", f"-sanitize={sanitizer}", "-ldispatch", "-lBlocksRuntime", "-o", "threads")(
    *folder.glob("*.o"))
  program = Command(folder / "threads")
  assert program.attempt() == (0, "")
  if sanitizer == "address":
    program.expect(1, "use-after-poison", "too late")
