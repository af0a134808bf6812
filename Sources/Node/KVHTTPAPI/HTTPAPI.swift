import KVAccess
import KVAdmin
import KVBasics
import KVClerk
import KVEtcdMessages
import KVEtcdPort
import KVGRPC
import KVHTTP
import KVJSON
import KVLinks
import KVPorts
import KVShardMap
import KVWire

/// The HTTP port of one node, with the state of the node, and keys for clients that only speak
/// HTTP.
///
/// 1. ``handle(_:)`` takes the requests of clients.
/// 2. ``next(_:_:)`` answers them if possible. Otherwise it sends a request through the clerk, or
///    returns an ``Action`` for the node.
/// 3. ``informed(_:_:)``, ``measured(_:_:)``, ``confirmed(_:_:leader:_:)``, ``refused(_:_:)`` and
///    ``answered(_:_:_:)`` take the results.
/// 4. ``flush(into:_:)`` returns the responses.
package struct HTTPAPI: Sendable {
  /// What the node must do for a client.
  package enum Action: Sendable {
    /// Report the state of this node with ``informed(_:_:)``.
    case report(Requester)
    /// Write this node's metrics, and pass them to ``measured(_:_:)``.
    case measure(Requester, MetricsPage.Format, ofMachine: Bool)
    /// Carry out a linearizable read of the group, then call ``confirmed(_:_:leader:_:)`` or
    /// ``refused(_:_:)``.
    case read(Requester)
    /// Record that the clients at these addresses were refused. They need no further answer.
    case note([(Denial, from: String)])
  }

  /// An operation of the clerk for a client, which may have left by now.
  struct Question: Sendable {
    let requester: Requester
    /// The size of the key and value, which the clerk holds until the operation ends.
    let bytes: Int
    /// `nil`: the answer to this operation is the response.
    var write: ConditionalWrite?
    var check: WriteCheck?
  }

  private let anchor = Anchor()
  let settings: HTTPSettings
  private let layout: ShardLayout
  private var access: AccessRules
  /// The caller can replace these at any time, for example when the settings have changed.
  package var pages: HTTPPages
  /// The state at the last ``next(_:_:)``.
  private var replica = ReplicaState(now: Moment(monotonic: 0, wall: 0))

  package var machine = MachinePages()
  var port: HTTPPort<Resource>
  private var etcd: EtcdServer<Resource>
  private(set) var questions: [OperationID: Question] = [:]
  var surveyed: SurveyUnderWay? {
    didSet { surveyGoesOn = surveyed?.questions.isEmpty ?? false }
  }
  /// Whether all operations are answered, so that the survey can continue or end. It is stored,
  /// because each turn asks several times, and would copy the survey.
  private(set) var surveyGoesOn = false

  /// - Parameter seed: for the IDs of leases. It must be another one at each start.
  package init(
    _ settings: HTTPSettings, layout: ShardLayout, pages: HTTPPages,
    node: (cluster: ClusterID, replica: ReplicaID), seed: UInt64
  ) {
    var front: EtcdFront.Settings = .init(tag: OperationOwner.etcd.rawValue)
    (front.cluster, front.member) = (node.cluster.rawValue, node.replica.rawValue)
    front.timeout = settings.clients.answerMilliseconds * nanosecondsPerMillisecond
    front.limits = settings.etcd
    var grpc: GRPCLimits = settings.grpc
    grpc.messageBytesMax += settings.etcd.bytesMax - EtcdRequestLimits.standard.bytesMax
    self.settings = settings
    self.layout = layout
    self.pages = pages
    access = AccessRules(settings)
    port = HTTPPort(settings.clients)
    etcd = EtcdServer(
      EtcdFront(front, seed: seed), access.etcd, grpc, clients: settings.clients.table)
  }

  var now: Moment { port.now }

  /// Applies the new rules of access. The other settings only apply from the start.
  package mutating func change(_ settings: HTTPSettings) {
    access = AccessRules(settings)
    etcd.change(access.etcd)
  }

  /// Called once at the beginning of each turn.
  package mutating func beginTurn(_ now: Moment) { port.beginTurn(now) }

  /// Takes an event of a client's connection.
  package mutating func handle(_ link: LinkInput) { etcd.handle(link, &port) }

  /// The connection has come to the port of the whole machine.
  package mutating func noteMachineClient(_ connection: ConnectionID) {
    port.markAsShared(connection)
  }

  /// The next action for the node; `nil`: no more in this turn.
  package mutating func next(_ replica: ReplicaState, _ clerk: inout Clerk) -> Action? {
    self.replica = replica
    port.isDraining = replica.isDraining
    if replica.isDraining { etcd.drain(now: now.monotonic) }
    continueSurvey(&clerk)
    if machine.hasComplete, let action = machine.nextAction() { return action }
    let (access, sizes, wall) = (access, settings.sizes, now.wall)
    while let request = port.next({ head, isRemote throws(HTTPError) in
      let resource = try access.admit(head, isRemote: isRemote, now: wall)
      if case .length(let count) = head.framing { try resource.check(bodyBytes: count, sizes) }
      return resource
    }) {
      if let action = execute(request, &clerk) { return action }
    }
    guard etcd.hasWork || now.monotonic >= etcd.deadline else { return nil }
    etcd.advance(&port, &clerk)
    let denials = etcd.takeDenials()
    return denials.isEmpty ? nil : .note(denials)
  }

  /// Returns what must be done on connections, and the new log lines.
  package mutating func flush(into links: inout [LinkEffect], _ events: inout [LogEvent]) {
    port.flush(into: &links, &events)
    if etcd.servesGRPC { etcd.flush(into: &links, &events, now: now.monotonic) }
  }

  /// The budget for large requests.
  package var large: LargeRequests { port.large }
  /// About how many bytes of memory all requests take.
  package var requestBytes: Int { port.requestBytes + etcd.requestBytes }
  package mutating func limitRequests(to allowance: RequestAllowance) {
    port.limitRequests(to: allowance)
    etcd.limitMemory(to: allowance)
  }
  package mutating func take(_ verdicts: MemoryVerdicts) { port.take(verdicts) }

  /// Whether ``next(_:_:)`` may have something to do.
  package var hasWork: Bool {
    !port.isEmpty || surveyGoesOn || machine.hasComplete || etcd.hasWork || etcd.servesGRPC
  }
  /// Whether a client waits for an answer.
  package var isBusy: Bool { port.isBusy || etcd.isBusy }
  /// Whether another turn must follow at once.
  package var wantsTurn: Bool {
    port.wantsTurn || surveyGoesOn || machine.hasComplete || etcd.hasWork
      || etcd.hasPlainStreams && port.hasEffects
  }
  /// When a turn is needed even without an event, in monotonic nanoseconds.
  package var deadline: UInt64 { min(port.deadline, etcd.deadline) }

  // Requests.

  /// Answers a request, or starts what its answer needs.
  private mutating func execute(
    _ request: HTTPPort<Resource>.Request, _ clerk: inout Clerk
  ) -> Action? {
    let requester = request.requester
    do throws(HTTPError) {
      // A body in chunks does not announce its length.
      try request.resource.check(bodyBytes: request.body.count, settings.sizes)
    } catch {
      port.respond(.failure(error), to: requester)
      return nil
    }
    switch request.resource {
    case .liveness: port.respond(.success(.text("ok\n")), to: requester)
    case .settings(let isPretty):
      port.respond(.success(.json(pages.settings, isPretty: isPretty)), to: requester)
    case .dashboard: port.respond(.success(.dashboard(pages.dashboard)), to: requester)
    case .readiness where request.isAtSharedPort:
      machine.ask(.readiness, for: requester, then: .report(requester), &clerk, now)
    case .health where request.isAtSharedPort:
      machine.ask(.readiness, for: requester, then: .read(requester), &clerk, now)
    case .metrics(let format) where request.isAtSharedPort:
      machine.ask(
        .metrics(isOpenMetrics: format == .openMetrics), for: requester,
        then: .measure(requester, format, ofMachine: true), &clerk, now)
    case .readiness, .status: return .report(requester)
    case .metrics(let format): return .measure(requester, format, ofMachine: false)
    case .cluster: awaitSurvey(requester, knowing: clerk.lastKnownConfiguration)
    case .health: return .read(requester)
    case .key(let key): execute(key, request.body, for: requester, &clerk)
    case .etcd(let route, _): etcd.execute(route, request, &port)
    case .denied(let denial): return refuse(request, denial)
    case .transaction(let login):
      do throws(HTTPError) {
        let transaction = try TransactionRequest.request(request.body)
        if let denial = access.denial(of: transaction, for: login) {
          return refuse(request, denial)
        }
        if let problem = transaction.size.problem(settings.sizes) {
          throw HTTPError(status: 400, code: "invalid", message: problem)
        }
        if let deadline = deadlineForKeys(
          requester, plus: clerk.extraTimeout(forBytes: request.body.count))
        {
          let question = Question(requester: requester, bytes: request.body.count)
          ask(.transact(nil, transaction), question, until: deadline, &clerk)
        }
      } catch {
        port.respond(.failure(error), to: requester)
      }
    }
    return nil
  }

  private mutating func refuse(_ request: HTTPPort<Resource>.Request, _ denial: Denial) -> Action {
    let error = HTTPError(status: 403, code: "notAllowed", message: denial.explanation)
    port.respond(.failure(error), to: request.requester)
    return .note([(denial.arriving(by: .http), request.from)])
  }

  /// When to give up a request for keys that starts now, in monotonic nanoseconds; `nil`: there are
  /// too many, and it was refused.
  /// - Parameter more: nanoseconds that it may take longer than usual.
  private mutating func deadlineForKeys(_ requester: Requester, plus more: UInt64) -> UInt64? {
    guard questions.count < settings.questionsMax else {
      let message = "too many requests for keys are in progress"
      port.respond(.failure(.unavailable("tooManyRequests", message)), to: requester)
      return nil
    }
    return now.monotonic + settings.clients.answerMilliseconds * nanosecondsPerMillisecond + more
  }

  private mutating func execute(
    _ key: KeyRequest, _ value: [UInt8], for requester: Requester, _ clerk: inout Clerk
  ) {
    guard let deadline = deadlineForKeys(requester, plus: clerk.extraTimeout(forBytes: value.count))
    else { return }
    var question = Question(requester: requester, bytes: key.key.count + value.count)
    question.write = key.conditionalWrite(value, layout, deadline: deadline)
    let operation = question.write?.firstOperation ?? key.operation(value)
    ask(operation, question, until: deadline, &clerk)
  }

  private mutating func ask(
    _ operation: ClerkOperation, _ question: Question, until deadline: UInt64,
    _ clerk: inout Clerk
  ) {
    let id = clerk.submit(operation, for: .http, deadline: deadline, now: now)
    if case .get = operation { clerk.offerToNode(id) }
    questions[id] = question
    port.heldBytes += question.bytes
  }

  private mutating func takeQuestion(_ operation: OperationID) -> Question? {
    guard let question = questions.removeValue(forKey: operation) else { return nil }
    port.heldBytes -= question.bytes
    return question
  }
}

