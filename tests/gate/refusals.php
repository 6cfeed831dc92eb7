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
echo count($words[1]) >= 7 ? '' : 'not ', "ok - the manual lists the error words\n";
foreach ($words[1] as $word) {
    expect("$word throws", "$word text", $echo_error($word));
}

$redis->rPush('php:full', str_repeat('x', 700000));
$refusals = [
    ['OVERLOADED', 'RPUSH', 'php:full', str_repeat('x', 700000)],
    ['OVERLOADED', 'SRANDMEMBER', 'php:set', '-4000000000'],
    ['UNSUPPORTED', 'SWAPDB', '0', '1'],
    ['UNSUPPORTED', 'SUNIONSTORE', 'php:a', ...range(1, 10000)],
    ['UNSUPPORTED', 'EVAL', "for i = 1, 102 do redis.call('rpush', ('k'):rep(4000) .. i, 1) end", '1', 'php:a'],
    ['UNSUPPORTED', 'GEOADD', 'php:a', '0', '0', 'place'],
    ['NOPERM', 'PUBLISH', '+switch-master', 'message'],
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

// ---- transactions: phpredis reads one reply per command, whatever EXEC answers ----

$large = str_repeat('x', 2000000);
$huge = str_repeat('x', 9000000);
$long = function ($redis) use ($large) {
    $redis->pipeline()->multi();
    for ($i = 0; $i < 5000; $i++) {
        $redis->rPush('php:a', 'a');
    }
    return $redis->rPush('php:a', $large)->exec()->exec();
};
$transactions = [
    ['a collection that is too large', 'OVERLOADED ',
        fn ($r) => $r->multi()->rPush('php:a', 'a')->rPush('php:a', $large)->exec()],
    ['the same in a pipeline', 'OVERLOADED ',
        fn ($r) => $r->pipeline()->multi()->rPush('php:a', 'a')->rPush('php:a', $large)->exec()->exec()],
    ['the same after 5,000 commands', 'OVERLOADED ', $long],
    ['a write that the nodes refuse', 'UNSUPPORTED ',
        fn ($r) => $r->multi()->set('php:a', 1)->append('php:a', $huge)->exec()],
    ['a script on an empty key', 'UNSUPPORTED ',
        fn ($r) => $r->multi()->set('php:a', 1)->eval("redis.call('get', '')", ['php:a'], 1)->exec()],
    ['a full list among several keys', 'OVERLOADED ',
        fn ($r) => $r->multi()->set('php:b', 1)->rPush('php:a', $large)->exec()],
    ['a transaction after a failed WATCH', 'EXECABORT ',
        fn ($r) => [outcome(fn () => $r->watch(['php:a', ''])), $r->multi()->set('php:a', 1)->exec()]],
    ['MSET with a value that is too large', 'UNSUPPORTED ',
        fn ($r) => $r->mset(['php:a' => 1, 'php:c' => $huge, 'php:b' => 1])],
];
foreach ([['SET', 'php:c', $huge], ['SETEX', 'php:c', '9', $huge], ['MSET', 'php:c', $huge],
    ['SET', 'php:c', '1', 'EX', '999999999999'], ['PSETEX', 'php:c', '999999999999999', '1'],
    ['EXPIREAT', 'php:c', '999999999999']] as $command) {
    $transactions[] = [substr(implode(' ', $command), 0, 30) . ' among writes to other keys', 'UNSUPPORTED ',
        fn ($r) => $r->multi()->set('php:a', 1)->rawCommand(...$command)->set('php:b', 1)->exec()];
}
foreach ($transactions as [$name, $start, $run]) {
    $own = new Redis();
    $own->connect('127.0.0.1', (int) $argv[1], 60, null, 0, 60);
    expect("$name throws $start", $start, fn () => $run($own));
    expect('... and stores nothing', 'returned 0', fn () => $redis->del('php:a', 'php:b'));
}
