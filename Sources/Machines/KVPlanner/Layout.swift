import KVBasics
import KVMachines
import KVShardMap

/// Where the replicas are, and which machines can take more: all that the planner looks at. It has
/// no times, so the same layout always has the same plan.
struct Layout: Hashable, Sendable {
  /// A machine.
  struct Place: Hashable, Sendable {
    var id: MachineID
    /// Equal for the machines of a zone.
    var zone: Int
    var capacity: Int
    var level: FeatureLevel
    var isHeard: Bool = true
    var isSteady: Bool = true
    var isLost: Bool = false
    var isLeaving: Bool = false
    /// Whether a change to it was cancelled lately, so that it gets only repairs without another
    /// place.
    var isResting: Bool = false
    /// The groups that have a replica here, and that the planner leaves alone.
    var unmanaged: [GroupID] = []
    /// The groups that a replica here has left, which its supervisor is about to stop.
    var leftovers: [GroupID] = []
    /// The groups whose data does not fit amply on its disk.
    var diskFits: [GroupID: DiskRoom.Fit] = [:]
    /// Whether its disk has room for the part of the data that a new group would get.
    var fitsNewGroup: Bool = true
  }

  struct Replica: Hashable, Sendable {
    var id: ReplicaID
    /// The position of its machine in ``Layout/places``.
    var place: Int
    var isHealthy: Bool = true
    /// Whether it has not worked for too long, whatever its machine does.
    var isLost: Bool = false
    /// Whether it stores entries, and only lacks room for more data.
    var isShortOfDisk: Bool = false
    /// Whether its process does not run, or has lost its folder.
    var isDown: Bool = false
    /// Whether it is a standby that does not have all data yet.
    var isBehind: Bool = false
  }

  struct Group: Hashable, Sendable {
    var id: GroupID
    var level: FeatureLevel
    /// How many voters it is to have.
    var size: Int
    var voters: [Replica]
    var standbys: [Replica] = []
    /// The step that is under way.
    var step: Step?
    /// Whether it has a leader that reports.
    var isWorking: Bool = true
    var stage: ManagedGroup.Stage = .member

    var members: [Replica] { voters + standbys }
    var isChangeable: Bool { isWorking && step == nil }
    /// Whether it is on its way from one voter to three, so that its standbys are about to vote.
    var isGrowing: Bool { voters.count < 3 && size >= 3 }
    var isStaying: Bool { stage != .surplus && stage != .leaving }
  }

  /// Machines are positions in ``places``.
  enum Step: Hashable, Sendable {
    /// Gives a group a voter. If it has a standby on that machine, that becomes the voter.
    case addVoter(GroupID, on: Int, replacing: ReplicaID?)
    case addStandby(GroupID, on: Int)
    /// Removes a standby, or the learner of a cancelled change.
    case removeLearner(GroupID, from: Int)
    case addGroup(on: [Int])
    case removeGroup(GroupID)
  }

  /// In ascending order of their ids, like the groups. Ties go to the first.
  var places: [Place] = []
  var groups: [Group] = []
  /// How many shard groups the planner leaves alone.
  var unmanagedCount: Int = 0
  var settings: PlannerSettings
  /// The highest number that a group has had.
  var lastGroup: GroupID = .none
  var shardCount: Int
  /// The feature level of the controllers.
  var level: FeatureLevel
  var areShardsMoving: Bool = false
  /// Whether no machine has joined lately, so that more may not be about to.
  var mayGrow: Bool = true
  /// Whether the first groups are due, which wait for nothing.
  var isFounding: Bool = false
  var bugs: MachineBugs = []

  /// The number of shard groups that are to stay.
  var groupCount: Int { unmanagedCount + groups.count { $0.id != .none && $0.isStaying } }

  func isLost(_ replica: Replica) -> Bool { replica.isLost || places[replica.place].isLost }
  func isSound(_ replica: Replica) -> Bool { replica.isHealthy && places[replica.place].isSteady }

  /// Whether a majority of the group can commit a change of its members.
  func hasMajority(_ group: Group) -> Bool {
    2 * group.voters.count { isSound($0) || $0.isShortOfDisk && places[$0.place].isSteady }
      > group.voters.count
  }

  /// Changes the layout to what it is when the step has ended.
  mutating func apply(_ step: Step) {
    // Any id that the group does not have will do.
    func replica(on place: Int, beside others: [Replica]) -> Replica {
      let id = (1...).first { number in !others.contains { $0.id.rawValue == UInt64(number) } }
      return Replica(id: ReplicaID(rawValue: UInt64(id ?? 0)), place: place)
    }
    func change(_ id: GroupID, _ body: (inout Group) -> Void) {
      guard let index = groups.firstIndex(where: { $0.id == id }) else { return }
      body(&groups[index])
      groups[index].step = nil
    }
    switch step {
    case .addVoter(let id, let place, let old):
      change(id) { group in
        group.voters.append(replica(on: place, beside: group.voters))
        group.voters.removeAll { $0.id == old }
        group.standbys.removeAll { $0.place == place }
      }
    case .addStandby(let id, let place):
      change(id) { $0.standbys.append(replica(on: place, beside: $0.standbys)) }
    case .removeLearner(let id, let place):
      change(id) { $0.standbys.removeAll { $0.place == place } }
    case .addGroup(let chosen):
      lastGroup = GroupID(lastGroup.rawValue &+ 1)
      var group = Group(id: lastGroup, level: level, size: chosen.count, voters: [])
      for place in chosen { group.voters.append(replica(on: place, beside: group.voters)) }
      groups.append(group)
      settings.groups = max(settings.groups, groupCount)
    case .removeGroup(let id): groups.removeAll { $0.id == id }
    }
  }

  /// The steps that follow if the machines that report become steady, and all changes succeed.
  func forecast() -> (steps: [Step], end: Layout) {
    var layout = self
    (layout.areShardsMoving, layout.mayGrow) = (false, true)
    for index in places.indices where places[index].isHeard {
      layout.places[index].isSteady = true
      (layout.places[index].isLost, layout.places[index].isResting) = (false, false)
      layout.places[index].leftovers = []
    }
    for (index, group) in groups.enumerated() where group.isWorking || group.stage == .creating {
      (layout.groups[index].isWorking, layout.groups[index].stage) = (true, .member)
      for (position, voter) in group.voters.enumerated() where !voter.isLost {
        layout.groups[index].voters[position].isHealthy = places[voter.place].isHeard
      }
      for (position, standby) in group.standbys.enumerated() where !standby.isLost {
        layout.groups[index].standbys[position].isHealthy = places[standby.place].isHeard
        layout.groups[index].standbys[position].isBehind = false
      }
      if let step = group.step { layout.apply(step) }
    }
    for group in groups where !group.isStaying { layout.apply(.removeGroup(group.id)) }
    var steps: [Step] = []
    // Each step lowers the cost, so the limit is only reached with planted bugs.
    while steps.count < 1_000, let step = Planner(layout).nextStep() {
      steps.append(step)
      layout.apply(step)
    }
    return (steps, layout)
  }
}
