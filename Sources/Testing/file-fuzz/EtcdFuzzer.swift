import KVBasics
import KVEtcdMessages
import KVEtcdPort
import KVFuzzing
import KVShardCommands

/// Gives damaged requests of etcd's API, as JSON and as Protocol Buffers, to their readers.
/// Whatever they accept must be the same after it was written in both forms and read again.
struct EtcdFuzzer {
  private let seed: UInt64
  private var (read, refused): (Int, Int) = (0, 0)

  init(seed: UInt64) { self.seed = seed }

  var ends: [(name: String, count: Int)] {
    [("messages read", read), ("messages refused", refused)]
  }

  func text(of number: Int) -> String {
    let (type, bytes, _): (any ProtobufMessage.Type, [UInt8], Bool) = input(number)
    return "\(type) \(String(decoding: bytes, as: UTF8.self).debugDescription)"
  }

  mutating func play(_ number: Int) throws(Finding) {
    let (type, bytes, isJSON): (any ProtobufMessage.Type, [UInt8], Bool) = input(number)
    guard let given = isJSON ? (try? JSONRequests.messages(type, in: bytes))?.first : bytes,
      let message = try? type.init(protobuf: given)
    else {
      refused += 1
      return
    }
    read += 1
    var text: [UInt8] = []
    try? JSONResponses.append(message.protobuf, of: type, to: &text)
    let again: [UInt8]? = (try? JSONRequests.messages(type, in: text))?.first
    // JSON cannot have a text that is not UTF-8.
    guard type == AuthenticateRequest.self || again == message.protobuf else {
      throw Finding(description: "it changes in \(String(decoding: text, as: UTF8.self))")
    }
  }

  private func input(_ number: Int) -> (any ProtobufMessage.Type, [UInt8], isJSON: Bool) {
    var random: SeededGenerator = SeededGenerator(seed: seed &+ UInt64(number) << 20)
    let method: EtcdMethod = random.chance(0.5) ? .txn : random.element(of: EtcdMethod.allCases)
    let (type, isJSON): (any ProtobufMessage.Type, Bool) = (
      method.signature.request, random.chance(0.5)
    )
    var bytes: [UInt8] = Self.message(type, &random)
    if isJSON {
      var text: [UInt8] = []
      try? JSONResponses.append(bytes, of: type, to: &text)
      bytes = text
    }
    for _ in 0..<random.next(in: 0...2) { Damage.change(&bytes, with: [], &random) }
    return (type, bytes, isJSON)
  }

  /// A message with random fields, whose keys and numbers often meet those of others.
  private static func message(
    _ type: any ProtobufMessage.Type, _ random: inout SeededGenerator, depth: Int = 0
  )
    -> [UInt8]
  {
    var writer: ProtobufWriter = ProtobufWriter()
    let schema: [FieldDescription] = type.schema
    let only: Int? = type == RequestOp.self ? random.element(of: schema).number : nil
    for field in schema
    where only.map({ $0 == field.number }) ?? (field.name == "key" || random.chance(0.3)) {
      for _ in 0..<(field.isRepeated ? random.next(in: 1...2) : 1) {
        switch field.kind {
        case .signed, .unsigned:
          writer.varint(field.number, random.element(of: [1, 2, 3, 1 << 63 - 1, 1 << 63, .max]))
        case .flag: writer.varint(field.number, 1)
        case .choice(let names): writer.varint(field.number, UInt64(random.next(in: names.indices)))
        case .bytes, .text:
          writer.delimited(field.number, random.element(of: [[0], [0x61], [0x61, 0], [0x62]]))
        case .message(let inner):
          if depth < 5 { writer.delimited(field.number, message(inner, &random, depth: depth + 1)) }
        }
      }
    }
    return writer.bytes
  }

  /// An entry with random operations.
  static func entry(seed: UInt64) -> [UInt8] {
    var random: SeededGenerator = SeededGenerator(seed: seed)
    let (lease, revision): (Int64, Int64) = (
      Int64(random.next(in: 1...3)), Int64(random.next(in: 0...9))
    )
    var operations: [NamespaceOperation] = [
      .grant(lease, seconds: 5), .renew(lease), .revoke(lease), .compact(revision: revision),
      .leases, .locks, .held([0x61], created: revision),
      .age(lease, renewal: UInt64(revision), milliseconds: revision),
    ].filter { _ in random.chance(0.2) }
    var history: HistoryRequest = HistoryRequest()
    (history.rangeEnd, history.start, history.wantsPrevious) = ([0], revision, true)
    for _ in 0..<4 {
      guard let keys = try? RequestOp(validating: message(RequestOp.self, &random)) else {
        continue
      }
      operations.append(.keys(keys))
    }
    let request: NamespaceRequest = NamespaceRequest(.standard, operations + [.changes(history)])
    return ShardCommand.encode(.namespace(request, historyMax: 600), rules: .newest)
  }
}
