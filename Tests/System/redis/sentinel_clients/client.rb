# client.rb redis write|listen NAME PORT...: see test_sentinel_libraries.py.
require "redis"

_, role, name, *ports = ARGV
$stdout.sync = true
redis = Redis.new(url: "redis://#{name}", role: :master, timeout: 2,
                  sentinels: ports.map { |port| { host: "127.0.0.1", port: port.to_i } })
loop do
  begin
    if role == "write"
      redis.get("count")
      redis.publish("ruby", count = redis.incr("count"))
      puts count
    else
      redis.subscribe_with_timeout(2, "ruby") { |on| on.message { |_, text| puts text } }
    end
  rescue Redis::BaseError => error
    warn error.inspect
  end
  sleep 0.2
end
