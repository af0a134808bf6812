"""Sends the same random scripts to shardkv and to a redis-server 7.4, and compares the answers byte
by byte. The scripts are what applications use: locks, rate limiters, counters and caches; others
call every function that scripts have, also with wrong arguments."""

import hashlib
import random
import time

import pytest

from processes import LUA, PATIENCE, wait_for
from resp import Connection, Reply, request

# A group waits only a second for another one to send it a script.
pytestmark = [pytest.mark.quiet, pytest.mark.needs(LUA), pytest.mark.shapes(routing="proxy")]

PIPELINE = 100
# Without tags, so they are spread over all groups.
KEYS = [f"key:{letter}" for letter in "abcdef"]

RELEASE = """
if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end
return 0"""
EXTEND = """
if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('pexpire', KEYS[1], ARGV[2])"""
WINDOW = """
local count = redis.call('INCRBY', KEYS[1], ARGV[1])
if count == tonumber(ARGV[1]) then redis.call('EXPIRE', KEYS[1], ARGV[2]) end
return {count, redis.call('TTL', KEYS[1]), count > 10}"""
BUCKET = """
local found = redis.call('get', KEYS[1])
local isWell, state = pcall(cjson.decode, found or '{"left": 5}')
if not isWell or type(state) ~= 'table' then state = {left = 5} end
state.left = (tonumber(state.left) or 5) - ARGV[1]
if state.left < 0 then return redis.error_reply('LIMIT wait for ' .. ARGV[2]) end
redis.call('set', KEYS[1], cjson.encode(state), 'EX', 100)
return cjson.encode(state)"""
SWAP = """
local old = redis.call('getset', KEYS[1], ARGV[1])
redis.call('append', KEYS[2], old or 'none')
return {old, redis.call('strlen', KEYS[2]), #KEYS, #ARGV}"""
MANY = """
local sum = 0
for place, key in ipairs(KEYS) do
  redis.call('setbit', key, ARGV[1] % 64, place % 2)
  sum = sum + redis.call('bitcount', key)
end
return {sum, redis.call('exists', unpack(KEYS)), redis.call('mget', unpack(KEYS))}"""
WORDS = """
local words = {}
for word in (ARGV[1] .. ' one,two;3'):gmatch('%a+') do words[#words + 1] = word:upper() end
table.sort(words)
return {table.concat(words, '-'), (ARGV[1]:gsub('%d', '<%0>')), ARGV[1]:find('[a-c]+', 2),
  ARGV[1]:match('^(.-)%s*$'), ('%5.2f|%s|%x'):format(ARGV[2], ARGV[1], ARGV[2])}"""
PACKED = """
local bytes = struct.pack('>I2s', ARGV[2], ARGV[1]) .. cmsgpack.pack({ARGV[1], ARGV[2] + 0, true})
redis.call('set', KEYS[1], bytes)
local number, text, rest = struct.unpack('>I2s', bytes)
return {bytes, number, text, cmsgpack.unpack(bytes:sub(rest))[2], bit.bxor(number, 255),
  redis.sha1hex(bytes)}"""
WRONG = """
redis.call('set', KEYS[1], ARGV[1])
if ARGV[2] % 3 == 0 then error('thrown ' .. ARGV[2]) end
if ARGV[2] % 3 == 1 then return redis.call('incr', KEYS[1]) end
local answer = redis.pcall('incr', KEYS[1])
return type(answer) == 'table' and answer.err or answer"""
VALUES = """
local all = {1.9, -1.9, true, false, nil, 'unseen'}
if ARGV[2] % 2 == 0 then
  all = {{ok = ARGV[1]}, {{}, {1, {2}}}, 2 ^ 53, math.random(1), '5' + 1}
end
return all"""

TEMPLATES = [
  (RELEASE, 1), (EXTEND, 1), (WINDOW, 1), (BUCKET, 1), (SWAP, 2), (MANY, 3), (WORDS, 0),
  (PACKED, 1), (WRONG, 1), (VALUES, 0),
]

