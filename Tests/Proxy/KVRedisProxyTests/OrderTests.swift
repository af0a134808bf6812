import KVLinks
import Testing

@testable import KVRedisProxy

/// Commands of one client for one slot are carried out in its order, while slots move, nodes refuse
/// everything for a while, and connections break.
struct OrderTests {
  /// Clients with pipelines, and what was answered.
  private struct Clients {
    var connections: [ConnectionID] = []
    var sent = 0
    var answers = 0
    var unknown = 0

    mutating func send(_ model: inout ModelCluster, severalKeys: Bool) {
      let client = model.random.next(in: 0..<connections.count)
      var bytes: [UInt8] = []
      for _ in 0..<1 + model.random.next(in: 0..<6) {
        sent += 1
        let tag = model.random.next(in: 0..<3) > 0 ? "a" : "b"
        let keys = [1, 2].map { "{\(tag)}\($0)" }
        let value = "\(client):\(sent)"
        let isLong = severalKeys && model.random.next(in: 0..<4) == 0
        bytes += ProxyHarness.request(
          isLong
            ? "MSET \(keys[0]) \(value) \(keys[1]) \(value)"
            : "SET \(keys[model.random.next(in: 0..<2)]) \(value)")
      }
      model.proxy.turn(.received(connections[client], bytes))
    }

    mutating func read(_ model: inout ModelCluster) {
      for connection in connections {
        let lines = model.proxy.text(sent: connection).split(separator: ";")
        answers += lines.count { $0.hasPrefix("+") || $0.hasPrefix("-") }
        unknown += lines.count { $0.hasPrefix("-ERR outcome unknown") }
        #expect(!lines.contains { $0.hasPrefix("-") && !$0.hasPrefix("-ERR outcome unknown") })
      }
    }
  }

  /// - Parameter isSudden: nodes change while answers are under way, too.
  private func play(_ model: inout ModelCluster, isSudden: Bool) {
    var clients = Clients(connections: [model.proxy.connect(), model.proxy.connect()])
    for _ in 0..<400 {
      switch model.random.next(in: 0..<20) {
      case 0...5: clients.send(&model, severalKeys: isSudden)
      case 6...10: model.work()
      case 11...14: model.deliver()
      case 15: model.move("a")
      case 16: model.move("b")
      case 17:
        if !isSudden {
          model.work(all: true)
          model.deliver(all: true)
          // Sometimes all has been well for so long that nothing is expected.
          if model.areDown.isEmpty, clients.answers == clients.sent {
            model.proxy.pass(milliseconds: 6_000)
          }
        }
        let node = model.random.next(in: 0..<3)
        if model.areDown.remove(node) == nil { model.areDown.insert(node) }
      case 18 where isSudden: model.breakOne()
      default: model.proxy.pass(milliseconds: UInt64(model.random.next(in: 1..<80)))
      }
      clients.read(&model)
    }
    model.areDown = []
    for tag in ["a", "b"] {
      while model.slots[tag]?.target != nil { model.move(tag) }
    }
    for _ in 0..<2_000 where clients.answers < clients.sent {
      model.work(all: true)
      model.deliver(all: true)
      model.proxy.pass(milliseconds: 10)
      clients.read(&model)
    }
    #expect(clients.answers == clients.sent)
    #expect(isSudden || clients.unknown == 0)
  }

  private func overtaking(_ writes: [ModelCluster.Write]) -> [ModelCluster.Write] {
    zip(writes, writes.dropFirst()).filter { $0.number > $1.number }.map(\.1)
  }

  @Test(arguments: 1...20)
  func strictOrderHoldsForASlot(seed: UInt64) {
    var model = ModelCluster(seed: seed, isStrict: true)
    play(&model, isSudden: true)
    for tag in ["a", "b"] {
      for client in 0..<2 {
        let writes = (model.writes[tag] ?? []).filter { $0.client == client }
        #expect(writes.count > 5)
        #expect(overtaking(writes).isEmpty)
      }
    }
  }

  @Test(arguments: 1...20)
  func theOrderAlwaysHoldsForAKey(seed: UInt64) {
    var model = ModelCluster(seed: seed, isStrict: false)
    play(&model, isSudden: false)
    for (tag, key) in [("a", "{a}1"), ("a", "{a}2"), ("b", "{b}1")] {
      for client in 0..<2 {
        let writes = (model.writes[tag] ?? []).filter { $0.client == client && $0.keys == [key] }
        #expect(overtaking(writes).isEmpty)
      }
    }
  }
}
