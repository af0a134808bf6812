"""Random requests of etcd's API, on few keys and leases."""

import base64

from gateway import text

KEYS = [b"\0", b"a", b"a\0", b"a\0\0b", b"a\1", b"ab", b"b", b"b/1", b"b/2", b"c\xff", b"\xff"]
TARGETS = ("version", "create_revision", "mod_revision", "value", "lease")


class Requests:
  """They leave out the differences that docs/reference/etcd.md lists."""

  def __init__(self, chance):
    self.chance, self.revision = chance, 1

  def some(self, share, **fields):
    return {name: value for name, value in fields.items() if self.chance.random() < share}

  def near(self):
    return max(1, self.revision + self.chance.randint(-30, 2))

  def lease(self):
    return self.chance.choice([1, 2, -3])

  def span(self):
    return {"key": text(self.chance.choice(KEYS)),
            **self.some(0.5, range_end=text(self.chance.choice(KEYS + [b"\0"] * 3)))}

  def range(self, _=0):
    order = {"sort_order": self.chance.randint(1, 2), "sort_target": self.chance.randrange(5)}
    bounds = {f"{end}_{kind}_revision": self.near()
              for end in ("min", "max") for kind in ("mod", "create")}
    return {**self.span(), **self.chance.choice([{}, order]), **self.some(0.08, **bounds),
            **self.some(0.3, limit=self.chance.randint(1, 4), revision=self.near()),
            **self.some(0.1, keys_only=True, count_only=True, serializable=True)}

  def put(self, _=0):
    value = self.chance.choice([{"ignore_value": True}, *({"value": text(n)} for n in range(9))])
    lease = self.chance.choice([{"ignore_lease": True}, {"lease": self.lease()}, *[{}] * 5])
    return {"key": text(self.chance.choice(KEYS)), **value, **lease, **self.some(0.3, prev_kv=True)}

  def delete_range(self, _=0):
    return {**self.span(), **self.some(0.3, prev_kv=True)}

  def comparison(self):
    target = self.chance.randrange(5)
    value = [self.chance.randrange(3), self.chance.choice([0, self.near()]), self.near(), text(4),
             self.chance.choice([0, self.lease()])][target]
    return {**self.span(), "result": self.chance.randrange(4), "target": target,
            TARGETS[target]: value}

  def txn(self, depth=0):
    kinds = ["range", "range", "put", "put", "delete_range"] + ["txn"] * (depth < 2)
    while True:
      body = {"compare": [self.comparison() for _ in range(self.chance.randrange(3))]}
      for branch in ("success", "failure"):
        body[branch] = [{f"request_{kind}": getattr(self, kind)(depth + 1)}
                        for kind in self.chance.choices(kinds, k=self.chance.randrange(4))]
      if len(changed := written(body)) == len(set(changed)):
        return body

  def next(self):
    """A path and a body."""
    makers = {
      "kv/range": (30, self.range), "kv/put": (25, self.put), "kv/txn": (35, self.txn),
      "kv/deleterange": (3, self.delete_range),
      "kv/compaction": (1, lambda: {"revision": self.near(), "physical": True}),
      "lease/grant": (3, lambda: {"ID": self.lease(), "TTL": 9_000}),
      "lease/revoke": (1.5, lambda: {"ID": self.lease()}),
      "lease/keepalive": (1, lambda: {"ID": self.lease()}),
      "lease/timetolive": (1, lambda: {"ID": self.lease(), "keys": True}),
      "lease/leases": (0.5, dict),
    }
    path = self.chance.choices(list(makers), [weight for weight, _ in makers.values()])[0]
    return path, makers[path][1]()


def written(txn):
  """The keys that it may change, each as often as it is named."""
  found = []
  for operation in txn["success"] + txn["failure"]:
    (kind, body), = operation.items()
    if kind == "request_txn":
      found += written(body)
    elif kind != "request_range":
      start, end = (base64.b64decode(body.get(name, "")) for name in ("key", "range_end"))
      found += [key for key in KEYS if key == start or start < key and (end == b"\0" or key < end)]
  return found
