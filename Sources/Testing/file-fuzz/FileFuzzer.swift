import KVFuzzing

/// The inputs of `file-fuzz`: of eight, one is a data folder, one is what a Redis master sends to a
/// live copy, one is a request of etcd's API, one is a connection of gRPC, and the others are
/// states.
struct FileFuzzer: InputPlayer {
  static var program: StaticString { "file-fuzz" }
  static var summary: String {
    "gives damaged files to the code that reads data folders and states"
  }

  let seed: UInt64
  private var folders: FolderFuzzer
  private var states: StateFuzzer
  private var streams: SyncFuzzer
  private var messages: EtcdFuzzer
  private var connections: GRPCFuzzer

  init(seed: UInt64) {
    self.seed = seed
    folders = FolderFuzzer(seed: seed)
    states = StateFuzzer(seed: seed)
    streams = SyncFuzzer(seed: seed)
    messages = EtcdFuzzer(seed: seed)
    connections = GRPCFuzzer(seed: seed)
  }

  mutating func play(_ number: Int) throws(Finding) {
    switch number % 8 {
    case 0: try folders.play(number)
    case 2: try messages.play(number)
    case 4: try streams.play(number)
    case 6: try connections.play(number)
    default: try states.play(number)
    }
  }

  func text(of number: Int) -> String {
    switch number % 8 {
    case 0: folders.text(of: number)
    case 2: messages.text(of: number)
    case 4: streams.text(of: number)
    case 6: connections.text(of: number)
    default: states.text(of: number)
    }
  }

  var ends: [(name: String, count: Int)] {
    folders.ends + states.ends + streams.ends + messages.ends + connections.ends
  }
  var remarks: [String] { folders.remarks + states.remarks }
}
