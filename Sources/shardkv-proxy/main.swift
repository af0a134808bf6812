import Glibc
import KVBasics
import KVDaemon
import KVEventLoop

/// The output of `--version`.
let version = "shardkv-proxy \(programVersion)"

openStandardStreams()
keepExitCodesOfChildren()
keepFreedMemory()
// A write must fail like any other, and not end the proxy, when nobody reads the log any more or a
// file has reached its size limit.
signal(SIGPIPE, SIG_IGN)
signal(SIGXFSZ, SIG_IGN)
exit(
  options.execute(givenArguments(of: "shardkv-proxy"), version: version, execute).rawValue)
