import KVClient
import Synchronization

/// Acquires and holds a lock in the background. Each change of its state wakes the thread that
/// waits for ``AwaitedSignals``.
final class LockHolder: Sendable {
  struct State: Sendable {
    /// `nil`: it was never acquired.
    var lock: KVLock?
    /// Whether the lock may be gone, although ``release()`` was not called.
    var isLost: Bool = false
    /// `nil`: the lock is not given back yet.
    var end: Result<Void, any Error>?
    fileprivate var task: Task<Void, Never>?
  }

  private let shared: Mutex<State> = Mutex(State())
  private let released: AsyncStream<Void>.Continuation

  var state: State { shared.withLock { $0 } }

  init(
    _ name: String, in namespace: KVNamespace, as holder: String, life: Duration,
    waiting patience: Duration?
  ) {
    let release: AsyncStream<Void>
    (release, released) = AsyncStream.makeStream()
    let task: Task<Void, Never> = Task {
      do {
        try await namespace.withLock(name, as: holder, life: life, waiting: patience) { lock in
          self.change { $0.lock = lock }
          await withTaskCancellationHandler {
            // The lease is revoked after this, so it must not end with the cancellation.
            await Task { for await _ in release {} }.value
          } onCancel: {
            self.change { $0.isLost = true }
          }
        }
        change { $0.end = .success(()) }
      } catch {
        change { $0.end = .failure(error) }
      }
    }
    shared.withLock { $0.task = task }
  }

  private func change(_ body: (inout State) -> Void) {
    shared.withLock { body(&$0) }
    AwaitedSignals.wake()
  }

  /// Gives the lock back, or stops waiting for it. ``State/end`` follows.
  func release() {
    released.finish()
    if case let state = state, state.lock == nil { state.task?.cancel() }
  }
}
