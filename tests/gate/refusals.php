<?php
// phpredis returns false for some errors and throws for the others. Every error that Redis would not return must throw,
// or an application takes a refused write for a successful one. Prints TAP.
// usage: php refusals.php PORT MANUAL_PAGE
$redis = new Redis();
$redis->connect('127.0.0.1', (int) $argv[1], 60, null, 0, 60);

/** Returns the message of the exception that $call throws, or else what $call returns. */
function outcome(callable $call): string
{
    try {
        return 'returned ' . var_export($call(), true);
    } catch (RedisException $e) {
        return $e->getMessage();
    }
}

function expect(string $name, string $start, callable $call): void
{
    $found = outcome($call);
    echo str_starts_with($found, $start) ? "ok - phpredis: $name\n" : "not ok - phpredis: $name\n#     $found\n";
}

$echo_error = fn ($word) => fn () => $redis->eval('return redis.error_reply(ARGV[1])', ["$word text"]);
expect('ERR does not throw', 'returned false', $echo_error('ERR'));
preg_match('/^## Errors$(.*?)^## /ms', file_get_contents($argv[2]), $section);
preg_match_all('/^\| `([A-Z]+)` \|/m', $section[1], $words);
echo count($words[1]) >= 8 ? '' : 'not ', "ok - the manual lists the error words\n";
foreach ($words[1] as $word) {
    expect("$word throws", "$word text", $echo_error($word));
}

$redis->rPush('php:full', str_repeat('x', 700000));
$refusals = [
    ['OVERLOADED', 'RPUSH', 'php:full', str_repeat('x', 700000)],
    ['OVERLOADED', 'SRANDMEMBER', 'php:set', '-4000000000'],
    ['CROSSSLOT', 'RENAME', 'php:a', 'php:b'],
    ['CROSSSLOT', 'RPOPLPUSH', 'php:full', 'php:b'],
    ['CROSSSLOT', 'WATCH', 'php:a', 'php:b'],
    ['CROSSSLOT', 'EVAL', "redis.call('rpush', KEYS[1], 1) redis.call('rpush', KEYS[2], 1)", '2', 'php:a', 'php:b'],
    ['CROSSSLOT', 'EVAL', "return redis.call('rpush', KEYS[1] .. ':notify', 1)", '1', 'php:a'],
    ['UNSUPPORTED', 'XADD', 'php:a', '*', 'field', 'value'],
    ['UNSUPPORTED', 'PUBLISH', 'channel', 'message'],
    ['UNSUPPORTED', 'CLIENT', 'PAUSE', '1'],
    ['UNSUPPORTED', 'CONFIG', 'SET', 'maxmemory', '1'],
    ['UNSUPPORTED', 'SET', '@db1/php', 'value'],
    ['UNSUPPORTED', 'SET', str_repeat('k', 100000), 'value'],
    ['UNSUPPORTED', 'SET', 'php:a', str_repeat('x', 40 << 20)],
    ['UNSUPPORTED', 'SETRANGE', 'php:a', '100000000', 'x'],
    ['UNSUPPORTED', 'SETBIT', 'php:a', '4000000000', '1'],
];
$redis->sAdd('php:set', 'member');
foreach ($refusals as $command) {
    $word = array_shift($command);
    expect(substr(implode(' ', $command), 0, 40) . " throws $word", "$word ", fn () => $redis->rawCommand(...$command));
}
expect('the refused commands wrote nothing', 'returned 0', fn () => $redis->exists('php:a', 'php:b'));
expect('an error that Redis also returns does not throw', 'returned false', fn () => $redis->rawCommand('NOSUCHCOMMAND'));
