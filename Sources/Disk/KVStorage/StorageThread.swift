import Glibc
import KVBasics
import KVEventLoop
import KVJournal

/// Threads for slow work of the event loop. Each has its own descriptors. Orders arrive in a
/// ``Mailbox``; results leave through a closure that may be called in any thread.
///
/// A thread ends at the first error and passes it to `failed`. It neither executes nor confirms any
/// later orders.
package enum StorageThread {
  /// Executes batches in order and reports the number of each when it is complete.
  package static func startJournal(
    _ path: String, batches: Mailbox<FileBatch>, done: @escaping @Sendable (UInt64) -> Void,
    failed: @escaping @Sendable (StorageError) -> Void
  ) {
    startThread {
      do throws(StorageError) {
        let folder = try Folder(besides: path)
        while true {
          batches.wakeup.wait()
          for batch in batches.takeAll() {
            try perform(batch, in: folder)
            done(batch.number)
          }
        }
      } catch {
        failed(error)
      }
    }
  }

  private static func perform(_ batch: FileBatch, in folder: Folder) throws(StorageError) {
    var batch = batch
    var position = 0
    while position < batch.effects.count {
      do throws(StorageError) {
        try folder.perform(batch.effects[position])
        position += 1
      } catch {
        guard error.isForLackOfRoom, let rest = batch.rest(withoutRoomAt: position) else {
          throw error
        }
        (batch, position) = (rest, 0)
        usleep(UInt32(FileBatch.pauseNanoseconds / 1_000))
      }
    }
  }

  /// Executes the decisions of a ``BackgroundWorker`` at low priority, because no request waits for
  /// them.
  package static func startBackground(
    _ path: String, orders: Mailbox<BackgroundOrder>, worker: BackgroundWorker = BackgroundWorker(),
    done: @escaping @Sendable (BackgroundResult) -> Void,
    failed: @escaping @Sendable (StorageError) -> Void
  ) {
    startThread {
      // On Linux this sets the priority of the thread, not of the process (setpriority(2), "C
      // library/kernel differences").
      setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, backgroundNice)
      do throws(StorageError) {
        var host = BackgroundHost(folder: try Folder(besides: path), worker: worker)
        while true {
          try host.step(orders)
          for result in host.worker.takeResults() { done(result) }
        }
      } catch {
        failed(error)
      }
    }
  }
}

/// The nice value.
private let backgroundNice: Int32 = 10

private struct BackgroundHost {
  let folder: Folder
  var worker: BackgroundWorker

  mutating func step(_ orders: Mailbox<BackgroundOrder>) throws(StorageError) {
    worker.take(orders.takeAll(), now: Loop.now().monotonic)
    switch worker.next(now: Loop.now().monotonic) {
    case .perform(let effect):
      let outcome = try perform(effect)
      worker.performed(outcome, now: Loop.now().monotonic)
    case .read(let read):
      worker.wasRead(try folder.readOnce(read) ?? [], now: Loop.now().monotonic)
    case .readBack(let read):
      worker.wasReadBack(try folder.readBack(read), now: Loop.now().monotonic)
    case .hash: worker.hashed(now: Loop.now().monotonic)
    case .wait(let time): orders.wakeup.wait(until: time)
    case .idle: orders.wakeup.wait()
    }
  }

  private func perform(_ effect: FileEffect) throws(StorageError) -> FileOutcome {
    do throws(StorageError) {
      try folder.perform(effect)
      return .done
    } catch {
      // Somebody else has deleted a file that was no longer needed.
      if case .remove = effect, error.code == ENOENT { return .done }
      guard error.isForLackOfRoom else { throw error }
      return .noRoom
    }
  }
}
