import KVBasics

/// The form in which the replicas of a machine tell each other about their clients.
extension ClientDescription {
  package func write(to writer: inout ByteWriter) {
    for text in [link.address, link.localAddress, name, libraryName, libraryVersion, user ?? []] {
      writer.blob(text)
    }
    writer.text(flags)
    writer.text(command)
    let counts = [
      database, queued ?? -1, queuedBytes, watchedKeys, version, user == nil ? 0 : 1,
      link.inputBytes, link.outputBytes, link.channels, link.patterns, link.shardChannels,
      link.isBlocked ? 1 : 0,
    ]
    for number in [id, redirection, link.ageSeconds, link.idleSeconds] + counts.map({ Int64($0) }) {
      writer.u64(UInt64(bitPattern: number))
    }
  }

  package init(from reader: inout ByteReader) throws(ByteError) {
    func text() throws(ByteError) -> [UInt8] { try reader.blob("text") }
    func number() throws(ByteError) -> Int64 { Int64(bitPattern: try reader.u64("number")) }
    // The line of a client has sums of these.
    func count() throws(ByteError) -> Int { Int(Int32(clamping: try number())) }
    var link = Link(address: try text(), localAddress: try text())
    (name, libraryName, libraryVersion) = try (text(), text(), text())
    let login = try text()
    (flags, command) = try (reader.text("flags"), reader.text("command"))
    (id, redirection) = try (number(), number())
    (link.ageSeconds, link.idleSeconds, database) = try (number(), number(), count())
    let commandCount = try count()
    queued = commandCount < 0 ? nil : commandCount
    (queuedBytes, watchedKeys, version) = try (count(), count(), count())
    user = try count() == 0 ? nil : login
    (link.inputBytes, link.outputBytes) = try (count(), count())
    (link.channels, link.patterns, link.shardChannels) = try (count(), count(), count())
    link.isBlocked = try count() != 0
    self.link = link
  }
}
