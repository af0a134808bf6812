import KVKeyspace
import KVRESP
import KVRedisCommands

extension WorkloadRule {
  /// Commands that deliver entries, which the stream keeps.
  static let streams = [
    WorkloadRule("xclaim") { probe in
      let claim = try EntryClaim(probe.call)
      guard !claim.onlyIDs, let stream = try probe.largeStream(1) else { return Workload() }
      var answer = DeliveredEntries(probe.call)
      for id in claim.ids where answer.hasRoom { answer.add(id, of: stream) }
      return answer.workload
    },
    WorkloadRule("xautoclaim") { probe in
      let (call, claim) = (probe.call, try OldestClaim(probe.call))
      guard let stream = try probe.largeStream(1), let group = stream.group(Array(call[2])) else {
        return Workload()
      }
      var (answer, looked, claimed) = (DeliveredEntries(call), 0, 0)
      stream.forEachDelivery(of: group, from: claim.start) { delivery in
        looked += 1
        if claim.isDue(delivery, now: call.clock) {
          claimed += 1
          if claim.onlyIDs { answer.add(RunBytes([])) } else { answer.add(delivery.id, of: stream) }
        }
        return answer.hasRoom && looked < claim.looksMax && claimed < claim.most
      }
      return answer.workload
    },
    WorkloadRule("xreadgroup") { probe in
      let (call, options) = (probe.call, try probe.call.streamReadOptions())
      guard let (name, consumer) = options.group else { return Workload() }
      var (old, new) = (DeliveredEntries(call), DeliveredEntries(call))
      let most = options.most == 0 ? Int.max : options.most
      for key in options.keys {
        let isNew = call[options.id(key)].elementsEqual([UInt8(ascii: ">")])
        // Few new entries need little memory besides their bytes, like a pop.
        guard !isNew || most > 1_024, let stream = try probe.largeStream(key),
          let group = stream.group(name),
          let first = (isNew ? group.last : try call.streamID(options.id(key))).next
        else { continue }
        var left = most
        if isNew {
          stream.forEachEntry(stream.entries(first, .most).prefix(most)) { new.add($1) }
        } else {
          stream.forEachDelivery(to: consumer, of: group, from: first) { delivery in
            left -= 1
            return old.add(delivery.id, of: stream) && left > 0
          }
        }
      }
      // A group gets each new entry only once, so a crowd cannot ask for it again and again.
      var workload = old.workload
      workload.temporary += new.workload.temporary
      return workload
    },
    WorkloadRule("xinfo|stream") { probe in
      guard let stream = try probe.largeStream(2) else { return Workload() }
      var answer = DeliveredEntries(probe.call, isLimited: false)
      guard let count = try probe.call.describedCount() else {
        for number in [0, max(0, stream.count - 1)] {
          stream.forEachEntry(number..<number + 1) { answer.add($1) }
        }
        return answer.workload
      }
      let most = count == 0 ? Int.max : count
      stream.forEachEntry((0..<stream.count).prefix(most)) { answer.add($1) }
      // A pending entry is listed for its group and for its consumer.
      let lists = stream.size(.groups) + stream.size(.consumers)
      let pending = min(2 * stream.size(.pending), min(most, stream.size(.pending)) * lists)
      answer.size += Weight(elements: 5 * pending + 12 * lists, bytes: 32 * pending)
      return answer.workload
    },
  ]
}

extension WorkloadProbe {
  /// `nil`: the key does not exist, or is too small for a long answer.
  fileprivate func largeStream(_ key: Int) throws(CommandError) -> CollectionValue? {
    size(key).bytes < Workload.bytesMin ? nil : try call.collection(key, .stream)
  }
}

/// The size of an answer with entries of streams.
private struct DeliveredEntries {
  var size = Weight.zero
  private let bytesMax: Int

  /// - Parameter isLimited: whether the command stops when its answer is too long.
  init(_ call: CommandCall, isLimited: Bool = true) {
    bytesMax = isLimited ? call.replyBytesMax : .max
  }

  var hasRoom: Bool { size.bytes + size.elements * MachineLimits.replyUpkeepBytes <= bytesMax }

  var workload: Workload {
    Workload(scanned: size.bytes, temporary: Workload.memory(ofReply: size, max: bytesMax))
  }

  /// Adds an entry with its ID, and returns whether there is room for more.
  @discardableResult
  mutating func add(_ fields: RunBytes) -> Bool {
    size += Weight(elements: 3 + Run.count(ofTexts: fields), bytes: 24 + fields.count)
    return hasRoom
  }

  @discardableResult
  mutating func add(_ id: StreamID, of stream: CollectionValue) -> Bool {
    stream.forEachEntry(stream.entries(id, id)) { add($1) }
    return hasRoom
  }
}
