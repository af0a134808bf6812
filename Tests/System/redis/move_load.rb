# redis-rb, used as people use it, until SIGTERM: move_load.rb HOST:PORT... TAG. See move_load.py.
require 'json'
require 'redis'

*nodes, tag = ARGV
tag = "{#{tag}}"
ends = false
trap('TERM') { ends = true }

client = Redis.new(cluster: nodes.map { |node| "redis://#{node}" })
answered = wrong = count = failed = number = 0
longest = 0.0
errors = Hash.new(0)

# The answer, or nil after an error, which is counted.
ask = lambda do |name, *arguments|
  begin
    start = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    answer = client.public_send(name, *arguments)
    answered += 1
  rescue Redis::BaseError, SystemCallError => error
    errors["#{error.class}: #{error.message}"] += 1
    answer = nil
  end
  longest = [longest, Process.clock_gettime(Process::CLOCK_MONOTONIC) - start].max
  answer
end

until ends
  number += 1
  if ask.call(:incr, "#{tag}:count") then count += 1 else failed += 1 end
  written = ask.call(:set, "#{tag}:value", number)
  read = ask.call(:get, "#{tag}:value")
  wrong += 1 if written == 'OK' && read && read != number.to_s
  sleep 0.005
end
total = ask.call(:get, "#{tag}:count")
wrong += 1 unless total && total.to_i.between?(count, count + failed)
puts JSON.generate(
  library: "redis-rb #{Redis::VERSION}", answered: answered,
  longestMs: (longest * 1000).round(1), errors: errors, wrong: wrong
)
