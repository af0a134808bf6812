/// The output of `shardkv-cli group members`: id, address, role and lag of each replica.
struct MemberList {
  private let rows: [[Substring]]

  init(_ text: String) {
    rows = text.split(separator: "\n").map { $0.split(separator: " ") }
  }

  /// Whether the replica leads, or votes and lacks almost nothing.
  func hasCaughtUp(_ address: String) -> Bool {
    guard let row = rows.first(where: { $0.count > 1 && $0[1] == address }), row.count > 2 else {
      return false
    }
    if row[2] == "leader" { return true }
    // A fifth column shows how long a replica has been silent.
    guard row[2] == "voter", row.count == 4 else { return false }
    return Int(row[3]).map { $0 < 100 } ?? false
  }
}
