import Glibc
import KVBasics
import KVClerk
import KVClusterView
import KVShardMap

extension App {
  /// Waits until all moves are done and the given groups have no data. Throws if there is no
  /// progress within the timeout.
  func wait(empty: [GroupID]) throws(Failure) {
    var deadline = clients.now.monotonic + timeout
    var progress = WaitProgress()
    var line = ProgressLine(isReported: true)
    defer { line.clear() }
    clients.catchSignals([SIGINT, SIGTERM])
    while true {
      var state: String
      do throws(Failure) {
        let view = try clusterView(needsConfiguration: true)
        guard let unsettled = view.unsettled(empty: empty) else { return }
        if progress.advances(view, unsettled) { deadline = clients.now.monotonic + timeout }
        state = unsettled.text
      } catch {
        // Its message would say that nothing was applied.
        guard error.code == .unavailable else { throw error }
        state = "the controllers do not answer"
      }
      line.show(clients.now.monotonic) { "Waiting: \(state)" }
      if !clients.takeSignals().isEmpty {
        throw Failure(
          .interrupted,
          "the change is made, and its moves continue; 'shardkv-cli status' shows their progress.")
      }
      guard clients.pause(milliseconds: 100, before: deadline) else {
        throw Failure(
          .unavailable,
          "the change is made, but moves are not finished: \(state)\n"
            + "They continue without this command; 'shardkv-cli status' shows their progress.")
      }
    }
  }
}
