import Basics
import Clerk
import Fronts
import RedisCommands
import StoreRequests

/// A confirmed read that waits until the replicated clock reaches a time.
struct ClockReader: Sendable {
  let requester: Requester
  /// The request of another node; `nil`: a client of this node, whose request the front keeps.
  let request: StoreRequest?
  let form: AnswerForm
  let time: UInt64
}

/// The active requests of this node's Redis clients.
struct ClientOrders: Sendable {
  /// Requests that were sent to other groups, with their clients.
  var asked: [OperationID: Requester] = [:]
  /// Reads that wait until the replicated clock reaches a time.
  var clockReaders: [ClockReader] = []
  /// Writes of this turn that were not proposed yet.
  var writes = WriteBatch()
  /// Likewise, those that return values.
  var takes = WriteBatch()
  /// Until then, in monotonic nanoseconds, these have their own entries: in a shared one not all
  /// answers had room, and those of one client could keep others waiting again and again.
  var takesAloneUntil: UInt64 = 0
  /// Clients that wait for what the last entry may bring.
  var served = WriteBatch()
  var supply = SupplyQuestions()
  var relay = MessageRelay()
  /// Keyspace notifications for the nodes of other groups.
  var events = MessageRelay()
  /// The notifications in force, and the letters that clients have set for them.
  var notifications: (inForce: KeyNotifications, letters: String?) = (KeyNotifications(), nil)
  var uses = KeyUses()
  var longAnswers = LongAnswers()
  var fetched = FetchedAnswers()
  /// Reads that this follower answers itself, because the leader's answer would be too long.
  var ownReads: [Requester] = []
  var scripts = ScriptDesk()
  var transactions = Transactions()
  /// Answers to other nodes.
  var replies = Queue<ServiceOrder>()
  /// The latest request of another node in this turn, and its bytes.
  var decoded: (bytes: [UInt8], request: StoreRequest)?
  /// The space for the answers to a pipeline that only reads: about that of the longest of the last
  /// ones.
  private(set) var answerRoom = 256

  mutating func noteAnswer(_ bytes: Int) {
    answerRoom = min(max(bytes, answerRoom - answerRoom / 8, 256), 64 << 10)
  }
}
