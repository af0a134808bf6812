import KVMachines
import KVShardMap

/// The disk of a ``ModelMachine``. Times are seconds.
struct ModelDisk {
  /// The size of each shard group's data.
  static let groupBytes = 1 << 30

  /// Whether it has no room for the data of any shard group.
  var isSmall = false
  /// Whether so little is free that retired folders are deleted at once.
  var isShort = false
  /// It hangs, is full or is read-only until then; `Int.max`: for good.
  var trouble: (fault: ReplicaFault, until: Int) = (.diskHangs, 0)

  var isBroken: Bool { trouble.until == .max }

  /// Why nothing can be written; `nil`: it can.
  func fault(_ now: Int) -> ReplicaFault? { now < trouble.until ? trouble.fault : nil }

  func condition(_ now: Int) -> MachineCondition {
    let total = isSmall ? 40 << 20 : Self.groupBytes * (isShort ? 500 : 100)
    var condition = MachineCondition()
    condition.version = "model"
    condition.hasDiskFault = fault(now) == .diskHangs || fault(now) == .diskFails
    condition.disk = .init(
      free: fault(now) == .diskFull ? 0 : min(total, 100 * Self.groupBytes), total: total)
    return condition
  }
}
