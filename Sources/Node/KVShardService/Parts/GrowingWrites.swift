import KVBasics
import KVPorts
import KVRedisCommands
import KVStoreRequests
import ShardKV

extension ProposedWrite {
  /// The most that one entry with several commands of a pipeline allocates besides their arguments.
  private static var sharedGrowthMax: Int { 1 << 20 }

  /// The entry for a request that may allocate much more than its own size; `nil`: it does not. Of
  /// a pipeline, only the first commands are taken, so that each large one can wait for its own
  /// memory. The client's node sends the others again.
  init?(
    growing request: StoreRequest, of requester: Requester, _ machine: ShardGroupMachine,
    _ level: FeatureLevel, isRetaining: Bool
  ) {
    if case .keyspace(let question) = request,
      case .database(let one, .swap(let other)) = question.topic
    {
      self.init(request, for: requester, level)
      growth = machine.growth(ofSwapping: one, other)
      return
    }
    guard let commands = request.keyedCommands, commands.mayAllocateMuch else { return nil }
    var estimate = GrowthEstimate(isRetaining: isRetaining, followsWrites: commands.createsData)
    var (request, requester) = (request, requester)
    var (growth, answerBytes, temporaryBytes) = (0, 0, 0)
    for (place, command) in commands.enumerated() {
      estimate.add(command, machine)
      let total = estimate.bytes + estimate.answerBytes + estimate.temporaryBytes
      if case .commands = request, place > 0,
        total > max(growth + answerBytes + temporaryBytes, Self.sharedGrowthMax)
      {
        request = .commands(KeyedCommands(commands.prefix(place)))
        if !commands.isTouching { request = request.untouched }
        requester.omitted = UInt32(clamping: commands.count - place)
        break
      }
      (growth, answerBytes) = (estimate.bytes, estimate.answerBytes)
      temporaryBytes = estimate.temporaryBytes
    }
    guard
      growth >= GrowthEstimate.bytesMin || answerBytes + temporaryBytes > 0 || requester.omitted > 0
    else { return nil }
    self.init(request, for: requester, level)
    (self.growth, self.answerBytes, self.temporaryBytes) = (growth, answerBytes, temporaryBytes)
  }
}
