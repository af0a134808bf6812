import KVBasics
import KVHTTP
import KVPorts

// How requests are read.
extension HTTPPort {
  /// Reads on until a request is complete, or more bytes or time are needed.
  mutating func advance(_ client: HTTPClient<Resource>, _ admit: Admission) -> Request? {
    do throws(HTTPError) {
      while !client.isWaiting, !client.state.isClosing, !client.state.isCongested {
        guard startsMore else {
          clients.enqueue(client)
          return nil
        }
        guard let part = try client.parser.next() else { return nil }
        switch part {
        case .head(let head): try begin(head, of: client, admit)
        case .body(let bytes):
          if case .success(let resource)? = client.request?.resource, resource.takesBody {
            client.request?.body += bytes
            if client.requestBytes > resource.bodyBytesMax {
              throw .bodyTooLarge(limit: resource.bodyBytesMax)
            }
          }
        case .end:
          requestsLeft -= 1
          if let request = take(client) { return request }
        }
      }
    } catch {
      refuse(client, error)
    }
    return nil
  }

  /// Throws if the request is not carried out and has a body, which would only be discarded.
  private mutating func begin(
    _ head: HTTPRequestHead, of client: HTTPClient<Resource>, _ admit: Admission
  ) throws(HTTPError) {
    let isRemote = !isOfThisMachine(client.state.host)
    let resource = Result { () throws(HTTPError) in try admit(head, isRemote) }
    if case .failure(let error) = resource, error.status == 401,
      head.fields.contains("Authorization")
    {
      noteWrongPassword(client.from)
    }
    if client.isSpare, (try? resource.get())?.isProbe != true {
      throw HTTPClientLimits.tooManyConnections
    }
    client.requestCount += 1
    client.request = ClientRequest(
      number: client.requestCount, resource: resource, isForHEAD: head.method == "HEAD",
      keepsAlive: head.keepsAlive && !client.isSpare, version: head.version)
    client.state.noteRequest()
    guard head.framing != .none, head.framing != .length(0) else { return }
    _ = try resource.get()
    if head.expectsContinue, client.parser.bufferedBytes == 0 {
      var writer = HTTPWriter()
      writer.write(HTTPResponseHead(status: 100))
      send(writer.takeBytes(), to: client)
    }
  }

  /// Logs that the client at this address was refused.
  package mutating func noteWrongPassword(_ client: String) {
    guard let omitted = wrongPasswords.admit(at: now.monotonic) else { return }
    events.append(
      LogEvent(.warning, "HTTP client \(client) sent a wrong password\(omitted)", audit: .refusal))
  }

  /// The client's request, which is complete; `nil`: it is refused, and the refusal was sent.
  private mutating func take(_ client: HTTPClient<Resource>) -> Request? {
    guard let request = client.request else { return nil }
    switch request.resource {
    case .failure(let error):
      respond(.failure(error), to: client)
      return nil
    case .success(let resource):
      client.isWaiting = true
      client.bodyBytes = request.body.count
      client.state.lastRequestAt = now.monotonic
      client.request?.body = []
      return Request(
        requester: Requester(.http, client.connection, request: request.number),
        from: client.from, resource: resource, body: request.body,
        isAtSharedPort: client.isAtSharedPort)
    }
  }
}

// How they are answered.
extension HTTPPort {
  mutating func send(_ bytes: [UInt8], to client: HTTPClient<Resource>) {
    bytesLeft -= bytes.count
    clients.send(bytes, to: client.connection)
  }

  /// Writes the response to the client's request. Then its next one can be read.
  mutating func respond(
    _ result: Result<Response, HTTPError>, to client: HTTPClient<Resource>
  ) {
    guard let request = client.request else { return }
    let keepsAlive = request.keepsAlive && !isDraining
    var writer = HTTPWriter()
    switch result {
    case .success(let response):
      var fields = response.fields
      addFields(to: &fields)
      if !keepsAlive { fields.add("Connection", "close") }
      if keepsAlive, request.version == .http10 { fields.add("Connection", "keep-alive") }
      writer.write(
        HTTPResponseHead(status: response.status, fields: fields, framing: response.framing),
        isForHEAD: request.isForHEAD)
      writer.write(body: response.body)
      writer.end()
    case .failure(var error):
      addFields(to: &error.fields)
      if keepsAlive, request.version == .http10 { error.fields.add("Connection", "keep-alive") }
      writer.write(error, isForHEAD: request.isForHEAD, keepsAlive: keepsAlive)
    }
    send(writer.takeBytes(), to: client)
    finish(client, keepsAlive: keepsAlive)
  }

  /// The response is complete.
  mutating func finish(_ client: HTTPClient<Resource>, keepsAlive: Bool) {
    client.request = nil
    client.isWaiting = false
    client.state.isClosing = !keepsAlive
    client.state.lastRequestAt = now.monotonic
    clients.enqueue(client)
  }

  /// Sends an error, after which the connection ends.
  mutating func refuse(_ client: HTTPClient<Resource>, _ error: HTTPError) {
    var error = error
    addFields(to: &error.fields)
    var writer = HTTPWriter()
    writer.write(error, isForHEAD: client.request?.isForHEAD ?? false)
    send(writer.takeBytes(), to: client)
    client.state.isClosing = true
  }

  /// Adds the fields that all responses have.
  func addFields(to fields: inout HTTPFields) {
    fields.add("Date", HTTPDate.text(secondsSince1970: now.wall / 1_000))
    fields.add("Cache-Control", "no-store")
    // A browser must not run a value as a page or script of this server.
    fields.add("X-Content-Type-Options", "nosniff")
  }
}