// Results.
extension HTTPAPI {
  /// Takes the state of this node, the result of ``Action/report(_:)``.
  package mutating func informed(_ requester: Requester, _ status: NodeStatus) {
    let checks =
      (machineAnswers(for: requester, status).map(Readiness.init(ofMachine:))
      ?? Readiness(status, replica, lagMax: settings.lagMax)).checks
    port.answer(requester) { resource in
      switch resource {
      case .readiness(let isVerbose):
        .readiness(checks, isVerbose: isVerbose)
      case .status(let isPretty): .json(Array(status.json.text.utf8), isPretty: isPretty)
      default: nil
      }
    }
  }

  /// The readiness of this replica, and then of its siblings; `nil`: the request did not arrive at
  /// the port of the machine.
  private mutating func machineAnswers(for requester: Requester, _ status: NodeStatus)
    -> [MachinePages.Answer]?
  {
    guard let answers = machine.takeAnswers(for: requester) else { return nil }
    let own = Sibling(group: status.group, address: "")
    return [(own, Array(problemForMachine(status, replica).utf8))] + answers
  }

  /// Why this replica makes its machine not ready; empty: it does not. Replicas that are moving in
  /// or out get no new clients, and their group does not count on them.
  package func problemForMachine(_ status: NodeStatus, _ replica: ReplicaState) -> String {
    let isJoining = !replica.isCaughtUp && !status.voters.contains(status.replica)
    if isJoining || replica.isRemoved { return "" }
    return Readiness(status, replica, lagMax: settings.lagMax).checks.compactMap(\.problem).first
      ?? ""
  }