# Expressions whose results or errors must be the same.
EXPRESSIONS = """
redis.call()|redis.call({})|redis.call('nothing')|redis.call('get')|redis.call('get','a','b')
redis.call('subscribe','a')|redis.pcall('get')|redis.error_reply('a')|redis.error_reply('A b')
redis.error_reply('-A b')|redis.error_reply(1)|redis.status_reply('a b')|redis.status_reply()
redis.sha1hex()|redis.sha1hex(1)|redis.log(1)|redis.log(9,'a')|redis.setresp(4)|redis.setresp()
redis.setresp(3)|redis.replicate_commands()|redis.set_repl(9)|redis.acl_check_cmd('get','a')
redis.set_repl(redis.REPL_NONE)|redis.set_repl(redis.REPL_AOF)
redis.acl_check_cmd('nothing')|redis.REDIS_VERSION|redis.REDIS_VERSION_NUM|redis.LOG_WARNING
error()|error('a')|error('a',0)|error({err='My a'})|error({err='My a b'})|foo|foo.a|(nil).a|(1)()
#nil|1+{}|1 .. {}|'a'<1|tostring(nil)|tonumber('0x10')|tonumber('z',36)|tonumber('')|type(nil)
type()|select('#')|select(-1,1,2)|select(0)|unpack({1,2,3},2)|unpack({},1,8000)|next({})
pcall(error,'a')|pcall(error,{err='a'})|xpcall(function() error('a') end,function(e) return e end)
loadstring('return 1+1')()|loadstring('a b')|loadstring('\\27Lua')|load(function() end)
setmetatable({},{__index={a=1}}).a|getmetatable({})|rawequal(1,1)|rawget({5},1)|assert(false)
assert(nil,'a')|assert(1,2)|string.rep('ab',3)|string.rep('',9)|('x'):rep(0)|('abc'):byte(1,-1)
('abc'):byte(10)|string.char(65,66)|string.char(300)|('abc'):reverse()|('aBc'):lower()|('a'):len()
('abc'):sub(-2)|('abc'):sub(2,10)|('%d'):format('x')|('%q'):format('a"\\n')|('%5s|%-5s
'):format('a','b')|('%g %e %c'):format(0.1,2,65)|('%y'):format(1)|('abc'):find('b',1,true)
('a.c'):find('.',1,true)|('abc'):find('')|('abc'):find('',10)|('abc'):find('c',-1)
('abc'):find('%')|('abc'):find('[a')|('abc'):find('(b')|('abc'):find('b)')|('abc'):match('(b)(c)')
('abc'):match('()b()')|('x'):match('y')|('a=b'):match('(%w+)=(%w+)')
('THE (quick) fox'):find('%((%a+)%)')|('f(a(b)c)d'):match('%b()')
('THE fox'):gsub('%f[%a]%a+','x')|('abc'):gsub('','-')|('abc'):gsub('%w','%0%0')
('abc'):gsub('b','%2')|('abc'):gsub('b',{b='x'})
('abc'):gsub('.',function(c) if c=='b' then return 1 end end)
('abc'):gsub('b',function() return {} end)|('abc'):gsub('^a','x')|('aaa'):gsub('a','b',2)
('hello world'):gsub('o','%%')|('abab'):match('(ab)%1')|('  a '):match('^%s*(.-)%s*$')
('a,b,,c'):gsub(',,',',nil,')|('x'):gsub('x')|('x'):find()|string.find()|('a\\0b'):find('\\0')
#('a\\0b')|table.concat({1,2,3},',')|table.concat({1,{}})|table.concat({},',')
table.concat({1,2},',',1,5)|table.getn({1,2})|table.maxn({1,nil,3})|table.remove({1,2})
table.remove({})|table.insert({},1,2)|table.insert(1)|table.sort({3,1},function() error('x') end)
math.floor(-1.5)|math.max()|math.max(1,2)|math.randomseed(5)|math.random(0)|math.random(5,1)
math.random(1,2,3)|math.huge|-math.huge|0/0|math.pi|math.fmod(5,3)|math.ceil(1.2)|2^63|-2^63|2^31
1e100|cjson.encode({})|cjson.encode({{},{a=1}})|cjson.encode({1,2,nil,4})
cjson.encode({[1]=1,[20]=2})|cjson.encode({[1.5]=1})|cjson.encode({[true]=1})
cjson.encode('a/b"\\\\\\1\\127\\t')|cjson.encode(0.1)|cjson.encode(1e20)|cjson.encode(-0.0)
cjson.encode()|cjson.encode(1/0)|cjson.encode(type)|cjson.encode(cjson.null)|cjson.encode(nil)
cjson.encode(123456789012345)|cjson.decode('[1,2,{"a":[]}]')[3].a
cjson.decode('"\\\\u00e9\\\\ud83d\\\\ude00"')|cjson.decode('[1,')|cjson.decode('')
cjson.decode('{a}')|cjson.decode('["a')|cjson.decode('[1 2]')|cjson.decode('{"a" 2}')
cjson.decode('"\\\\x"')|cjson.decode('"\\\\ud800"')|cjson.decode('[nul]')|cjson.decode('1 1')
cjson.decode()|cjson.decode('[0x10,1e2,-5]')|cjson.decode('[1.5.5]')
cjson.decode('null')==cjson.null|cjson.decode('+1')|cjson.decode('-')|cjson.decode('[1,]')
cjson.decode('{"a":1,}')|cjson.decode(' true ')|cjson.decode('\\0')|cjson.decode(5)
cjson.encode_max_depth()|cjson.encode_sparse_array()|cjson.encode_number_precision()
cmsgpack.pack()|cmsgpack.pack(1,-1,127,128,-32,-33,255,256,65536,2^40,-2^40)
cmsgpack.pack(0.5,0.1)|cmsgpack.pack('a',('b'):rep(40),('c'):rep(300))
cmsgpack.pack({},{1,2},{a=1},nil,true)|cmsgpack.unpack('\\1\\2')|cmsgpack.unpack('')
cmsgpack.unpack('\\217')|cmsgpack.unpack('\\193')|cmsgpack.unpack_one('\\1\\2')
cmsgpack.unpack_one('\\1\\2',1)|cmsgpack.unpack_limit('\\1\\2\\3',2)
cmsgpack.unpack_limit('\\1',1,9)|cmsgpack.unpack_limit('\\1',-1)|cmsgpack.unpack()
cmsgpack.pack(type)|struct.pack('i2',70000)|struct.pack('>i4',-2)|struct.pack('i2','x')
struct.pack('q',1)|struct.pack('i33',1)|struct.pack('c5','abc')|struct.pack('c0','abc')
struct.pack('s','a')|struct.pack('!3i',1)|struct.pack('bhld',1,2,3,4)|struct.pack('<!4bi',1,2)
struct.pack('f',0.5)|struct.unpack('i4','abc')|struct.unpack('i2i2','abcd')
struct.unpack('c0','abc')|struct.unpack('Bc0s','\\3abcde\\0')|struct.unpack('s','abc')
struct.unpack('b','\\255')|struct.unpack('i4','abcd',0)|struct.size('i4d!8d')|struct.size('s')
struct.size('c0')|struct.size('c99999999999')|bit.tohex(-1,3)|bit.tohex(255,-4)
bit.tohex(1,-2147483648)|bit.tobit(2^32-1)|bit.tobit(1.5)|bit.band()|bit.band('x')|bit.band('7',3)
bit.bor(1,2,4)|bit.bxor(5,1)|bit.bnot(0)|bit.lshift(1,33)|bit.rshift(-1,28)|bit.arshift(-8,1)
bit.rol(1,31)|bit.ror(1,1)|bit.bswap(1)|coroutine.wrap(function() coroutine.yield(5) end)()
coroutine.resume(coroutine.create(function() error('a') end))
coroutine.status(coroutine.create(type))|table.insert(redis,1)|setmetatable(_G,{})
setmetatable({},5)|setmetatable(5,{})|rawset(5,1,1)|unpack()|unpack(5)|('x'):rep({})|('x'):rep()
rawget(5)|getmetatable(_G)|pairs(5)|math.floor('x')|('x'):gsub('x',true)|string.gsub(5)
('x').find(nil,'a')|#{pairs(redis)}|print|os|io|require|debug|dofile|_VERSION|KEYS[1]|#KEYS|#ARGV
type(_G)|_G.KEYS==KEYS|rawset(_G,'a',1)
""".replace("\n", "|").strip("|").split("|")
STATEMENTS = [
  "math.randomseed(7) return {math.random(100), math.random(5, 9), tostring(math.random())}",
  "a = 1", "string.x = 1", "redis.x = 1", "_G.a = 1", "KEYS = nil",
  "local function f() f() end f()", "#!lua\nreturn 1",
  "#!lua flags=no-writes\nreturn redis.call('set','{s}a',1)", "#!js\nreturn 1", "#!lua",
  "#!lua flags=x\nreturn 1", "#!lua x=1\nreturn 1", "return", "", "a b", "return 1 1", "return '",
  "return {err='a'}", "return {err='A b'}", "return {ok='a'}", "return {1,nil,3}", "return {a=1}",
  "redis.setresp(3) return redis.call('get','{s}none')", "redis.setresp(3) return true",
  "redis.setresp(3) return {double=1.5}", "return {double=1.5}",
  "redis.setresp(3) return {map={a=1}}", "return {map={a=1}}", "return {set={a=true}}",
  "return {big_number='12'}", "return {verbatim_string={format='txt',string='a'}}",
]


