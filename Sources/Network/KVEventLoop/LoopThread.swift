import Glibc

/// Runs `body` in a new thread, which ends with it. Loops are created, used and freed in there.
/// Ends the process if the system cannot start a thread.
/// - Parameter stackBytes: the size of its stack; `nil`: the system's usual one.
package func startThread(stackBytes: Int? = nil, _ body: @escaping @Sendable () -> Void) {
  if !tryStartingThread(stackBytes: stackBytes, body) {
    fatalError("pthread_create: \(systemError())")
  }
}

/// Runs `body` in a new thread for work that is not essential; `false`, with `errno`, if the system
/// cannot start one.
func tryStartingThread(
  stackBytes: Int? = nil, _ body: @escaping @Sendable () -> Void
) -> Bool {
  let box = Unmanaged.passRetained(ThreadBody(body))
  var attributes = pthread_attr_t()
  pthread_attr_init(&attributes)
  pthread_attr_setdetachstate(&attributes, Int32(PTHREAD_CREATE_DETACHED))
  if let stackBytes { pthread_attr_setstacksize(&attributes, stackBytes) }
  var thread = pthread_t()
  let status = pthread_create(
    &thread, &attributes,
    { pointer in
      if let pointer { Unmanaged<ThreadBody>.fromOpaque(pointer).takeRetainedValue().run() }
      return nil
    }, box.toOpaque())
  pthread_attr_destroy(&attributes)
  if status != 0 {
    box.release()
    errno = status
  }
  return status == 0
}

private final class ThreadBody: Sendable {
  let run: @Sendable () -> Void
  init(_ run: @escaping @Sendable () -> Void) { self.run = run }
}
