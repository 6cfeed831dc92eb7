<?php
// Symfony's tag-aware cache invalidates a tag that many pages share. See applications_test.sh.

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

require 'Symfony/Component/Cache/autoload.php';

$cache = new RedisTagAwareAdapter(RedisAdapter::createConnection('redis://127.0.0.1:' . getenv('GATEWAY_PORT')), 'shop');

// Requests the pages of a tag, renders the missing ones as $version, and returns how many have that version.
function serve(string $tag, int $pages, string $version): int
{
    global $cache;
    $render = function ($item) use ($tag, $version) {
        $item->tag($tag);
        return $version;
    };
    return count(array_filter(range(1, $pages), fn ($page) => $cache->get("$tag.$page", $render) === $version));
}

serve('legal', 10, 'old');
foreach ([[99, false], [1000, false], [1000, true]] as $round => [$pages, $kills]) {
    $tag = "products$round";
    serve($tag, $pages, 'old');
    $cached = $pages - serve($tag, $pages, 'uncached');
    $killer = $kills ? proc_open([getenv('KILL_NODE')], [], $pipes) : null;
    $found = [$cached, $cache->invalidateTags([$tag]), serve($tag, $pages, 'new'), serve('legal', 10, 'new')];
    echo $found === [$pages, true, $pages, 0] ? 'ok' : 'not ok',
        " - Symfony invalidates the $pages pages of a tag, and no others: ", json_encode($found), "\n";
}