def draw(source: random.Random) -> list[str]:
  choice = source.random()
  if choice < 0.1:
    return ["eval", "return " + source.choice(EXPRESSIONS), "0"]
  if choice < 0.15:
    return ["eval", "return {" + source.choice(EXPRESSIONS) + "}", "0"]
  if choice < 0.17:
    return ["eval", source.choice(STATEMENTS), "0"]
  if choice < 0.2:
    return source.choice([
      ["script", "exists", sha(RELEASE), sha(EXTEND), "x"], ["script", "load", RELEASE],
      ["script", "load", "a b"], ["evalsha", "x", "0"], ["eval", "return 1", "-1"],
      ["eval", "return 1", "2", "a"], ["eval", "return 1", "a"], ["set", KEYS[0], "5"],
      ["eval_ro", RELEASE, "1", KEYS[1], "a"], ["eval_ro", SWAP, "2", KEYS[0], KEYS[1], "a"],
      ["get", KEYS[2]], ["del", *KEYS], ["set", KEYS[3], "a"], ["mget", *KEYS], ["script", "kill"],
    ])
  text, keys = source.choice(TEMPLATES)
  arguments = [source.choice(["a", "b", "5", "one two 3", "é\n"]), str(source.randrange(1, 1_000))]
  if text in (EXTEND, WINDOW, BUCKET, MANY):
    arguments = [str(source.randrange(1, 4)), "100000"]
  command = ["evalsha", sha(text)] if source.random() < 0.5 else ["eval", text]
  return [*command, str(keys), *source.sample(KEYS, keys), *arguments]


