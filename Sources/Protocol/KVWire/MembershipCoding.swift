import KVBasics
import KVJSON
import KVShardMap

/// A command for a group's leader about the group's replicas.
package enum MembershipCommand: Hashable, Sendable {
  /// Adds a new replica with this address as a learner.
  case add(ReplicaAddress)
  /// Makes a learner that has caught up a voter.
  case promote(ReplicaID)
  case remove(ReplicaID)
  /// Replaces a replica by a learner that has caught up, in one change.
  case replace(ReplicaID, with: ReplicaID)
  /// Transfers the leadership to this voter, or for `nil` to the one with the longest log.
  case transfer(to: ReplicaID?)
  /// Confirms an upgrade: from now on the group uses this level, which all its members support.
  /// Older programs cannot be used any more.
  case raise(to: FeatureLevel)
  /// An order of the controllers, which is refused unless the committed membership has this number
  /// (``GroupRecord/membershipIndex``). Removing a replica that is no member then commits the same
  /// members again, which makes earlier orders void. Requires feature level 7.
  indirect case fenced(MembershipCommand, membership: UInt64)
}

extension MembershipCommand: CustomStringConvertible {
  /// The request in words.
  package var description: String {
    switch self {
    case .add(let address): "addition of replica \(address.id) at \(address.peer)"
    case .promote(let replica): "promotion of replica \(replica)"
    case .remove(let replica): "removal of replica \(replica)"
    case .replace(let old, let new): "replacement of replica \(old) by \(new)"
    case .transfer(let target?): "transfer of leadership to replica \(target)"
    case .transfer(nil): "transfer of leadership"
    case .raise(let level): "upgrade to level \(level)"
    case .fenced(let command, _): "automatic \(command)"
    }
  }
}

extension MembershipCommand {
  var type: StaticString {
    switch self {
    case .add: "addReplica"
    case .promote: "promoteReplica"
    case .remove: "removeReplica"
    case .replace: "replaceReplica"
    case .transfer: "transfer"
    case .raise: "raiseLevel"
    case .fenced(let command, _): command.type
    }
  }

  init(_ object: JSONObject) throws(JSONError) {
    switch try object.word("type") {
    case "addReplica":
      self = .add(
        ReplicaAddress(
          id: try object.identity("replica"), peer: try object.text("peer"),
          redis: try object.optionalText("redis") ?? "",
          http: try object.optionalText("http") ?? ""))
    case "promoteReplica": self = .promote(try object.identity("replica"))
    case "removeReplica": self = .remove(try object.identity("replica"))
    case "replaceReplica":
      self = .replace(try object.identity("old"), with: try object.identity("new"))
    case "transfer":
      self = .transfer(to: object.has("to") ? try object.identity("to") : nil)
    case "raiseLevel": self = .raise(to: try object.level("level"))
    case let word: throw .unknownType(word.description)
    }
    if object.has("membership") {
      self = .fenced(self, membership: try object.counter("membership"))
    }
  }
}

extension FrameWriter {
  /// Writes all fields of a command except its type.
  mutating func membership(_ command: MembershipCommand) {
    switch command {
    case .add(let address):
      identity("replica", address.id)
      text("peer", address.peer)
      if !address.redis.isEmpty { text("redis", address.redis) }
      if !address.http.isEmpty { text("http", address.http) }
    case .promote(let replica), .remove(let replica): identity("replica", replica)
    case .replace(let old, let new):
      identity("old", old)
      identity("new", new)
    case .transfer(let target): if let target { identity("to", target) }
    case .raise(let level): number("level", level.rawValue)
    case .fenced(let inner, let number):
      membership(inner)
      wide("membership", number)
    }
  }
}
