import KVEventLoop
import KVLua
import KVNode
import KVScripts
import KVWire

/// Runs scripts in a thread for each lane, so that the event loop continues. A thread starts with
/// its first script.
struct ScriptThread {
  /// Long patterns need a deep stack; the system allocates only what is used.
  private static let stackBytes = 64 << 20

  private let main = Mailbox<ScriptBatch>()
  private let slow = Mailbox<ScriptBatch>()
  private let results = Mailbox<NodeInput>()
  private let stops = (main: ScriptStop(), slow: ScriptStop())
  private let bytesMax: Int
  private let version: String
  private var hasBegun = (main: false, slow: false)
  /// The number of the latest batch in the lane for slow scripts.
  private var slowBatch: UInt64 = 0

  /// Wakes the loop when there are results.
  var wakeup: Wakeup { results.wakeup }

  /// - Parameters:
  ///   - memoryMax: the limit of the process; `nil`: there is none.
  ///   - version: the Redis version that scripts see.
  init(memoryMax: Int?, version: String) {
    bytesMax = ScriptBatch.scriptBytesMax(memoryMax: memoryMax ?? .max)
    self.version = version
  }

  /// Notices for the operator after a client has sent a script.
  var notices: [NodeStatus.Notice] {
    guard hasBegun.main, let problem = LuaEngine.problem else { return [] }
    let sentence = problem.prefix(1).uppercased() + problem.dropFirst()
    return [NodeStatus.Notice("scripts", "\(sentence).")]
  }

  func takeResults() -> [NodeInput] { results.takeAll() }

  mutating func order(_ orders: [ScriptOrder]) {
    for order in orders {
      switch order {
      case .stop(let batch): (batch == slowBatch ? stops.slow : stops.main).stop(batch)
      case .yield(let batch): (batch == slowBatch ? stops.slow : stops.main).askToYield(batch)
      case .run(let batch) where batch.isSlow:
        if !hasBegun.slow { begin(slow, stops.slow) }
        (hasBegun.slow, slowBatch) = (true, batch.number)
        slow.send(batch)
      case .run(let batch):
        if !hasBegun.main { begin(main, stops.main) }
        hasBegun.main = true
        main.send(batch)
      }
    }
  }

  private func begin(_ batches: Mailbox<ScriptBatch>, _ stop: ScriptStop) {
    let (results, bytesMax, version) = (results, bytesMax, version)
    startThread(stackBytes: Self.stackBytes) {
      let engine = LuaEngine(stop: stop, bytesMax: bytesMax, version: version)
      var missing = MissingEngine(reason: LuaEngine.problem ?? "")
      while true {
        batches.wakeup.wait()
        for batch in batches.takeAll() {
          if var engine {
            engine.begin(batch: batch.number, growthMax: batch.engineGrowthMax)
            let ran: ScriptResults = batch.run(&engine)
            results.send(.scripts(engine.lacksMemory ? ran.discarded(wanting: bytesMax) : ran))
          } else {
            results.send(.scripts(batch.run(&missing)))
          }
        }
      }
    }
  }
}
