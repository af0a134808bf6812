import KVKeyspace
import KVRESP
import KVRedisCommands

extension CommandFunction {
  static let streamDeletes = [
    CommandFunction("xdelex", "xackdel") { call in
      let acknowledges = call.description.name == "xackdel"
      let found = try call.collection(1, .stream).map { $0.group(Array(call[2])) }
      let deletion = try StreamDeletion(call, from: acknowledges ? 3 : 2)
      guard let group = found, !acknowledges || group != nil else {
        return .array(deletion.ids.map { _ in .integer(StreamDeletion.Outcome.missing.rawValue) })
      }
      let ids = try deletion.ids.map { try call.streamID($0) }
      let (outcomes, hasDeleted) = try call.change(1, .stream) { stream in
        let (before, groups) = (stream.count, deletion.groups(of: stream))
        let outcomes = ids.map {
          deletion.delete($0, from: &stream, groups, acknowledging: acknowledges ? group : nil)
        }
        return (outcomes, stream.count < before)
      }
      if hasDeleted { call.note(.stream, "xdel", 1) }
      return .array(outcomes.map { .integer($0.rawValue) })
    }
  ]
}

/// The arguments of XDELEX and XACKDEL.
private struct StreamDeletion {
  /// What happens to an entry for which consumer groups still wait.
  private enum Policy: String {
    /// It is deleted, and stays pending.
    case keepref
    /// It is deleted, also from the pending entries.
    case delref
    /// It stays until all groups have read and acknowledged it.
    case acked
  }

  enum Outcome: Int64 {
    case missing = -1
    case deleted = 1
    case stillNeeded = 2
  }

  private var policy: Policy?
  /// The positions of the IDs among the arguments.
  private(set) var ids = 0..<0

  init(_ call: CommandCall, from first: Int) throws(CommandError) {
    var place = first
    while place < call.count {
      if policy == nil, let named = Policy(rawValue: call.option(place)) {
        (policy, place) = (named, place + 1)
        continue
      }
      guard call.option(place) == "ids", place + 1 < call.count else { throw .syntax }
      guard let count = strictInteger(call[place + 1]), count > 0 else {
        throw CommandError("ERR Number of IDs must be a positive integer")
      }
      guard count <= call.count - place - 2 else {
        throw CommandError("ERR The `numids` parameter must match the number of arguments")
      }
      ids = place + 2..<place + 2 + Int(count)
      place = ids.upperBound
    }
  }

  /// The groups that the policy concerns.
  func groups(of stream: CollectionValue) -> [CollectionValue.Group] {
    policy ?? .keepref == .keepref ? [] : stream.groups
  }

  /// - Parameter own: the group of XACKDEL, for which the entry must be pending.
  func delete(
    _ id: StreamID, from stream: inout CollectionValue, _ groups: [CollectionValue.Group],
    acknowledging own: CollectionValue.Group?
  ) -> Outcome {
    if let own, !stream.removeDelivery(id, of: own) { return .missing }
    if policy == .delref {
      for group in groups { _ = stream.removeDelivery(id, of: group) }
    } else if groups.contains(where: { $0.last < id || stream.delivery(id, of: $0) != nil }) {
      return .stillNeeded
    }
    return stream.deleteEntry(id) || own != nil ? .deleted : .missing
  }
}
