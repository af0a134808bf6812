"""A server of HTTP for the tests of proxies."""

import collections.abc
import http.server
import ssl
import threading


class Backend(http.server.ThreadingHTTPServer):
  """Answers each request with what a function makes of it; by TLS if it has a certificate."""

  daemon_threads = True
  request_queue_size = 128

  def __init__(
    self, port: int, answer: collections.abc.Callable[[http.server.BaseHTTPRequestHandler], bytes],
    certificate: str | None = None,
  ) -> None:
    super().__init__(("127.0.0.1", port), Request)
    self.answer = answer
    self.context: ssl.SSLContext | None = None
    if certificate:
      self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
      self.context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")
    threading.Thread(target=self.serve_forever, daemon=True).start()

  def __exit__(self, *_: object) -> None:
    self.shutdown()
    self.server_close()

  def finish_request(self, request: object, client_address: object) -> None:
    if self.context:
      try:
        # In the thread of the connection, so that one that is refused holds up nobody.
        request = self.context.wrap_socket(request, server_side=True)  # type: ignore[arg-type]
      except OSError:
        return
    super().finish_request(request, client_address)  # type: ignore[arg-type]


class Request(http.server.BaseHTTPRequestHandler):
  protocol_version = "HTTP/1.1"
  # Head and body leave together.
  wbufsize = -1

  def do_GET(self) -> None:
    self.rfile.read(int(self.headers.get("Content-Length", 0)))
    assert isinstance(self.server, Backend)
    body = self.server.answer(self)
    self.send_response(200)
    self.send_header("Content-Length", str(len(body)))
    self.end_headers()
    self.wfile.write(body)

  do_POST = do_GET

  def log_message(self, format: str, *arguments: object) -> None:
    """Says nothing."""
