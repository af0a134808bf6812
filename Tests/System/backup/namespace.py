"""The default namespace of etcd's API, through its JSON gateway."""

import base64
import json
import urllib.request

from processes import PATIENCE


def call(store, path, **fields):
  body = json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()})
  url = "http://{}:{}/v3/kv/{}".format(*store.http_address("g1n1"), path)
  with urllib.request.urlopen(url, body.encode(), PATIENCE) as answer:
    return json.load(answer)


def put_etcd_keys(store, values):
  for key, value in values.items():
    call(store, "put", key=key.encode(), value=value)


def etcd_keys(store):
  """All keys with their values, versions and revisions."""
  return call(store, "range", key=b"\0", range_end=b"\0").get("kvs")


def revision(store):
  return int(call(store, "range", key=b"any")["header"]["revision"])