def sha(text: str) -> str:
  # Only a name.
  return hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest()


def answer(side: Connection, asked: list[str]) -> Reply:
  found = side.receive(time.monotonic() + side.seconds)
  if found is None:
    raise TimeoutError(f"{'closed after' if side.is_closed else 'no answer to'} {asked}")
  return found[0]


def plain(reply: Reply) -> object:
  """Without the addresses of functions and tables."""
  if isinstance(reply.content, list):
    return [plain(each) for each in reply.content]
  content = reply.content
  for kind in (b"function: 0x", b"table: 0x", b"thread: 0x", b"function: builtin"):
    if isinstance(content, bytes) and kind in content:
      content = content[: content.index(kind) + len(kind) - 2]
  return reply.kind, content


def test_random_scripts_are_answered_as_by_redis(shape, start_redis, size, seed):
  source = random.Random(f"{seed} {shape.asked}")
  sides = [shape.connect(), Connection(start_redis().address, 20)]
  sides[0].ask_all([("SCRIPT", "FLUSH")])
  for _ in range(0, size(1000, 50_000), PIPELINE):
    batch = [draw(source) for _ in range(PIPELINE)]
    for side in sides:
      side.send(b"".join(request(*asked) for asked in batch))
    for asked in batch:
      ours, theirs = (plain(answer(side, asked)) for side in sides)
      assert ours == theirs, asked


