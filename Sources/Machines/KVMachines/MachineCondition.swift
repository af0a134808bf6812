import KVJSON

/// What a supervisor reports about its machine that may change at any time, and so is not in the
/// ``MachineTable``. A supervisor of version 0.4 reports none of it.
package struct MachineCondition: Hashable, Sendable {
  /// The file system of the data folder, in bytes.
  package struct Disk: Hashable, Sendable {
    package var free: Int
    package var total: Int

    package init(free: Int, total: Int) { (self.free, self.total) = (free, total) }
  }

  /// The most warnings, and the most characters of each.
  private static let warningsMax = (count: 16, length: 500)
  /// Far more replicas than a machine has ports for.
  private static let replicasMax = 256

  /// The version of its program; empty: unknown.
  package var version: String = ""
  /// `nil`: unknown.
  package var disk: Disk?
  /// Whether its disk hangs, or refuses writes.
  package var hasDiskFault: Bool = false
  /// Whether it has refused its newest settings, with which it would not start again.
  package var hasWrongSettings: Bool = false
  /// Whether a file has changed that it has not read again, or not tried on other machines yet.
  package var hasUnreadSettings: Bool = false
  /// The addresses of the machines that do not accept its newest node password.
  package var refusedBy: [String] = []
  /// The addresses of its replicas whose folders exist.
  package var storedReplicas: [String] = []
  /// What its operator should know, as clauses.
  package var warnings: [String] = []

  package init() {}
}

extension MachineCondition.Disk: JSONCoded {
  package var json: JSON { .fields(["free": free.json, "total": total.json]) }

  package init(json: JSON) throws(DocumentError) {
    try self.init(free: json.read("free"), total: json.read("total"))
  }
}

extension MachineCondition: JSONCoded {
  package var json: JSON {
    .fields([
      "version": version.json, "disk": disk.json, "diskFault": hasDiskFault.json,
      "wrongSettings": hasWrongSettings.json, "unreadSettings": hasUnreadSettings.json,
      "refusedBy": refusedBy.json, "storedReplicas": storedReplicas.json, "warnings": warnings.json,
    ])
  }

  /// Also reads these fields from a larger object.
  package init(json: JSON) throws(DocumentError) {
    version = String((try json.read("version", otherwise: "")).prefix(64))
    (disk, hasDiskFault) = try (json.read("disk"), json.read("diskFault", otherwise: false))
    hasWrongSettings = try json.read("wrongSettings", otherwise: false)
    hasUnreadSettings = try json.read("unreadSettings", otherwise: false)
    refusedBy = Array((try json.read("refusedBy", otherwise: [String]())).prefix(Machine.countMax))
    storedReplicas = Array(
      (try json.read("storedReplicas", otherwise: [String]())).prefix(Self.replicasMax))
    warnings = (try json.read("warnings", otherwise: [String]())).prefix(Self.warningsMax.count).map
    {
      String($0.prefix(Self.warningsMax.length))
    }
  }
}
