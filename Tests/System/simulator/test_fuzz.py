"""Random bytes for parsers. With --long the fuzzers are built with the address sanitizer, in
.build-asan, and an allocation of more than 1 MiB is a finding, too.

resp-fuzz gives a parser each input whole, in random pieces and byte by byte: as from an unknown
client, from a known one, and with very low limits. The results, errors and remaining bytes must be
equal.

For file-fuzz, one input of eight is a data folder with damaged, missing, moved and foreign files,
half of them with corrected checksums. Recovery must return only data that was written, the same
after its repairs, and what `journal inspect` finds. The other inputs are entries, chunks,
snapshots, messages of other nodes, and values of RDB files: whatever is accepted must be the same
after it was written and read again, and clients must be able to read and change it. One input of
eight is a master's answer to PSYNC: a live copy must find the same writes however it is divided.
Another is a request of etcd's API, as JSON or as Protocol Buffers, and another a connection of
gRPC, whose port must send only whole frames and keep nothing of it.
"""

import pytest

from processes import ROOT, Command

# Freed memory is kept for a while, to see its use; more of it would only be slow, and so would be a
# record of who allocated each byte. Swift keeps some values for ever, which is no leak.
SANITIZER = ("abort_on_error=1:detect_leaks=0:max_allocation_size_mb=1:quarantine_size_mb=16:"
             "malloc_context_size=1:detect_stack_use_after_return=0")


@pytest.mark.parametrize("fuzzer", ["resp-fuzz", "file-fuzz"])
@pytest.mark.slow
def test_no_input_is_mishandled(request, size, seed, fuzzer):
  if request.config.option.long:
    build = Command("swift", "build", "-c", "release", "--sanitize=address", "--product", fuzzer,
                    "--package-path", ROOT, "--scratch-path", f"{ROOT}/.build-asan")
    build.expect(0, "")
    programs = build("--show-bin-path").strip()
  else:
    programs = request.getfixturevalue("test_programs")
  print(Command(f"{programs}/{fuzzer}").expect(
    0, "", "run", "--inputs", size(50_000, 10_000_000), "--seed", seed, ASAN_OPTIONS=SANITIZER))
