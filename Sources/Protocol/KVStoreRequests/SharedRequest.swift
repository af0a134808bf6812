import KVBasics
import KVRedisCommands
import KVShardCommands

/// A node's request about the state that all groups share. The result is a ``SharedReply``.
package enum SharedRequest: Equatable, Sendable {
  /// Reads the changes whose versions have a later time; with `UInt64.max` only the latest time.
  case changes(after: UInt64)
  /// Reads the library that has this function.
  case library(function: [UInt8])
  indirect case merge(SharedUpdate)

  func write(into writer: inout ByteWriter) {
    switch self {
    case .changes(let time):
      writer.u8(1)
      writer.u64(time)
    case .library(let function):
      writer.u8(2)
      writer.blob(function)
    case .merge(let update):
      writer.u8(3)
      writer.blob(update.encoded())
    }
  }

  init(from reader: inout ByteReader) throws(ByteError) {
    switch try reader.u8("request about shared state") {
    case 1: self = .changes(after: try reader.u64("time"))
    case 2: self = .library(function: try reader.blob("function"))
    case 3: self = .merge(try SharedUpdate(encoded: try reader.blob("shared state")))
    default: throw .malformed(field: "request about shared state", offset: reader.offset)
    }
  }
}

extension KeyspaceQuestion.Topic {
  /// What the request writes to the log from feature level 7 on; `nil`: another kind of entry.
  var sharedChange: SharedChange? {
    switch self {
    case .scripts(.flush): .flushScripts
    case .scripts(.deleteLibrary(let name)): .deleteLibrary(name)
    case .notify(let letters): .notify(letters)
    case .shared(.merge(let update)): .merge(update, expectsRepeats: false)
    default: nil
    }
  }
}