  /// Takes this node's metrics in the format of the action ``Action/measure(_:_:ofMachine:)``.
  package mutating func measured(_ requester: Requester, _ text: [UInt8]) {
    let others = machine.takeAnswers(for: requester)?.sorted { $0.sibling.group < $1.sibling.group }
      .compactMap(\.document)
    port.answer(requester) { resource in
      guard case .metrics(let format) = resource else { return nil }
      return Response(
        type: format.contentType, others.map { MetricsPage.merge([text] + $0, format) } ?? text)
    }
  }

  /// The read of ``Action/read(_:)`` has succeeded.
  ///
  /// - Parameters:
  ///   - room: which writes this node accepts, if it leads.
  ///   - leader: the address of the leader, which knows the writes that the group accepts; `nil`:
  ///     this node leads.
  ///   - status: the state of this node.
  package mutating func confirmed(
    _ requester: Requester, _ room: ReplicaState.Room, leader: String?, _ status: NodeStatus,
    _ clerk: inout Clerk
  ) {
    let answers = machineAnswers(for: requester, status)
    let isBusy = status.role == .leader && status.isBusyWithScript
    let refusal = leader == nil ? room.problem ?? (isBusy ? WriteCheck.busy : nil) : nil
    let fault = status.faults[status.replica].flatMap { $0.isOfDisk ? $0.clause : nil }
    let unready = Readiness(ofMachine: answers ?? []).checks.compactMap(\.problem).first
    let check = WriteCheck(
      problem: unready ?? refusal ?? fault, leader: leader,
      siblings: (answers ?? []).dropFirst().map(\.sibling.address))
    advance(check, for: requester, &clerk)
  }

