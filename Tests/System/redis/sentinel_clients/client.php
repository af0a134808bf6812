<?php
// client.php predis write|listen NAME PORT...: see test_sentinel_libraries.py.
require "Predis/Autoloader.php";
Predis\Autoloader::register();

[, , $role, $name] = $argv;
$timeouts = ["timeout" => 2, "read_write_timeout" => 2];
$sentinels = array_map(
  fn($port) => ["host" => "127.0.0.1", "port" => $port] + $timeouts, array_slice($argv, 4));
while (true) {
  try {
    // A client forgets each sentinel that has failed once.
    $redis = new Predis\Client(
      $sentinels, ["replication" => "sentinel", "service" => $name, "parameters" => $timeouts]);
    while ($role == "write") {
      $redis->get("count");
      $redis->publish("php", $count = $redis->incr("count"));
      echo "$count\n";
      usleep(200000);
    }
    // It has no subscriptions on a connection to several servers.
    foreach ($redis->getClientFor("master")->pubSubLoop(["subscribe" => "php"]) as $message) {
      if ($message->kind == "message") echo "$message->payload\n";
    }
  } catch (Exception $error) {
    fwrite(STDERR, $error->getMessage() . "\n");
  }
  usleep(200000);
}
