import KVAccess
import KVClerk
import KVEventLoop
import KVWire

/// Commands from tasks.
enum ThreadCommand: Sendable {
  case submit(ThreadRequest)
  case cancel(UInt64)
  case close
}

struct ThreadRequest: Sendable {
  var number: UInt64
  var operation: ClerkOperation
  var isWrite: Bool
  var deadline: UInt64
  var continuation: CheckedContinuation<Result<Reply.Body, KVClientError>, Never>
}

/// The thread of a ``KVClient`` with its clerk and open requests. Created and used only in that
/// thread.
final class ClientThread {
  private let engine: ClerkLoop
  private let mailbox: Mailbox<ThreadCommand>
  private let pendingMax: Int
  private var waiting: [UInt64: (id: OperationID, request: ThreadRequest)] = [:]
  private var isClosed = false

  init(
    endpoints: [String], mailbox: Mailbox<ThreadCommand>, pendingMax: Int,
    certificates: ClientCertificates?, _ credentials: Credentials?
  ) {
    var settings = ClerkSettings()
    settings.operationsMax = pendingMax
    settings.credentials = credentials
    engine = ClerkLoop(endpoints: endpoints, settings: settings, certificates: certificates)
    self.mailbox = mailbox
    self.pendingMax = pendingMax
    engine.watch(mailbox.wakeup)
  }

  func run() {
    while !isClosed {
      engine.wait()
      for command in mailbox.takeAll() {
        switch command {
        case .submit(let request): submit(request)
        case .cancel(let number): cancel(number, .cancelled, "the task was cancelled")
        case .close: isClosed = true
        }
      }
      engine.work()
    }
    for number in waiting.keys.sorted() { cancel(number, .shutDown, "the client was closed") }
  }

  private func submit(_ request: ThreadRequest) {
    guard waiting.count < pendingMax else {
      request.continuation.resume(
        returning: .failure(
          KVClientError(.overloaded, "\(pendingMax) requests of this client are still unanswered")))
      return
    }
    let number = request.number
    let id = engine.submit(request.operation, deadline: request.deadline) { [unowned self] in
      finish(number, $1)
    }
    waiting[number] = (id, request)
  }

  private func finish(_ number: UInt64, _ outcome: ClerkOutcome) {
    guard let (_, request) = waiting.removeValue(forKey: number) else { return }
    switch outcome {
    case .reply(let body): request.continuation.resume(returning: .success(body))
    case .failed(var error):
      if let problem = engine.contact.problem { error.message += ": \(problem)" }
      request.continuation.resume(returning: .failure(KVClientError(error)))
    }
  }

  /// Ends a request early. A write may have been sent, and so may be applied.
  private func cancel(_ number: UInt64, _ code: KVClientError.Code, _ message: String) {
    guard let (id, request) = waiting.removeValue(forKey: number) else { return }
    engine.cancel(id)
    request.continuation.resume(
      returning: .failure(KVClientError(code, message, mayHaveBeenApplied: request.isWrite)))
  }
}

extension KVClientError {
  init(_ error: ClerkError) {
    let code: Code =
      switch error.code {
      case .unavailable: .unavailable
      case .outcomeUnknown: .outcomeUnknown
      case .noRoom: .noRoom
      case .invalid: error.needsUpgrade ? .needsUpgrade : .invalid
      }
    self.init(
      code, error.message, endpoint: error.endpoint, attempts: error.attempts,
      mayHaveBeenApplied: error.mayHaveBeenApplied)
  }
}
