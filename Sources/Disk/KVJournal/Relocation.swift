import KVBasics
import KVRaftMessages
import KVShardMap
import Raft

/// The file `relocation`: the folder was moved to an address that its group does not know, or all
/// replicas of the group were moved.
///
/// A single moved replica takes a new ``Incarnation``, names its previous one, and starts in doubt.
/// It does not count until its group has bound the new incarnation. So neither a copy that runs
/// beside the original, nor an original that returns after its copy was bound, can vote twice. If
/// all replicas were moved, none is left that could bind an incarnation. Then an operator specifies
/// the new addresses.
package struct Relocation: Hashable, Sendable {
  /// The incarnation of the folder from now on.
  package var incarnation: Incarnation
  /// The incarnation that the group knew; ``Incarnation/unknown`` if an operator specified that all
  /// replicas were moved.
  package var previous: Incarnation
  /// The number of the doubt that began with the move; 0 if there is none.
  package var doubts: UInt64
  /// The replicas that were moved. `before` is the address in the memberships.
  package var moved: [Move]

  package struct Move: Hashable, Sendable {
    package var before: String
    package var now: ReplicaAddress

    package init(before: String, now: ReplicaAddress) {
      self.before = before
      self.now = now
    }
  }

  package init(
    incarnation: Incarnation, previous: Incarnation = .unknown, doubts: UInt64 = 0, moved: [Move]
  ) {
    self.incarnation = incarnation
    self.previous = previous
    self.doubts = doubts
    self.moved = moved
  }

  /// Creates or replaces the file atomically.
  package var effects: [FileEffect] {
    Journal.writeIdentity(encoded(), to: FileNames.relocation)
  }

  /// Removes the file when it is no longer needed.
  package static let removal: [FileEffect] = [.remove(FileNames.relocation), .syncFolder]

  func encoded() -> [UInt8] {
    var writer = ByteWriter()
    writer.u64(incarnation.rawValue)
    writer.u64(previous.rawValue)
    writer.varint(doubts)
    writer.varint(moved.count)
    for move in moved {
      writer.text(move.before)
      writer.u64(move.now.id.rawValue)
      writer.text(move.now.peer)
      writer.text(move.now.redis)
      writer.text(move.now.http)
    }
    return Envelope.encode(.relocation, writer.bytes)
  }

  static func decode(_ bytes: [UInt8]) throws(Envelope.Problem) -> Relocation {
    let (body, _) = try Envelope.decode(bytes, .relocation)
    guard bytes.count == Envelope.prefixBytes + body.count else {
      throw .damaged("bytes after the end")
    }
    do throws(ByteError) {
      var reader = ByteReader(body)
      var relocation = Relocation(
        incarnation: Incarnation(rawValue: try reader.u64("incarnation")),
        previous: Incarnation(rawValue: try reader.u64("incarnation before")),
        doubts: try reader.varint("doubts"), moved: [])
      guard relocation.doubts <= FileNames.numberMax else {
        throw .malformed(field: "doubts", offset: reader.offset)
      }
      for _ in 0..<(try reader.count("moves", limit: Membership.replicasMax)) {
        let before = try reader.text("address before")
        let id = ReplicaID(rawValue: try reader.u64("replica"))
        relocation.moved.append(
          Move(
            before: before,
            now: ReplicaAddress(
              id: id, peer: try reader.text("peer address"),
              redis: try reader.text("redis address"), http: try reader.text("http address"))))
      }
      try reader.finish("relocation")
      return relocation
    } catch {
      throw .damaged("\(error)")
    }
  }
}

extension Journal {
  /// Reads the file. Returns `nil` if the folder was not moved, or if the group was recovered after
  /// the move.
  static func readRelocation(
    _ folder: FolderFiles, _ survivor: Survivor?
  ) throws(RecoveryError) -> Relocation? {
    guard let size = folder.size(FileNames.relocation) else { return nil }
    guard size <= UInt64(Envelope.prefixBytes + Envelope.bodyBytesMax) else {
      throw .corrupt(
        file: FileNames.relocation, offset: 0, index: nil, reason: "the file is too large")
    }
    let bytes = try folder.read(FileNames.relocation, at: 0, count: Int(size))
    do throws(Envelope.Problem) {
      let relocation = try Relocation.decode(bytes)
      guard let survivor else { return relocation }
      let gone = survivor.former + survivor.lost.map(\.id)
      return relocation.moved.allSatisfy({ gone.contains($0.now.id) }) ? nil : relocation
    } catch {
      throw RecoveryError(error, FileNames.relocation)
    }
  }
}

extension Recovery {
  /// The newest membership in the folder, committed or not.
  package var membership: Membership? {
    for entry in (state.storedMemberships + state.entries).reversed()
    where entry.kind == .membership {
      if let membership = try? Membership(encoded: entry.payload) { return membership }
    }
    return state.snapshot?.membership
  }
}
