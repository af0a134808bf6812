import CKVLinux
import Glibc
import KVBasics
import Synchronization

/// Wakes a ``Loop`` from any thread, by an eventfd.
package final class Wakeup: Sendable {
  let descriptor: Int32

  /// Ends the process if the system has no descriptor left, because nothing can work then.
  package init() {
    descriptor = eventfd(0, Int32(EFD_CLOEXEC) | Int32(EFD_NONBLOCK))
    if descriptor < 0 { fatalError("eventfd: \(systemError())") }
  }

  deinit { close(descriptor) }

  /// Makes the loop's present or next wait return at once.
  package func signal() {
    // This only fails if the counter is full, and then the loop is awake anyway.
    _ = eventfd_write(descriptor, 1)
  }

  /// Forgets the signals so far.
  func drain() {
    var count: eventfd_t = 0
    _ = eventfd_read(descriptor, &count)
  }

  /// Blocks the calling thread, which has no loop, until a signal arrives or the deadline has
  /// passed (nanoseconds of the monotonic clock in ``Loop/now()``; `nil`: forever).
  package func wait(until deadline: UInt64? = nil) {
    while true {
      var milliseconds: Int32 = -1
      if let deadline {
        let now = Loop.now().monotonic
        if deadline > now {
          milliseconds = Int32(clamping: (deadline - now - 1) / nanosecondsPerMillisecond + 1)
        } else {
          milliseconds = 0
        }
      }
      var event = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
      let count = poll(&event, 1, milliseconds)
      if count > 0 { return drain() }
      if count == 0, milliseconds >= 0 { return }
      if count < 0, errno != EINTR { fatalError("poll: \(systemError())") }
    }
  }
}

/// Passes values to another thread, which takes all waiting ones at once.
///
/// The eventfd is only written when the empty mailbox gets a value, so a batch costs one wake-up.
package final class Mailbox<Element: Sendable>: Sendable {
  /// The loop that empties the mailbox must watch this.
  package let wakeup: Wakeup
  private let elements = Mutex<[Element]>([])

  package init(wakeup: Wakeup = Wakeup()) { self.wakeup = wakeup }

  package func send(_ element: Element) {
    let wasEmpty = elements.withLock { elements in
      defer { elements.append(element) }
      return elements.isEmpty
    }
    if wasEmpty { wakeup.signal() }
  }

  /// Sends several values with one wake-up.
  package func send(contentsOf batch: [Element]) {
    if batch.isEmpty { return }
    let wasEmpty = elements.withLock { elements in
      defer { elements.append(contentsOf: batch) }
      return elements.isEmpty
    }
    if wasEmpty { wakeup.signal() }
  }

  /// Returns all waiting values in order. Call this after the wait that the wake-up has ended,
  /// never before it, because the wait forgets signals.
  package func takeAll() -> [Element] {
    elements.withLock { elements in
      let all = elements
      elements = []
      return all
    }
  }
}
