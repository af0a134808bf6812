import KVEventLoop
import KVPorts
import KVProxy
import KVProxyOptions

/// All workers, as seen by the main thread.
struct Crew<Mode: ProxyMode> {
  typealias Settings = Mode.Worker.Settings

  private let boxes: [Mailbox<WorkerMail<Settings>>]
  let news: Mailbox<WorkerNews>
  private(set) var working: Int

  /// Starts the workers.
  /// - Parameters:
  ///   - names: the names of backends that have resolved.
  ///   - make: creates a worker's thread from its number and its mailbox.
  init(
    count: Int, _ news: Mailbox<WorkerNews>, _ names: [ResolvedName],
    _ make: (Int, Mailbox<WorkerMail<Settings>>) -> WorkerThread<Mode>
  ) {
    self.news = news
    working = count
    boxes = (0..<count).map { _ in Mailbox() }
    tell(names)
    for (number, box) in boxes.enumerated() { make(number, box).start() }
  }

  /// Sends an input to all workers but one.
  func tell(_ input: WorkerInput<Settings>, except author: Int? = nil) {
    for (number, box) in boxes.enumerated() where number != author { box.send(.input(input)) }
  }

  func tell(_ settings: Settings, _ process: ProcessSettings, least: LogEvent.Level) {
    for box in boxes {
      box.send(contentsOf: [.process(process, least: least), .input(.settings(settings))])
    }
  }

  func tell(_ contexts: ProxyContexts) {
    for box in boxes { box.send(.contexts(contexts)) }
  }

  func tell(_ names: [ResolvedName]) {
    if names.isEmpty { return }
    for box in boxes { box.send(.names(names)) }
  }

  mutating func ended() { working -= 1 }
}