@pytest.mark.shapes(groups=2)
def test_a_transaction_finds_all_scripts_that_only_another_group_knows(shape):
  client, texts = shape.connect(), [f"return {number}" for number in range(3)]
  client.ask_all([("SCRIPT", "FLUSH")])
  client.ask_all([("EVAL", text, 1, shape.store.tag_of(2)) for text in texts])
  calls = [("EVALSHA", sha(text), 1, shape.tag) for text in ["unknown", *texts]]
  unknown, *known = client.ask_all([("MULTI",), *calls, ("EXEC",)])[-1].content
  assert unknown.content.startswith(b"NOSCRIPT") and [one.content for one in known] == [0, 1, 2]


@pytest.mark.shapes(groups=1)
def test_a_pause_of_writes_heeds_the_flags_of_stored_scripts(shape):
  client, writer, text = shape.connect(), shape.connect(), "#!lua flags=no-writes\nreturn 1"
  client.ask("FUNCTION", "LOAD", "REPLACE", """#!lua name=paused
    redis.register_function{function_name='look', callback=function() return 2 end,
      flags={'no-writes'}}
    redis.register_function('change', function() return 3 end)""")
  client.ask("CLIENT", "PAUSE", 600_000, "WRITE")
  try:
    writer.send(request("FCALL", "change", 0))
    client.ask("SCRIPT", "LOAD", text)
    wait_for(lambda: client.ask("SCRIPT", "EXISTS", sha(text)).content[0].content, PATIENCE, text)
    assert client.ask("EVALSHA", sha(text), 0).content == 1
    assert client.ask("FCALL", "look", 0).content == 2
    assert b"blocked_clients:1\r\n" in client.ask("INFO", "clients").content
  finally:
    client.ask("CLIENT", "UNPAUSE")
  assert answer(writer, ["FCALL"]).content == 3


def test_a_pause_is_answered_after_the_writes_that_are_under_way(shape):
  client, writer = shape.connect(), shape.connect()
  script = "for _ = 1, 20000 do redis.call('incr', KEYS[1]) end return 0"
  for _ in range(5):
    writer.send(request("EVAL", script, 1, "drained"))
    client.ask("CLIENT", "PAUSE", 600_000, "WRITE")
    try:
      before = client.ask("GET", "drained").content
      time.sleep(0.3)
      assert client.ask("GET", "drained").content == before
    finally:
      client.ask("CLIENT", "UNPAUSE")
    assert answer(writer, ["EVAL"]).content == 0


@pytest.mark.parametrize("write", [
  ("DEL", "paused"), ("PFCOUNT", "paused"), ("EVAL", "return 0", 0)])
def test_a_pause_of_writes_answers_the_reads_before_a_write(shape, write):
  client, other = shape.connect(), shape.connect()
  client.ask("CLIENT", "PAUSE", 600_000, "WRITE")
  try:
    other.send(request("STRLEN", "paused") + request(*write) + request("EXISTS", "paused"))
    assert answer(other, ["STRLEN"]).content == 0
    wait_for(lambda: b"blocked_clients:1\r\n" in client.ask("INFO", "clients").content, PATIENCE,
             "the write does not wait")
  finally:
    client.ask("CLIENT", "UNPAUSE")
  assert [answer(other, [name]).content for name in (write[0], "EXISTS")] == [0, 0]
