import KVNode
import KVRESP

/// A Redis client of a scenario. It sends requests, follows redirections, and tries other servers
/// when a connection ends. Its calls return when the answer has arrived in virtual time.
package final class LabRedisClient {
  /// The result of a request.
  package enum Answer {
    case reply(RESPReply)
    /// The connection ended before the answer arrived. The request may have been carried out.
    case lost
  }

  private let lab: LabCluster
  private let process = RedisProcess()
  private let host: SimulatedHost
  package let addresses: [String]
  /// The address to which the next request is sent.
  package var address: String
  /// What arrived without a request: messages for a subscriber.
  package var messages: [RESPReply] { process.messages }

  init(_ lab: LabCluster) {
    self.lab = lab
    addresses = lab.cluster.plan.groups.flatMap { $0.members.map(\.redis) }.filter { !$0.isEmpty }
    address = addresses.first ?? ""
    host = lab.simulator.addHost(name: "redis\(lab.simulator.hosts.count)", address: nil)
    lab.simulator.start(host, with: process)
  }

  /// Sends a request, given as words with spaces between them, until a server carries it out or
  /// refuses it. With `repeats` it is sent again if its result is unknown, which is safe only for
  /// reads.
  package func ask(_ line: String, repeats: Bool = true) throws -> RESPReply {
    let deadline = lab.seconds + LabCluster.callSeconds
    var refusals: [String] = []
    while lab.seconds < deadline {
      switch try send(line) {
      case .reply(.error(let text, _)):
        let refusal = String(decoding: text, as: UTF8.self)
        refusals.append("\(address): \(refusal)")
        let words = refusal.split(separator: " ")
        switch words.first {
        case "MOVED" where words.count == 3: address = String(words[2])
        case "TRYAGAIN", "CLUSTERDOWN": try lab.run(milliseconds: 10)
        default: return .error(text)
        }
      case .reply(let reply): return reply
      case .lost:
        guard repeats else { throw LabFailure("\(line): the connection ended") }
        address = addresses[lab.generator.next(in: 0..<addresses.count)]
        try lab.run(milliseconds: 10)
      }
    }
    throw LabFailure(
      "\(line) has no answer after \(refusals.count) refusals; the last: \(refusals.suffix(4))")
  }

  /// Sends a request once, to the server that answered the last one.
  package func send(_ line: String) throws -> Answer {
    var answer: Answer?
    let request = line.split(separator: " ").map { Array($0.utf8) }
    process.submit(request, to: address) { answer = $0 }
    lab.simulator.wake(host)
    try lab.require("an answer to \(line)") { answer != nil }
    return answer ?? .lost
  }

  /// Sends a request without waiting. The answer is passed to `then`.
  package func begin(_ line: String, then: @escaping (Answer) -> Void) {
    begin(words: line.split(separator: " ").map { String($0) }, then: then)
  }

  /// The same for a request whose arguments contain spaces.
  package func begin(words: [String], then: @escaping (Answer) -> Void) {
    process.submit(words.map { Array($0.utf8) }, to: address, completion: then)
    lab.simulator.wake(host)
  }

  /// Closes all connections, without waiting for answers.
  package func leave() {
    process.leave()
    lab.simulator.wake(host)
  }

  /// Sends several requests together without waiting. All answers are passed to `then`.
  package func begin(_ lines: [String], then: @escaping ([Answer]) -> Void) {
    var answers: [Answer] = []
    for line in lines {
      begin(line) { answer in
        answers.append(answer)
        if answers.count == lines.count { then(answers) }
      }
    }
  }
}
