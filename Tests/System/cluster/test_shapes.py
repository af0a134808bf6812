"""What each kind of node does with a key. This also tests the fixture `shape` itself."""

from resp import OK, Reply
from store import slot


def test_a_node_serves_a_key_or_names_its_leader(shape):
  key, store = f"{shape.tag}key", shape.store
  status = store.node_status(shape.node)
  assert (status["group"] == 1) == (shape.asked != "other")
  assert shape.asked in ("other", status["role"])
  host, port = store.redis_address(shape.leader)
  moved = Reply("-", f"MOVED {slot(key.encode())} {host}:{port}".encode())
  reply = shape.connect().ask("SET", key, "value")
  if shape.redirects and shape.asked == "other":
    # A node of another group may name any replica, which knows the leader.
    assert reply.content.decode().split()[-1] in store.redis((1,))
  else:
    assert reply == (moved if shape.redirects else OK)
  assert store.connect(shape.leader).ask("EXISTS", key).content == (not shape.redirects)
