"""A client of etcd's services in gRPC, with the calls and documents of `gateway.Gateway`."""

import queue

import grpc
from aetcd.rpc import rpc_pb2
from google.protobuf import json_format, message_factory

from gateway import Gateway, Refused, Watch
from processes import PATIENCE

METHODS = {
  "kv/range": "KV/Range", "kv/put": "KV/Put", "kv/deleterange": "KV/DeleteRange",
  "kv/txn": "KV/Txn", "kv/compaction": "KV/Compact", "watch": "Watch/Watch",
  "lease/grant": "Lease/LeaseGrant", "lease/revoke": "Lease/LeaseRevoke",
  "lease/keepalive": "Lease/LeaseKeepAlive", "lease/timetolive": "Lease/LeaseTimeToLive",
  "lease/leases": "Lease/LeaseLeases", "cluster/member/list": "Cluster/MemberList",
  "maintenance/status": "Maintenance/Status", "maintenance/alarm": "Maintenance/Alarm",
  "maintenance/defragment": "Maintenance/Defragment", "auth/authenticate": "Auth/Authenticate",
}
OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0),
           ("grpc.use_local_subchannel_pool", 1)]


class Client(Gateway):
  """`tls` are credentials for the channel."""

  def __init__(self, address, token=None, tls=None):
    self.address, target = address, "{}:{}".format(*address)
    self.metadata = [("token", token)] if token else []
    self.channel = (grpc.secure_channel(target, tls, OPTIONS) if tls
                    else grpc.insecure_channel(target, OPTIONS))

  @staticmethod
  def method(path):
    """Its name in gRPC, and the functions that encode a request and decode a response."""
    service, name = METHODS[path.removeprefix("kv/") if "/lease/" in path else path].split("/")
    method = rpc_pb2.DESCRIPTOR.services_by_name[service].methods_by_name[name]
    request, response = map(message_factory.GetMessageClass,
                            (method.input_type, method.output_type))
    return (
      f"/etcdserverpb.{service}/{name}",
      lambda body: json_format.ParseDict(body, request(), True).SerializeToString(),
      lambda data: json_format.MessageToDict(
        response.FromString(data), preserving_proto_field_name=True))

  def post(self, path, body):
    try:
      return self.channel.unary_unary(*self.method(path))(
        body, metadata=self.metadata, timeout=PATIENCE)
    except grpc.RpcError as error:
      return {"code": error.code().value[0], "message": error.details()}

  def watch(self, *more, **creation):
    return WatchStream(self, [{"create_request": creation}, *more])


class WatchStream(Watch):
  def __init__(self, client, requests):
    self.requests = queue.Queue()
    for request in requests:
      self.requests.put(request)
    self.responses = client.channel.stream_stream(*client.method("watch"))(
      iter(self.requests.get, None), metadata=client.metadata)
    self.created = self.next()

  def next(self):
    try:
      return next(self.responses)
    except grpc.RpcError as error:
      self.close()
      raise Refused(error.code().value[0], error.details()) from None

  def close(self):
    self.responses.cancel()
    self.requests.put(None)
