<?php
// phpredis, used as people use it, until SIGTERM: move_load.php HOST:PORT... TAG. See move_load.py.

$nodes = array_slice($argv, 1, -1);
$tag = '{' . end($argv) . '}';
$ends = false;
pcntl_async_signals(true);
pcntl_signal(SIGTERM, function () use (&$ends) { $ends = true; });

$client = new RedisCluster(null, $nodes, 5, 5);
$answered = $wrong = $count = $failed = $number = 0;
$longest = 0;
$errors = [];

// The answer, or null after an error, which is counted.
$ask = function (string $name, ...$arguments) use ($client, &$answered, &$longest, &$errors) {
    $begin = hrtime(true);
    $problem = null;
    $answer = null;
    try {
        $client->clearLastError();
        $answer = $client->$name(...$arguments);
        // Errors of the server are no exceptions here.
        $problem = $client->getLastError();
    } catch (RedisClusterException | RedisException $error) {
        $problem = get_class($error) . ': ' . $error->getMessage();
    }
    $longest = max($longest, hrtime(true) - $begin);
    if ($problem !== null) {
        $errors[$problem] = ($errors[$problem] ?? 0) + 1;
        return null;
    }
    $answered++;
    return $answer;
};

while (!$ends) {
    $number++;
    if (is_int($ask('incr', "$tag:count"))) $count++;
    else $failed++;
    $written = $ask('set', "$tag:value", (string) $number);
    $read = $ask('get', "$tag:value");
    if ($written === true && $read !== null && $read !== (string) $number) $wrong++;
    usleep(5000);
}
$total = $ask('get', "$tag:count");
if ($total === null || $total < $count || $total > $count + $failed) $wrong++;
echo json_encode([
    'library' => 'phpredis ' . phpversion('redis'), 'answered' => $answered,
    'longestMs' => round($longest / 1e6, 1), 'errors' => (object) $errors, 'wrong' => $wrong,
]), "\n";
