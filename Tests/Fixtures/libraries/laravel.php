<?php
// Laravel's RateLimiter and DurationLimiter, called as its middleware does: `laravel.php SETUP PORT`. See check.py.
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';

use Illuminate\Cache\{RateLimiter, RedisStore, Repository};
use Illuminate\Redis\{Limiters\DurationLimiter, RedisManager};

$redis = new RedisManager(null, 'phpredis', ['default' => ['host' => '127.0.0.1', 'port' => $argv[2], 'database' => 1]]);
$limiter = new RateLimiter(new Repository(new RedisStore($redis)));

while ([$verb, $key, $seconds] = fscanf(STDIN, '%s %s %d')) {
    if ($argv[1] === 'laravel-cache') {
        $admitted = $verb === 'hit' ? $limiter->attempt($key, 5, fn (): bool => true, $seconds) : $limiter->clear($key);
    } else {
        $duration = new DurationLimiter($redis->connection(), $key, 5, $seconds);
        $admitted = $verb === 'hit' ? !$duration->tooManyAttempts() && $duration->acquire() : $duration->clear();
    }
    echo $admitted ? "1\n" : "0\n";
}
