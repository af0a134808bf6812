"""Sidekiq, a Django cache and Patroni share a cluster, with the rules of the guide."""

import pathlib
import sys
import tomllib

import pytest

from gateway import span, text
from pages import blocks
from patroni_member import POSTGRES, Member
from processes import LUA, PATIENCE, Command, wait_for
from tenants import PASSWORD, Tenants, user

JOBS = """
require 'sidekiq'
class Note
  include Sidekiq::Worker
  def perform(number) = File.write("job#{number}.done", '')
end
"""
CACHE = """
import sys
from django.core.cache.backends.redis import RedisCache
cache = RedisCache(sys.argv[1], {})
cache.set_many({f"page{number}": number for number in range(20)})
assert cache.incr("page1") == 2 and len(cache.get_many(["page2", "page3"])) == 2
cache.clear()
assert cache.add("page1", "kept")
"""


@pytest.mark.slow
@pytest.mark.needs(f"{POSTGRES}/postgres", "sidekiq", LUA)
def test_three_applications_work_and_reach_only_their_own_data(ports):
  [settings] = blocks("docs/guides/security.md", "toml", "Limit each application to its keys")
  users = tomllib.loads(settings)["users"]
  for one in users:
    del one["password-file"]
  with Tenants(ports, "".join(user(**one) for one in users), groups=2) as cluster:
    node = cluster.servers[0]
    member = Member("first", ("127.0.0.1", node.http), ports, username="patroni", password=PASSWORD)
    pathlib.Path("jobs.rb").write_text(JOBS)
    jobs = Command("env", f"REDIS_URL=redis://sidekiq:{PASSWORD}@127.0.0.1:{node.redis}/1")
    jobs("ruby", "-r./jobs.rb", "-e",
         "20.times { Note.perform_async(_1) }; Note.perform_in(999, 20)")
    member.become("primary")
    Command(sys.executable, "-c", CACHE)(f"redis://django:{PASSWORD}@127.0.0.1:{node.redis}/2")
    jobs.start("sidekiq", "-r", "./jobs.rb", "-c", 4, log="sidekiq.log")
    wait_for(lambda: len(list(pathlib.Path().glob("*.done"))) == 20, PATIENCE, "jobs are missing")
    assert cluster.redis("root").ask("ACL", "LOG").content == []

    for name in ("sidekiq", "django", "patroni"):
      for owner, database, key in (("sidekiq", 1, "schedule"), ("django", 2, ":1:page1")):
        client = cluster.redis(name, 1)
        assert (client.ask("EXISTS", f"\0db{database}\0{key}").content == 1) == (name == owner)
        assert (client.ask("SELECT", database).kind == "+") == (name == owner)
        assert client.ask("FLUSHALL").kind == client.ask("FUNCTION", "FLUSH").kind == "-"
      found = str(cluster.etcd(name).post("kv/range", span("/service/shop/")))
      assert (text("/service/shop/leader") if name == "patroni" else "permission denied") in found
    assert member.is_a("primary")
