import KVBasics
import KVMachines
import KVShardMap
import KVSupervisor

/// A machine with a real ``MachineSupervisor``, its disk and its faults. Times are seconds.
final class ModelMachine {
  let address: String
  let zone: String
  let capacity: Int
  var level = FeatureLevel.newest

  /// Its `--cluster-id`.
  var cluster: ClusterID?

  /// Its `--join`, if that is not the founders'.
  var join: [String]?

  var disk = ModelDisk()
  var file: MachineFile?
  /// The folders of retired replicas.
  var retired: [ReplicaID: ModelFolder] = [:]
  var folders: [String: ModelFolder] = [:]
  /// `nil` while the machine is down.
  var supervisor: MachineSupervisor?
  var inbox: [(at: Int, input: SupervisorInput)] = []

  /// The machines that have greeted it while `recover` listens at its port; `nil`: that does not.
  var callers: Set<String>?

  /// It is down until then; `Int.max`: for good.
  var backAt = 0
  /// It runs, but reaches no other machine until then.
  var cutUntil = 0
  /// Whether it reaches only the machines that are apart, too.
  var isApart = false
  /// Whether it has been unsteady for long enough to be lost.
  var isOverdue = false
  /// Whether it runs only for a few seconds at a time.
  var flaps = false
  /// Whether an operator has removed it.
  var isRemoved = false
  /// Since when it has been up and reachable, and when it was last certain to count as steady.
  var upSince: Int?
  var steadyAt = 0
  var downSince = 0

  init(number: Int, zone: Int, capacity: Int) {
    (address, self.zone, self.capacity) = ("m\(number):7100", "z\(zone)", capacity)
  }

  /// The cores decide its capacity, unless a single group gets all memory of larger machines.
  var memory: Int { capacity << 30 }
  var host: String { address.hostPart }
  var sortedFolders: [ModelFolder] { folders.values.sorted { $0.incarnation < $1.incarnation } }
  /// Whether it will never again be steady.
  var isGone: Bool { backAt == .max || flaps || disk.isBroken }

  func isReachable(_ now: Int) -> Bool { supervisor != nil && now >= cutUntil }

  func start(_ founding: FoundingOptions, bugs: MachineBugs, seed: UInt64, now: Moment) {
    let first = file ?? MachineFile(id: MachineID(rawValue: seed | 1))

    let machine = Machine(
      id: first.id, address: "", zone: zone, memory: memory, cores: 2 * capacity,
      level: level)
    var options = SupervisorOptions(founding: founding, machine: machine, listen: "0.0.0.0:7100")
    (options.bugs, options.cluster) = (bugs, cluster)
    options.founding.join = join ?? founding.join
    supervisor = MachineSupervisor(options, saved: file, file: first, seed: seed, now: now)
  }

  func cutPower() {
    (supervisor, inbox) = (nil, [])
    for folder in sortedFolders { folder.runsSince = nil }
  }

  func loseDisk() {
    cutPower()
    (file, folders, retired, disk.trouble.until) = (nil, [:], [:], 0)
  }
}