  private mutating func advance(_ check: WriteCheck, for requester: Requester, _ clerk: inout Clerk)
  {
    guard let operation = check.operation else {
      return answerHealth(requester, problem: check.problem)
    }
    let timeout = settings.surveyMilliseconds * nanosecondsPerMillisecond
    ask(
      operation, Question(requester: requester, bytes: 0, check: check),
      until: now.monotonic + timeout, &clerk)
  }

  /// The read of ``Action/read(_:)`` has failed.
  package mutating func refused(_ requester: Requester, _ refusal: Reply.Body) {
    _ = machine.takeAnswers(for: requester)
    let problem =
      switch refusal {
      case .refused(.overloaded): "too many requests are in progress"
      case .refused(.noRoom): "its group's disks or memory are full"
      default: "no leader of its group answered"
      }
    answerHealth(requester, problem: problem)
  }

  private mutating func answerHealth(_ requester: Requester, problem: String?) {
    port.answer(requester) { $0.healthAnswer(problem: problem) }
  }

  /// Takes the result of an operation of the clerk.
  package mutating func answered(
    _ operation: OperationID, _ outcome: ClerkOutcome, _ clerk: inout Clerk
  ) {
    if machine.answered(operation, outcome) { return }
    guard let question = takeQuestion(operation) else { return heard(operation, outcome) }
    if question.write != nil { return continueWrite(question, outcome, &clerk) }
    if var check = question.check {
      check.hear(outcome)
      return advance(check, for: question.requester, &clerk)
    }
    port.answer(question.requester) { resource throws(HTTPError) in
      switch resource {
      case .transaction: try TransactionRequest.response(to: outcome)
      case .key(let request): try request.response(to: outcome)
      default: nil
      }
    }
  }

  /// The same for an operation of etcd's API.
  package mutating func answeredEtcd(_ operation: OperationID, _ outcome: ClerkOutcome) {
    etcd.answered(operation, outcome)
  }

  package var etcdCounts: (calls: UInt64, watchers: Int) { etcd.counts }

  private mutating func continueWrite(
    _ question: Question, _ outcome: ClerkOutcome, _ clerk: inout Clerk
  ) {
    guard var write = question.write, port.isWaiting(question.requester) else { return }
    do throws(HTTPError) {
      switch try write.next(after: outcome) {
      case .response(let response): port.respond(.success(response), to: question.requester)
      case .operation(let operation):
        var question = question
        question.write = write
        ask(operation, question, until: write.deadline, &clerk)
      }
    } catch {
      port.respond(.failure(error), to: question.requester)
    }
  }
}
