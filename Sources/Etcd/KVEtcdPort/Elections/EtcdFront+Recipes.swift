import KVEtcdMessages

/// The calls of Lock and Election in progress at one node.
struct Recipes: Sendable {
  struct Running: Sendable {
    var recipe: any Recipe
    let name: NamespaceName
    /// About the memory that it takes.
    let bytes: Int
    /// The stream of its watch.
    var stream: CallID?
    /// Whether it waits for a result. Then it outlives its call, since it may have to be withdrawn.
    var isAsking = false
    var isCongested = false
  }

  /// Enough for about 60,000 calls with short names.
  static let bytesMax = 64 << 20
  /// How often a withdrawal is sent while no leader answers: for about a minute.
  static let withdrawalsMax = 12

  var running: [CallID: Running] = [:]
  /// Their calls, by the streams of their watches.
  var owners: [CallID: CallID] = [:]
  var bytes = 0
}

/// Carries out the steps of recipes.
extension EtcdFront {
  mutating func start(
    _ recipe: any Recipe, requestBytes: Int, in name: NamespaceName, for id: CallID
  ) throws(EtcdError) {
    guard recipes.bytes < Recipes.bytesMax, recipes.running[id] == nil else {
      throw .tooManyRequests
    }
    let bytes: Int = 1_024 + 4 * requestBytes
    recipes.running[id] = Recipes.Running(recipe: recipe, name: name, bytes: bytes)
    recipes.bytes += bytes
    carryOut([.ask], for: id)
  }

  mutating func take(_ result: NamespaceResult, forRecipe id: CallID) {
    recipes.running[id]?.isAsking = false
    do throws(EtcdError) {
      if case .failure(let error) = result.outcome { throw error }
      guard case .response(let body) = result.outcome else { throw .unexpectedAnswer }
      let steps: [RecipeStep] =
        try recipes.running[id]?.recipe.take(body, at: result.revision) ?? []
      carryOut(steps, for: id)
    } catch {
      fail(id, with: error)
    }
    if calls[id] == nil { endRecipe(of: id, withdraws: true) }
  }

  /// Takes an output of a watch stream.
  /// - Returns: `false` if it is for a client.
  mutating func takeForRecipe(_ output: Output) -> Bool {
    guard output.call.isInternal else { return false }
    guard let id = recipes.owners[output.call] else { return true }
    if case .end(_, let error) = output {
      fail(id, with: error ?? .unexpectedAnswer)
    } else if case .message(_, let bytes) = output, let news = try? WatchResponse(protobuf: bytes) {
      if news.isCanceled {
        if news.isCreated { fail(id, with: .tooManyRequests) } else { carryOut([.ask], for: id) }
      } else if !news.events.isEmpty {
        let steps: [RecipeStep] = recipes.running[id]?.recipe.take(news.events) ?? []
        carryOut(steps, for: id)
      }
    }
    return true
  }

  /// In etcd these services are clients of the others, and lose the codes of their errors.
  private mutating func fail(_ id: CallID, with error: EtcdError) {
    let isOfRequest: Bool = error == .leaseNotFound || error == .emptyKey
    end(id, with: isOfRequest ? EtcdError(.unknown, error.message) : error)
  }

  private mutating func carryOut(_ steps: [RecipeStep], for id: CallID) {
    do throws(EtcdError) {
      for step in steps { try carryOut(step, for: id) }
    } catch {
      fail(id, with: error)
    }
  }

  private mutating func carryOut(_ step: RecipeStep, for id: CallID) throws(EtcdError) {
    guard let call = calls[id], let running = recipes.running[id] else { return }
    switch step {
    case .ask:
      closeWatch(of: id)
      let operation: NamespaceOperation = running.recipe.operation
      if case .keys(let keys) = operation { _ = try RequestOp(validating: keys.protobuf, limits) }
      let allowed: NamespaceOperation = try authorize(operation, of: call)
      recipes.running[id]?.isAsking = true
      ask(allowed, in: call.name, bytes: running.bytes, for: .recipe(id))
    case .watch(let key, let rangeEnd, let revision):
      closeWatch(of: id)
      var (creation, request): (WatchCreateRequest, WatchRequest) = (.init(), .init())
      (creation.key, creation.rangeEnd, creation.start) = (key, rangeEnd, revision &+ 1)
      request.create = creation
      let (stream, place): (CallID, Int) = (makeInternalID(), place(of: call.name))
      recipes.running[id]?.stream = stream
      recipes.owners[stream] = id
      watches[place].open(stream)
      watches[place].setCongested(stream, running.isCongested)
      try watch(request, bytes: key.count + rangeEnd.count, on: stream, for: call)
    case .respond(let body, let revision) where call.method.hasManyResponses:
      outputs.append(.message(id, headerField(revision: revision) + body))
    case .respond(let body, let revision):
      endRecipe(of: id, withdraws: false)
      respond(body, revision: revision, to: id)
    }
  }

  private mutating func closeWatch(of id: CallID) {
    guard let name = recipes.running[id]?.name, let stream = recipes.running[id]?.stream.take()
    else { return }
    recipes.owners[stream] = nil
    watches[place(of: name)].close(stream)
  }

  mutating func endRecipe(of id: CallID, withdraws: Bool) {
    guard let running = recipes.running[id], !running.isAsking else { return }
    closeWatch(of: id)
    recipes.running[id] = nil
    recipes.bytes -= running.bytes
    guard withdraws, let operation = running.recipe.withdrawal else { return }
    ask(operation, in: running.name, bytes: running.bytes, for: .withdrawal(attempt: 1))
  }
}
