import Glibc

/// Opens `/dev/null` as standard input, output and error if the process was started without them.
/// Otherwise the next file or socket would get one of their numbers, and messages would be written
/// into it. Call this before anything else is opened.
package func openStandardStreams() {
  for descriptor in STDIN_FILENO...STDERR_FILENO where fcntl(descriptor, F_GETFD) < 0 {
    // The system uses the lowest free number, which is this one.
    _ = open("/dev/null", O_RDWR)
  }
}
