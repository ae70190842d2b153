# Rack::Attack, on Redis directly or over Rails' cache: `rack-attack.rb SETUP PORT`. See check.py.
gem "rack-attack", "6.6.1"
require "active_support/all"
require "active_support/cache/redis_cache_store"
require "rack/attack"
require "rack/mock"

url = "redis://127.0.0.1:#{ARGV[1]}"
Rack::Attack.cache.store =
  ARGV[0] == "rack-redis" ? Redis.new(url: url) : ActiveSupport::Cache::RedisCacheStore.new(url: url, read_timeout: 30)
Rack::Attack.throttle("page", limit: 5, period: ->(request) { request.params["seconds"].to_i }) do |request|
  request.params["key"]
end
app = Rack::MockRequest.new(Rack::Attack.new(->(_) { [200, {}, []] }))

$stdout.sync = true
$stdin.each_line do |line|
  verb, key, seconds = line.split
  Rack::Attack.cache.reset_count("page:#{key}", seconds.to_i) if verb == "reset"
  puts verb == "hit" && app.get("/?key=#{key}&seconds=#{seconds}").ok? ? 1 : 0
end
